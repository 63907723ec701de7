"""Lists the *plans* of a tree: the sets of waiting pods that it could start with, or grow by."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain, combinations, islice, product

from gangsched_framework.backfill import missing_pods
from gangsched_framework.handle import Handle
from gangsched_framework.infos import PodGroupInfo
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import EntityKey, Group, Pod

Plan = tuple[Pod, ...]

_MOST_PLANS = 32


class Plans:
    """The plans of one tree. ``pods`` are its waiting pods, in the order in which they are tried."""

    def __init__(self, handle: Handle, tree: PodGroupInfo, pods: Iterable[Pod]) -> None:
        self._handle = handle
        self._tree = tree
        self._waiting: dict[EntityKey | None, list[Pod]] = {}
        for pod in pods:
            self._waiting.setdefault(pod.group_key, []).append(pod)

    def alternatives_to(self, turn: Plan) -> list[Plan]:
        """Return ``turn``, then other plans. Of those that need the same room, only the first is listed.

        ``turn`` is what the tree would place if it could have any victim. The victims that it may have together can be
        too few for that, and still be enough for other children or for a shorter turn.
        """
        if self._has_minimum(self._tree):
            halves = (turn[: len(turn) >> times] for times in range(1, len(turn).bit_length()))
            others = chain(halves, self._to_grow(self._tree))
        else:
            others = chain(self._to_minimum(self._tree))
        has_topology = any(each.group.topology_key for each in self._tree.walk())
        plans: dict[object, Plan] = {}
        for plan in (turn, *islice(others, _MOST_PLANS)):
            plans.setdefault(tuple((pod.spec, has_topology and pod.group_key) for pod in plan), plan)
        return list(plans.values())

    def without_partial_children(self, plan: Plan) -> Plan:
        """Return the plan without the pods of each child that it leaves below its minimum, and so cannot start."""
        forest, planned = self._handle.forest, Counter(pod.group_key for pod in plan)

        def count(leaf: Group) -> int:
            return forest.scheduled_count(leaf.key) + planned[leaf.key]

        partial = (each for each in self._tree.walk()[1:] if not has_minimum(each.group, forest.child_groups, count))
        left_out = {leaf.key for child in partial for leaf in child.leaves()}
        return tuple(pod for pod in plan if pod.group_key not in left_out)

    def _to_minimum(self, group: PodGroupInfo) -> list[Plan]:
        """The plans that give a group its minimum."""
        if group.is_leaf:
            pods, missing = self._waiting.get(group.key, ()), missing_pods(group, self._handle.forest)
            if len(pods) < missing:
                return []
            first, smallest = pods[:missing], sorted(pods, key=self._handle.accounts.vector)[:missing]
            return [tuple(first)] if first == smallest else [tuple(first), tuple(smallest)]
        lacking = [child for child in group.children if not self._has_minimum(child)]
        missing = group.group.required - (len(group.children) - len(lacking))
        by_child = sorted(filter(None, map(self._to_minimum, lacking)), key=lambda plans: min(map(len, plans)))
        choices = (parts for children in combinations(by_child, missing) for parts in product(*children))
        return [tuple(chain(*parts)) for parts in islice(choices, _MOST_PLANS)]

    def _to_grow(self, group: PodGroupInfo) -> Iterator[Plan]:
        """The plans that add one pod or child below a group that has its minimum."""
        one_of_each_kind = {pod.spec: pod for pod in reversed(self._waiting.get(group.key, ()))}
        yield from ((pod,) for pod in one_of_each_kind.values())
        for child in group.children:
            yield from self._to_grow(child) if self._has_minimum(child) else self._to_minimum(child)

    def _has_minimum(self, group: PodGroupInfo) -> bool:
        return not missing_pods(group, self._handle.forest)
