"""Predicts the room and the score of a trial in a HyperNode without running it. It assumes in-tree plugins."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gangsched.engine.accel.sessions.node_amounts import Needs, NodeAmounts
from gangsched.engine.volcano.search import slots_in
from gangsched_framework.objects import PodSpec
from gangsched_framework.volcano import HyperNodeInfo, JobInfo, Session, SubJobInfo, TaskInfo
from gangsched_framework.volcano.infos import PENDING

_MAX_SHAPES = 64
_FEW_ROWS = 64


class _Slots:
    """How many tasks of one request each node and each HyperNode has resources for."""

    def __init__(self, session: Session, needs: Needs) -> None:
        self._rows, self._needs = session.snapshot.table.row_cursor(), needs

    def of_hypernodes(self, session: Session, amounts: NodeAmounts, members: NDArray[np.intp]) -> list[int]:
        rows = self._rows.read(_FEW_ROWS)
        if rows is None:
            amounts.refresh(session)
            ratios = np.minimum.reduce([amounts.future_idle[at] / amount for at, amount in self._needs if amount])
            of_nodes = np.floor(ratios.clip(0))
            sums = np.bincount(members[1], of_nodes[members[0]], len(session.topology.hypernodes))
            self._nodes: list[int] = of_nodes.astype(np.int64).tolist()
            self._sums: list[int] = sums.astype(np.int64).tolist()
        for row in dict.fromkeys(rows or ()):
            more = slots_in(session.nodes[row].future_idle, self._needs) - self._nodes[row]
            self._nodes[row] += more
            for holder in session.topology.holders[row]:
                self._sums[holder.index] += more
        return self._sums


class HyperNodeRoom:
    """``Search.room``, computed from counts that are updated as nodes change. Valid for one Topology."""

    def __init__(self, session: Session, amounts: NodeAmounts) -> None:
        self.topology, self._amounts = session.topology, amounts
        pairs = [(row, each.index) for row, holders in enumerate(self.topology.holders) for each in holders]
        self._members = np.array(pairs, np.intp).reshape(-1, 2).T.copy()
        self._slots: dict[Needs, _Slots] = {}

    def of(self, session: Session, tasks: Sequence[TaskInfo], hypernodes: Sequence[HyperNodeInfo]) -> list[int]:
        if len(self._slots) > _MAX_SHAPES:
            self._slots.clear()
        shapes = []
        for needs, count in Counter([task.needs for task in tasks]).items():
            if needs not in self._slots:
                self._slots[needs] = _Slots(session, needs)
            sums = self._slots[needs].of_hypernodes(session, self._amounts, self._members)
            shapes.append([count if sums[each.index] > count else sums[each.index] for each in hypernodes])
        return shapes[0] if len(shapes) == 1 else list(map(sum, zip(*shapes, strict=True)))


def scores_before_trials(
    session: Session, of: JobInfo | SubJobInfo, hypernodes: Sequence[HyperNodeInfo]
) -> list[float] | None:
    """The HyperNodes' scores if they can be known before the trials; otherwise None.

    network-topology-aware scores each HyperNode independently, except for a tie involving one that holds tasks of the
    subgroup.

    A job has the score of its only subgroup if the HyperNode has no children and the subgroup takes one turn. A
    subgroup takes a second turn only if a task found no node while other, possibly different, tasks were left.
    """
    alone = len(hypernodes) < 2
    if isinstance(of, SubJobInfo):
        if not alone and any(task.node_name for task in of.tasks):
            return None
        return list(session.hypernode_scores(of, hypernodes).tolist())
    if alone:
        return [0.0] * len(hypernodes)
    pending = [task.pod for task in of.tasks if task.status == PENDING]
    one_turn = of.min_available >= len(of.tasks) or session.job_ready(of)
    one_turn = one_turn or all(pod.spec is pending[0].spec and label_blind(session, pod.spec) for pod in pending)
    if of.group.sub_groups or not one_turn or [each for each in hypernodes if each.children]:
        return None
    sub_job, nodes = of.sub_jobs[0], [session.node(task.node_name) for task in of.tasks if task.node_name]
    scores: list[float] = session.hypernode_scores(sub_job, hypernodes).tolist()
    if holding := {each for node in nodes if node for each in session.topology.holders[node.row]}:
        for at, each in enumerate(hypernodes):
            if each in holding:
                scores[at] = session.hypernode_scores(sub_job, [each]).item()
    return scores


def label_blind(session: Session, spec: PodSpec) -> bool:
    """Whether a pod's spec alone decides which nodes take it."""
    own = spec.has_affinity or spec.topology_spread_constraints or spec.has_claims
    return not own and not session.snapshot.table.affinity_pods
