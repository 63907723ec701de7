"""Writes every field of an object, for comparing objects whose own repr is a summary."""

from collections.abc import Mapping

from attrs import fields, has


def in_full(value: object) -> str:
    if has(type(value)):
        shown = (f"{each.name}={in_full(getattr(value, each.name))}" for each in fields(type(value)) if each.repr)
        return f"{type(value).__name__}({', '.join(shown)})"
    if isinstance(value, Mapping):
        return in_full(list(value.items()))
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(in_full, value))}]"
    return repr(value)
