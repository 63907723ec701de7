"""Batsim workloads whose profiles are delays: one JSON object with ``nb_res``, ``jobs`` and ``profiles``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import Any

from gangsched.documents.errors import describe, invalid
from gangsched.traces.complaints import Complaints
from gangsched.traces.tables.files import json_records
from gangsched.traces.tables.files.rows import Table
from gangsched_framework.errors import InputError

_DELAYS = ("delay", "DelayProfile")
_SEQUENCES = ("composed", "SequentialCompositionProfile")
_DEEPEST = 50


def is_workload(document: Mapping[str, Any]) -> bool:
    return "nb_res" in document or ("jobs" in document and "profiles" in document)


def read(workload: Mapping[str, Any], text: str, complaints: Complaints) -> tuple[Table, str | None]:
    """The jobs, and the ``--nodes`` value for the machine. Raises InputError.

    As for SWF, the machine is one node with a CPU for each Batsim resource. ``text`` is the JSON text of ``workload``.
    """
    jobs, profiles = workload.get("jobs"), workload.get("profiles")
    if not jobs or not isinstance(jobs, list) or not isinstance(profiles, dict):
        raise complaints.at(
            1,
            invalid(
                'this JSON is not a Batsim workload with jobs and profiles; give it both a list "jobs" and an object '
                '"profiles"'
            ),
        )
    size = workload.get("nb_res")
    if size is not None and not (isinstance(size, Decimal | int) and 0 < size < 10**9 and size % 1 == 0):
        raise complaints.at(
            1,
            invalid(
                "the field nb_res must be a whole number of at least 1, because it is the Batsim workload's number of "
                "machines; correct it, or remove it"
            ),
        )
    table = json_records.table(_jobs(jobs, json_records.lines_of("subtime", text), profiles, complaints), complaints)
    return table, f"1xcpu={int(size)},pods={int(size)}" if size else None


def _jobs(
    jobs: list[Any], lines: Iterator[int], profiles: Mapping[str, Any], complaints: Complaints
) -> json_records.Items:
    known: dict[str, Decimal | int] = {}
    for number, job in enumerate(jobs):
        line = next(lines, 0) if isinstance(job, dict) and "subtime" in job else 0
        try:
            if not isinstance(job, dict) or not job.keys() >= {"subtime", "res", "profile"}:
                raise invalid("in a Batsim workload, a job must be an object with subtime, res and profile")
            delay, limit = _delay(str(job["profile"]), profiles, known), job.get("walltime", -1)
            if limit != -1:  # Batsim stops a job at its walltime
                delay = min(delay, _number(limit, "walltime"))
        except InputError as problem:
            complaints.add(line, problem.under("jobs", number))
        else:
            yield line, {**job, "delay": delay}


def _delay(name: str, profiles: Mapping[str, Any], known: dict[str, Decimal | int], depth: int = 0) -> Decimal | int:
    if name not in known:
        profile = profiles.get(name)
        if not isinstance(profile, dict):
            raise invalid(f'the workload has no profile "{name}"')
        if depth > _DEEPEST:
            raise invalid(f'the profile "{name}" contains itself or is nested too deeply')
        if profile.get("type") in _DELAYS:
            known[name] = _number(profile.get("delay"), "delay")
        elif profile.get("type") in _SEQUENCES and isinstance(profile.get("seq"), list):
            once = sum(_delay(str(each), profiles, known, depth + 1) for each in profile["seq"])
            known[name] = once * _number(profile.get("repeat", profile.get("nb", 1)), "repeat")
        else:
            raise invalid(
                f'the type of the profile "{name}" is {describe(profile.get("type"))}; use delay or DelayProfile, '
                "because the run time of other profiles depends on a platform model, which gangsched does not "
                "simulate"
            )
    return known[name]


def _number(value: object, key: str) -> Decimal | int:
    if not isinstance(value, Decimal | int) or not 0 <= value < 10**18:
        shown = value if isinstance(value, Decimal) else describe(value)
        raise invalid(f"the field {key} must be a number that is not negative, but is {shown}")
    return value
