"""Finds the pods and children that a tree could do without. Only those make the extent of a walk matter."""

from __future__ import annotations

from gangsched.engine.model.results import Leaves
from gangsched_framework.infos import PodGroupInfo
from gangsched_framework.state.hierarchy import Forest


def has_optional(group: PodGroupInfo, leaves: Leaves, forest: Forest) -> bool:
    """Return whether a group of the subtree has more pods or children than its minimum. Running pods count."""
    if group.is_leaf:
        waiting = len(leaves.get(group.key, ()))
        return waiting > 0 and waiting + forest.scheduled_count(group.key) > group.group.required
    if len(group.children) > group.group.required:
        return True
    return any(has_optional(child, leaves, forest) for child in group.children)


def may_starve_a_sibling(group: PodGroupInfo, leaves: Leaves, forest: Forest) -> bool:
    """Return whether the optional pods of some child could take the room of a later child that its parent needs."""
    if group.group.required > 1 and any(has_optional(child, leaves, forest) for child in group.children[:-1]):
        return True
    return any(may_starve_a_sibling(child, leaves, forest) for child in group.children)
