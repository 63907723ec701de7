"""Plain text in aligned columns, as kubectl prints it: the same on a terminal and in a pipe."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterable, Sequence

from gangsched_framework.durations import SECOND
from gangsched_framework.errors import on_one_line

_GAP = 3
_LEAST_TEXT = 30
_UNITS = (("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1))
_ONE_OR_MANY = re.compile(r"\[([^][|]*)\|([^][|]*)\]")


def columns(rows: Sequence[Sequence[str]], right: Sequence[int] = ()) -> str:
    """``rows`` under each other, the columns as wide as their longest cell; ``right`` names columns aligned right."""
    rows = [[on_one_line(cell) for cell in row] for row in rows]  # a cell may hold any text of a user
    count = max((len(row) for row in rows), default=0)
    widths = [max((len(row[i]) for row in rows if i < len(row)), default=0) for i in range(count)]
    lines = []
    for row in rows:
        cells = [cell.rjust(widths[i]) if i in right else cell.ljust(widths[i]) for i, cell in enumerate(row)]
        lines.append((" " * _GAP).join(cells).rstrip())
    return "\n".join(lines)


def fitted_columns(rows: Sequence[Sequence[str]], width: int, *, wrap: bool = True) -> str:
    """Like ``columns``, but fitted to ``width`` characters.

    The last column is wrapped, or cut if ``wrap`` is False. A long name in the first column loses its middle.
    """
    rows = [[on_one_line(cell) for cell in row] for row in rows]
    first, *middle, last = (max(map(len, column)) for column in zip(*rows, strict=True))
    free = width - sum(middle) - _GAP * (len(middle) + 1)
    first = min(first, max(free - min(last, _LEAST_TEXT), free // 2, 9))
    last = max(free - first, 10)
    fitted = []
    for name, *cells, text in rows:
        lines = [text]
        if len(text) > last:
            lines = textwrap.wrap(text, last, break_on_hyphens=False) if wrap else [text[: last - 3] + "..."]
        fitted.append([shortened(name, first), *cells, lines[0]])
        fitted += [["", *[""] * len(cells), line] for line in lines[1:]]
    return columns(fitted)


def shortened(text: str, longest: int) -> str:
    """A text that is too long loses its middle."""
    half = (longest - 3) // 2
    return text if len(text) <= longest else f"{text[:half]}...{text[-half:]}"


def duration(nanoseconds: int) -> str:
    """A duration for people: the two largest units (``2h 5m``), ``0s``; below a second ``0.25s``."""
    seconds, rest = divmod(nanoseconds, SECOND)
    if seconds == 0 and rest:
        return f"{nanoseconds / SECOND:.3g}s"
    parts: list[str] = []
    for name, size in _UNITS:
        amount, seconds = divmod(seconds, size)
        if amount or (name == "s" and not parts):
            parts.append(f"{amount}{name}")
        elif parts:
            break
    return " ".join(parts[:2])


def grouped(number: int) -> str:
    """``12,345``."""
    return f"{number:,}"


def counted(count: int, words: str) -> str:
    """Return ``count`` followed by ``words`` in the singular or the plural, such as ``1 job`` or ``1,200 jobs``.

    A plain noun gets an s. A longer text gives both forms wherever they differ: ``"[job has|jobs have] no pods"``.
    """
    is_one = count == 1
    text, choices = _ONE_OR_MANY.subn(r"\1" if is_one else r"\2", words)
    return f"{count:,} {text}{'' if choices or is_one else 's'}"


def listed(names: Iterable[str], most: int = 3) -> str:
    """``a, b, c and 4 more``."""
    every = list(names)
    return ", ".join(every[:most]) + (f" and {len(every) - most:,} more" if len(every) > most else "")
