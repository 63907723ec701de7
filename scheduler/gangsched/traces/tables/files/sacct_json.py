"""The output of ``sacct --json``, as a table with the columns of ``sacct -P``.

Its shape follows Slurm's version. A state is a word in early ones and a list of words in later ones. From 23.02 on, a
number that may be unset is an object with ``set``, ``infinite`` and ``number``.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import Any

from gangsched.documents.errors import found
from gangsched.traces.complaints import Complaints
from gangsched.traces.tables.files import json_records
from gangsched.traces.tables.files.rows import Table

_NO_VAL = 0xFFFFFFFE
_INFINITE = 0xFFFFFFFF
_TEXTS = {
    "JobName": "name",
    "Account": "account",
    "Partition": "partition",
    "User": "user",
    "QOS": "qos",
    "Cluster": "cluster",
    "NodeList": "nodes",
    "Constraints": "constraints",
    "Restarts": "restart_cnt",
}
_PRINTED_FLAGS = (
    *("COMPLETING", "STAGE_OUT", "CONFIGURING", "EXPEDITING", "RESIZING", "REQUEUED", "REQUEUE_FED", "REQUEUE_HOLD"),
    *("SPECIAL_EXIT", "STOPPED", "REVOKED", "RESV_DEL_HOLD", "SIGNALING"),
)
"""The flags that sacct prints in place of the state, in the order in which Slurm's ``job_state_string`` tries them."""
_A_JOB = "a job as sacct --json writes it, with job_id, state, time and tres"


def is_export(document: Mapping[str, Any]) -> bool:
    jobs = document.get("jobs")
    if not isinstance(jobs, list):
        return False
    return any(isinstance(job, dict) and isinstance(job.get("time"), dict) and "job_id" in job for job in jobs)


def table(document: Mapping[str, Any], text: str, complaints: Complaints) -> Table:
    """The jobs of ``document``, which was decoded from ``text``, as a table. Raises InputError."""

    def jobs() -> Iterator[tuple[int, dict[str, Any]]]:
        lines = json_records.lines_of("submission", text)
        for number, job in enumerate(document["jobs"]):
            line = next(lines, 0)
            try:
                yield line, _columns(job)
            except KeyError as problem:
                complaints.add(line, found(f"no key {problem}", _A_JOB).under("jobs", number))
            except TypeError, AttributeError, ArithmeticError:
                complaints.add(line, found("JSON of another shape", _A_JOB).under("jobs", number))

    return json_records.table(jobs(), complaints)


def _columns(job: Mapping[str, Any]) -> dict[str, Any]:
    times, state = job["time"], job["state"]["current"]
    return {
        "JobID": _job_id(job),
        "Submit": _number(times["submission"]),
        "Eligible": _number(times.get("eligible")) or "Unknown",
        "Start": _start(job) or "Unknown",
        "End": _number(times["end"]) or "Unknown",
        "ElapsedRaw": _number(times["elapsed"]),
        "Suspended": _number(times.get("suspended")) or None,
        "TimelimitRaw": _time_limit(times["limit"]) if "limit" in times else None,
        "ReqTRES": _tres(job["tres"].get("requested")),
        "AllocTRES": _tres(job["tres"].get("allocated")),
        "State": _state(state),
        "Reservation": (job.get("reservation") or {}).get("name"),
        **{column: job.get(key) for column, key in _TEXTS.items()},
    }


def _state(state: Any) -> Any:
    """The word that ``sacct -P`` prints. From 23.11 on, the JSON lists the base state and then its flags.

    The database keeps only the flag of a run that was requeued, resized or revoked. Its base state is then 0, which
    the JSON names PENDING although the job ran.
    """
    if not isinstance(state, list):
        return state
    return next((flag for flag in _PRINTED_FLAGS if flag in state), state[0] if state else None)


def _number(value: Any) -> Any:
    """None for a number that is unset or infinite."""
    if isinstance(value, dict):
        value = value["number"] if value.get("set") and not value.get("infinite") else None
    # Some tools save 7 as 7.0, which would read as the id of a job step.
    if isinstance(value, Decimal) and value % 1 == 0:
        value = int(value)
    return None if value in (_NO_VAL, _INFINITE, "Infinity") else value


def _time_limit(minutes: Any) -> Any:
    if minutes in (_INFINITE, "Infinity") or (isinstance(minutes, dict) and minutes.get("infinite")):
        return "UNLIMITED"
    return "Partition_Limit" if _number(minutes) is None else _number(minutes)


def _start(job: Mapping[str, Any]) -> Any:
    """Slurm 21.08 and 22.05 write the eligible time under ``start``, so the start is counted back from the end."""
    start, eligible, end, elapsed, suspended = (
        _number(job["time"].get(key)) or 0 for key in ("start", "eligible", "end", "elapsed", "suspended")
    )
    if start and start == eligible and end:
        return max(start, end - elapsed - suspended)
    is_early_version = not isinstance(job["time"].get("limit"), dict) and isinstance(job["state"]["current"], str)
    return None if start == eligible and is_early_version else start


def _job_id(job: Mapping[str, Any]) -> str:
    """As sacct prints it: ``7_2`` for a task of an array, ``7+1`` for a part of a heterogeneous job."""
    for key, index, mark in (("array", "task_id", "_"), ("het", "job_offset", "+")):
        whole = job.get(key) or {}
        if whole.get("job_id") and _number(whole.get(index)) is not None:
            return f"{_number(whole['job_id'])}{mark}{_number(whole[index])}"
    return str(_number(job["job_id"]))


def _tres(resources: Any) -> str:
    """A list such as ``cpu=8,mem=1024M,gres/gpu=2``."""
    items = []
    for resource in resources or ():
        name = "/".join(filter(None, (resource["type"], resource.get("name"))))
        unit = "M" if name == "mem" else ""
        items.append(f"{name}={_number(resource['count'])}{unit}")
    return ",".join(items)
