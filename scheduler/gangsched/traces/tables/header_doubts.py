"""Warn of a header that says more about a table's times than the reader has used: a unit, or half of a date.

A name is weak evidence, so these guesses never change how a table is read.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from gangsched.documents.errors import printable
from gangsched.traces.tables.cells import is_missing, is_time_of_day, is_whole_day
from gangsched.traces.tables.columns import as_option, normal, sounds_like
from gangsched.traces.tables.jobs import Job
from gangsched.traces.times import DAY

_SPELLINGS = {
    "ns": r"nanos|\bnsec|\bns\b",
    "us": r"micros(ec|\b)|\busec|\bus$",
    "ms": r"milli(s|\b)|\bmsec|\bms\b",
    "s": r"second|\b(s|secs?)\b",
    "min": r"minutes?\b|(?<!\bad)mins\b|\bmin$",  # elsewhere, min is a minimum
    "h": r"hours?\b|hrs\b|\bhr\b|\bh$",
    "d": r"days\b|\bday\b",
}
"""How the words of a name may spell each unit. The first match counts, so ``seconds_in_day`` is in seconds."""
_NAMES_OF_HALVES = ("day", "date", "time", "timestamp", "timeofday", "hour", "clock")


def about_named_units(in_seconds: Mapping[str, str]) -> Iterator[str]:
    """Warn if a word of a column's name is another unit. ``in_seconds`` has the name for each field to check."""
    units = {field: unit for field, name in in_seconds.items() if (unit := _unit_in(name)) != "s"}
    if not units:
        return
    names = ", ".join(printable(in_seconds[field]) for field in units)
    subject = f"the column {names} is" if len(units) == 1 else f"the columns {names} are"
    option = as_option({field: f"{in_seconds[field]}:{unit}" for field, unit in units.items()})
    yield f"{subject} read as seconds; if the header gives the unit, add --columns {option} (:s confirms seconds)"


def _unit_in(name: str) -> str:
    words = " ".join(re.findall("[A-Z]?[a-z]+|[A-Z]+(?![a-z])", name)).lower()
    words = re.sub(r" (of|per) (the )?(day|hour|minute)\b", "", words)  # time_of_day is not in days
    return next((unit for unit, spelling in _SPELLINGS.items() if re.search(spelling, words)), "s")


def about_split_arrivals(jobs: Sequence[Job], submit: str, first_cell: str, extras: Sequence[str]) -> Iterator[str]:
    """Warn if the column ``submit`` has only the days or only the times, and one of ``extras`` may have the rest.

    The two are not joined, because a column named ``time`` may be a run time.
    """
    if is_time_of_day(first_cell) and jobs[-1].submit < DAY:
        when, is_other_half = "on one day", is_whole_day
        numbered, rewriting = "day", "write the days as dates, and "  # a spreadsheet may save a date as a number
    elif is_whole_day(first_cell) and all(job.submit % DAY == 0 for job in jobs):
        when, is_other_half = "at midnight", is_time_of_day
        numbered, rewriting = "hour", "write the hours as times such as 09:00:00, and "
    else:
        return
    for position, name in enumerate(extras):
        if normal(name) not in _NAMES_OF_HALVES and not sounds_like(name, "submit"):
            continue
        cells = {job.extra[position] for job in jobs if not is_missing(job.extra[position])}
        has_numbers = normal(name) in (numbered, f"submit{numbered}") and all(map(str.isdigit, cells))
        if len(cells) > 1 and (has_numbers or all(map(is_other_half, cells))):
            first_step = rewriting if has_numbers else ""
            yield (
                f"all jobs arrive {when}, because the column {printable(submit)} is read without {printable(name)}; "
                f"if they belong together, {first_step}name the columns submit_date and submit_time"
            )
            return
