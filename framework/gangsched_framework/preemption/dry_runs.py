"""The cached result of a dry run on one node, for one kind of preemptor.

If every Filter reads only one node, a dry run depends on that node, on its pods and nominations, and on the priorities
of their groups. Few nodes change between two preemptors, so most results can be used again.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from attrs import frozen

from gangsched_framework.objects import POD, EntityKey, Pod
from gangsched_framework.preemption.candidates import Candidate
from gangsched_framework.preemption.units import Unit, UnitFinder
from gangsched_framework.status import Status

Answer = Candidate | Status

GroupPriorities = tuple[tuple[EntityKey, int | None], ...]
"""Pod groups whose pods are evicted one by one, each with its priority. None: each pod keeps its own."""


@frozen(eq=False)
class DryRun:
    """The result of a dry run, and the priorities that the groups on the node had at that time."""

    answer: Answer
    priorities: GroupPriorities

    @classmethod
    def of(cls, answer: Answer, pods: Iterable[Pod], units: Sequence[Unit], finder: UnitFinder) -> DryRun | None:
        """A cacheable result; None if a unit may have pods on other nodes. ``pods`` are all pods of this node."""
        priorities = group_priorities(pods, finder)
        return None if priorities is None or any(unit.key.kind != POD for unit in units) else cls(answer, priorities)


def group_priorities(pods: Iterable[Pod], finder: UnitFinder) -> GroupPriorities | None:
    """Each pod group's priority; None if a group must be evicted whole."""
    leaves = dict.fromkeys(pod.group_key for pod in pods if pod.group_key is not None)
    ancestry = [(leaf, *finder.climb(leaf)) for leaf in leaves]
    if any(group is not None for _, group, _ in ancestry):
        return None
    return tuple((leaf, priority) for leaf, _, priority in ancestry)


def priorities_unchanged(priorities: GroupPriorities, finder: UnitFinder) -> bool:
    """Whether each group has the same priority, and its pods can still be evicted one by one."""
    return all(finder.climb(leaf) == (None, priority) for leaf, priority in priorities)
