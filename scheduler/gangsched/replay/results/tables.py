"""The tables of a replay, as rows of plain values. Times are in seconds, and None if the event did not happen."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from gangsched.replay.playing.gpu_time import gpu_seconds
from gangsched.replay.playing.share_log import ShareLog
from gangsched.replay.results.match import recorded_time_in_line
from gangsched.replay.results.records import JobRecord, Records
from gangsched.replay.results.summary import ReplaySummary
from gangsched.replay.results.time_in_line import InLine
from gangsched.replay.results.trees import LOST as LOST
from gangsched.replay.results.trees import whole_job_rows
from gangsched.traces.times import seconds
from gangsched.traces.workload_list import FORMAT as WORKLOADS

Row = dict[str, Any]

POD_COLUMNS = ("pod", "group", "node", "created", "bound", "finished", "deleted", "queue", "job", "gpus", "why")
GROUP_COLUMNS = (
    *("group", "minimum", "pods", "created", "placed", "finished", "deleted", "why", "queue"),
    *("name", "row", "gpus", "duration", "cpus", "recorded_wait"),
)
"""The columns of pods.csv and groups.csv. Scripts read them by number, so new ones go at the end."""
_OF_HISTORIES = ("estimated", "recorded_queued")
SHARE_COLUMNS = ("time", "queue", "resource", "allocated", "deserved", "share")
_OWN_COLUMNS = frozenset({*GROUP_COLUMNS, *POD_COLUMNS, *SHARE_COLUMNS, "priority", "wait", "completion"})


def extra_columns(records: Records) -> list[str]:
    return names_in_results(records.extra_columns)


def names_in_results(trace_columns: Sequence[str]) -> list[str]:
    """The names of the trace's other columns. A name that clashes with a result column gets the prefix ``trace_``."""
    names = []
    for own in trace_columns:
        name = own
        while name in _OWN_COLUMNS or (name != own and name in trace_columns):
            name = f"trace_{name}"
        names.append(name)
    return names


def last_columns(records: Records) -> list[str]:
    """The names of ``root``, ``cluster_queue`` and ``workload``, which follow the other columns of each table."""
    return [own_column(name, records.extra_columns) for name in ("root", "cluster_queue", "workload")]


def history_columns(records: Records) -> list[str]:
    """The names of ``estimated`` and ``recorded_queued``, which end groups.csv if the trace is a cluster's history."""
    is_history = records.header.recorded or records.header.format == WORKLOADS
    return [own_column(name, records.extra_columns) for name in _OF_HISTORIES if is_history]


def own_column(name: str, trace_columns: Collection[str]) -> str:
    """A trace's own column keeps its name, because programs read it by that name. Ours gets the prefix ``job_``."""
    while name in trace_columns:
        name = f"job_{name}"
    return name


def _last_cells(job: JobRecord) -> tuple[str | None, ...]:
    return job.root or job.key, job.cluster_queue or None, job.workload or None


def pod_rows(records: Records) -> Iterator[Row]:
    """One row per run of a pod. ``queue`` is its LocalQueue, or else the queue that the pod names itself."""
    last = last_columns(records)
    cells_of: dict[str | None, tuple[str | None, ...]] = {job.key: _last_cells(job) for job in records.jobs}
    for run in records.pods.runs():
        row = run._asdict()
        for name in ("created", "bound", "finished", "deleted"):
            row[name] = _seconds(row[name])
        row.update(zip(last, cells_of.get(run.job, (run.job, None, None)), strict=True))
        row[LOST] = gpu_seconds(row.pop("lost_gpu_time"))
        yield row


def group_rows(records: Records) -> Iterator[Row]:
    """One row per PodGroup. ``queue`` is its LocalQueue, or else the queue that the group names itself."""
    for job, row in zip(records.jobs, job_rows(records), strict=True):
        if job.kind == "gang":
            yield row | {"group": job.key, "deleted": _seconds(job.deleted), "queue": job.own_queue}


def job_rows(records: Records) -> Iterator[Row]:
    """One row per PodGroup, then one per ungrouped pod. A pod that restarted still has one row."""
    extra, last = extra_columns(records), last_columns(records)
    queued, in_line = own_column("queued", records.extra_columns), InLine(records.jobs, records.end)
    estimated, recorded_queued = (own_column(name, records.extra_columns) for name in _OF_HISTORIES)
    is_history, lost = bool(history_columns(records)), own_column(LOST, records.extra_columns)
    for job in records.jobs:
        yield {
            "job": job.key,
            "name": job.name or job.key.rpartition("/")[2],
            "row": job.row,
            "queue": job.queue,
            "priority": job.priority,
            "pods": job.pods,
            "minimum": job.minimum,
            "gpus": job.gpus,
            "duration": _seconds(job.duration),
            "created": seconds(job.created),
            "placed": _seconds(job.placed),
            "finished": _seconds(job.finished),
            "wait": None if job.placed is None else seconds(job.placed - job.created),
            "completion": None if job.finished is None else seconds(job.finished - job.created),
            "why": job.why,
            "cpus": job.milli_cpu / 1000 if job.milli_cpu % 1000 else job.milli_cpu // 1000,
            "recorded_wait": _seconds(job.recorded_wait),
            **{name: cell or None for name, cell in zip(extra, job.extra, strict=True)},
            **dict(zip(last, _last_cells(job), strict=True)),
            queued: seconds(in_line.total(job)),
            estimated: job.is_estimated,
            **({recorded_queued: _seconds(recorded_time_in_line(job))} if is_history else {}),
            lost: gpu_seconds(job.lost_gpu_time),
        }


def share_rows(shares: ShareLog) -> Iterator[Row]:
    """One row per sample, queue and resource. The share is allocated / deserved."""
    for time, queue, resource, held, deserved in shares.rows():
        values = seconds(time), queue, resource, held, deserved, held / deserved if deserved else None
        yield dict(zip(SHARE_COLUMNS, values, strict=True))


def queue_rows(summary: ReplaySummary, jobs: Sequence[Row]) -> Iterator[Row]:
    """One row per queue that had jobs, by name. The share of a LocalQueue is that of its ClusterQueue."""
    cluster_queues = {job.queue: job.cluster_queue for job in summary.records.jobs if job.cluster_queue}
    shares = {queue.name: queue.share for queue in summary.queues.queues} if summary.queues is not None else {}
    members: dict[str, list[Row]] = {}
    for job in whole_job_rows(jobs):
        members.setdefault(job["queue"], []).append(job)
    for name, rows in sorted(members.items()):
        waits = [row["wait"] for row in rows if row["wait"] is not None]
        yield {
            "queue": name,
            "jobs": len(rows),
            "jobs_placed": len(waits),
            "jobs_finished": sum(row["finished"] is not None for row in rows),
            "mean_wait": sum(waits) / len(waits) if waits else None,
            "max_wait": max(waits, default=None),
            "share": shares.get(cluster_queues.get(name, name)),
            "cluster_queue": cluster_queues.get(name),
        }


def _seconds(time: int | None) -> int | float | None:
    return None if time is None else seconds(time)
