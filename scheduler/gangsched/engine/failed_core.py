"""Disables a core after an exception has left its state half changed.

Each call that changes an engine passes any exception to ``broken_off``. So an exception disables the engine, unless
the code that it came through has declared it ``harmless``.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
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
        raise GangschedError(
            f"this engine failed earlier ({found['why']}); create a new one, or go on with a fork() that you made "
            "before, because the failed call left it half changed"
        )


def has_failed(core: object) -> bool:
    return type(core) is FailedCore


def give_up(core: object, problem: BaseException) -> None:
    """Make every later use of ``core`` raise a GangschedError that names the first problem."""
    if has_failed(core):
        return
    text = str(problem) if isinstance(problem, GangschedError) else f"{type(problem).__name__}: {problem}"
    core.__dict__.clear()
    core.__dict__["why"] = on_one_line(text.removesuffix(": "))
    core.__class__ = FailedCore


def harmless(core: object, problem: BaseException) -> None:
    """Declare that ``problem`` leaves the engine whole, as when a user's callback raises it between two cycles."""
    vars(problem)["_harmless_to"] = id(core)  # a core that held the exception would keep its frames alive


def broken_off(core: object, problem: BaseException) -> None:
    """Give up the core, unless ``problem`` was declared harmless."""
    if vars(problem).get("_harmless_to") != id(core):
        give_up(core, problem)


@contextmanager
def changing(core: object) -> Iterator[None]:
    """Pass an exception of the block to ``broken_off``. Code that runs for each pod uses ``try``, which is free."""
    try:
        yield
    except BaseException as problem:
        broken_off(core, problem)
        raise
