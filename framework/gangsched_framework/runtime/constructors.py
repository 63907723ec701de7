"""Gives a plugin's args to a constructor whose parameters all have defaults."""

from __future__ import annotations

import inspect
from collections.abc import Collection, Mapping
from typing import Any

from gangsched_framework.errors import ConfigurationError, did_you_mean, on_one_line

_OTHER_NAMES_OF_ARGS = ("", "a", "arguments", "cfg", "conf", "config", "options", "opts", "params", "settings")
_OTHER_NAMES_OF_HANDLE = ("", "context", "ctx", "fh", "framework", "fw", "fwk", "h")


def means_args_and_handle(cls: type[Any], args: Mapping[str, Any], *, is_installed: bool) -> bool:
    """Return whether the first two parameters are ``(args, handle)`` under other names, as in ``(args=None, h=None)``.

    Until 1.1.0, an installed class always got those two values, and a passed class got keywords. So names that could
    mean either, such as ``config``, count only for an installed class.
    """
    first, second, *_ = inspect.signature(cls).parameters.values()
    if second.default is not None or not isinstance(first.default, Mapping | tuple | None):
        return False
    if first.name in args or second.name in args:
        return False
    first_word, second_word = (each.name.strip("_").rpartition("_")[2] for each in (first, second))
    if first.name.strip("_") == "args" or second.name.strip("_") == "handle":
        return True
    return is_installed and (
        first_word in ("args", *_OTHER_NAMES_OF_ARGS)
        or second_word in ("handle", *_OTHER_NAMES_OF_HANDLE)
        or "Handle" in str(second.annotation)
        or second.kind is second.POSITIONAL_ONLY
    )


def as_keywords(cls: type[Any], args: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the args as keywords for the constructor. Raises ConfigurationError for one that it does not take."""
    if not args:
        return args
    known = inspect.signature(cls).parameters
    if any(each.kind is each.VAR_KEYWORD for each in known.values()):
        return args
    keywords = without_type_meta(args, known)
    for key in keywords:
        if key not in known:
            fix = f"; it takes {', '.join(known)}" if known else "; it needs a constructor that takes this keyword"
            raise ConfigurationError(on_one_line(f'it has no argument "{key}"{did_you_mean(str(key), known) or fix}'))
    return keywords


def without_type_meta(args: Mapping[str, Any], parameters: Collection[str] = ()) -> dict[str, Any]:
    """Return the args without the ``apiVersion`` and ``kind`` that name their type, such as ``OneZoneArgs``.

    A plugin may also have ``parameters`` of these names.
    """
    own = dict(args)
    if "apiVersion" not in parameters:
        own.pop("apiVersion", None)
        if str(args.get("kind")).endswith("Args") or ("apiVersion" in args and "kind" not in parameters):
            own.pop("kind", None)
    return own
