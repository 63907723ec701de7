"""Finds the pods that a begun job still needs. Only those may pass its queue's share, or a reservation."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched_framework.handle import Handle
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import POD_GROUP, Group, Pod
from gangsched_framework.state.hierarchy import MAX_PARENT_LINKS


def groups_above(pod: Pod, handle: Handle) -> Sequence[Group]:
    return () if pod.group_key is None else handle.forest.climb(pod.group_key, MAX_PARENT_LINKS + 1)


def is_missed(pod: Pod, handle: Handle) -> bool:
    """Whether the lowest group above the pod that holds nodes cannot reach its minimum without such pods."""
    forest = handle.forest

    def staying_pods(leaf: Group) -> int:
        """Count the placed pods, with this cycle's. As in ``FairOrder.has_begun``, a terminating pod is lost."""
        return handle.snapshot.scheduled(leaf.key) - forest._counted_terminating(leaf.key)

    for group in groups_above(pod, handle):
        if has_minimum(group, forest.child_groups, staying_pods):
            return False
        if not forest._group_holds_nodes(group):
            continue
        if group.kind == POD_GROUP:
            return True
        # The pod's child has not begun, and must not take the place of one that has.
        children_with_nodes = sum(map(forest._group_holds_nodes, forest.child_groups(group)))
        return children_with_nodes < group.required
    return False
