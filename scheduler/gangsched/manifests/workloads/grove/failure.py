"""What becomes of a gang that loses a pod. Grove replaces the pod alone, and KAI evicts a gang that stays too small."""

from __future__ import annotations

from gangsched.manifests.reading.own_annotations import CLIQUE_MINIMUM
from gangsched.manifests.reading.times import SECOND
from gangsched.manifests.workloads.grove import CLIQUE, GANG
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction
from gangsched_framework.objects import Pod
from gangsched_framework.profile import KAI, real_scheduler

_GRACE = 60
"""The seconds for which KAI lets a gang stay below its minimum. Upstream: ``stalegangeviction``."""
_RULE = "KAI's grace period"
_TEXT = f"KAI evicts the rest of a gang that stays below its minimum for {_GRACE} s."
_MAY_LEAVE = "KAI may place the new pod outside its group's domain"


def clique_minimum(pod: Pod) -> int:
    """Return the ``minAvailable`` of the pod's clique."""
    written = pod.annotations.get(CLIQUE_MINIMUM, "")
    return int(written) if written.isdecimal() else 1


def reaction_of_kai(loss: LostPod, *, has_domains: bool) -> Reaction:
    """Return the reaction to a lost pod. ``has_domains`` says whether the set or a scaling group requires a level."""
    lost = loss.pod
    if real_scheduler(lost.scheduler_name) != KAI or not lost.group_name or CLIQUE_MINIMUM not in lost.annotations:
        return Reaction()
    rest = [pod for pod in loss.pods(GANG) if pod.node_name and not pod.deleting and pod.key != lost.key]
    in_clique = sum(pod.labels.get(CLIQUE) == lost.labels.get(CLIQUE) for pod in rest)
    if not rest or in_clique >= clique_minimum(lost):
        return Reaction()
    # KAI takes a group's domain only from the bound pods of the clique that it places.
    caveat = _MAY_LEAVE if has_domains and not in_clique else ""
    if loss.timed_out:
        return Reaction(rule=_RULE, text=_TEXT, restarts=rest, caveat=caveat)
    return Reaction(rule=_RULE, text=_TEXT, timeout=_GRACE * SECOND, caveat=caveat)
