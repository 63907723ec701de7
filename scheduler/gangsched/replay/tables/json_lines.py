"""A job table as JSON Lines: one object per job, whose keys are the columns."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.manifests.errors import InputError, found
from gangsched.replay.complaints import Complaints
from gangsched.replay.native import parse_line
from gangsched.replay.tables.columns import count_known
from gangsched.replay.tables.reader import MOST_ROWS
from gangsched.replay.tables.rows import Line, Row, Table

MOST_KEYS = 100


def is_job(line: str, given: Mapping[str, str]) -> bool:
    """Whether a file's first line is a job, rather than the header of a native trace."""
    try:
        keys = list(parse_line(line))
    except InputError:
        return False
    return "gangsched_trace" not in keys and count_known(keys, given) >= 2


def table(lines: Iterator[Line], complaints: Complaints) -> Table:
    """Read all lines at once, because any job may bring a key that the earlier ones lack."""
    header: dict[str, None] = {}
    rows: list[Row] = []
    for count, (number, text) in enumerate(lines, start=1):
        if count > MOST_ROWS:
            raise complaints.at(number, found("too many jobs", f"at most {MOST_ROWS:,}; split the file"))
        try:
            job = parse_line(text)
        except InputError as error:
            complaints.add(number, error)
            continue
        header |= dict.fromkeys(job)
        if len(header) > MOST_KEYS:
            raise complaints.at(number, found(f"{len(header)} different keys", f"at most {MOST_KEYS}; drop some"))
        cells = ["" if job.get(key) is None else str(job[key]).strip() for key in header]
        if any(cells):
            rows.append((number, cells))
    return Table(1, list(header), ((number, cells + [""] * (len(header) - len(cells))) for number, cells in rows))
