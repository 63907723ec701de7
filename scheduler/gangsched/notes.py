"""Notes and warnings: what a command says on stderr beside its result.

Code that has something to say makes a ``Note`` and gives it to a ``Tell``. A ``NoteLog`` drops the repeats, and turns
each note into the line of text that users and programs receive.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Literal, Self

from attrs import evolve, frozen

from gangsched_framework.errors import on_one_line

Level = Literal["", "note", "warning"]
"""A warning says that the result may mislead. A note gives advice. A line without a level only reports."""

_INDENT = "  "


@frozen
class Note:
    """One line for the user. An ``indented`` one belongs to the line above, which usually names a file."""

    text: str
    level: Level = ""
    indented: bool = False

    def __str__(self) -> str:
        indent = _INDENT if self.indented else ""
        prefix = f"{self.level}: " if self.level else ""
        return indent + prefix + self.text

    @classmethod
    def from_line(cls, line: str) -> Self:
        """The inverse of ``str``, for lines that came from ``on_note`` or from a sweep's cache."""
        text = line.removeprefix(_INDENT)
        is_indented = text != line
        levels: tuple[Level, ...] = ("note", "warning")
        for level in levels:
            if text.startswith(f"{level}: "):
                return cls(text.removeprefix(f"{level}: "), level, is_indented)
        return cls(text, "", is_indented)


Tell = Callable[[Note | str], None]
"""Takes a note, or a plain line that reports progress or what was read."""


def as_warning(text: str) -> Note:
    return Note(text, "warning")


def as_advice(text: str) -> Note:
    return Note(text, "note")


def indented(note: Note | str) -> Note | str:
    """``note`` as a detail of the line above it."""
    return evolve(note, indented=True) if isinstance(note, Note) else _INDENT + note


def warnings_in(notes: Iterable[Note]) -> list[str]:
    """The text of each warning, once."""
    return list(dict.fromkeys(note.text for note in notes if note.level == "warning"))


def print_note(note: Note | str) -> None:
    """Print one line on stderr. Control characters are escaped, because the names in it come from users."""
    print(on_one_line(str(note)), file=sys.stderr, flush=True)


class NoteLog:
    """A ``Tell`` that passes each note to ``write`` once, as text. It passes on every plain line."""

    def __init__(self, write: Callable[[str], object] = print_note) -> None:
        self._write = write
        self._written: dict[Note, None] = {}

    def __call__(self, note: Note | str) -> None:
        if isinstance(note, Note):
            if note in self._written:
                return
            self._written[note] = None
        self._write(str(note))

    @property
    def warnings(self) -> list[str]:
        """The text of each warning so far."""
        return warnings_in(self._written)


logs_warnings = ContextVar("logs_warnings", default=True)
"""Whether an engine sends its warnings to the logger ``gangsched``."""


@contextmanager
def without_logged_warnings() -> Iterator[None]:
    """Let no engine log inside the block. It is for code that reports the warnings itself, or only tries things out."""
    token = logs_warnings.set(False)
    try:
        yield
    finally:
        logs_warnings.reset(token)
