"""Keeps other pods out of the resources that are held for nominated pods, when all nodes are filtered at once.

On a node with nominated pods of equal or higher priority, another pod must fit both with and without them. If every
Filter reads only one node, that result depends only on the node, its pods and its nominations. So the Filter plugins
run once for such a node, and their result is cached until one of these changes.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import numpy as np

from gangsched_framework.columns import Columns, FilterColumn, Mask
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.handle import Nominations
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Rows, Status


class PromisedRoom:
    """The results of the nodes with nominated pods, for pods like ``pod`` that have no nomination themselves.

    ``filters`` are the filters of its column, and ``state`` is its cycle state after PreFilter. Nominated members of
    the pod's own tree count like any other pod here.
    """

    def __init__(
        self,
        framework: Framework,
        table: NodeTable,
        nominations: Nominations,
        pod: Pod,
        state: CycleState,
        filters: Sequence[FilterColumn],
    ) -> None:
        self._framework = framework
        self._table = table
        self._nominations = nominations
        self._pod = pod
        self._state = state
        self._refused: dict[int, Status | None] = {}  # None if the status is not computed yet
        # By row: its contents when checked, and the result.
        self._verdicts: dict[int, tuple[object, Status | None]] = {}
        self._broken = False
        moving = [each for each in filters if each.test is not None]
        self._besides = [each.beside for each in moving if each.beside is not None]
        self._quick = len(self._besides) == len(moving)
        self.columns = Columns(FilterColumn(self._mask, self._refusals, self._passes), guard=lambda: not self._broken)

    def _others(self, row: int) -> list[Pod]:
        on_node, least = self._table.pods[row], self._pod.priority
        nominated = self._nominations.nominated_pods(self._table.names[row])
        return [other for other in nominated if other.priority >= least and other.key not in on_node]

    def _passes(self, row: int) -> bool:
        others = self._others(row)
        passes = True
        if others and self._quick:
            for beside in self._besides:
                passes = passes and beside(row, others)
        elif others:
            passes = self._status(row, others) is None
        if passes:
            self._refused.pop(row, None)
        else:
            self._refused[row] = None
        return passes

    def _status(self, row: int, others: list[Pod]) -> Status | None:
        """Run the per-node Filter with ``others`` added. The column's other filters cover the check without them.

        A gang preemption changes every row and then restores it, so the result is cached by the row's contents.
        """
        contents = (others, list(self._table.pods[row].values()), list(self._table.ports.get(row, ())))
        known = self._verdicts.get(row)
        if known is not None and known[0] == contents:
            return known[1]
        status = self._framework.run_filter_with(self._state, self._pod, self._table.infos[row], others)
        self._verdicts[row] = contents, status
        self._broken = self._broken or (status is not None and not status.rejected)
        return status

    def _mask(self) -> Mask:
        self._refused.clear()
        mask = np.ones(len(self._table.names), np.bool_)
        for name in self._nominations.nodes():
            row = self._table.row_of.get(name)
            if row is not None:
                mask[row] = self._passes(row)
        return mask

    def _refusals(self, rows: Rows) -> Iterable[tuple[Status, Rows]]:
        asked = np.zeros(len(self._table.names), np.bool_)
        asked[rows] = True
        groups: dict[Status, list[int]] = {}
        for row, status in self._refused.items():
            if asked[row]:
                status = status or self._status(row, self._others(row))
                assert status is not None, "the columnar form refuses a node that the per-node form does not"
                self._refused[row] = status
                groups.setdefault(status, []).append(row)
        return [(status, np.array(found, np.intp)) for status, found in groups.items()]
