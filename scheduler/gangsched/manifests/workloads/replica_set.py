"""ReplicaSet and ReplicationController: pods ``NAME-`` plus five digits."""

from __future__ import annotations

from attrs import evolve

from gangsched.manifests.objects.cluster import read_selector_owner, read_service
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.objects.selectors import match_labels
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.counts import PodCounts, total
from gangsched.manifests.workloads.editing import Manifest
from gangsched.manifests.workloads.gangs import with_min_member
from gangsched.manifests.workloads.group_template import with_replicas_group
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.workload import Member, Workload, require_matching_labels
from gangsched_framework.objects import ClusterObject, Pod, SelectorOwner
from gangsched_framework.pod_spec import LabelSelector

_PATH = ("spec", "template")


class Replicated(WorkloadKind):
    """What the controllers of Kubernetes share that keep ``spec.replicas`` pods running."""

    is_service = True
    reads_min_member = True

    def pod_counts(self, manifest: Raw) -> PodCounts:
        return PodCounts(total([manifest.get("spec")], "replicas"), total([manifest.get("status")], "replicas"))

    def add_replicas(self, manifest: Manifest, like: Pod, now: int, more: int) -> None:
        manifest["spec"]["replicas"] = now + more


class ReplicaSet(Replicated):
    api, kind = "apps/v1", "ReplicaSet"
    short_names: tuple[str, ...] = ("rs",)
    has_selector = True
    has_random_pod_names = True
    is_revision = True
    immutable_fields: tuple[str, ...] = ("selector",)

    def read(self, context: Context, manifest: Raw, meta: Metadata) -> SelectorOwner:
        return read_selector_owner(context, manifest, meta)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        """The pods of a ReplicaSet or ReplicationController."""
        spec = workload.spec
        replicas = workload.count(spec, "replicas", 1, "spec")
        workload.reserve(replicas, "spec", "replicas")
        if workload.context.strict:
            require_matching_labels(spec)
        member = Member(generate_name=f"{workload.meta.name}-")
        pods = workload.pods(spec.get("template"), _PATH, (member for _ in range(replicas)), workload.owner)
        from_template = with_replicas_group(workload, pods, workload.name) if self.kind == ReplicaSet.kind else None
        return from_template or with_min_member(workload, pods, workload.name, workload.meta.annotations)


class ReplicationController(ReplicaSet):
    api, kind = "v1", "ReplicationController"
    short_names = ("rc",)
    is_revision = False
    immutable_fields = ()
    reads_min_member = False

    def read(self, context: Context, manifest: Raw, meta: Metadata) -> SelectorOwner:
        """Its selector is a map of labels, like a Service's. The default is the template's labels."""
        owner = read_service(context, manifest, meta)
        if owner.selector is None and (template := dig(manifest, "spec", "template")):
            return evolve(owner, selector=LabelSelector(match_labels(dig(template, "metadata", "labels"))))
        return owner
