"""The tables of a replay, as rows of plain values. Times are seconds; None is what did not happen."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from gangsched.replay.ledger import GangRecord, PodRecord
from gangsched.replay.summary import ReplaySummary
from gangsched.replay.unplaced import Reasons
from gangsched.traces.annotations import source_of
from gangsched.traces.times import seconds
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, Pod, PodGroup

Row = dict[str, Any]

POD_COLUMNS = ("pod", "group", "node", "created", "bound", "finished", "deleted", "queue", "job", "gpus", "why")
GROUP_COLUMNS = (
    *("group", "minimum", "pods", "created", "placed", "finished", "deleted", "why", "queue"),
    *("name", "row", "gpus", "duration"),
)
"""The columns of pods.csv and groups.csv. Scripts read them by number, so new ones go at the end."""


def pod_rows(summary: ReplaySummary) -> Iterator[Row]:
    """One row per run of a pod. ``queue`` is the one that the pod names itself."""
    reasons = Reasons(summary.result)
    for record in summary.result.ledger.all_pods():
        pod = record.pod
        group = pod.group_key.full_name if pod.group_key else None
        yield {
            "pod": pod.key,
            "group": group,
            "node": record.node or None,
            "created": seconds(record.created),
            "bound": _seconds(record.bound),
            "finished": _seconds(record.finished),
            "deleted": _seconds(record.gone),
            "queue": pod.annotations.get(QUEUE_NAME),
            "job": group if record.gang is not None else str(pod.entity_key),
            "gpus": record.gpus,
            "why": reasons.of_pod(record) if record.bound is None else None,
        }


def group_rows(summary: ReplaySummary) -> Iterator[Row]:
    """One row per PodGroup. ``queue`` is the one that the group names itself."""
    reasons = Reasons(summary.result)
    for gang in summary.result.ledger.all_gangs():
        own = {"deleted": _seconds(gang.gone), "queue": gang.group.annotations.get(QUEUE_NAME)}
        yield {**_gang_row(gang, reasons), "group": gang.group.key.full_name, **own}


def job_rows(summary: ReplaySummary) -> Iterator[Row]:
    """One row per PodGroup, then one per pod without a group, however often it restarted."""
    ledger, reasons = summary.result.ledger, Reasons(summary.result)
    for gang in ledger.all_gangs():
        yield _gang_row(gang, reasons)
    alone = [record for record in ledger.all_pods() if record.gang is None]
    last_run = {(record.pod.key, record.arrived): record for record in alone if record.restarts}
    for record in alone:
        if not record.restarts:
            yield _plain_row(record, last_run.get((record.pod.key, record.arrived), record), reasons)


def queue_rows(summary: ReplaySummary, jobs: Sequence[Row]) -> Iterator[Row]:
    """One row per queue that had jobs, by name."""
    shares = {queue.name: queue.share for queue in summary.queues.queues} if summary.queues is not None else {}
    members: dict[str, list[Row]] = {}
    for job in jobs:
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
            "share": shares.get(name),
        }


def _gang_row(gang: GangRecord, reasons: Reasons) -> Row:
    group = gang.group
    return {
        **_names(group.key.full_name, gang.name, gang.row, group, gang.first_pod),
        "priority": group.effective_priority,
        "pods": gang.pods,
        "minimum": group.required,
        "gpus": gang.gpus,
        **_times(gang.duration, gang.created, gang.placed, gang.finished),
        "why": reasons.of_gang(gang) if gang.placed is None else None,
    }


def _plain_row(first: PodRecord, last: PodRecord, reasons: Reasons) -> Row:
    return {
        **_names(str(first.pod.entity_key), *source_of(first.pod), first.pod),
        "priority": first.pod.priority,
        "pods": 1,
        "minimum": 1,
        "gpus": first.gpus,
        **_times(first.duration, first.created, first.bound, last.finished),
        "why": reasons.of_pod(first) if first.bound is None else None,
    }


def _names(key: str, name: str, row: int | None, *objects: Pod | PodGroup | None) -> Row:
    queues = (obj.annotations.get(QUEUE_NAME) for obj in objects if obj is not None)
    return {"job": key, "name": name, "row": row, "queue": next(filter(None, queues), DEFAULT_QUEUE)}


def _times(duration: int | None, created: int, placed: int | None, finished: int | None) -> Row:
    return {
        "duration": _seconds(duration),
        "created": seconds(created),
        "placed": _seconds(placed),
        "finished": _seconds(finished),
        "wait": None if placed is None else seconds(placed - created),
        "completion": None if finished is None else seconds(finished - created),
    }


def _seconds(time: int | None) -> int | float | None:
    return None if time is None else seconds(time)
