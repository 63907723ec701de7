"""Filters and scores the nodes for one pod. It uses cached results where it can, and calls the other plugins."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gangsched.engine.accel.columns.signature_column import SignatureColumn
from gangsched.engine.accel.scan.answers import AnswerCache, Answers, NeedsPlainSearch
from gangsched_framework.columns import Mask
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.objects import Pod
from gangsched_framework.runtime import run_pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import GroupedRefusals, Rows, Status


class PodScan:
    """One attempt of one pod. A plugin is called only about nodes that passed the plugins before it."""

    def __init__(
        self, framework: Framework, state: CycleState, pod: Pod, column: SignatureColumn, snapshot: Snapshot
    ) -> None:
        self._framework = framework
        self._state = state
        self._pod = pod
        self._column = column
        self._snapshot = snapshot
        self._inside = None if snapshot.placement.rows is None else snapshot.placement.array
        self._answers: dict[str, Answers] = {}
        self._filters: list[tuple[Answers, Mask]] = []
        self._refused: dict[int, Status] = {}
        self.open = column.passing(self._inside)
        """By row: no column refuses the node."""
        self.consulted = False
        """Whether a Filter or Score plugin without columns has been consulted."""

    def pre_filter(self, cache: AnswerCache, every_plugin: bool) -> frozenset[str] | None:
        """Run PreFilter of the plugins without columns, or of all. Returns the node names it allows; None for all."""
        state, column = self._state, self._column
        if not (column.per_node or every_plugin):
            return None
        if any(isinstance(each.plugin, run_pod.Unprepared) for each in column.per_node):
            raise NeedsPlainSearch
        self._answers = {each.plugin.name: cache.of(each, self._pod) for each in column.per_node}
        plugins = [each for each in self._framework.pre_filter_plugins if every_plugin or each.name in self._answers]
        names = None
        if plugins:
            outcome = run_pod.run_pre_filter(plugins, state, self._pod, self._snapshot.all_nodes, keep_answers=True)
            names, state.prepared = outcome.names, every_plugin
            if outcome.status is not None:
                raise NeedsPlainSearch
        for each in column.per_node:
            if each.filters and each.plugin.name not in state.skip_filter:
                reaching = column.reaching(each, self._inside)
                self._filters.append((self._answers[each.plugin.name], self.open if reaching is None else reaching))
        return names

    def filter_nominated(self, row: int) -> bool:
        """Run every Filter on one node, with its nominated pods added. A rejection removes the row from ``open``."""
        self.consulted = self.consulted or bool(self._filters)
        status = self._framework.run_filter_with_nominated_pods(self._state, self._pod, self._snapshot.table.infos[row])
        if status is not None:
            if not status.rejected:
                raise NeedsPlainSearch
            self._refused[row] = status
            self.open[row] = False
        return status is None

    def feasible(self, rows: Rows | None) -> Rows:
        """The ``rows`` that pass every Filter, in the same order. None means all rows in name order."""
        passing = self.open
        if self._filters:
            left = None
            if rows is not None:
                left = np.zeros(len(passing), np.bool_)
                left[rows] = True
            for answers, reaching in self._filters:
                asked = reaching if left is None else left & reaching
                self.consulted = self.consulted or bool(np.count_nonzero(asked))
                left = answers.passing(self._state, self._pod, asked)
                passing = passing & left
        return passing.nonzero()[0] if rows is None else rows.compress(passing.take(rows))

    def refusals(self, rows: Rows) -> GroupedRefusals:
        """The first refusal of each row, after ``feasible`` refused them all."""
        left = np.setdiff1d(rows, list(self._refused)) if self._refused else np.sort(rows)
        groups = [(status, np.array([row])) for row, status in self._refused.items()]
        for answers, reaching in self._filters:
            refused = answers.refusals(left[reaching[left]])
            if refused:
                groups += refused
                left = np.setdiff1d(left, np.concatenate([each for _, each in refused]), assume_unique=True)
        groups += self._column.refusals(left if groups or self._inside is not None else None).groups
        return GroupedRefusals(self._snapshot.table.names, groups)

    def totals(self, rows: Rows) -> NDArray[np.int64]:
        """The total score of each of ``rows``, which are the feasible nodes that the search found."""
        totals = self._column.totals_among(rows, self._inside)
        if not self._answers:
            return totals
        self.consulted = True
        framework, state, pod = self._framework, self._state, self._pod
        in_columns = {each.plugin.name for each in framework.capabilities.node_plugins} - self._answers.keys()
        pre_score = [each for each in framework.pre_score_plugins if each.name not in in_columns]
        if pre_score and run_pod.run_pre_score(pre_score, state, pod, self._nodes(rows)) is not None:
            raise NeedsPlainSearch
        for each in self._column.per_node:
            if each.weight and each.plugin.name not in state.skip_score:
                totals += each.weight * self._answers[each.plugin.name].normalized(state, pod, rows)
        return totals

    def _nodes(self, rows: Rows) -> list[NodeInfo]:
        infos = self._snapshot.table.infos
        return [infos[row] for row in rows.tolist()]
