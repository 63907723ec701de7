"""Moves the queues' means in a run folder of 2.0.0 or earlier, which began at time 0, to its first job."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.replay.playing.excess import of_gpus
from gangsched.replay.results.tables import Row


def with_means_from_start(summary: Row, pods: Sequence[Row]) -> Row:
    """Return the summary with each queue's ``allocated`` and ``deserved`` as means from its ``start_seconds``.

    A folder does not say which CPUs or memory the pods before that time used, so those means then stay.
    """
    start, end = summary.get("start_seconds", 0), summary["end_seconds"]
    if not 0 < start < end or "queues" not in summary:
        return summary
    has_early_pods = any(pod["created"] < start for pod in pods)

    def moved(name: str, mean: float) -> float:
        stays = has_early_pods and not of_gpus({name: 1})
        return mean if stays else round(mean * end / (end - start), 6)

    def with_moved_means(queue: Row) -> Row:
        figures = ("allocated", "deserved")
        return queue | {each: {name: moved(name, mean) for name, mean in queue[each].items()} for each in figures}

    return summary | {"queues": {name: with_moved_means(queue) for name, queue in summary["queues"].items()}}
