"""Reads the times in a table of outages. They are durations since the trace began, or dates if the trace has dates."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import NamedTuple

from gangsched.documents.errors import describe, found
from gangsched.notes import Note, as_warning
from gangsched.traces.tables.cells import UNIX_FROM, Ambiguous, Notation, is_date, is_missing
from gangsched.traces.times import DAY, SECOND

_TIMES = ("cordon", "down", "up")
_A_SPAN = "the time since the trace began, in seconds or such as 1d12h"
_A_DATE = "a date such as 2026-03-02 10:00"
_SERIAL_OF_1970 = 25_569
"""A spreadsheet's number for 1 January 1970."""


class Calendar(NamedTuple):
    """Relates the times in a trace to calendar dates.

    ``origin`` is the date at which the trace's clock reads 0, in nanoseconds since 1970.
    """

    origin: int
    date_order: str = ""
    """``dmy``, ``mdy`` or ``ymd``, if the trace has shown or was told its own."""
    load: float = 1


class Window(NamedTuple):
    """The three times of one node outage: when the node is cordoned, goes down and comes back up.

    The times are in nanoseconds since the trace began.
    """

    cordon: int | None
    down: int
    up: int | None


def date_text(time: int) -> str:
    return f"{datetime.fromtimestamp(time // SECOND, UTC):%Y-%m-%d %H:%M:%S} UTC"


class OutageTimes:
    """Parses the times in a table of node outages.

    The ``down`` cell of the first row decides whether all times are read as dates or as durations since the trace
    began.
    """

    def __init__(self, rows: Sequence[Mapping[str, str]], separator: str, calendar: Calendar | None) -> None:
        self._downs = [row["down"] for row in rows]
        # Any cell may show whether the comma in 1,500 marks decimals, or whether a date begins with the day.
        self._notation = notation = Notation()
        for text in (row[column] for row in rows for column in _TIMES if column in row):
            with suppress(ValueError):
                notation.moment(text, None) if is_date(text) else notation.number(text)
        notation.prefer_point = separator not in ";\t"
        self.has_dates = bool(rows) and self._is_dated(self._downs[0])
        self._calendar = calendar
        notation.dates = notation.dates or (calendar.date_order if calendar else "")

    @property
    def origin(self) -> int:
        return self._calendar.origin if self.has_dates and self._calendar else 0

    def _is_dated(self, text: str) -> bool:
        """Whether this cell of the outage table holds an absolute time (a date or a Unix time), not an offset."""
        with suppress(ValueError):
            return is_date(text) or self._notation.number(text) >= UNIX_FROM
        return False

    def of(self, row: Mapping[str, str]) -> Window | None:
        """Return the times of the node outage in this table row, or None if the outage ends before the trace begins.

        Raises InputError for a bad time.
        """
        down = self._time(row, "down")
        cordon, up = (None if is_missing(row.get(name, "")) else self._time(row, name) for name in ("cordon", "up"))
        if up is not None and up < down:
            allowed = f"a time from {row['down']} on, or an empty cell if the node never returns"
            raise found(describe(row["up"]), allowed, "up")
        if cordon is not None and cordon > down:
            allowed = f"a time until {row['down']}, or an empty cell if the node fails without notice"
            raise found(describe(row["cordon"]), allowed, "cordon")
        origin = self.origin
        if origin and up is not None and up <= origin:
            return None
        return Window(cordon and max(0, cordon - origin), max(0, down - origin), up and up - origin)

    def _time(self, row: Mapping[str, str], column: str) -> int:
        text = row[column]
        if self.has_dates and self._calendar is not None:
            return self._date(text, column)
        # A huge number in `up` has always been a way to say never.
        if is_date(text) or (column != "up" and self._is_dated(text)):
            shown = describe(text) if is_date(text) else f"what seems a Unix time, {describe(text)}"
            reason = "the trace has no dates" if self._calendar is None else "the first down is no date"
            raise found(shown, f"{_A_SPAN}, because {reason}", column)
        try:
            return self._notation.duration(text, None)
        except Ambiguous:
            raise found(describe(text), "seconds without a thousands separator or three decimals", column) from None
        except ValueError:
            allowed = _A_SPAN if self._calendar is None else f"{_A_SPAN}, or {_A_DATE}"
            raise found(describe(text), allowed, column) from None

    def _date(self, text: str, column: str) -> int:
        if not self._is_dated(text):
            raise found(describe(text), f"{_A_DATE}, because the first down is a date", column)
        try:
            return self._notation.moment(text, None)
        except Ambiguous:
            raise found(f"{describe(text)}, where the day or the month may come first", _A_DATE, column) from None
        except ValueError as problem:
            raise found(describe(text), f"{_A_DATE} ({problem})", column) from None

    def notes(self) -> Iterator[Note | str]:
        if (calendar := self._calendar) is None:
            return
        if self.has_dates:
            yield f"time 0 is {date_text(calendar.origin)}; a date without a time zone is read as UTC"
            if calendar.load != 1:
                yield as_warning(
                    "--load moves the jobs but not the outages, because it scales only the jobs' arrival times; an "
                    "outage on a given date therefore hits other jobs than it really did"
                )
        elif self._downs and all(self._is_serial_date(text, calendar) for text in self._downs):
            yield as_warning(
                "the times of the outages are read as seconds; if they are a spreadsheet's dates, save them as text, "
                "such as 2026-03-01 14:30"
            )

    def _is_serial_date(self, text: str, calendar: Calendar) -> bool:
        """Whether this number may be a date that a spreadsheet saved as a count of days, such as 46082 for 2026-03-01.

        Only a date within a year after the start of the trace counts.
        """
        with suppress(ValueError):
            return 0 <= self._notation.number(text) - _SERIAL_OF_1970 - calendar.origin // DAY <= 366
        return False
