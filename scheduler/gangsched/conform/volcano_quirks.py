"""Lists the defects of Volcano that the engine does not copy, and checks whether one explains a difference."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from gangsched.conform.records import Record
from gangsched.conform.scenario import Difference
from gangsched_framework.volcano import Session, TaskInfo
from gangsched_framework.volcano.callbacks import VictimFilter
from gangsched_framework.volcano.infos import BOUND, RUNNING

DEPARTURES = {
    "S20": "after it discards an eviction, Volcano leaves the pod out of node scores and pod counts, and calls it "
    "Running even if it was Bound; gangsched restores the pod as it was",
    "S13": "Volcano's preempt and reclaim may serve queues and jobs in a stale order; gangsched uses the current order",
    "order": "the recording holds one session's chance order of a node's possible victims; Volcano draws a new order "
    "in each session until it finds victims, and gangsched tries further orders at once",
}
"""The text that users see for each departure. A defect of Volcano has its label in the ``quirks`` of a recording."""


def hide_restored_victims(session: Session) -> None:
    """Imitate S20: a pod whose eviction was discarded is Running, and predicates and scores do not see it.

    This works only with the accelerators off.
    """
    hidden: dict[TaskInfo, None] = {}

    def restored(task: TaskInfo) -> None:
        if task.status in (BOUND, RUNNING):
            task.status = RUNNING
            hidden[task] = None

    def without_hidden(callback: Callable[..., Any], *arguments: Any) -> Any:
        mark = session.snapshot.mark()
        for task in hidden:
            session.snapshot.remove(task.pod, task.node_name)
        answer = callback(*arguments)
        session.snapshot.rollback(mark)
        return answer

    session.add_event_handler(restored, lambda task: hidden.pop(task, None))
    for family in ("predicate", "batch_node_order"):
        callbacks = session.callbacks[family]
        callbacks[:] = [(plugin, tier, partial(without_hidden, call)) for plugin, tier, call in callbacks]


def keep_victims_in_name_order(session: Session) -> None:
    """Imitate the recorded session, in which the plugins saw a node's candidates only in the order of their names."""

    def by_name(choose: VictimFilter, task: TaskInfo, candidates: Sequence[TaskInfo]) -> Sequence[TaskInfo] | None:
        return choose(task, sorted(candidates, key=lambda each: each.uid))

    for family in ("preemptable", "reclaimable"):
        callbacks = session.callbacks[family]
        callbacks[:] = [(plugin, tier, partial(by_name, choose)) for plugin, tier, choose in callbacks]


def stale_heap_may_explain(sessions: Sequence[Record], found: Sequence[Difference]) -> bool:
    """Whether quirk S13 can be the cause: both sessions began in the same state, and preempt or reclaim differed."""
    fields = {each.field.partition(".")[0].partition("[")[0] for each in found}
    if fields & {"open", "orders", "probes"} or not fields & {"evicts", "pipelined"}:
        return False
    actions = sessions[found[0].step or 0].get("actions") or {}
    return any(actions[name]["events"] for name in ("preempt", "reclaim") if name in actions)
