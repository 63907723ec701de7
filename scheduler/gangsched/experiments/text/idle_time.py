"""Warns about idle time that distorts a replay's utilisation."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.replay.results.tables import Row


def idle_warnings(jobs: Sequence[Row]) -> list[str]:
    """Return a warning, in a list, if a replay has no jobs or if its first job arrives long after time 0.

    A late first arrival is typical of a slice from the middle of a trace. The list is empty if all is well.
    """
    if not jobs:
        return ["no job arrived before the replay ended; --until counts from time 0 of the trace"]
    return late_start_warnings([job["created"] for job in jobs])


def late_start_warnings(arrivals: Sequence[float]) -> list[str]:
    """Return a warning, in a list, if the cluster is idle so long before the first job that utilisation is distorted.

    ``arrivals`` are the jobs' arrival times in seconds. The list is empty if the first job arrives within an hour, or
    within the first tenth of the time until the last arrival.
    """
    first = min(arrivals, default=0)
    if first < 3600 or first < 0.1 * max(arrivals):
        return []
    from gangsched.experiments.judging.metrics import shown  # a replay starts sooner without it

    return [
        f"the first job arrives after {shown(first, 'seconds')}, and utilisation counts that idle time; "
        "shift the submit times to start at 0"
    ]
