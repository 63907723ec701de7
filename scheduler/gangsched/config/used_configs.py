"""Collects the configurations that a command or a run has used, so that its error can be checked for their credentials.

Reading them again after the error would not do: one may have come through a pipe, or from the header of a trace.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from gangsched.config.model import SchedulerConfig
from gangsched_framework.registry import Registry

type _Used = tuple[SchedulerConfig, Registry]

_used: ContextVar[dict[str, _Used]] = ContextVar("used")
"""They are kept by their arguments, because a command may build any number of engines."""


@contextmanager
def collecting_configs() -> Iterator[None]:
    """Let ``used_configs`` know the configurations that take effect in this block."""
    with _used.set({}):
        yield


def note_config(config: SchedulerConfig, registry: Registry) -> None:
    if (used := _used.get(None)) is not None:
        arguments = [profile.args for profile in config.profiles]
        used[repr((arguments, config.volcano))] = config, registry


def used_configs() -> list[_Used]:
    return list(_used.get({}).values())
