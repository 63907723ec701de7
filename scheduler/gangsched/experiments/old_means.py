"""Moves the queues' means in a run folder of 2.0.0 or earlier, which began at time 0, to its first job."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from gangsched.experiments.share_periods import periods_of_samples
from gangsched.replay.results.tables import Row

_FIGURES = ("allocated", "deserved")


def with_means_from_start(summary: Row, shares: Sequence[Row], pods: Sequence[Row]) -> Row:
    """Return the summary with each queue's ``allocated`` and ``deserved`` as means from its ``start_seconds``.

    The samples in ``shares`` show what DaemonSets and old pods had before that time.
    """
    start, end = summary.get("start_seconds", 0), summary["end_seconds"]
    if not 0 < start < end or "queues" not in summary:
        return summary
    early = _integrals_before(start, shares, pods)

    def moved(queue: str, figure: str) -> Row:
        means = summary["queues"][queue][figure]
        later = {resource: mean * end - early[queue, figure, resource] for resource, mean in means.items()}
        return {resource: round(max(0, integral) / (end - start), 6) for resource, integral in later.items()}

    queues = {name: old | {each: moved(name, each) for each in _FIGURES} for name, old in summary["queues"].items()}
    return summary | {"queues": queues}


def _integrals_before(start: float, shares: Sequence[Row], pods: Sequence[Row]) -> dict[tuple[str, str, str], float]:
    """They are by queue, figure and resource. Of two samples at one time, the later one counts."""
    early = {(row["time"], row["queue"], row["resource"]): row for row in shares if row["time"] < start}
    rows = list(early.values())
    periods = periods_of_samples(rows, [pod for pod in pods if pod["created"] < start], start)
    integrals: dict[tuple[str, str, str], float] = defaultdict(float)
    for row in rows:
        length = sum(until - since for since, until in periods[row["time"]])
        for figure in _FIGURES:
            integrals[str(row["queue"]), figure, row["resource"]] += row[figure] * length
    return integrals
