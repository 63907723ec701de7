"""Reads the annotations that control a replay. An error names the object that has the bad annotation."""

from __future__ import annotations

from attrs import evolve

from gangsched.documents.errors import describe, found
from gangsched.manifests.reading.own_annotations import DELETE_WHEN_FINISHED, DURATION
from gangsched.manifests.reading.own_annotations import JOB_NAME as JOB_NAME
from gangsched.manifests.reading.own_annotations import RECORDED_WAIT as RECORDED_WAIT
from gangsched.manifests.reading.own_annotations import ROW as ROW
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import Identity
from gangsched.traces.times import parse_duration
from gangsched_framework.durations import TIME_LIMIT
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Group, Pod


def source_of(obj: Pod | Group) -> tuple[str, int | None]:
    """The name and row that an object has in its job table; its own name and None if it comes from no table."""
    row = obj.annotations.get(ROW, "")
    return obj.annotations.get(JOB_NAME, obj.name), int(row) if row.isdecimal() and len(row) < 20 else None


def at(identity: Identity, problem: InputError) -> InputError:
    """``problem``, naming the object it was found in."""
    problem.label = str(identity)
    return problem


def check_group(identity: Identity, group: Group) -> None:
    """Raise InputError for a ``delete-when-finished`` that is neither true nor false."""
    text = group.annotations.get(DELETE_WHEN_FINISHED, "false")
    if text not in ("true", "false"):
        fault = found(describe(text), '"true" or "false"', "metadata", "annotations", DELETE_WHEN_FINISHED)
        raise at(identity, fault)


def tidied(group: Group) -> bool:
    """Whether the group and its pods are deleted when all of them have succeeded."""
    return group.annotations.get(DELETE_WHEN_FINISHED) == "true"


def duration_of(identity: Identity, pod: Pod) -> int | None:
    """How long the pod runs, in nanoseconds; None = for ever. Raises InputError."""
    time_limit_of(identity, pod)  # check it now; a Backfill plugin reads it later
    return _annotated(identity, pod, DURATION)


def time_limit_of(identity: Identity, pod: Pod) -> int | None:
    """The user's estimate of the duration. Raises InputError."""
    return _annotated(identity, pod, TIME_LIMIT)


def with_valid_time_limit(identity: Identity, pod: Pod, complaints: Complaints, line: int) -> Pod:
    """The pod, without its time limit if that is invalid. 0.1.0 did not read it, so the fault is only a warning."""
    try:
        time_limit_of(identity, pod)
    except InputError as problem:
        complaints.warn(line, problem, "the time limit is ignored")
        return evolve(pod, annotations={key: text for key, text in pod.annotations.items() if key != TIME_LIMIT})
    return pod


def _annotated(identity: Identity, pod: Pod, annotation: str) -> int | None:
    text = pod.annotations.get(annotation)
    if text is None:
        return None
    try:
        return parse_duration(text)
    except ValueError as problem:
        fault = found(describe(text), f"a duration such as 300s ({problem})", "metadata", "annotations", annotation)
        raise at(identity, fault) from None
