"""What preempt and reclaim share: evicting on one node until a task fits, and committing only for a whole gang."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Literal

from gangsched.engine.volcano.actions.common import in_task_order
from gangsched.engine.volcano.search import Search
from gangsched_framework.volcano import JobInfo, NodeInfo, Refusal, Session, Statement, TaskInfo, Veto

NEVER = Refusal("PreemptionPolicyNever", "the pod's preemptionPolicy is Never")
NO_VICTIMS = Refusal("NoVictims", "no node has enough tasks that may be evicted")

Attempt = Callable[[Session, Search, Statement, TaskInfo], Refusal | None]
Family = Literal["preemptable", "reclaimable"]


def evict_for_job(session: Session, search: Search, job: JobInfo, attempt: Attempt) -> None:
    """Try the job's tasks while the job is starving. If too few get a node, no victim is evicted."""
    if search.will_fail(job):
        return
    statement = Statement(session)
    for task in in_task_order(session, job.pending_tasks()):
        if not session.job_starving(job):
            break
        if (refusal := attempt(session, search, statement, task)) is not None:
            session.refuse(job, refusal)
    if session.rejection("job_pipelined", job) is None:
        statement.commit()
    else:
        statement.discard()
        search.failed(job)


def evict_on_node(
    session: Session,
    family: Family,
    task: TaskInfo,
    node: NodeInfo,
    candidates: Sequence[TaskInfo],
    fits: Callable[[NodeInfo], bool],
) -> Statement | None:
    """Evict allowed candidates until ``fits``, and pipeline the task. None if that fails; nothing has changed then."""
    if not _would_free_enough(task, node, candidates):
        return None
    victims, answers = _allowed(session, family, task, candidates)
    if family == "reclaimable" and len(candidates) > 1 and not _would_free_enough(task, node, victims):
        # gang allows a job's first candidates and capacity its last, so their choices may miss each other. Volcano
        # draws a new order in each session, and so finds the victims sooner or later.
        in_reverse, their_answers = _allowed(session, family, task, candidates[::-1])
        if _would_free_enough(task, node, in_reverse):
            victims, answers = in_reverse, their_answers
    if answers is not None:
        record_vetoes(session, task.job, [each for each in candidates if each not in victims], answers)
    if not _would_free_enough(task, node, victims):
        return None
    statement, ordered = Statement(session), session.victim_queue(victims, task)
    while not fits(node):
        if not ordered:
            statement.discard()
            return None
        statement.evict(ordered.pop(), task)
    statement.pipeline(task, node)
    return statement


def _allowed(
    session: Session, family: Family, task: TaskInfo, candidates: Sequence[TaskInfo]
) -> tuple[Sequence[TaskInfo], dict[str, Sequence[TaskInfo]] | None]:
    """Return the candidates that may be evicted and, if the session explains itself, what each plugin has allowed."""
    answers: dict[str, Sequence[TaskInfo]] | None = {} if session.explaining else None
    return session.victims(family, task, candidates, answers), answers


def _would_free_enough(task: TaskInfo, node: NodeInfo, victims: Sequence[TaskInfo]) -> bool:
    for at, amount in task.needs:
        missing = amount - node.future_idle[at]
        if missing > 0 and missing > sum([victim.request[at] for victim in victims]):
            return False
    return True


def record_vetoes(
    session: Session, job: JobInfo, spared: list[TaskInfo], answers: dict[str, Sequence[TaskInfo]]
) -> None:
    permitted = {plugin: set(allowed) for plugin, allowed in answers.items()}
    for victim in spared:
        plugins = [plugin for plugin, allowed in permitted.items() if victim not in allowed]
        if job in session.changed:
            session.changed[job].vetoes.update({Veto(session.action, p, victim.pod.key): None for p in plugins or [""]})
        why = f"vetoed by {', '.join(plugins)}" if plugins else "spared: no plugin chooses victims"
        session.trace(f"victim {victim.pod.key} on {victim.node_name} {why}")
