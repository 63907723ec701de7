"""Rejoins free text that contains ``|``. ``sacct -P`` separates its fields with ``|`` and does not escape it."""

from __future__ import annotations

import re
from collections.abc import Sequence

FREE_TEXT = ("JobName", "Comment", "AdminComment", "SystemComment", "Constraints", "SubmitLine", "WorkDir", "Extra")

_MOST_BARS = 100
"""The most extra ``|`` in one row. The time to rejoin a row is quadratic in this number."""
_FORMS = {
    "Submit Eligible Start End": r"\d[-\d/.:TZ+ ]{7,}|Unknown|None",
    "Elapsed Timelimit Suspended Planned Reserved CPUTime TotalCPU UserCPU SystemCPU": r"[-\d.]+:[\d:.]+|"
    r"UNLIMITED|Partition_Limit|INVALID|",
    "ElapsedRaw TimelimitRaw CPUTimeRAW": r"\d+|UNLIMITED|Partition_Limit|INVALID|",
    "AllocTRES ReqTRES": r"[^\s=]+=\S+|",
    "State": r"[A-Z_]+( by \d+)?\+?",
    "JobID JobIDRaw": r"\d\S*",
    "ExitCode DerivedExitCode": r"\d+:\d+|",
    "AllocCPUS NCPUS ReqCPUS NNodes AllocNodes ReqNodes NTasks ReqMem ConsumedEnergy ConsumedEnergyRaw "
    "UID GID Priority Restarts": r"\d\S*|",
    "Account Partition User Group QOS Cluster": r"\S*",
    "": "",  # sacct -p ends each line with a bar
}
_FORM_OF = {name: re.compile(form) for names, form in _FORMS.items() for name in names.split(" ")}


def rejoined(cells: list[str], header: Sequence[str]) -> list[str] | None:
    """Merge the surplus cells into the free-text columns. None unless there is exactly one way to do that."""
    surplus = len(cells) - len(header)
    texts = [at for at, name in enumerate(header) if name in FREE_TEXT]
    if len(texts) == 1:
        start, end = texts[0], texts[0] + surplus + 1
        return [*cells[:start], "|".join(cells[start:end]), *cells[end:]]
    if surplus > _MOST_BARS:
        return None
    # Number of cells consumed -> the ways to fill the columns so far. Two ways prove ambiguity, so no more are needed.
    ways: dict[int, list[list[str]]] = {0: [[]]}
    for at, name in enumerate(header):
        longer: dict[int, list[list[str]]] = {}
        for start, rows in ways.items():
            last_end = at + 1 + surplus if name in FREE_TEXT else start + 1
            for end in range(start + 1, last_end + 1):
                cell = "|".join(cells[start:end])
                if _may_hold(name, cell) and len(longer.setdefault(end, [])) < 2:
                    longer[end] += [[*row, cell] for row in rows[:2]]
        ways = longer
    complete = ways.get(len(cells), [])
    return complete[0] if len(complete) == 1 else None


def is_valid(cells: Sequence[str], header: Sequence[str]) -> bool:
    """Whether each column has a value of the form that sacct prints there. Surplus cells do not count."""
    return all(map(_may_hold, header, cells))


def _may_hold(column: str, cell: str) -> bool:
    if column in FREE_TEXT:
        return not cell.startswith("|")  # a leading | belongs to an empty field before the text
    return column not in _FORM_OF or _FORM_OF[column].fullmatch(cell) is not None
