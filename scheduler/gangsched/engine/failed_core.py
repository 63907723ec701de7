"""Disables a core after an exception has left its state half changed."""

from __future__ import annotations

from typing import Any

from gangsched_framework.errors import GangschedError, on_one_line


class FailedCore:
    """Raises GangschedError on every attribute access.

    ``give_up`` changes the core's class to this one, so a healthy core needs no check in each of its methods.
    """

    def __getattribute__(self, name: str) -> Any:
        found = object.__getattribute__(self, "__dict__")
        if name.startswith("__"):
            return object.__getattribute__(self, name)
        raise GangschedError(f"this engine failed earlier ({found['why']}); create a new one")


def give_up(core: object, problem: BaseException) -> None:
    """Make every later use of ``core`` raise a GangschedError that names the first problem."""
    if type(core) is FailedCore:
        return
    text = str(problem) if isinstance(problem, GangschedError) else f"{type(problem).__name__}: {problem}"
    core.__dict__.clear()
    core.__dict__["why"] = on_one_line(text.removesuffix(": "))
    core.__class__ = FailedCore
