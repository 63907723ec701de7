"""Whether a tree that succeeded preempts for the pods it could not place (KEP-4671, KEP-6012)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from gangsched.engine.model.results import NEXT_TURN, GroupResult
from gangsched_framework.infos import PodGroupInfo, QueuedPodInfo
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import EntityKey
from gangsched_framework.state.hierarchy import Forest


def want_room(result: GroupResult, waiting: Mapping[EntityKey, Sequence[QueuedPodInfo]], forest: Forest) -> bool:
    """Whether to preempt for extra pods: the root is a gang that already had its minimum, and a pod found no node.

    This never applies to a root with the basic policy. Such a root binds the pods that fit, and preempts only in a
    cycle in which none of its pods finds a node.
    """
    if not result.ok or result.info.group.minimum is None or not _satisfied(result.info, forest):
        return False
    return len(result.placed()) < sum(map(len, waiting.values())) and not _has_next_turn(result)


def _has_next_turn(result: GroupResult) -> bool:
    """Whether the turn ended before all pods were tried. The others may then find nodes without any eviction."""
    if result.status is NEXT_TURN or (result.pods and result.pods[-1].status is NEXT_TURN):
        return True
    return any(map(_has_next_turn, result.children))


def _satisfied(tree: PodGroupInfo, forest: Forest) -> bool:
    """Whether the pods that were scheduled in earlier cycles meet the tree's minimum."""
    return has_minimum(tree.group, forest.child_groups, lambda leaf: forest.scheduled_count(leaf.key))
