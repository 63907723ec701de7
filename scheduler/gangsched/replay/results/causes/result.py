"""The time queued of one replay by cause, and its forms in JSON and CSV."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from attrs import field, frozen
from numpy.typing import NDArray

from gangsched.replay.results.causes.model import MEANINGS, Cause, root_key
from gangsched.replay.results.records import JobRecord
from gangsched.traces.times import seconds

BIN_COLUMNS = ("start", "end", "cause", "job_seconds", "idle_gpu_seconds")
SHARE_KEYS = ("job_seconds", "idle_gpu_seconds", "after_eviction_seconds")
DEFINITION = (
    (
        "All time queued, split by the first cause that applies to the pods that a job lacks, on the nodes that it may "
        "use. "
    )
    + "".join(f"{cause}: {meaning}. " for cause, meaning in MEANINGS.items())
    + (
        "job_seconds is the sum over the jobs. after_eviction_seconds is the part of it that followed an eviction "
        "or a failure. idle_gpu_seconds counts the free GPUs that those jobs asked for, each under one cause only."
    )
)


class Share(NamedTuple):
    """What one cause has cost. ``in_line`` and its part ``after_eviction`` are in nanoseconds."""

    in_line: int = 0
    idle_gpu_seconds: float = 0
    after_eviction: int = 0


Split = Mapping[Cause, Share]


class Bin(NamedTuple):
    """One cause in one interval of time. All times are in seconds."""

    start: int
    end: int
    cause: Cause
    job_seconds: float
    idle_gpu_seconds: float


class Timeline(NamedTuple):
    """Periods with one cause each, in nanoseconds. Wait ``n`` has those from ``first[n]`` to before ``after[n]``."""

    start: NDArray[Any]
    end: NDArray[Any]
    cause: NDArray[Any]
    first: NDArray[Any]
    after: NDArray[Any]


class WantedNodes(NamedTuple):
    """The part of the cluster for which jobs were queued longest, while other nodes had ``resource`` free.

    ``name`` says which nodes those are, as in ``GPU model A10``. ``job_seconds`` is the time queued for space on them,
    and ``free_elsewhere`` the mean number of GPUs or CPUs that were free on the other nodes in that time.
    """

    name: str
    nodes: int
    job_seconds: float
    resource: str
    free_elsewhere: float


@frozen(eq=False, kw_only=True)
class Causes:
    """``by_queue`` has the queues in which a job was in line."""

    whole: Split = field(factory=lambda: dict.fromkeys(Cause, Share()))
    by_queue: Mapping[str, Split] = {}
    bins: Sequence[Bin] = ()
    jobs: Sequence[JobRecord] = ()
    queued: NDArray[Any] = field(factory=lambda: np.zeros((len(Cause), 0), int))
    """Nanoseconds, with a row for each cause and a column for each of ``jobs``. A job may stand there repeatedly."""
    timeline: Timeline | None = None
    """It has a wait for each of ``jobs``."""
    most_wanted: WantedNodes | None = None

    def document(self) -> dict[str, Any]:
        return {
            "causes": _document(self.whole),
            "causes_by_queue": {queue: _document(split) for queue, split in self.by_queue.items()},
            **({} if self.most_wanted is None else {"most_wanted_nodes": self.most_wanted._asdict()}),
        }

    def rows(self) -> Iterator[dict[str, Any]]:
        for start, end, cause, in_line, idle in self.bins:
            yield dict(zip(BIN_COLUMNS, (start, end, cause.key, _rounded(in_line), _rounded(idle)), strict=True))

    def of_wait(self, key: str, created: float) -> list[dict[str, Any]]:
        """The causes of one job's time queued, largest first, in the form of ``replay --why``.

        ``key`` is that of the job's root. A later job may reuse a name, so ``created`` is its arrival in seconds.
        """

        def is_meant(job: JobRecord) -> bool:
            return job.root == key if job.root else job.key == key and seconds(job.created) == created

        times = self.queued[:, list(map(is_meant, self.jobs))].sum(axis=1).tolist()
        return [
            {"cause": cause.key, "seconds": seconds(time), "share": time / sum(times), "example": MEANINGS[cause.key]}
            for cause, time in sorted(zip(Cause, times, strict=True), key=lambda pair: -pair[1])
            if time
        ]

    def during(self, root: str, spans: Sequence[tuple[int, int]]) -> list[tuple[str, int]]:
        """The nanoseconds of each cause within these spans, the longest first. ``root`` is the job's entity key."""
        total: Counter[str] = Counter()
        if (timeline := self.timeline) is not None:
            waits = (number for number, job in enumerate(self.jobs) if root_key(job) == root)
            periods = [period for wait in waits for period in range(timeline.first[wait], timeline.after[wait])]
            starts, ends, causes = timeline.start[periods], timeline.end[periods], timeline.cause[periods]
            overlaps = np.zeros(len(periods), np.int64)
            for start, end in spans:
                overlaps += np.maximum(np.minimum(ends, end) - np.maximum(starts, start), 0)
            total.update({cause.key: int(overlaps[causes == cause].sum()) for cause in Cause})
        return (+total).most_common()


def _document(split: Split) -> dict[str, dict[str, float]]:
    return {
        cause.key: dict(zip(SHARE_KEYS, (seconds(in_line), _rounded(idle), seconds(after_eviction)), strict=True))
        for cause, (in_line, idle, after_eviction) in split.items()
        if in_line or cause is not Cause.BOOT  # only a cluster with a pool has that cause
    }


def _rounded(amount: float) -> float:
    rounded = round(float(amount), 3)
    return int(rounded) if rounded.is_integer() else rounded
