"""What the stand-in for KAI may evict."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from gangsched_framework.objects import Group, Pod
from gangsched_framework.preemption.queues import Rule
from gangsched_framework.preemption.rule import PreemptionUnit
from gangsched_framework.profile import KAI_QUEUE, STAND_IN, WANTED_QUEUE
from gangsched_framework.state.hierarchy import Forest

NOT_PREEMPTIBLE = 100
"""KAI evicts no job of this priority or a higher one."""


def as_in_kai(forest: Forest, rule: Rule) -> Rule:
    """Restrict a rule to the victims that the stand-in may evict."""

    def victims(preemptor: PreemptionUnit, running: Sequence[PreemptionUnit]) -> Iterable[PreemptionUnit]:
        own = preemptor.pods[0]
        return rule(preemptor, [unit for unit in running if not protection(forest, own, unit.pods[0], unit.priority)])

    return victims


def rights_in_kai(forest: Forest, preemptor: Pod) -> tuple[str | None, bool]:
    """Return all that ``protection`` reads of a preemptor: its queue, and whether it has a PriorityClass."""
    return _queue_of(forest, preemptor), bool(preemptor.priority_class_name)


def protection(forest: Forest, preemptor: Pod, victim: Pod, priority: int) -> str:
    """Return a clause on why the stand-in spares a victim of this lower ``priority``, or '' if it may evict it."""
    if priority >= NOT_PREEMPTIBLE:
        return f"KAI evicts no pod of priority {NOT_PREEMPTIBLE} or more"
    own_queue, has_priority_class = rights_in_kai(forest, preemptor)
    if _queue_of(forest, victim) not in (None, own_queue):
        return "KAI preempts only within the job's own queue"
    if victim.scheduler_name != STAND_IN and not has_priority_class:
        return "KAI's default priority does not count against the pods of other workloads"
    return ""


def _queue_of(forest: Forest, pod: Pod) -> str | None:
    root: Group | None = forest.group(forest.root(pod.group_key) or pod.group_key) if pod.group_key else None
    return (root or pod).annotations.get(WANTED_QUEUE) or pod.labels.get(KAI_QUEUE)
