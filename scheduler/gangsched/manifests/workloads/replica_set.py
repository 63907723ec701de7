"""ReplicaSet and ReplicationController: pods ``NAME-`` plus five digits."""

from __future__ import annotations

from gangsched.manifests.workloads.gangs import with_min_member
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.workload import Member, Workload, require_matching_labels
from gangsched_framework.objects import ClusterObject

_PATH = ("spec", "template")


class ReplicaSet(WorkloadKind):
    api, kind = "apps/v1", "ReplicaSet"

    def expand(self, workload: Workload) -> list[ClusterObject]:
        """The pods of a ReplicaSet or ReplicationController."""
        spec = workload.spec
        replicas = workload.count(spec, "replicas", 1, "spec")
        workload.reserve(replicas, "spec", "replicas")
        if workload.context.strict:
            require_matching_labels(spec)
        member = Member(generate_name=f"{workload.meta.name}-")
        pods = workload.pods(spec.get("template"), _PATH, (member for _ in range(replicas)), workload.owner)
        return with_min_member(workload, pods, workload.meta.name, workload.meta.annotations)


class ReplicationController(ReplicaSet):
    api, kind = "v1", "ReplicationController"
