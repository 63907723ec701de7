"""Builds the command line's flags from the fields of ``ReplayOptions``."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from gangsched.cli.options import Assignments, Words, one_or_all
from gangsched.replay.options import DEFAULTS, ROWS, flag_of, nanoseconds
from gangsched_framework.errors import InputError


class Moment(click.ParamType[str]):
    """The type of a flag that takes a time: seconds since the start of the trace, or a duration such as ``1d12h``."""

    name = "TIME"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        try:
            nanoseconds(value, self.name)
        except InputError as problem:
            self.fail(problem.message, param, ctx)
        return str(value)


_SETTINGS: dict[str, dict[str, Any]] = {
    "text": {},
    "time": {"type": Moment()},
    "number": {"type": float},
    "count": {"type": click.IntRange(min=0)},
    "switch": {"is_flag": True},
    "path": {"type": click.Path(path_type=Path)},
    "assignments": {},
    "several": {"multiple": True, "callback": one_or_all},
    "by model": {"multiple": True, "callback": one_or_all},
}
"""The arguments of ``click.Option`` for each type of value."""


def flags_of_rows() -> list[click.Parameter]:
    return [_flag(name) for name, option in ROWS.items() if option.help]


def flags_under(heading: str) -> list[str]:
    return [flag_of(name) for name, option in ROWS.items() if option.heading == heading]


def _flag(name: str) -> click.Option:
    option, default = ROWS[name], DEFAULTS[name]
    settings: dict[str, Any]
    if isinstance(option.takes, tuple):
        settings = {"type": Words(option.takes), "show_default": default is not None}
    else:
        settings = dict(_SETTINGS[option.takes])
    if default is not None:
        settings["default"] = f"{default}s" if option.takes == "time" else default
    kind = Assignments if option.takes == "assignments" else click.Option
    parameter = "job_gangs" if name == "gangs" else name  # `gangs` is the parameter of --operator-gangs
    return kind([flag_of(name), parameter], metavar=option.metavar, help=option.help, **settings)
