"""What a lost pod does to a LeaderWorkerSet."""

from __future__ import annotations

from gangsched.manifests.facts import text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.workloads.lost_pods import Reaction
from gangsched_framework.objects import Pod


def on_lost_pod(_victim: Pod, manifest: Raw, /) -> Reaction:
    policy = text_at(manifest, "spec", "leaderWorkerTemplate", "restartPolicy") or "RecreateGroupOnPodRestart"
    if policy.startswith("RecreateGroup"):
        return Reaction(same_labels=("leaderworkerset.sigs.k8s.io/group-index",))
    return Reaction()
