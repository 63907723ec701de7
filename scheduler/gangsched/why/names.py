"""Resolves ``[KIND/][NAMESPACE/]NAME`` as a kubectl user would write it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from gangsched.host.lookup import SHORT_NAMES
from gangsched.why.wording import listed
from gangsched_framework.errors import GangschedError, did_you_mean
from gangsched_framework.objects import Group, Pod

_SHORT_NAMES = SHORT_NAMES | {"vcjob": "job", "vj": "job", "quota": "resourcequota"}


class Name(NamedTuple):
    """``kind`` is in lower case. ``namespace`` is empty for a node or a queue."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return "/".join(filter(None, self))


def names_of(obj: Pod | Group) -> list[Name]:
    """The object's own name, and those of its workload, controller and group."""
    known = [(type(obj).__name__, obj.name), obj.workload]
    if isinstance(obj, Pod):
        known += [obj.owner, ("podgroup", obj.group_name) if obj.group_name else None]
    return [Name(each[0].lower(), obj.namespace, each[1]) for each in known if each]


def select(text: str, namespace: str | None, index: Mapping[Name, object]) -> Name:
    """The name in ``index`` that ``text`` means. Several may match if they stand for the same thing.

    Without a namespace, ``default`` is searched first and then all others. Raises GangschedError.
    """
    last = text.rpartition("/")[2]
    named = sorted(name for name in index if name.name == last)
    found = [name for name in named if means(text, name, namespace)]
    found = [name for name in found if name.namespace in ("default", "")] or found
    if not found:
        hint = f"; there is {listed(map(str, named))}" if named else did_you_mean(last, sorted({n.name for n in index}))
        raise GangschedError(f"{text} is not known{f' in namespace {namespace}' if namespace else ''}{hint}")
    if any(index[name] != index[found[0]] for name in found):
        raise GangschedError(f"{text} is ambiguous; name one of {listed(map(str, found))}")
    return found[0]


def means(text: str, name: Name, namespace: str | None = None) -> bool:
    *prefix, last = text.split("/")
    if last != name.name:
        return False
    kind = prefix[0].lower().partition(".")[0] if prefix else name.kind
    of_kind = _SHORT_NAMES.get(kind, kind) in (name.kind, f"{name.kind}s")
    if len(prefix) > 1:
        return of_kind and prefix[1:] == [name.namespace]
    return prefix == [name.namespace] or (of_kind and (namespace is None or name.namespace in (namespace, "")))


def means_volcano_job(text: str) -> bool:
    kind = text.partition("/")[0].lower()
    return SHORT_NAMES.get(kind) == "volcanojob" or kind.endswith(".batch.volcano.sh")
