"""Says for which times each sample of a run's ``shares`` stands. Times are in seconds."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from itertools import pairwise

from gangsched.replay.results.tables import Row

Period = tuple[float, float]


def end_of(pod: Row, end: float) -> float:
    """Return when the pod left, in a run that lasts until ``end``."""
    return float(next(time for time in (pod["finished"], pod["deleted"], end) if time is not None))


def periods_of_samples(shares: Sequence[Row], pods: Sequence[Row], end: float) -> dict[float, list[Period]]:
    """Return, by its time, the periods for which each sample of the shares stands.

    It holds until the next sample, unless the last pod leaves before. The table has no row for an empty cluster. In a
    thinned table, pods may run again before the next sample, and then it stands for those times too.
    """
    starts, ends = _union((pod["created"], end_of(pod, end)) for pod in pods)
    run_starts, run_ends = _union((pod["bound"], end_of(pod, end)) for pod in pods if pod["bound"] is not None)
    result = {}
    for time, following in pairwise([*sorted({row["time"] for row in shares}), end]):
        period = bisect_right(starts, time) - 1
        has_pods = period >= 0 and time < ends[period]
        until = min(following, ends[period]) if has_pods else following
        unsampled = range(bisect_left(run_starts, until), bisect_left(run_starts, following))
        result[time] = [(time, until), *((run_starts[at], min(following, run_ends[at])) for at in unsampled)]
    return result


def _union(periods: Iterable[Period]) -> tuple[list[float], list[float]]:
    """Join the periods that touch, and return their starts and their ends in order."""
    starts: list[float] = []
    ends: list[float] = []
    for start, end in sorted(periods):
        if ends and start <= ends[-1]:
            ends[-1] = max(ends[-1], end)
        else:
            starts.append(start)
            ends.append(end)
    return starts, ends
