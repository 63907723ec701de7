"""StatefulSet: pods ``NAME-ORDINAL``."""

from __future__ import annotations

from gangsched.manifests.claims.of_pods import claim_templates, with_claim_templates, without_replaced_volumes
from gangsched.manifests.objects.cluster import read_selector_owner
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.gangs import with_min_member
from gangsched.manifests.workloads.idle_fields import warn_of_rollout, warn_of_scaling
from gangsched.manifests.workloads.replica_set import Replicated
from gangsched.manifests.workloads.workload import Member, Workload, require_matching_labels
from gangsched_framework.objects import ClusterObject, Pod, SelectorOwner

_PATH = ("spec", "template")
POD_INDEX = "apps.kubernetes.io/pod-index"


class StatefulSet(Replicated):
    api, kind = "apps/v1", "StatefulSet"
    short_names = ("sts",)
    has_selector = True
    new_template = "rolls out"
    keeps_pending_pods = True
    adopts_orphans = True
    kueue_quota = "whole"
    kueue_keeps_priority = True

    def expand(self, workload: Workload) -> list[ClusterObject]:
        """The pods of a StatefulSet, all of them, whatever its ``podManagementPolicy``."""
        spec, name = workload.spec, workload.meta.name
        replicas = workload.count(spec, "replicas", 1, "spec")
        first = workload.count(spec.get("ordinals") or {}, "start", 0, "spec", "ordinals")
        workload.reserve(replicas, "spec", "replicas")
        if workload.context.strict:
            require_matching_labels(spec)
        warn_of_rollout(workload)
        warn_of_scaling(workload, replicas, is_ordered=self.creates_in_order(workload.manifest))
        claims = claim_templates(spec, "spec")
        template = without_replaced_volumes(spec.get("template"), claims)
        members = (stateful_member(name, ordinal) for ordinal in range(first, first + replicas))
        pods = with_claim_templates(workload.pods(template, _PATH, members, workload.owner), claims)
        return with_min_member(workload, pods, workload.meta.name, workload.meta.annotations)

    def read(self, context: Context, manifest: Raw, meta: Metadata) -> SelectorOwner:
        return read_selector_owner(context, manifest, meta)

    def creates_in_order(self, manifest: Raw | None) -> bool:
        return bool(dig(manifest, "spec", "podManagementPolicy") != "Parallel")

    def keeps_old_template(self, manifest: Raw | None, pod: Pod) -> bool:
        partition = dig(manifest, "spec", "updateStrategy", "rollingUpdate", "partition")
        ordinal = pod.name.rpartition("-")[2]  # before Kubernetes 1.28, no label holds it
        first = dig(manifest, "spec", "ordinals", "start") or 0
        return isinstance(partition, int) and ordinal.isdecimal() and int(ordinal) - first < partition

    def lost_by_deleting(self, manifest: Raw) -> str:
        policy = dig(manifest, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted")
        has_claims = policy == "Delete" and dig(manifest, "spec", "volumeClaimTemplates")
        return "the claims of its volumeClaimTemplates" if has_claims else ""

    def is_edited_in_place(self, fields: set[str]) -> bool:
        return "podManagementPolicy" not in fields


def stateful_member(name: str, ordinal: int, labels: dict[str, str] | None = None) -> Member:
    """The pod of a StatefulSet ``name`` with that ordinal."""
    pod = f"{name}-{ordinal}"
    own = {"statefulset.kubernetes.io/pod-name": pod, POD_INDEX: str(ordinal)}
    return Member(pod, labels={**own, **(labels or {})})
