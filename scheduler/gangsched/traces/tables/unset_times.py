"""Finds the marks that logs write for a start or an end that is not set, such as 0, -1 or the year 1."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from gangsched.traces.tables.cells import Negative, Notation, is_date, is_missing
from gangsched.traces.tables.columns import Column
from gangsched.traces.times import DAY

_SURELY_SET = re.compile(r"(?!1969|1970)[1-9][0-9]*(\.[0-9]*)?$|2[0-9]{3}-")
"""The usual cells, which need no second parsing: a number from 1 up that is no packed date, or a recent ISO date."""


def unset_times(cells: Mapping[str, str], columns: Mapping[str, Column], notation: Notation) -> Iterator[str]:
    """Yield ``start`` and ``end`` if that cell lies before time 0, or at 0 although the job's earlier times are later.

    A cell that cannot be read is no mark. The reader of its field reports it.
    """

    def time_of(field: str) -> int | None:
        text = cells.get(field, "")
        try:
            return None if is_missing(text) else notation.moment(text, columns[field].unit)
        except Negative:
            return -1
        except ValueError:
            return None

    for field, earlier_fields in (("start", ("submit",)), ("end", ("submit", "start"))):
        text = cells.get(field, "")
        if _SURELY_SET.match(text):
            continue
        time = time_of(field)
        if time is None or not _may_be_mark(time, text):
            continue
        if time < 0 or any(time < (time_of(earlier) or 0) for earlier in earlier_fields):
            yield field


def _may_be_mark(time: int, text: str) -> bool:
    """East of Greenwich, the time 0 is printed as a later hour of 1 January 1970, often without its zone."""
    return time <= 0 or (time < DAY and is_date(text))
