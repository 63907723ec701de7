"""Refuses a tree that is far deeper than any that kube-scheduler starts.

A tree of six levels is only invalid, as on a cluster. But much code walks a tree by recursion, or climbs from each of
its groups to the root. One limit protects all of that code, which would be harder to read with stacks of its own.
"""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_framework.errors import InputError
from gangsched_framework.objects import COMPOSITE_POD_GROUP, CompositePodGroup, EntityKey
from gangsched_framework.state.hierarchy import MAX_PARENT_LINKS, Forest

MAX_COMPOSITE_LEVELS = 64


class Depths:
    """Counts the levels of a forest's trees, together with the groups that are about to join them in any order."""

    def __init__(self, forest: Forest) -> None:
        self._forest = forest
        self._new_groups: dict[EntityKey, CompositePodGroup] = {}
        self._new_children: dict[EntityKey | None, list[EntityKey]] = {}

    def add(self, group: CompositePodGroup) -> None:
        """Count the group from now on. Raises InputError, and does not count it, if its tree would be too deep."""
        known = self._new_groups.get(group.key) or self._forest.group(group.key)
        if known is not None and known.parent_name == group.parent_name:
            return
        above = self._group_and_ancestors(group)
        if len(above) + self._levels_below(group.key, above) > MAX_COMPOSITE_LEVELS:
            message = (
                f"its tree would have more than {MAX_COMPOSITE_LEVELS} levels; remove groups, because kube-scheduler "
                f"starts no tree of more than {MAX_PARENT_LINKS + 1}"
            )
            raise InputError("", None, message, label=f"CompositePodGroup/{group.name}")
        self._new_groups[group.key] = group
        self._new_children.setdefault(group.parent_key, []).append(group.key)

    def add_all(self, objects: Iterable[object]) -> None:
        """Add the CompositePodGroups among these objects."""
        for obj in objects:
            if isinstance(obj, CompositePodGroup):
                self.add(obj)

    def _group_and_ancestors(self, group: CompositePodGroup) -> set[EntityKey]:
        """The climb ends at a root, at a missing parent, or where the parents form a ring."""
        found = {group.key}
        key = group.parent_key
        while key is not None and key not in found:
            parent = self._new_groups.get(key) or self._forest.group(key)
            if parent is None:
                break
            found.add(key)
            key = parent.parent_key
        return found

    def _levels_below(self, key: EntityKey, counted: set[EntityKey]) -> int:
        """Count the levels of CompositePodGroups. In a ring, the ancestors in ``counted`` are below the group too."""
        levels = 0
        level = self._composite_children([key]) - counted
        while level:
            levels += 1
            counted = counted | level
            level = self._composite_children(level) - counted
        return levels

    def _composite_children(self, parents: Iterable[EntityKey]) -> set[EntityKey]:
        children: set[EntityKey] = set()
        for parent in parents:
            children.update(self._new_children.get(parent, ()))
            children.update(key for key in self._forest.children(parent) if key.kind == COMPOSITE_POD_GROUP)
        return children
