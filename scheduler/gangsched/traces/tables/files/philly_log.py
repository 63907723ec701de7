"""``cluster_job_log`` of msr-fiddle/philly-traces: a JSON list of jobs, each with its attempts."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from gangsched.documents.errors import found
from gangsched.traces.complaints import Complaints
from gangsched.traces.tables.cells import Notation, is_missing
from gangsched.traces.tables.files.rows import Row, Table

_HEADER = ("jobid", "vc", "user", "submitted_time", "attempts", "gpus", "detail", "cannot_run", "start_time")
_ALLOWED = "a job of Philly's cluster_job_log, with submitted_time and attempts"


def is_job(item: object) -> bool:
    return isinstance(item, dict) and "submitted_time" in item and isinstance(item.get("attempts"), list)


def table(items: Iterator[tuple[int, Any]], complaints: Complaints) -> Table:
    def rows() -> Iterator[Row]:
        for line, job in items:
            try:
                names = [str(job.get(key) or "") for key in _HEADER[:3]]
                start = str(job["attempts"][0].get("start_time")) if job["attempts"] else ""
                yield line, [*names, str(job["submitted_time"]), *_run(job["attempts"]), start]
            except KeyError as problem:
                complaints.add(line, found(f"no key {problem}", _ALLOWED))
            except ValueError as problem:
                complaints.add(line, found(f"a bad time ({problem})", "a time such as 2017-10-07 01:12:09", "attempts"))
            except TypeError, AttributeError:
                complaints.add(line, found("JSON of another shape", _ALLOWED))

    return Table(1, _HEADER, rows())


def _run(attempts: list[Any]) -> list[str]:
    """Cells for the duration, GPUs, servers, and why the job cannot run.

    The duration is the sum of all attempts. The GPUs and servers come from the last attempt that lists them.
    """
    if not attempts:
        return ["", "", "", "never started"]
    times = [(str(each.get("start_time")), str(each.get("end_time"))) for each in attempts]
    if is_missing(times[-1][1]) and not is_missing(times[-1][0]):
        return ["", "", "", "still running"]
    moment = Notation().moment
    spans = [moment(end, None) - moment(start, None) for start, end in times if not any(map(is_missing, (start, end)))]
    servers: list[Any] = next((each["detail"] for each in reversed(attempts) if each.get("detail")), [])
    if not spans or min(spans) < 0 or not servers:
        return ["", "", "", "without a complete attempt"]
    return [str(sum(spans)), str(sum(len(server["gpus"]) for server in servers)), str(len(servers)), ""]
