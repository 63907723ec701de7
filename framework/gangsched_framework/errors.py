"""Errors a user can cause, and the one a broken invariant raises."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import timedelta
from difflib import get_close_matches
from numbers import Real
from operator import index
from typing import Any, Self, SupportsIndex

MISSING = "is missing"
_PARTS = ("source", "line", "message", "label", "path")  # the arguments of `InputError`
_PADDING = re.compile("(?<![0-9])0+(?=[0-9])")  # to difflib, node-1 is as near to node-12 as to node-01


class GangschedError(Exception):
    """The base class of every error that input or use causes. Its message can be shown to a user.

    ``type(error)(*error.args)`` gives an error with the same message. SimPy passes errors on in that way.
    """


class GangschedWarning(UserWarning):
    """Warns that a configuration is accepted, but probably does not do what its author meant."""


class InvariantError(AssertionError):
    """A mutable structure contradicts itself: a bug in gangsched, never a user's fault."""


class ConfigurationError(GangschedError):
    """Raised when a configuration is invalid, such as one with an unknown plugin or bad arguments."""


class PluginError(GangschedError):
    """Raised when a plugin raises an exception (see ``__cause__``), or returns a value that its extension point does
    not allow. The message ends with the job and the virtual time, if they are known.
    """

    _subject = ""  # the pod or job that the plugin was asked about
    _group = ""  # that pod's group
    _cycle = ""  # the pod or root group whose cycle ran
    _time = ""

    def __setattr__(self, name: str, value: object) -> None:
        """Keep the whole message in ``args``. The job and the time are added while the error travels up."""
        if name in ("_subject", "_group", "_cycle", "_time"):
            text = vars(self).setdefault("_text", str(self))
            super().__setattr__(name, value)
            self.args = (self._with_place(text),)
        else:
            super().__setattr__(name, value)

    def _with_place(self, text: str) -> str:
        parts = []
        if self._subject and self._subject != self._cycle:
            parts.append(f"for {self._subject}")
        if self._cycle:
            parts.append(f"in the cycle of {self._cycle}")
        elif self._group:
            parts.append(f"of {self._group}")
        if self._time:
            parts.append(f"at {self._time}")
        return f"{text} ({on_one_line(' '.join(parts))})" if parts else text


class InputError(GangschedError):
    """Input that a user must correct: ``FILE:LINE: kind/name: field.path: message``, without the unknown parts.

    ``source`` is the file, and ``line`` counts from 1 or is None. ``label`` is ``kind/name`` of the object, ``path``
    leads to the field, and ``message`` is the text without any of these.
    """

    def __init__(
        self, source: str, line: int | None, message: str, label: str = "", path: tuple[str | int, ...] = ()
    ) -> None:
        super().__init__(source, line, message, label, path)
        self.source, self.line, self.message = source, line, on_one_line(message)
        self.label = label
        self.path = path

    def __setattr__(self, name: str, value: object) -> None:
        """Keep the parts in ``args``. Each reader adds those that it knows while the error travels up."""
        super().__setattr__(name, value)
        if name in _PARTS:
            at = _PARTS.index(name)
            self.args = (*self.args[:at], value, *self.args[at + 1 :])

    @property
    def where(self) -> str:
        """``FILE:LINE``, or the file alone. Setting it sets ``source`` and ``line``."""
        return self.source if self.line is None else f"{self.source}:{self.line}"

    @where.setter
    def where(self, place: str) -> None:
        source, _, line = place.rpartition(":")
        self.source, self.line = (
            (source, int(line)) if source and line.isdecimal() and line[0] != "0" else (place, None)
        )

    def under(self, *steps: str | int) -> Self:
        """Return this error with ``steps`` put in front of its field path."""
        self.path = (*steps, *self.path)
        return self

    def __str__(self) -> str:
        field, message = path_text(self.path), self.message
        if field and message.startswith(MISSING):
            field, message = "", f"`{field}` {message}"
        return ": ".join(part for part in (self.where, self.label, field, message) if part)


def unreadable(problem: Exception) -> str:
    """The message that all readers give for an unreadable file: ``cannot be read: no such file or directory``."""
    reason = (isinstance(problem, OSError) and problem.strerror) or str(problem)
    return f"cannot be read: {reason[:1].lower()}{reason[1:]}"


def is_timedelta(value: object) -> bool:
    """True for a ``timedelta``, and for numpy's ``timedelta64``, which would otherwise pass as an integer."""
    return isinstance(value, timedelta) or type(value).__name__ == "timedelta64"


def timedelta_nanoseconds(time: Any) -> int:
    """Return the exact nanoseconds of a timedelta of Python, pandas or numpy. Raises ValueError for numpy's NaT."""
    # numpy's own conversion to nanoseconds overflows in silence, so it gets only the units that Python lacks.
    plain = time.item() if hasattr(time, "astype") else time
    if plain is None:
        raise ValueError("NaT is no length of time")
    if not isinstance(plain, timedelta):
        return int(time.astype("timedelta64[ns]").item())
    seconds = plain.days * 86_400 + plain.seconds
    finer: int = getattr(plain, "nanoseconds", 0)  # only pandas has them
    return seconds * 10**9 + plain.microseconds * 1000 + finer


def whole(what: str, found: object, unit: str) -> int:
    """Return ``found`` as a whole, non-negative number of ``unit``.

    Anything else raises a GangschedError whose message begins with ``what``.
    """
    # The fast path: a check against a Protocol is slow, and a replay calls this at every instant.
    if type(found) is int and found >= 0:
        return found
    number = None
    if is_timedelta(found):
        with suppress(ValueError):
            number = timedelta_nanoseconds(found) if unit == "nanoseconds" else None
    elif isinstance(found, SupportsIndex):
        number = index(found)
    elif isinstance(found, Real) and float(found).is_integer():
        number = int(float(found))
    if number is None or number < 0:
        raise GangschedError(f"{what}: found {found!r}, but expected a whole number of {unit} that is not negative")
    return number


def one_of(what: str, found: object, words: tuple[str, ...]) -> None:
    """Raise GangschedError, beginning with ``what``, unless ``found`` is one of the words."""
    if found not in words:
        raise GangschedError(f"{what}: found {found!r}, but expected {' or '.join(map(repr, words))}")


def on_one_line(text: str) -> str:
    """The text with line breaks and other unprintable characters escaped, so that it is safe in a terminal."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode("ascii") for c in text)


def path_text(path: Iterable[str | int]) -> str:
    """A field path as errors show it: ``spec.containers[0].name``."""
    text = ""
    for step in path:
        if isinstance(step, int):
            text += f"[{step}]"
        elif text and ("." in step or "/" in step):
            text += f'["{step}"]'
        else:
            text += f".{step}" if text else step
    return text


def did_you_mean(word: str, known: Iterable[str]) -> str:
    """Return the hint ``; did you mean "…"?`` with the most similar known word, or '' if no word is similar."""
    candidates = list(known)
    # Try a match that ignores case first: difflib does not find a short word in the wrong case.
    near = [candidate for candidate in candidates if candidate.lower() == word.lower()]
    near = near or [candidate for candidate in candidates if _PADDING.sub("", candidate) == _PADDING.sub("", word)]
    near = near or get_close_matches(word, candidates, n=1)
    return f'; did you mean "{near[0]}"?' if near else ""
