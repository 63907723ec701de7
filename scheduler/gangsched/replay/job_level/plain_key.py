"""Checks whether a plugin's ``sort_key`` reads only a job's fixed fields, so that it can be computed in advance.

Calling ``sort_key`` would not prove that, and could change a plugin that keeps state. So this module inspects the names
in its bytecode.
"""

from __future__ import annotations

import builtins
import dis
import inspect
import math
from types import CodeType, FunctionType
from typing import Any

from gangsched.replay.job_level.jobs import PlainFields
from gangsched_framework.registry import INSTANCE
from gangsched_queue.entities import QueuedPodGroupInfo

_ATTRIBUTES = frozenset(
    name
    for name in (*dir(PlainFields), *dir(math), *dir(str), "get", "milli_cpu", "memory", "scalars")
    if not name.startswith("_")
)
_PURE = (math, abs, all, any, bool, divmod, float, int, len, max, min, pow, round, str, sum, tuple)
_SIDE_EFFECTS = ("STORE_ATTR", "STORE_GLOBAL", "STORE_DEREF", "STORE_S", "DELETE_", "IMPORT_", "LOAD_SUPER", "MATCH_")
_MOST_DEPTH = 8


def reads_only_plain_fields(cls: type[Any], plugin: object) -> bool:
    """True if the ``sort_key`` of ``plugin``, which was built from ``cls``, is sure to read only ``PlainFields``.

    The key may also use constants, ``math``, and helpers that obey the same rule.
    """
    if hasattr(cls, INSTANCE):
        (plugin,) = getattr(cls, INSTANCE)
        cls = type(plugin)
    hidden = any(hasattr(plugin, name) for name in ("__getattr__", "__getitem__", "__call__"))  # called implicitly
    replaced = "sort_key" in getattr(plugin, "__dict__", ())
    return not (hidden or replaced) and _is_plain(inspect.getattr_static(cls, "sort_key", cls), plugin, 0)


def _is_plain(value: object, plugin: object, depth: int) -> bool:
    if type(value) in (int, float, bool, str, type(None)) or any(value is each for each in _PURE):
        return True
    if depth > _MOST_DEPTH:
        return False
    if isinstance(value, FunctionType):
        cells = [cell.cell_contents for cell in value.__closure__ or ()]
        parts = [*cells, value.__defaults__, value.__kwdefaults__, *_used(value.__code__, value.__globals__, plugin)]
    elif isinstance(value, staticmethod):
        parts = [value.__func__]
    elif type(value) is dict and value:  # an empty dict is no constant, as other code must fill it
        parts = [*value, *value.values()]
    elif type(value) is tuple or type(value) is frozenset:
        parts = [*value]
    else:
        return inspect.isbuiltin(value) and value.__module__ == "math"
    return all(_is_plain(part, plugin, depth + 1) for part in parts)


def _used(code: CodeType, names: dict[str, Any], plugin: object) -> list[object]:
    """The globals and the plugin's attributes that the code reads. An ``Ellipsis`` stands for anything unknown."""
    used = [each for inner in code.co_consts if isinstance(inner, CodeType) for each in _used(inner, names, plugin)]
    for step in dis.get_instructions(code):
        name = step.argval
        if step.opname.startswith(_SIDE_EFFECTS) or step.argrepr == "|=":
            used.append(...)
        elif step.opname == "LOAD_GLOBAL":
            used.append(names.get(name, getattr(builtins, name, ...)))
        elif step.opcode in dis.hasname:
            own = inspect.getattr_static(plugin, name, None if name in _ATTRIBUTES else ...)
            used.append(... if hasattr(QueuedPodGroupInfo, name) and name not in _ATTRIBUTES else own)
    return used
