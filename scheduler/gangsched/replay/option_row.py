"""Describes each field of ``ReplayOptions`` for the command line, a run folder, a report and a sweep."""

from __future__ import annotations

from typing import Any, Literal

from attrs import frozen

READING = "Reading the trace"
CLUSTER = "Cluster"
SCHEDULING = "Scheduling"
STUDIES = "Gangs, racks and failures"
TIME = "Time and evictions"
RESULTS = "Results"
MANY = "Running many replays"
CHECKING = "Explaining and checking"
HEADINGS = (READING, CLUSTER, SCHEDULING, STUDIES, TIME, RESULTS, MANY, CHECKING)
"""The headings of ``--help``, in order."""

Takes = (
    Literal["text", "time", "number", "count", "switch", "path", "assignments", "several", "by model"] | tuple[str, ...]
)
"""The type of a flag's value, or the words that it allows.

The last three may be repeated. "by model" is like "several", but is a dict of numbers in Python.
"""


@frozen
class OptionRow:
    """Describes the command-line flag of one field of ``ReplayOptions``: the flag's name, help text and value type.

    A field that has no ``OptionRow`` can be set only from Python.
    """

    heading: str
    takes: Takes = "text"
    metavar: str | None = None
    help: str = ""
    """Without it, cli/ declares the flag by hand, because other commands have it too."""
    flag: str = ""
    """The flag, if it is not the field's name with dashes."""
    reads_files: bool = False
    """Whether the value may name input files. A run folder and a sweep's cache hold the hash of each."""
    varied: bool = False
    """Whether a policy's text may set it, as in ``kube+gangs=none``."""
    recorded: bool = True
    """Whether it can change a result, so that run.json holds it and the report's command repeats it."""


def row(heading: str, takes: Takes = "text", metavar: str | None = None, text: str = "", **rest: Any) -> dict[str, Any]:
    """Return the attrs ``metadata`` that describes the command-line flag of one field of ``ReplayOptions``.

    ``heading`` is the flag's section in ``--help``, ``takes`` is the type of the flag's value, and ``text`` is the help
    text. All arguments are stored in an ``OptionRow``, under the key ``row``.
    """
    return {"row": OptionRow(heading, takes, metavar, text, **rest)}
