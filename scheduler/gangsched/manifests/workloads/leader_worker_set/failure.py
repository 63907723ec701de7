"""What a lost pod does to a LeaderWorkerSet, as in LeaderWorkerSet 0.9.0 (handleRestartPolicy)."""

from __future__ import annotations

from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction

_PREFIX = "leaderworkerset.sigs.k8s.io/"
_AFTER_START = f"{_PREFIX}experimental-recreate-group-after-start"


def on_lost_pod(loss: LostPod) -> Reaction:
    group = loss.pods(f"{_PREFIX}group-index")
    if loss.pod.labels.get(f"{_PREFIX}worker-index") == "0":
        return Reaction(rule="lost leader", text="A leader owns its workers, so they go with it.", restarts=group)
    policy = text_at(loss.manifest, "spec", "leaderWorkerTemplate", "restartPolicy") or "RecreateGroupOnPodRestart"
    rule = f"restartPolicy: {policy}"
    is_annotated = dig(loss.manifest, "metadata", "annotations", _AFTER_START) is not None
    only_after_start = policy == "RecreateGroupAfterStart" or is_annotated
    if not policy.startswith("RecreateGroup") or (only_after_start and not all(pod.node_name for pod in group)):
        return Reaction(rule=rule, text="The worker alone is replaced.")
    return Reaction(rule=rule, text="Its restartPolicy recreates the whole group.", restarts=group)
