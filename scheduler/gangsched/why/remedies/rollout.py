"""The remedy for a stuck rollout: a Deployment's old pods hold the room that its new pods need to become ready."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.evidence.observed import old_pods_of_rollout
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.remedies.rewriting import workload_edit
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.wording import counted
from gangsched_framework.objects import Pod


def raise_max_unavailable(_cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Raise maxUnavailable so that one old pod stops for each pending new pod.

    The controller chooses which old pods stop, so the remedy must work for both the oldest and the newest.
    """
    given, waiting = prover.given, len(prover.goal.pending)
    pods = [given.pods[pod.key] for pod in prover.goal.job.pods if pod.key in given.pods]
    old = old_pods_of_rollout(given, pods)
    manifest = given.manifest(workload_key(old[0])) if len(old) >= waiting > 0 else None
    if manifest is None or dig(manifest, "spec", "paused") or dig(manifest, "spec", "strategy", "type") == "Recreate":
        return
    replicas = manifest["spec"]["replicas"]
    available = sum(bool(pod.node_name) and not pod.deleting for pod in pods)
    allowed = replicas - available + waiting
    if allowed < 1:
        return
    patch = {"spec": {"strategy": {"rollingUpdate": {"maxUnavailable": allowed}}}}
    edit = workload_edit(manifest, apply_merge_patch(manifest, patch))
    text = f"set maxUnavailable to {allowed}, so that the rollout stops {counted(waiting, 'old pod')} first"
    text += f"; {replicas - allowed} of {replicas} stay available"

    def remedy(stopped: list[Pod]) -> Remedy:
        return Remedy("raise-max-unavailable", text, Change(delete=tuple(stopped), workloads=(edit,)), allowed)

    if edit.operations:
        yield prover.proved(remedy(old[:waiting])) and prover.proved(remedy(old[-waiting:]))
