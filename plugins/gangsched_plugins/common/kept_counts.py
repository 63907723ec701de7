"""Counts of pods by topology domain, which the members of a gang share.

Preemption keeps a PreFilter state for every member of a gang. If each member counted the whole cluster and stored all
its domains, time and memory would grow with the square of the gang.

The PreFilters of InterPodAffinity and PodTopologySpread therefore keep their counts for ``MAX_KINDS`` kinds of pods,
and update them from the log of moves. ``accelerators=False`` turns that off.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable

from attrs import define, field

from gangsched_framework.objects import Pod
from gangsched_framework.state.change_log import Cursor
from gangsched_framework.state.node_classes import NodeClasses
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.node_table import Move, NodeTable

MAX_KINDS = 8
"""The number of kinds of pods whose counts are kept. The roles of a job may take turns."""
_FEW_MOVES = 64
_NODES_PER_MOVE = 8
"""Counting about this many nodes afresh costs as much as following one move."""


@define(eq=False)
class SharedCounts[Domain: Hashable]:
    """A count for each domain. Copies are independent, but store only their recent changes."""

    _shared: dict[Domain, int] = field(factory=dict)
    """Other copies read it too, so it is replaced and never changed."""
    _recent: dict[Domain, int] = field(factory=dict)

    def __contains__(self, domain: Domain) -> bool:
        return domain in self._recent or domain in self._shared

    def get(self, domain: Domain) -> int:
        return self._recent[domain] if domain in self._recent else self._shared.get(domain, 0)

    def set(self, domain: Domain, count: int) -> None:
        self._recent[domain] = count

    def copy(self) -> SharedCounts[Domain]:
        # At the square root, copying the changes each time costs as much as merging them now and then.
        if len(self._recent) ** 2 > len(self._shared):
            self._shared, self._recent = self._shared | self._recent, {}
        return SharedCounts(self._shared, self._recent.copy())


@define(eq=False)
class _Kept[State]:
    kind: object
    state: State
    cursor: Cursor[Move]


class KeptCounts[State]:
    """Keeps what PreFilter has counted on all nodes, for the latest kinds of pods."""

    def __init__(self) -> None:
        self._kept: deque[_Kept[State]] = deque(maxlen=MAX_KINDS)
        self._classes: NodeClasses | None = None

    def current(
        self,
        table: NodeTable,
        kind: object,
        count: Callable[[], State],
        follow: Callable[[State, Pod, NodeInfo, int], None],
    ) -> State:
        """Return the state that ``count`` would return now. The caller must clone it, as the next call changes it.

        Two pods may have an equal ``kind`` only if they count the same pods in the same domains. ``follow`` updates a
        state for a pod that has arrived on a node (+1) or left it (−1).
        """
        if self._classes is not table.classes:  # a node has come, gone or changed
            self._classes = table.classes
            self._kept.clear()
        kept = next((each for each in self._kept if each.kind == kind), None)
        if kept is None:
            kept = _Kept(kind, count(), table.move_cursor())
            kept.cursor.skip()
            self._kept.appendleft(kept)
        moves = kept.cursor.read(limit=_FEW_MOVES + len(table.infos) // _NODES_PER_MOVE)
        if moves is None:
            kept.state = count()
        for pod, row, sign in moves or ():
            if sign:
                follow(kept.state, pod, table.infos[row], sign)
        return kept.state
