"""Plans the nodes for a series of identical pods, when some Filter plugins must be called node by node."""

from __future__ import annotations

from collections.abc import Hashable
from typing import cast

from attrs import define

from gangsched.engine.accel.columns.signature_column import SignatureColumn
from gangsched.engine.accel.plans.run import Run
from gangsched.engine.accel.scan.answers import NeedsPlainSearch
from gangsched.engine.accel.scan.pod_scan import PodScan
from gangsched.engine.accel.scan.scanner import Scanner
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.interface import FilterPlugin
from gangsched_framework.objects import Pod
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import FitError


@define(eq=False)
class FilteredRun:
    """A Filter that reads only the Node object passes the same nodes for all pods of a run, so one scan serves them."""

    run: Run
    scanner: Scanner
    snapshot: Snapshot
    _signature: Hashable = None

    def find(self, framework: Framework, state: CycleState, pod: Pod, column: SignatureColumn) -> str | FitError | None:
        """``Scanner.find`` over all nodes in name order, for a pod that no nomination or resize affects."""
        run, table = self.run, self.snapshot.table
        only_filters = not column.relative and not any(each.weight for each in column.per_node)
        signature = self.scanner.answers.signature(column.per_node, pod) if only_filters else None
        if signature is None or signature != self._signature:
            self._signature = signature
            run.restart()
        elif not run.plan and run.long_enough:
            self._plan(PodScan(framework, state, pod, column, self.snapshot), column)
        if run.plan and not self._passes(state, pod, column, run.plan[-1]):
            run.restart()
        answer = table.names[run.take(1)[0]] if run.plan else self.scanner.find(framework, state, pod, column)
        if isinstance(answer, str):
            run.expect(1, pod, table.row_of[answer])
        return answer

    def _plan(self, scan: PodScan, column: SignatureColumn) -> None:
        try:
            scan.pre_filter(self.scanner.answers, every_plugin=False)
            self.run.replan(column, among=scan.feasible(None))
        except NeedsPlainSearch:
            self.run.restart()

    def _passes(self, state: CycleState, pod: Pod, column: SignatureColumn, row: int) -> bool:
        """Ask again about the planned node: a plugin may count that node's pods through its handle, or at Reserve."""
        self.scanner.answers.consulted += 1
        node = self.snapshot.table.infos[row]
        statuses = (
            cast(FilterPlugin, each.plugin).filter(state, pod, node) for each in column.per_node if each.filters
        )
        return all(status is None or status.ok for status in statuses)
