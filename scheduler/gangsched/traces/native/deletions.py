"""Finds the object that an event of a trace deletes: by its kind and name, by its manifest, or by a name alone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from gangsched.documents.errors import describe, found, invalid, printable, unknown_field
from gangsched.host.server.names import VOLCANO_JOB, Name, allows_kind, readings
from gangsched.manifests.reading.kinds import kind_names
from gangsched.manifests.workloads.keys import JOB
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.traces.events import CLUSTER_WIDE, Identity
from gangsched_framework.errors import InputError
from gangsched_framework.objects import ClusterObject, Group, Pod

_IDENTITY_FIELDS = ("apiVersion", "kind", "namespace", "name")
_NAMED_WITHOUT_KIND = ("Pod", "PodGroup", "CompositePodGroup", "ResourceQuota", "Node", "Queue", "PriorityClass")
"""As in ``Engine.delete``, only these and workloads match a bare name, since a Service often has its job's name."""


def deleted_identity(body: Any) -> Identity:
    """Return the identity in a manifest, or in an object with ``kind``, ``namespace`` and ``name``."""
    if not isinstance(body, Mapping):
        raise found(describe(body), "a name such as pod/a, a manifest, or an object with kind, namespace and name")
    if isinstance(body.get("metadata"), Mapping):
        kind = _word(body, "kind")
        try:
            return _identity(kind, body["metadata"])
        except InputError as problem:
            raise problem.under("metadata") from None
    for name in body:
        if name not in _IDENTITY_FIELDS:
            raise unknown_field(name, "a deletion", _IDENTITY_FIELDS)
    return _identity(_word(body, "kind"), body)


def _identity(kind: str, names: Mapping[str, Any]) -> Identity:
    name = _word(names, "name")
    if kind in CLUSTER_WIDE:
        return Identity(kind, "", name)
    return Identity(kind, "default" if names.get("namespace") is None else _word(names, "namespace"), name)


def _word(body: Mapping[str, Any], name: str) -> str:
    value = body.get(name)
    if not isinstance(value, str) or not value:
        raise found(describe(value) if name in body else "nothing", "text").under(name)
    return value


def spelt_identities(text: str, kinds: Iterable[str]) -> Iterator[Identity]:
    """Yield the identity that ``KIND/[NAMESPACE/]NAME`` spells out, if its kind is one of ``kinds``."""
    for reading in readings(text):
        for kind in kinds if reading.kind and reading.name else ():
            if _allows(reading, kind) and not (reading.namespace and kind in CLUSTER_WIDE):
                yield Identity(kind, "" if kind in CLUSTER_WIDE else reading.namespace or "default", reading.name)


def _allows(reading: Name, kind: str) -> bool:
    return allows_kind(reading, kind.lower()) or (reading.kind, kind) == (VOLCANO_JOB, JOB)


def group_above(obj: ClusterObject | None) -> Identity | None:
    """Return the PodGroup of a pod, or the parent of a group."""
    if isinstance(obj, Pod) and obj.group_name:
        return Identity("PodGroup", obj.namespace, obj.group_name)
    if isinstance(obj, Group) and obj.parent_name:
        return Identity("CompositePodGroup", obj.namespace, obj.parent_name)
    return None


class NameIndex:
    """What a trace has added and not deleted, by name and by group.

    A name is resolved here and not in the engine, which forgets a job when it ends. So a line means the same under
    every policy, however soon the job finishes.
    """

    def __init__(self, kinds: WorkloadKinds) -> None:
        self._kinds = kinds
        self._workload_kinds = {each.kind for each in kinds if each.is_expanded}
        self._added_kinds: dict[str, None] = {}
        self._group_of: dict[Identity, Identity | None] = {}
        self._members: defaultdict[Identity, dict[Identity, None]] = defaultdict(dict)

    def add(self, identity: Identity, obj: ClusterObject | None = None) -> None:
        self.remove(identity)
        self._added_kinds[identity.kind] = None
        group = self._group_of[identity] = group_above(obj)
        if group is not None:
            self._members[group][identity] = None

    def remove(self, identity: Identity) -> None:
        if (group := self._group_of.pop(identity, None)) is not None:
            del self._members[group][identity]
            if not self._members[group]:
                del self._members[group]

    def dependents(self, root: Identity) -> tuple[Identity, ...]:
        """Return the pods and groups below ``root``, each before its own group."""
        tree = [root]
        for group in tree:  # the list grows while it is read
            tree += (member for member in self._members.get(group, ()) if member != root)
        return tuple(reversed(tree[1:]))

    def resolve(self, text: str) -> Identity:
        """Return what ``[KIND/][NAMESPACE/]NAME`` means. Raises InputError if that is not exactly one object."""
        text = self._kinds.spelt_out(text)
        matches = list(dict.fromkeys(self._matches(text)))
        matches = [each for each in matches if not self._is_only_pod_of(each, matches)]
        if len(matches) > 1:
            raise invalid(f"{printable(text)} is ambiguous; name one of {', '.join(map(str, matches))}")
        # The object may also come from --nodes or from a workload. The replay then checks that it exists.
        matches += spelt_identities(text, kind_names(self._kinds))
        if not self._workload_kinds.isdisjoint(self._added_kinds):
            matches += spelt_identities(f"pod/{text}", ["Pod"])
        if not matches:
            expected = "the name of an object that the trace has added, or KIND/NAME; a trace cannot name a file"
            raise found(describe(text), expected)
        return matches[0]

    def _matches(self, text: str) -> Iterator[Identity]:
        for reading in readings(text):
            namespaces = [reading.namespace] if reading.namespace else ["default", ""]
            for kind in self._added_kinds:
                needs_no_kind = kind in _NAMED_WITHOUT_KIND or kind in self._workload_kinds
                if _allows(reading, kind) if reading.kind else needs_no_kind:
                    candidates = (Identity(kind, namespace, reading.name) for namespace in namespaces)
                    yield from (each for each in candidates if each in self._group_of)

    def _is_only_pod_of(self, identity: Identity, groups: list[Identity]) -> bool:
        group = self._group_of[identity]
        return identity.kind == "Pod" and group is not None and group in groups and len(self._members[group]) == 1
