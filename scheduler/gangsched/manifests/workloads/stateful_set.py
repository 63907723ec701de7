"""StatefulSet: pods ``NAME-ORDINAL``."""

from __future__ import annotations

from gangsched.manifests.claims.of_pods import claim_templates, with_claim_templates, without_replaced_volumes
from gangsched.manifests.workloads.gangs import with_min_member
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.workload import Member, Workload, require_matching_labels
from gangsched_framework.objects import ClusterObject

_PATH = ("spec", "template")


class StatefulSet(WorkloadKind):
    api, kind = "apps/v1", "StatefulSet"

    def expand(self, workload: Workload) -> list[ClusterObject]:
        """The pods of a StatefulSet, all of them, whatever its ``podManagementPolicy``."""
        spec, name = workload.spec, workload.meta.name
        replicas = workload.count(spec, "replicas", 1, "spec")
        first = workload.count(spec.get("ordinals") or {}, "start", 0, "spec", "ordinals")
        workload.reserve(replicas, "spec", "replicas")
        if workload.context.strict:
            require_matching_labels(spec)
        claims = claim_templates(spec, "spec")
        template = without_replaced_volumes(spec.get("template"), claims)
        members = (stateful_member(name, ordinal) for ordinal in range(first, first + replicas))
        pods = with_claim_templates(workload.pods(template, _PATH, members, workload.owner), claims)
        return with_min_member(workload, pods, workload.meta.name, workload.meta.annotations)


def stateful_member(name: str, ordinal: int, labels: dict[str, str] | None = None) -> Member:
    """The pod of a StatefulSet ``name`` with that ordinal."""
    pod = f"{name}-{ordinal}"
    own = {"statefulset.kubernetes.io/pod-name": pod, "apps.kubernetes.io/pod-index": str(ordinal)}
    return Member(pod, labels={**own, **(labels or {})})
