"""``cluster_job_log`` of msr-fiddle/philly-traces: a JSON list of jobs, each with its attempts."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from io import StringIO
from typing import Any

from gangsched.manifests.errors import InputError, found
from gangsched.replay.complaints import Complaints
from gangsched.replay.tables.cells import Notation, is_missing
from gangsched.replay.tables.rows import Line, Row, Table

MOST_TEXT = 256 * 2**20

_HEADER = ("jobid", "vc", "user", "submitted_time", "attempts", "gpus", "detail", "cannot_run")
_GAP = re.compile(r"[\s,]*")
_ALLOWED = "a job of Philly's cluster_job_log, with submitted_time and attempts; save other job tables as CSV"


def table(lines: Iterator[Line], complaints: Complaints) -> Table:
    def rows() -> Iterator[Row]:
        for line, job in _items(_joined(lines, complaints), complaints):
            try:
                names = [str(job.get(key) or "") for key in _HEADER[:3]]
                yield line, [*names, str(job["submitted_time"]), *_run(job["attempts"])]
            except KeyError as problem:
                complaints.add(line, found(f"no key {problem}", _ALLOWED))
            except ValueError as problem:
                complaints.add(line, found(f"a bad time ({problem})", "a time such as 2017-10-07 01:12:09", "attempts"))
            except (TypeError, AttributeError):
                complaints.add(line, found("JSON of another shape", _ALLOWED))

    return Table(1, _HEADER, rows())


def _run(attempts: list[Any]) -> list[str]:
    """Duration, GPUs, servers, and why the job cannot run. It runs for all its attempts, in the shape of the last."""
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


def _joined(lines: Iterator[Line], complaints: Complaints) -> str:
    text, last = StringIO(), 1
    for number, line in lines:
        text.write("\n" * (number - last) + line.strip())
        last = number
        if text.tell() > MOST_TEXT:
            raise complaints.at(number, found("too large a log", f"{MOST_TEXT // 2**20} MiB of JSON; split it"))
    return text.getvalue()


def _items(text: str, complaints: Complaints) -> Iterator[tuple[int, Any]]:
    """(line, value) of each item of a JSON list. One item at a time is decoded, to save memory and to know its line."""
    decoder, line, start, end = json.JSONDecoder(), 1, 0, text.find("[") + 1
    while gap := _GAP.match(text, end):
        line += text.count("\n", start, gap.end())
        start = gap.end()
        if start == len(text) - 1 and text[start] == "]":
            return
        try:
            item, end = decoder.raw_decode(text, start)
        except (ValueError, RecursionError) as problem:
            raise complaints.at(line, InputError(f"found broken or cut JSON ({problem})")) from None
        yield line, item
