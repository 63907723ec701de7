"""Read the rows of a table as jobs."""

from __future__ import annotations

import unicodedata
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from itertools import pairwise
from math import ceil
from operator import attrgetter

from attrs import define, frozen

from gangsched.documents.errors import InputError, describe, found
from gangsched.traces.complaints import Complaints
from gangsched.traces.tables.cells import (
    UNIX_FROM,
    Ambiguous,
    Notation,
    is_date,
    is_missing,
    is_time_of_day,
    may_be_packed_date,
)
from gangsched.traces.tables.columns import RESOURCES, date_columns, find_columns, meaning_of, normal
from gangsched.traces.tables.layouts import Layout
from gangsched.traces.tables.rows import Row, Table, is_statistic, is_totals
from gangsched.traces.times import SECOND

MOST_ROWS = 5_000_000
MOST_GPUS = MOST_PODS = 65_536
LONGEST_NAME = 1024

_TELL_EVERY = 250_000
_SIZE_FIELDS = (*RESOURCES, *(f"{name}_per_pod" for name in RESOURCES), "pods", "minimum", "gpu_milli", "gpu_model")
_NO_LIMIT = ("unlimited", "infinite", "inf", "partition_limit", "invalid", "-1")
_SERIAL_DATES = range(36_526 * SECOND, 51_136 * SECOND)
"""The day numbers that spreadsheets give the years 2000 to 2039, when they are read as seconds."""


@frozen(cache_hash=True)
class Size:
    """What a whole job asks for. ``pods`` and ``minimum`` are 0 where the table does not say.

    ``gpu_milli`` is the part of its one GPU that each pod uses, 0 for all of it.
    """

    gpus: int
    milli_cpu: int
    memory: int
    pods: int
    minimum: int
    gpu_milli: int
    gpu_models: tuple[str, ...]


@define
class Job:
    """One row; times in nanoseconds, ``duration`` None = for ever. ``row`` counts the rows of data from 0."""

    line: int
    row: int
    submit: int
    duration: int | None
    time_limit: int | None
    size: Size
    name: str
    queue: str
    priority: int | None
    number: int = 0


class _CannotRun(Exception):
    """The row is in order but describes nothing to replay; the text says why."""


class JobReader:
    """Finds the columns at once and reads the rows in ``read``. Both raise InputError."""

    def __init__(self, table: Table, layout: Layout, given: Mapping[str, str], complaints: Complaints) -> None:
        self._table, self._layout, self._complaints = table, layout, complaints
        try:
            self._columns = find_columns(table.header, layout.preset, given)
        except InputError as problem:
            raise complaints.at(table.line, problem) from None
        self._names = [normal(name) for name in table.header]
        self._date_columns = date_columns(table.header, self._columns)
        self._dates_read: dict[str, str] = {}
        self._size_fields = [field for field in _SIZE_FIELDS if field in self._columns]
        self._notation = Notation(given.get("decimal", ""), given.get("dates", ""))
        self._sizes: dict[tuple[str, ...], Size] = {}
        self._queues: dict[str, str] = {}
        self._dated: dict[bool, int] = {}  # the first line whose submit time is a date, and the first where it is not
        self._first_cells: tuple[int, dict[str, str]] = 0, {}
        self._last_pass = False
        self._with_gaps: set[str] = set()
        self.left_out: Counter[str] = Counter()

    def read(self) -> list[Job]:
        """The jobs by arrival, then row, and numbered in that order."""
        jobs: list[Job] = []
        postponed = []
        bad_before: dict[int, int] = {}
        for row, (line, cells) in enumerate(self._rows()):
            if self._complaints.skipped:
                bad_before[row] = self._complaints.skipped
            try:
                self._add(jobs, line, row, cells)
            except Ambiguous:  # a later row may show how this table writes its numbers or dates
                postponed.append((line, row, cells))
        self._last_pass = True
        self._notation.prefer_point = self._table.separator not in ";\t"
        for line, row, cells in postponed:
            self._add(jobs, line, row, cells)
        jobs.sort(key=attrgetter("row"))
        # A bad row keeps its number, so that correcting it renames no other job.
        numbers = [number + bad_before.get(job.row, 0) for number, job in enumerate(jobs, start=1)]
        jobs.sort(key=attrgetter("submit"))
        origin = self._origin(jobs) if jobs else 0
        for number, job in zip(numbers, jobs, strict=True):
            job.number, job.submit = number, job.submit - origin
        self._report(len(jobs), origin)
        self._check_duration_units()
        return jobs

    def _rows(self) -> Iterator[Row]:
        """All rows but the totals and averages at the end. Rows that begin like them wait until a job follows."""
        held: list[Row] = []
        for count, row in enumerate(self._table.rows, start=1):
            if count > MOST_ROWS:
                raise self._complaints.at(row[0], found("too many rows", f"at most {MOST_ROWS:,}; split the table"))
            if count % _TELL_EVERY == 0:
                self._complaints.tell(f"{self._complaints.name}: {count:,} rows so far")
            if held and is_statistic(row[1]):
                held.append(row)
                continue
            yield from held
            held.clear()
            if count > 1 and is_totals(row[1]):
                held.append(row)
            else:
                yield row
        if held:
            self.left_out["totals"] += len(held)

    def _add(self, jobs: list[Job], line: int, row: int, texts: list[str]) -> None:
        cells = {field: texts[column.index] for field, column in self._columns.items()}
        for field, column in self._date_columns.items():
            if is_time_of_day(cells[field]):
                cells[field], self._dates_read[field] = f"{texts[column.index]} {cells[field]}", column.name
        adapt = self._layout.adapt
        try:
            if adapt is not None and (why := adapt(dict(zip(self._names, texts, strict=True)), cells)):
                raise _CannotRun(why)
            jobs.append(self._job(line, row, cells))
            if len(jobs) == 1:
                self._first_cells = line, cells
        except _CannotRun as reason:
            self.left_out[str(reason)] += 1
        except InputError as problem:
            self._complaints.add(line, problem)

    # --- one row ------------------------------------------------------------------------------------------------------

    def _job(self, line: int, row: int, cells: dict[str, str]) -> Job:
        duration, submit = self._duration(cells), self._moment(cells, "submit")
        if submit is None and not self._layout.window:
            raise self._bad(cells, "submit", "a time")
        limit = None
        if cells.get("time_limit", "-1").lower() not in _NO_LIMIT:
            limit = self._value(cells, "time_limit", self._notation.duration, "a duration") or None
        key = tuple([cells[field] for field in self._size_fields])
        size = self._sizes.get(key) or self._sizes.setdefault(key, self._size(cells))
        priority = self._whole(cells, "priority", -(2**31), 2**31 - 1) or 0 if "priority" in cells else None
        name, queue = self._text(cells, "name"), self._queue(cells)
        self._dated.setdefault(is_date(cells["submit"]), line)
        return Job(line, row, submit or 0, duration, limit, size, name, queue, priority)

    def _duration(self, cells: dict[str, str]) -> int | None:
        if "duration" in cells:
            duration = self._value(cells, "duration", self._notation.duration, "a duration")
            if duration is None:
                raise self._bad(cells, "duration", "a duration (--lenient skips such rows)")
            return duration
        start, end = self._moment(cells, "start"), self._moment(cells, "end")
        if start == 0 and (self._moment(cells, "submit") or 0) >= UNIX_FROM * SECOND:
            start = None  # among Unix times, 0 stands for none
        if (start is None or end is None) and not self._layout.window:
            raise _CannotRun("never started" if start is None else "still running")
        if end is not None and end < (start or 0):
            raise self._bad(cells, "end", "a time that is not before the start")
        return None if end is None else end - (start or 0)

    def _size(self, cells: dict[str, str]) -> Size:
        notation = self._notation
        pods = self._whole(cells, "pods", 0 if self._layout.columns else 1, MOST_PODS) or 0
        milli = self._whole(cells, "gpu_milli", 0, 1000) or 0
        if self._layout.shares_gpus and "gpus_per_pod" in cells:
            milli = self._value(cells, "gpus_per_pod", lambda text, _: ceil(notation.number(text) * 1000), "GPUs") or 0
            cells["gpus_per_pod"] = str(-(-milli // 1000))
        parsers = (lambda text, _: notation.whole(text, 0, MOST_GPUS), notation.milli_cpu, notation.memory)
        amounts = []
        for name, parse in zip(RESOURCES, parsers, strict=True):
            each = self._value(cells, f"{name}_per_pod", parse, "an amount")
            if each is not None:
                pods = pods or 1
            amounts.append(self._value(cells, name, parse, "an amount") if each is None else each * pods)
        if amounts == [None] * 3:
            raise self._bad(cells, self._size_fields[0], "an amount, 0 for none")
        self._with_gaps.update(field for field in self._size_fields if is_missing(cells[field]))
        gpus, cpu, memory = (amount or 0 for amount in amounts)
        if 0 < gpus < pods and not self._layout.columns:
            fix = f"if it counts per pod, add --columns gpus_per_pod={self._columns['gpus'].name}"
            raise self._bad(cells, "gpus", f"the GPUs of all {pods} pods together; {fix}")
        minimum = self._whole(cells, "minimum", 1, pods or MOST_PODS) or 0
        model = cells.get("gpu_model", "")
        models = () if is_missing(model) or not gpus else tuple(sorted(set(map(str.strip, model.split("|")))))
        return Size(gpus, cpu, memory, pods, minimum, milli if gpus and milli < 1000 else 0, models)

    def _queue(self, cells: dict[str, str]) -> str:
        text = cells.get("queue", "")
        if text not in self._queues:
            name = unicodedata.normalize("NFKC", self._text(cells, "queue"))
            if any(unicodedata.category(character) in ("Cc", "Cs") for character in name):
                raise self._bad(cells, "queue", "a name without control characters")
            self._queues[text] = name
        return self._queues[text]

    def _text(self, cells: dict[str, str], field: str) -> str:
        text = cells.get(field, "")
        if len(text) > LONGEST_NAME:
            raise self._bad(cells, field, f"at most {LONGEST_NAME} characters")
        # pandas saves a column of ids with a gap in it as floats. In a Philly table, "1.0" has always named a queue.
        is_float = text.endswith(".0") and text[:-2].isdigit() and self._layout.name != "philly"
        return text[:-2] if is_float else unicodedata.normalize("NFC", text)

    def _moment(self, cells: dict[str, str], field: str) -> int | None:
        return self._value(cells, field, self._notation.moment, "seconds or a date")

    def _whole(self, cells: dict[str, str], field: str, least: int, most: int) -> int | None:
        return self._value(cells, field, lambda text, _: self._notation.whole(text, least, most), "a number")

    def _value(
        self, cells: dict[str, str], field: str, parse: Callable[[str, int | None], int], allowed: str
    ) -> int | None:
        """The parsed cell, None if it has no value."""
        if is_missing(cells.get(field, "")):
            return None
        try:
            return parse(cells[field], self._columns[field].unit)
        except ValueError as problem:
            if isinstance(problem, Ambiguous) and not self._last_pass:
                raise
            raise self._bad(cells, field, f"{allowed} ({problem})") from None

    def _bad(self, cells: dict[str, str], field: str, allowed: str) -> InputError:
        if field in ("pods", "priority", "time_limit"):
            allowed += f"; --columns {field}= ignores the column"
        return found(describe(cells[field]) if cells[field] else "nothing", allowed, self._columns[field].name)

    # --- the whole table ----------------------------------------------------------------------------------------------

    def _origin(self, jobs: list[Job]) -> int:
        """Time 0 of the replay: the first arrival if the times are dates or Unix times."""
        first, last, column = jobs[0], jobs[-1], self._columns["submit"]
        absolute = first.submit >= UNIX_FROM * SECOND
        if len(self._dated) > 1 and not absolute:
            raise self._complaints.at(
                self._dated[False],
                found("a number among dates", "only dates or only numbers in this column", column.name),
            )
        if True in self._dated or absolute:
            return first.submit
        if column.unit is None and first.submit in _SERIAL_DATES and last.submit in _SERIAL_DATES:
            fix = f"--columns submit={column.name}:days or submit={column.name}:s to say which"
            problem = found("numbers that may be a spreadsheet's serial dates or seconds", fix, column.name)
            raise self._complaints.at(first.line, problem)
        if column.unit is None and all(may_be_packed_date(str(job.submit // SECOND)) for job in jobs):
            fix = f"--columns dates=ymd or submit={column.name}:s to say which"
            raise self._complaints.at(first.line, found("numbers that may be dates or seconds", fix, column.name))
        if column.unit is None and any(b.submit - a.submit >= UNIX_FROM * SECOND for a, b in pairwise(jobs)):
            fix = f"one of the two; --columns submit={column.name}:s reads all as seconds since the start"
            raise self._complaints.at(first.line, found("a small number among Unix times", fix, column.name))
        return 0

    def _check_duration_units(self) -> None:
        """Beside Unix times in ms or finer, a duration may have their unit too. pandas writes JSON that way."""
        line, cells = self._first_cells
        submit = cells.get("submit", "")
        if not submit.isdigit() or len(submit) not in (13, 16, 19):
            return
        unit = {13: "ms", 16: "us", 19: "ns"}[len(submit)]
        for field in ("duration", "time_limit"):
            column = self._columns.get(field)
            if column is not None and column.unit is None and cells[field].isdigit():
                fix = f"--columns {field}={column.name}:{unit}"
                if self._table.is_json:
                    allowed = f"{fix} or {field}={column.name}:s to say which"
                    raise self._complaints.at(
                        line, found(f"numbers that may be {unit} or seconds", allowed, column.name)
                    )
                self._complaints.tell(f"  {column.name} is read as seconds, although times are in {unit} ({fix})")

    def _report(self, count: int, origin: int) -> None:
        tell, columns = self._complaints.tell, self._columns
        tell(f"{self._complaints.name}: {count:,} job{'s' * (count != 1)}, format {self._layout.name}")
        tell(f"  columns: {', '.join(f'{field}={column.name}' for field, column in columns.items())}")
        if self._dates_read:
            tell(f"  dates: {', '.join(f'{field}={name}' for field, name in self._dates_read.items())}")
        read = {*self._dates_read.values(), *(column.name for column in columns.values())}
        if not self._layout.columns:
            if unread := [name for name in self._table.header if name and name not in read]:
                tell(f"  not read: {', '.join(unread)}")
            if "pods" in columns and (totals := [name for name in RESOURCES if name in columns]):
                tell(f"  {', '.join(totals)}: of the whole job, divided among its pods")
        else:
            covered = {"", "duration", "start", "end", *(field.removesuffix("_per_pod") for field in columns)}
            others = [name for name in self._table.header if name not in read]
            if unread := [name for name in others if meaning_of(name)[0].removesuffix("_per_pod") not in covered]:
                tell(f"  not read in this format: {', '.join(unread)} (--columns adds a field)")
        if gaps := sorted(field for field in self._with_gaps if field.removesuffix("_per_pod") in RESOURCES):
            tell(f"  cells without a value count as 0: {', '.join(gaps)}")
        if origin:
            tell("  times count from the first job")
        if self.left_out:
            tell(f"  rows left out: {', '.join(f'{rows:,} {why}' for why, rows in self.left_out.items())}")
        # In Helios and Acme, the column queue is a waiting time. With some columns dropped they are plain tables.
        if "gpunum" in self._names and "queue" in columns and columns["queue"].name == "queue":
            if all(name.replace(".", "", 1).isdigit() for name in self._queues.values() if name):
                tell("  warning: the queue names are numbers; if they are waiting times, add --columns queue=")
        spellings: dict[str, str] = {}
        for name in self._queues.values():
            if (other := spellings.setdefault(normal(name), name)) != name:
                tell(f'  "{other}" and "{name}" are read as two queues')
                break
