"""Finds out whether jobs were queued while most of the cluster was idle, which the average utilisation cannot tell."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from itertools import pairwise

from gangsched.replay.playing.ledger import amounts, gpus_in
from gangsched.replay.results.records import Records
from gangsched.replay.results.summary import ReplaySummary
from gangsched.traces.times import SECOND

_LOW_UTILISATION = 0.5
_LONG_WAIT = 60 * SECOND


def waits_beside_idle_nodes(summary: ReplaySummary) -> bool:
    """Return whether the average utilisation is low, and jobs were queued for long at times when it was low too.

    Long means a minute for each job on average, and a tenth or more of the mean completion.
    """
    resource, long_wait = summary.main_resource, max(_LONG_WAIT, summary.completion.mean // 10)
    used = max((part for part in summary.utilisation_of(resource) if part is not None), default=0)
    if resource is None or summary.queued.mean < long_wait or not 0 < used < _LOW_UTILISATION:
        return False
    return _time_queued_while_idle(summary.records, resource) >= long_wait * summary.queued.count


def _time_queued_while_idle(records: Records, resource: str) -> int:
    """Return the sum of all jobs' time queued during which the utilisation of ``resource`` was low."""
    change_in_use, change_in_queue = defaultdict[int, float](float), defaultdict[int, int](int)
    for since, until, requests in records.pods.holdings():
        amount = gpus_in(requests.scalars) if resource == "gpu" else amounts(requests)[resource]
        change_in_use[since] += amount
        change_in_use[records.end if until is None else until] -= amount
    for job in records.whole_jobs:
        for since, until in job.spans_queued(records.end) if job.kind != "orphan" else ():
            change_in_queue[since] += 1
            change_in_queue[until] -= 1
    capacities = {
        time: _offered(each, resource) for time, each in (records.capacities or {0: records.capacity}).items()
    }

    capacity, used, queued, total = 0, 0.0, 0, 0
    for time, following in pairwise(sorted({*change_in_use, *change_in_queue, *capacities})):
        capacity = capacities.get(time, capacity)
        used += change_in_use.get(time, 0)
        queued += change_in_queue.get(time, 0)
        if capacity and used < _LOW_UTILISATION * capacity:
            total += queued * (following - time)
    return total


def _offered(capacity: Mapping[str, int], resource: str) -> int:
    return sum(amount for name, amount in capacity.items() if name.split("/")[-1] == resource)
