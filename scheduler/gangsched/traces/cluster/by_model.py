"""Reads the values of ``--speed`` and ``--price``: ``MODEL=NUMBER`` as text or a dict, or a table of speeds."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import Any, NamedTuple

from gangsched.documents.errors import describe, found, invalid, printable
from gangsched.traces.complaints import Complaints
from gangsched.traces.reading import TraceText
from gangsched.traces.tables.cells import Ambiguous, Notation, is_missing
from gangsched.traces.tables.columns import normal
from gangsched.traces.tables.files import parquet
from gangsched.traces.tables.files.rows import Table, from_lines, from_objects, is_totals
from gangsched_framework.errors import InputError

MOST_SPEED = 1000
MOST_PRICE = 10**12
MOST_ROWS = 10_000
_A_SPEED = f"a number from {1 / MOST_SPEED} to {MOST_SPEED:,}"
_EXPECTED = {
    "--speed": f"MODEL=FACTOR such as H100=2.2, with {_A_SPEED}",
    "--price": "MODEL=AMOUNT such as H100=25, with a number above 0 and no currency",
}
_MODEL_COLUMNS = ("model", "gpumodel", "gputype")
"""The first of these that a table has holds the model."""


class SpeedRow(NamedTuple):
    """One speed factor from ``--speed``, which says how fast certain jobs run on the GPU model ``model``.

    ``cells`` selects the jobs by their values in the table of jobs. For example, ``(("user", "ann"),)`` selects the
    jobs whose column ``user`` holds ``ann``. If ``cells`` is empty, the speed applies to every job. If ``model`` is
    empty, the speed applies on every node.
    """

    model: str
    cells: tuple[tuple[str, str], ...]
    speed: Fraction


def parts_of(given: Any) -> list[Any]:
    """Return the value of the option ``speed`` or ``price`` as a list, because the user may give one value or several.

    Each item is a text such as ``H100=2.2``, a dict, a table or the path of a table. An unset option gives ``[]``.
    """
    if isinstance(given, list | tuple) and all(isinstance(each, str | os.PathLike) for each in given):
        return list(given)
    return [] if given is None or (isinstance(given, str) and not given) else [given]


def is_inline(part: object) -> bool:
    """Return whether a value of ``--speed`` or ``--price`` holds its numbers directly.

    The result is True for text of the form ``MODEL=NUMBER,…`` and for a dict of numbers. The result is False for a
    table or the path of a table.
    """
    if isinstance(part, Mapping):
        return all(isinstance(value, str) or not isinstance(value, Iterable) for value in part.values())
    return isinstance(part, str) and "=" in part and not (part.endswith(".csv") or os.path.exists(part))


def inline_speeds(given: Any) -> dict[str, Fraction]:
    """Return a dict from GPU model to speed factor, for the values of ``--speed`` written as ``MODEL=FACTOR``.

    A dict of factors is read too, but a table of speeds is skipped. Raises InputError for a bad value.
    """
    return _numbers(list(filter(is_inline, parts_of(given))), "--speed", Fraction(1, MOST_SPEED), MOST_SPEED)


def prices(given: Any) -> dict[str, Fraction]:
    """Parse ``--price``, and return a dict from GPU model to the price of one node for one hour.

    Raises InputError for a bad value.
    """
    for part in parts_of(given):
        if not is_inline(part):
            raise found(describe(part), _EXPECTED["--price"], "--price")
    return _numbers(parts_of(given), "--price", Fraction(1, MOST_PRICE), MOST_PRICE)


def _numbers(parts: Sequence[Any], flag: str, least: Fraction, most: int) -> dict[str, Fraction]:
    numbers: dict[str, Fraction] = {}
    spelling: dict[str, str] = {}
    for item in _items(parts):
        model, _, text = (each.strip() for each in item.partition("="))
        try:
            number = Fraction(str(float(text)))
        except ValueError:  # also for nan and inf
            number = Fraction(0)
        if not model or not least <= number <= most:
            raise found(describe(item), _EXPECTED[flag], flag)
        if numbers.setdefault(spelling.setdefault(model.casefold(), model), number) != number:
            how_to_compare = f"to compare them, use --policy kube+{flag[2:]}={printable(item)}"
            raise invalid(
                f"the model {printable(model)} is given twice, with different numbers; {how_to_compare}", flag
            )
    return numbers


def _items(parts: Sequence[Any]) -> Iterator[str]:
    for part in parts:
        if isinstance(part, Mapping):
            yield from (f"{model}={number}" for model, number in part.items())
        else:
            yield from filter(None, part.split(","))


def speed_rows(given: Any) -> list[SpeedRow]:
    """Parse the values of ``--speed``, and return one ``SpeedRow`` for each speed.

    Speeds written as ``MODEL=FACTOR`` come first, and speeds from tables follow. Raises InputError for a bad value.
    """
    rows = [SpeedRow(model, (), speed) for model, speed in inline_speeds(given).items()]
    for part in parts_of(given):
        rows += () if is_inline(part) else _read_table(part)
    return rows


def _read_table(given: Any) -> list[SpeedRow]:
    complaints = Complaints(os.fspath(given) if isinstance(given, str | os.PathLike) else "<speed>")
    with complaints.open_files:
        return _speed_rows(_open(given, complaints), complaints)


def _speed_rows(table: Table, complaints: Complaints) -> list[SpeedRow]:
    names = [normal(name) for name in table.header]
    model_at = next(names.index(name) for name in _MODEL_COLUMNS if name in names)
    speed_at = names.index("speed")
    is_index = ("", "unnamed0")  # as R and pandas write it
    others = [at for at, name in enumerate(names) if at not in (model_at, speed_at) and name not in is_index]
    if names.count("speed") > 1:
        raise complaints.at(table.line, found('two columns "speed"', "one"))
    lines: list[tuple[int, list[str]]] = []
    notation = Notation()
    for line, cells in table.rows:
        if is_totals(cells):
            continue
        if len(lines) == MOST_ROWS:
            raise complaints.at(line, found("too many rows", f"at most {MOST_ROWS:,}"))
        lines.append((line, cells))
        with suppress(ValueError):  # any cell may show whether a comma marks decimals
            notation.number(cells[speed_at])
    notation.prefer_point = table.separator not in ";\t"
    rows: dict[object, SpeedRow] = {}
    for line, cells in lines:
        filled = tuple((table.header[at], cells[at].removesuffix(".0")) for at in others if not is_missing(cells[at]))
        model = "" if is_missing(cells[model_at]) else cells[model_at]
        try:
            row = SpeedRow(model, filled, _speed(cells[speed_at], notation))
            if rows.setdefault((model.casefold(), filled), row).speed != row.speed:
                raise invalid(
                    "this row of the table of speeds is a duplicate: an earlier row gives the same jobs another "
                    "speed on this model; keep one of them"
                )
        except InputError as problem:
            raise complaints.at(line, problem) from None
    if not rows:
        raise complaints.at(
            table.line,
            invalid("the table lists no speeds; add a row such as H100,2.2, with a GPU model and its speed factor"),
        )
    return list(rows.values())


def _open(given: Any, complaints: Complaints) -> Table:
    if isinstance(given, str | os.PathLike):
        if not os.path.exists(given):
            raise found(describe(os.fspath(given)), f"a file that exists, or {_EXPECTED['--speed']}", "--speed")
        if parquet.is_parquet(complaints.path):
            table: Table | None = parquet.table(complaints)
        else:
            table = from_lines(TraceText(complaints).table_lines(), _known_columns, complaints)
    else:
        table = from_objects(given, complaints, "speed")
    if table is None or _known_columns(table.header) < 2:
        problem = found("no table of speeds", "the columns model and speed")
        raise complaints.at(1 if table is None else table.line, problem)
    return table


def _known_columns(header: Sequence[str]) -> int:
    names = set(map(normal, header))
    return ("speed" in names) + (not names.isdisjoint(_MODEL_COLUMNS))


def _speed(text: str, notation: Notation) -> Fraction:
    try:
        speed = Fraction(notation.number(text))
    except Ambiguous:
        raise found(describe(text), "a number without a thousands separator or three decimals", "speed") from None
    except ValueError:
        speed = Fraction(0)
    if not Fraction(1, MOST_SPEED) <= speed <= MOST_SPEED:
        raise found(describe(text), _A_SPEED, "speed")
    return speed
