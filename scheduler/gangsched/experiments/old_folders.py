"""Recounts the whole jobs of an older run folder.

A folder of 0.6.0 or earlier has rows only for PodGroups and pods. It holds no composite's minimum, so the figures of a
tree with optional children may be wrong. A folder of 1.5.0 or earlier counts the pods of DaemonSets as jobs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from gangsched.manifests.workloads.daemon_set import NODE_OWNERS
from gangsched.replay.results.records import Span
from gangsched.replay.results.spread import Spread
from gangsched.replay.results.tables import OwnColumns, Row, spans_text
from gangsched.replay.results.time_in_line import PodTimes, spans_from_pods
from gangsched.replay.results.trees import numbered
from gangsched.traces.times import SECOND, seconds
from gangsched_framework.objects import COMPOSITE_POD_GROUP


class Part(NamedTuple):
    """A row of ``Replay.jobs``, the runs of its pods, and the time of its deletion."""

    row: Row
    pods: Sequence[Row]
    deleted: float | None = None


def is_tree(root: str | None) -> bool:
    return (root or "").startswith(f"{COMPOSITE_POD_GROUP}/")


def is_daemon(job: Row) -> bool:
    """Whether the row of a whole job is that of a DaemonSet's pod or a static pod."""
    workload = job.get("job_workload") or job.get("workload")  # the first is ours if the trace has the second
    kind = str(workload).partition("/")[0]
    return kind in map(str.lower, NODE_OWNERS) and str(job["job"]).startswith("pod/")


def without_daemons(whole_jobs: list[Row], summary: Row) -> tuple[list[Row], Row]:
    """Return the whole jobs without the pods of DaemonSets, and the summary with the times of those jobs."""
    jobs = [job for job in whole_jobs if not is_daemon(job)]
    if len(jobs) == len(whole_jobs):
        return whole_jobs, summary
    own, recounted = OwnColumns.among(whole_jobs[0]), dict(summary)
    for key, column in (("waiting_seconds", "wait"), ("queued_seconds", own.queued), ("delay_seconds", own.delay)):
        if key in summary:
            times = (round(job[column] * SECOND) for job in jobs if job[column] is not None)
            recounted[key] = Spread.of(times).document()
    return jobs, recounted


def recount(parts: Sequence[Part], summary: Row) -> list[Row]:
    """Return the rows of ``Replay.whole_jobs``, with the columns that a comparison reads."""
    columns = parts[0].row if parts else {}
    old, new = OwnColumns.among(columns), OwnColumns.beside(columns)
    jobs: dict[object, list[Part]] = {}
    for position, part in enumerate(parts):
        root = part.row.get(old.root)
        jobs.setdefault(root if is_tree(root) else position, []).append(part)
    rows, uses = [], Counter[str]()
    for key, leaves in jobs.items():
        row = _tree(key, [leaf.row for leaf in leaves], old) if isinstance(key, str) else dict(leaves[0].row)
        end = summary["end_seconds"]
        spans = spans_of_tree([(leaf.row["placed"] is not None, _spans_queued(leaf, end)) for leaf in leaves])
        row[old.queued] = seconds(sum(until - since for since, until in spans))
        row[new.id], row[new.outcome] = numbered(row["job"], uses), _outcome(row, leaves, summary)
        row[new.queued_again] = spans_text(spans[1:]) or None
        rows.append(row)
    return rows


def _tree(root: str, leaves: Sequence[Row], own: OwnColumns) -> Row:
    """Merge the rows of a tree. It is placed with its first leaf, since no pod is bound below the tree's minimum."""
    started = [leaf for leaf in leaves if leaf["placed"] is not None]
    created, placed = min(leaf["created"] for leaf in leaves), min((leaf["placed"] for leaf in started), default=None)
    ends, durations = [leaf["finished"] for leaf in started], [leaf["duration"] for leaf in leaves]
    finished = None if None in ends else max(ends, default=None)
    lost = [own.lost_gpu_seconds] if leaves[0].get(own.lost_gpu_seconds) is not None else []
    return {
        **leaves[0],
        **{column: sum(leaf[column] or 0 for leaf in leaves) for column in ("pods", "gpus", "cpus", *lost)},
        "job": root,
        "created": created,
        "placed": placed,
        "finished": finished,
        "duration": None if None in durations else max(durations),
        "wait": None if placed is None else placed - created,
        "completion": None if finished is None else finished - created,
    }


def _outcome(job: Row, leaves: Sequence[Part], summary: Row) -> str:
    """A folder only counts its failed jobs. If it has any, take those that started and have no pod left, unfinished."""
    if job["finished"] is not None:
        return "succeeded"
    if not any(_pods_left(leaf) for leaf in leaves):
        has_failed_jobs = summary.get("failed", "preemption" in summary or "failures" in summary)
        return "failed" if has_failed_jobs and job["placed"] is not None else "deleted"
    return "queued" if job["placed"] is None or any(_is_queued_again(leaf, summary) for leaf in leaves) else "running"


def _pods_left(part: Part) -> list[Row]:
    return [pod for pod in part.pods if pod["finished"] is None and pod["deleted"] is None]


def _is_queued_again(part: Part, summary: Row) -> bool:
    """Whether a gang had started, and at the end has pods that wait and too few that run."""
    runs = [pod["bound"] is not None for pod in _pods_left(part)]
    # A job with roles can have enough pods, and still lack a role.
    is_stuck = any(each["job"] == part.row["job"] for each in summary.get("deadlock", ()))
    return part.row["placed"] is not None and (is_stuck or (not all(runs) and sum(runs) < (part.row["minimum"] or 1)))


def _spans_queued(part: Part, end: float) -> list[Span]:
    def exact(time: float | None) -> int | None:
        return None if time is None else round(time * SECOND)

    row, times = part.row, [PodTimes(*(exact(pod[name]) for name in PodTimes._fields)) for pod in part.pods]
    own_end = round((end if part.deleted is None else part.deleted) * SECOND)
    return spans_from_pods(round(row["created"] * SECOND), exact(row["placed"]), row["minimum"] or 1, times, own_end)


def spans_of_tree(leaves: Sequence[tuple[bool, Sequence[Span]]]) -> list[Span]:
    """When a tree was in line, from whether each of its PodGroups was placed, and that group's spans.

    A tree starts with its first group. It is back in line while any group that had started is.
    """
    started = [spans for placed, spans in leaves if placed]
    arrived = min(spans[0].start for _, spans in leaves)
    if not started:
        return [Span(arrived, max(spans[0].end for _, spans in leaves))]
    later: list[Span] = []
    for span in sorted(span for spans in started for span in spans[1:]):
        if later and span.start <= later[-1].end:
            later[-1] = Span(later[-1].start, max(span.end, later[-1].end))
        else:
            later.append(span)
    return [Span(arrived, min(spans[0].end for spans in started)), *later]
