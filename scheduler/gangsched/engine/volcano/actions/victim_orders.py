"""The orders in which preempt and reclaim show a node's candidates to the plugins.

A plugin with a budget spends it on the first candidates: gang allows a job's first tasks, and proportion a queue's.
Volcano draws a new order in each session, so it finds its victims sooner or later. We try the order by name, and for
reclaim its reverse. If the task still has no room, we try up to ten more orders in the same session. They begin with
the optional tasks that free the most, and then with those of other sizes or roles.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from fractions import Fraction
from typing import Literal

from gangsched_framework.volcano import JobInfo, NodeInfo, Session, TaskInfo

Family = Literal["preemptable", "reclaimable"]
Answers = dict[str, Sequence[TaskInfo]]
"""The candidates that each plugin has allowed."""

_JUDGE_EACH_JOB = ("priority", "conformance", "gang", "drf")
"""The plugins whose answer for one job's candidates does not depend on the candidates of other jobs."""
_REFUSE_IN_ANY_ORDER = ("priority", "conformance", "gang")
"""If one of these allows no candidate, its tier names no victim in any order."""
_MOST_KINDS = 4
"""So many kinds of candidates get an order that begins with them."""


def kind_of(task: TaskInfo) -> Hashable:
    """Return a key that is equal for the tasks of a job that make equally good victims."""
    return task.request, task.role, task.priority, task.pod.spec.host_ports


def further_orders(
    session: Session, family: Family, task: TaskInfo, node: NodeInfo, candidates: Sequence[TaskInfo], answers: Answers
) -> Iterator[Sequence[TaskInfo]]:
    """Yield the orders to try if the order by name has made no room for the task. ``answers`` are for that order."""
    if len(candidates) < 2:
        return
    if family == "reclaimable":
        yield candidates[::-1]  # gang allows a job's first candidates, and capacity its last
    if not _order_may_matter(candidates, answers) or _is_hopeless(session, family, task, node, candidates, answers):
        return
    heap = session.victim_queue(candidates, task)
    as_evicted = [heap.pop() for _ in candidates]  # capacity goes by this order, whichever it is given
    # Of equally useful tasks, the smallest uses up the least of a share. Their names must not decide.
    smallest_first = sorted(as_evicted, key=lambda each: (each.priority, each.request))
    best_first = sorted(smallest_first, key=lambda each: _usefulness(each, task, node), reverse=True)
    for order in dict.fromkeys(map(tuple, (*_led_by_each_kind(best_first), as_evicted))):
        yield _protected_last(session, family, task, order)


def _order_may_matter(candidates: Sequence[TaskInfo], answers: Answers) -> bool:
    """Whether a plugin may have chosen between jobs, or between unlike tasks of one job."""
    for plugin, allowed in answers.items():
        if plugin not in _JUDGE_EACH_JOB and 0 < len(allowed) < len(candidates):
            return True
    if not answers.get("gang") and "drf" not in answers:  # drf may allow nothing because a large task came first
        return False
    jobs = {each.job for each in candidates}
    return len(jobs) < len(candidates) and len(jobs) < len({(each.job, kind_of(each)) for each in candidates})


def _is_hopeless(
    session: Session, family: Family, task: TaskInfo, node: NodeInfo, candidates: Sequence[TaskInfo], answers: Answers
) -> bool:
    """Whether gang or drf allows too little in every order. In a full cluster, that holds for most nodes."""
    asked = [each for each in session.callbacks[family] if each[0] in answers]
    closed = {tier for plugin, tier, _ in asked if plugin in _REFUSE_IN_ANY_ORDER and not answers[plugin]}
    if len({tier for _, tier, _ in asked} - closed) > 1:  # the order may decide which tier names the victims
        return False
    deciding = {plugin: choose for plugin, tier, choose in asked if tier not in closed}
    # gang has no say if it agrees with priority on no victim. Otherwise it allows each job a fixed number.
    if "gang" in deciding and not set(answers["gang"]).isdisjoint(answers.get("priority", candidates)):
        return not _may_free_enough(task, node, candidates, Counter(each.job for each in answers["gang"]))
    if "drf" in deciding and family == "preemptable":  # it allows the most tasks of one size if those come first
        allowed = [each for alike in _by_size(candidates) for each in deciding["drf"](task, alike) or ()]
        return not _may_free_enough(task, node, allowed, Counter(each.job for each in allowed))
    return False


def _by_size(candidates: Sequence[TaskInfo]) -> Iterator[list[TaskInfo]]:
    for size in dict.fromkeys(each.request for each in candidates):
        yield [each for each in candidates if each.request == size]


def _may_free_enough(task: TaskInfo, node: NodeInfo, candidates: Sequence[TaskInfo], most: Counter[JobInfo]) -> bool:
    """Whether each resource that the node lacks can be freed with at ``most`` so many candidates of each job."""
    for at, amount in task.needs:
        if (lack := amount - node.future_idle[at]) <= 0:
            continue
        for job, count in most.items():
            lack -= sum(sorted(each.request[at] for each in candidates if each.job is job)[-count:])
        if lack > 0:
            return False
    return True


def _usefulness(victim: TaskInfo, task: TaskInfo, node: NodeInfo) -> tuple[Fraction, Fraction]:
    """How much the victim frees of what the node lacks, and then of the task's request, which its queue may lack."""
    of_lack = of_request = Fraction()
    for at, amount in task.needs:
        if (lack := amount - node.future_idle[at]) > 0:
            of_lack += Fraction(min(victim.request[at], lack), lack)
        if amount:
            of_request += Fraction(min(victim.request[at], amount), amount)
    return of_lack, of_request


def _led_by_each_kind(order: list[TaskInfo]) -> Iterator[list[TaskInfo]]:
    """Yield the order, and then the order with all tasks of one kind, or with one of them, moved to the front.

    The largest task is not always the best start. drf may allow only smaller ones, and proportion allows one more task
    of any size while the queue is above its share.
    """
    yield order
    for kind in list(dict.fromkeys(map(kind_of, order)))[:_MOST_KINDS]:
        alike = [each for each in order if kind_of(each) == kind]
        yield _moved_to_front(alike, order)
        yield _moved_to_front(alike[:1], order)


def _protected_last(session: Session, family: Family, task: TaskInfo, order: Sequence[TaskInfo]) -> Sequence[TaskInfo]:
    """Move back the tasks that their jobs cannot lose, so that they use up no budget that several jobs share."""
    spare = order
    for plugin, _, choose in session.callbacks[family]:
        if plugin in _JUDGE_EACH_JOB:
            spare = choose(task, spare) or spare
            order = _moved_to_front(spare, order)
    return order


def _moved_to_front(first: Sequence[TaskInfo], order: Sequence[TaskInfo]) -> list[TaskInfo]:
    return list(dict.fromkeys((*first, *order)))
