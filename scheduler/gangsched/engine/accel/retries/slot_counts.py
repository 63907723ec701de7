"""Tells for many pod sizes at once whether a gang that lacks resources would fail as it did before.

Identical pods fill every slot that the nodes have for them before the first one is rejected, whatever the scores. So
the number of slots decides which pods of the gang fail, and the free resources decide the message.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

import numpy as np
from attrs import define, evolve, frozen
from numpy.typing import NDArray

from gangsched.engine.accel.retries.memo import Memo, MemoKey
from gangsched.engine.model.results import Failure, Refusal
from gangsched_framework.columns import FilterColumn, ResourceFit
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import FitError, GroupedRefusals, Rows, Status, unschedulable

Amounts = NDArray[np.int64]
"""One row for each resource, and one column for each node or size."""

_MAX_SLOTS = 1 << 31  # on one node, so that their sum cannot overflow
_NODES_AT_ONCE = 64  # bounds the memory of one step, which is resources x sizes x nodes


@frozen(eq=False)
class Shortage:
    """The failure of a gang that had ``slots`` for some identical pods, and lacked the resources for the next one.

    ``node_filters`` run before ``fit`` and read only the Node object. ``one_per_node`` is the status of a filter
    between them that keeps the pods apart.
    """

    failure: Refusal
    slots: int
    fit: ResourceFit
    node_filters: tuple[FilterColumn, ...]
    one_per_node: Status | None

    @classmethod
    def of(cls, memo: Memo, key: MemoKey, failure: Refusal) -> Shortage | None:
        """None if the failure may depend on more than the number of slots."""
        if key.bound or key.judged or key.signed or len(failure.groups) > 1:
            return None
        rejected = [at for at, pod in enumerate(failure.pods) if pod.fit_error is not None]
        if not rejected or len(set(key.columns[: rejected[-1] + 1])) > 1:
            return None
        column = memo.columns.numbered(key.columns[0])
        if column is None or not column.filters or column.guarded or not column.local:
            return None
        *filters, last = column.filters
        apart = filters.pop().one_per_node if filters and filters[-1].one_per_node is not None else None
        if last.resources is None or any(each.test is not None for each in filters):
            return None
        if apart is not None and not column.filters[-2].mask().all():
            return None
        return cls(failure, rejected[0], last.resources, tuple(filters), apart)

    def filter_nodes(self, table: NodeTable) -> tuple[Rows, list[tuple[Status, Rows]]]:
        """The rows that pass the node filters, and the others by status."""
        rows: Rows = np.arange(len(table.names))
        rejected: list[tuple[Status, Rows]] = []
        for column in self.node_filters:
            rejected += column.refusals(rows)
            rows = rows[column.mask()[rows]]
        return rows, rejected

    def family(self, table: NodeTable) -> Hashable:
        """Equal for shortages that can share their ``SlotCounts``."""
        rejected = [(s.code, s.reasons, s.plugin, rows.tobytes()) for s, rows in self.filter_nodes(table)[1]]
        return self.fit.names, self.one_per_node, *rejected


@define(eq=False)
class Size:
    """The gangs whose pods ask for the same amounts and had as many slots. ``index`` is their column."""

    identity: tuple[int, ...]
    index: int
    gangs: int = 0


class SlotCounts:
    """The slots of the sizes of one ``Shortage.family``. Valid until a Node changes.

    ``gained`` holds, by ``Size.index``, how many slots a size has won or lost since its gangs failed.
    """

    def __init__(self, table: NodeTable, first: Shortage) -> None:
        self._table = table
        self._resources = first.fit.names
        self.node_names = table.names
        self._most = _MAX_SLOTS if first.one_per_node is None else 1
        self.rows, self.filtered = first.filter_nodes(table)
        self.allocatable = np.array([table.column(name)[1] for name in self._resources], np.int64)[:, self.rows]
        self.free = FreeResources(self, self._read())
        self.gained: NDArray[np.int64] = np.zeros(0, np.int64)
        self._asked: Amounts = np.zeros((len(self._resources), 0), np.int64)
        self._sizes: list[Size] = []
        self._by_identity: dict[tuple[int, ...], Size] = {}

    def add(self, shortage: Shortage) -> Size:
        """Follow a gang that has just failed. Call ``refresh`` first."""
        identity = (*shortage.fit.amounts, shortage.slots)
        size = self._by_identity.get(identity)
        if size is None:
            size = self._by_identity[identity] = Size(identity, len(self._sizes))
            self._sizes.append(size)
            self._asked = np.concatenate((self._asked, _as_column(shortage.fit.amounts)), axis=1)
            self.gained = np.concatenate((self.gained, (0,)))
        size.gangs += 1
        return size

    def remove(self, size: Size) -> None:
        """Stop following one gang. The last size takes the index of one that is left without gangs."""
        size.gangs -= 1
        if size.gangs:
            return
        del self._by_identity[size.identity]
        last = self._sizes.pop()
        if last is not size:
            at = last.index = size.index
            self._sizes[at], self._asked[:, at], self.gained[at] = last, self._asked[:, -1], self.gained[-1]
        self._asked, self.gained = self._asked[:, :-1], self.gained[:-1]

    def refresh(self) -> None:
        """Count again on the nodes whose free resources have changed."""
        old, new = self.free.amounts, self._read()
        changed = np.logical_or.reduce(old != new).nonzero()[0]
        for start in range(0, len(changed), _NODES_AT_ONCE):
            nodes = changed[start : start + _NODES_AT_ONCE]
            more = _slots(new.take(nodes, 1), self._asked, self._most) - _slots(
                old.take(nodes, 1), self._asked, self._most
            )
            self.gained += np.add.reduce(more)
        if len(changed):
            self.free = FreeResources(self, new)

    def _read(self) -> Amounts:
        used = np.array([self._table.column(name)[0] for name in self._resources], np.int64)
        free: Amounts = np.maximum(self.allocatable - used.take(self.rows, 1), 0)
        return free


@frozen(eq=False)
class FreeResources:
    """What the nodes had free at one time. A skipped retry keeps this, and gets its message only when it is read."""

    counts: SlotCounts
    amounts: Amounts

    def failure(self, shortage: Shortage) -> Refusal:
        """How a gang that still had ``shortage.slots`` would have failed at that time."""
        counts, free, pods = self.counts, self.amounts, shortage.failure.pods
        rows, allocatable, rejected = counts.rows, counts.allocatable, list(counts.filtered)
        asked = _as_column(shortage.fit.amounts)
        if shortage.one_per_node is not None:
            full = _slots(free, asked, 1)[:, 0] == 0
            rejected.append((shortage.one_per_node, rows[~full]))
            rows, free, allocatable = rows[full], free[:, full], allocatable[:, full]
        elif shortage.slots:
            free = free - asked * _slots(free, asked, _MAX_SLOTS).T
        rejected += shortage.fit.refusals(rows, free, allocatable)
        nodes = GroupedRefusals(counts.node_names, rejected)
        error = FitError(len(counts.node_names), nodes, unschedulable_plugins=nodes.plugins())
        new = Failure(unschedulable(error.message), pods[shortage.slots].nominate, error)
        return evolve(shortage.failure, pods=tuple([pod if pod.fit_error is None else new for pod in pods]))


def _as_column(amounts: Sequence[int]) -> Amounts:
    return np.array(amounts, np.int64)[:, None]


def _slots(free: Amounts, asked: Amounts, most: int) -> NDArray[np.int64]:
    """How many pods each node (a row) can take of each size (a column), up to ``most``."""
    slots: NDArray[np.int64] = np.minimum.reduce(free[:, :, None] // asked[:, None, :], initial=most)
    return slots
