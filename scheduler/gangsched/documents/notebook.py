"""Lets a result show its text in a notebook."""

from __future__ import annotations

from typing import Any

MOST_LINES = 60


class ShownAsText:
    """A base class for result objects, which makes a notebook display the text of their ``__str__`` method.

    IPython displays the whole text. ``repr()`` returns at most 60 lines of the text.
    """

    __slots__ = ()

    def __repr__(self) -> str:
        lines = str(self).split("\n")
        if len(lines) > MOST_LINES:
            lines[MOST_LINES - 1 :] = [f"… and {len(lines) - MOST_LINES + 1:,} more lines, which print() shows"]
        return "\n".join(lines)

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        first, *others = str(self).split("\n")
        printer.text(first)
        for line in others:
            printer.break_()  # keeps the indentation inside a list
            printer.text(line)
