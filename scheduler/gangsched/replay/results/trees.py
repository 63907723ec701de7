"""Counts a tree of groups as one job. The tables of a replay keep a row for each of its PodGroups."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any, TypeVar

from attrs import evolve

from gangsched.replay.results.records import JobRecord
from gangsched_framework.objects import COMPOSITE_POD_GROUP

_Time = TypeVar("_Time", int, float)
_ROOT_COLUMN = re.compile("(job_)*root")
"""The column that names the CompositePodGroup at the top of a job's tree, or else the job."""
LOST = "lost_gpu_seconds"
"""The column for the GPU time that a job, or one run of a pod, has lost."""
_LOST_COLUMN = re.compile(f"(job_)*{LOST}")


def lost_column_in(row: dict[str, Any]) -> str:
    """The name of ``LOST`` in this row of jobs. The last match is ours, since a trace may have such a column too."""
    return next((name for name in reversed(row) if _LOST_COLUMN.fullmatch(name)), LOST)


def root_of(row: dict[str, Any]) -> str:
    """The row's root. The last matching column is ours, since a trace's own column may have a similar name."""
    return next((row[name] for name in reversed(row) if _ROOT_COLUMN.fullmatch(name)), None) or ""


def whole_jobs(jobs: Iterable[JobRecord]) -> list[JobRecord]:
    """The records, with the leaves of each tree merged into one record.

    A merged record has the times of the whole tree. Its other fields come from one leaf.
    """
    whole: list[JobRecord] = []
    trees: dict[str, list[JobRecord]] = {}
    for job in jobs:
        (trees.setdefault(job.root, []) if job.root else whole).append(job)
    for leaves in trees.values():
        times = _times_of_tree([(leaf.created, leaf.placed, leaf.finished, leaf.duration) for leaf in leaves])
        whole.append(evolve(leaves[0], **times, is_estimated=any(leaf.is_estimated for leaf in leaves)))
    return whole


def whole_job_rows(rows: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Like ``whole_jobs``, for the rows of ``Replay.jobs``, and with sizes added up.

    Older run folders have no root column.
    """
    whole: list[dict[str, Any]] = []
    trees: dict[str, list[dict[str, Any]]] = {}
    for row in rows:
        root = root_of(row)
        is_leaf = root.startswith(f"{COMPOSITE_POD_GROUP}/")
        (trees.setdefault(root, []) if is_leaf else whole).append(row)
    for leaves in trees.values():
        times = _times_of_tree([(row["created"], row["placed"], row["finished"], row["duration"]) for row in leaves])
        sizes = {unit: sum(row[unit] or 0 for row in leaves) for unit in ("pods", "gpus", "cpus")}
        spans = {
            name: None if times[end] is None else times[end] - times["created"]
            for name, end in (("wait", "placed"), ("completion", "finished"))
        }
        lost = lost_column_in(leaves[0])
        if leaves[0].get(lost) is not None:
            sizes[lost] = sum(row[lost] for row in leaves)
        whole.append(leaves[0] | times | sizes | spans)
    return whole


def _times_of_tree(leaves: Sequence[tuple[_Time, _Time | None, _Time | None, _Time | None]]) -> dict[str, Any]:
    """A tree's times.

    It is placed when its first leaf is, since no pod is bound while the tree is below its minimum.
    """
    created, placed, finished, durations = zip(*leaves, strict=True)
    ends = [end for start, end in zip(placed, finished, strict=True) if start is not None]
    return {
        "created": min(created),
        "placed": min((time for time in placed if time is not None), default=None),
        "finished": None if None in ends else max(ends, default=None),
        "duration": None if None in durations else max(durations),
    }
