"""The victims of gangpreempt and gangreclaim: sets of one job's tasks that are evicted together (bundle.go)."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence

from attrs import define

from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.volcano import JobInfo, Session, TaskInfo
from gangsched_framework.volcano.infos import total_request


@define(eq=False)
class Bundle:
    """Tasks of one job that are evicted together. A ``whole`` bundle breaks the gang; any other is surplus."""

    job: JobInfo
    tasks: list[TaskInfo]
    whole: bool


def bundles_of(job: JobInfo, candidates: Sequence[TaskInfo]) -> list[Bundle]:
    """Split a job's candidates into its surplus and the rest.

    The surplus is what the job can lose without falling below its own minimum, or that of a role or subgroup policy.
    """
    tasks = sorted(candidates, key=lambda task: (task.priority, task.uid))
    spare = job.counts.ready - job.min_available
    if spare < 0:  # the gang is broken already
        return [Bundle(job, tasks, whole=False)]
    roles = {role: job.roles[role].ready + job.roles[role].best_effort - n for role, n in job.role_minimums.items()}
    intact = {each for each in job.sub_jobs if each.is_ready and job.group.sub_groups}
    policies = Counter(each.policy for each in job.sub_jobs if each in intact)
    policies.subtract({policy.name: policy.minimum for policy in job.group.sub_groups})
    surplus, rest = Bundle(job, [], whole=False), Bundle(job, [], whole=True)
    for task in tasks:
        breaks = task.sub_job if task.sub_job in intact else None
        if len(surplus.tasks) == spare or roles.get(task.role, 1) <= 0 or (breaks and policies[breaks.policy] <= 0):
            rest.tasks.append(task)
            continue
        surplus.tasks.append(task)
        if task.role in roles:
            roles[task.role] -= 1
        if breaks:
            intact.remove(breaks)
            policies[breaks.policy] -= 1
    return [bundle for bundle in (surplus, rest) if bundle.tasks]


def sort_bundles(session: Session, bundles: list[Bundle], evictor: JobInfo, need: Vector) -> None:
    """Sort the bundles into eviction order, surplus first.

    gangpreempt then takes the job that would be served last. gangreclaim takes the queue that would be served last, and
    within it the bundle with the best ``_yield``.
    """
    if session.action == "gangpreempt":
        bundles.sort(key=lambda bundle: session.job_key(bundle.job), reverse=True)
        bundles.sort(key=lambda bundle: bundle.whole)
        return
    queues = sorted({bundle.job.queue for bundle in bundles}, key=lambda queue: queue.name)
    queues.sort(key=session.queue_key, reverse=True)
    queues.sort(key=lambda queue: [key(queue, evictor.queue) for _, _, key in session.callbacks["victim_queue_order"]])
    rank = {queue: at for at, queue in enumerate(queues)}
    bundles.sort(key=lambda each: (each.whole, rank[each.job.queue], -_yield(each, need), each.job.uid, each.job.key))


def _yield(bundle: Bundle, need: Vector) -> float:
    """The needed resources that the bundle frees, divided by those of the job that it breaks (bundleROI)."""
    if not bundle.whole:
        return math.inf
    freed, lost = total_request(bundle.tasks), total_request(bundle.job.tasks)
    wanted = [(at, amount) for at, amount in enumerate(need) if amount]
    return math.fsum(min(freed[at], n) / n for at, n in wanted) / math.fsum(lost[at] / n for at, n in wanted)
