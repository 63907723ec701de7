"""What is wrong with a trace: an error that ends the replay, or a count when the user asked for leniency."""

from __future__ import annotations

from collections.abc import Callable

from attrs import define, field

from gangsched.manifests.sources import shown
from gangsched.notes import NoteLog, as_warning
from gangsched_framework.errors import GangschedError, InputError, PluginError

_MOST_WARNINGS = 20


def _as_log(write: Callable[[str], object]) -> NoteLog:
    return write if isinstance(write, NoteLog) else NoteLog(write)


@define
class Complaints:
    """Where complaints about one trace go: raised at once, or counted if ``lenient``.

    ``skipped`` counts what was left out, ``first`` is the complaint about the first of it. The function given as
    ``tell`` gets the lines that say how the trace was read, as text.
    """

    path: str
    lenient: bool = False
    skipped: int = 0
    first: str = ""
    tell: NoteLog = field(default=lambda _line: None, converter=_as_log, eq=False)
    _warnings: int = 0

    @property
    def name(self) -> str:
        """How errors call the trace."""
        return shown(self.path)

    def at(self, line: int, problem: InputError) -> InputError:
        """``problem``, placed in this trace. To be raised where leniency does not help."""
        problem.where = problem.where or (f"{self.name}:{line}" if line else self.name)
        return problem

    def warn(self, line: int, problem: InputError, consequence: str) -> None:
        """Tell of a fault that does not end the replay."""
        self._warnings += 1
        if self._warnings <= _MOST_WARNINGS:
            self.tell(as_warning(f"{self.at(line, problem)} ({consequence})"))
        elif self._warnings == _MOST_WARNINGS + 1:
            self.tell(as_warning(f"{self.name}:{line}: further faults of this sort are not shown"))

    def add(self, line: int, problem: GangschedError, *, optional: bool = False) -> None:
        """Raise ``problem``, placed in this trace, or count it. That of an optional event is a warning."""
        if optional and isinstance(problem, InputError):
            self.warn(line, problem, "the event is skipped")
            return
        if isinstance(problem, InputError):
            problem = self.at(line, problem)
        if not self.lenient or isinstance(problem, PluginError):  # a plugin's fault is not the line's
            raise problem
        self.skipped += 1
        self.first = self.first or str(problem)
