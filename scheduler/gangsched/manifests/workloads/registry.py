"""The workload kinds that one engine knows, and the custom kinds that its plugins read."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.keys import workload_key
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched_framework.custom_objects import CustomKind
from gangsched_framework.objects import Group, Pod

_UNKNOWN = WorkloadKind()
"""Stands for every owner that is not registered. It has the defaults."""
_UNREAD_SERVICES = ("InferenceService", "Notebook")
"""Owners that are common in dumps, and whose pods never end."""


class WorkloadKinds:
    """Finds the kind of a manifest or a key. It never changes, so forks share it."""

    def __init__(self, kinds: Iterable[WorkloadKind], custom: Iterable[CustomKind] = ()) -> None:
        self.custom = {each.kind: each for each in custom}
        """The kinds that plugins declare in ``custom_kinds``, by name. They are no workloads."""
        self._by_group = {(each.group, each.kind): each for each in kinds}
        self.referenced = {each.kind: each for kind in self for each in kind.referenced_kinds}
        """The kinds whose objects an expansion reads, by name."""
        self._by_name = {each.name: each for each in self}
        self.expanded = {
            (f"{each.group}/{version}".removeprefix("/"), each.kind): each
            for each in self
            for version in each.versions
            if each.is_expanded
        }
        """The kinds that are expanded to pods, by ``(apiVersion, kind)``."""
        self.selector_owners = {each.kind: each.api for each in self if each.has_selector}
        """The ``apiVersion`` of each kind whose selector the scheduler reads."""
        self.with_peers = {each.name for each in self if each.has_peers}
        """The names of the kinds whose pods work only together."""
        self.of_users = [each for each in self if each.is_users]
        self.regrouping = {each.child_kind: each for each in self if each.regroups_dump}
        """The kinds that give their dumped pods groups, by the kind of those pods' owner."""
        self._member_annotations = {each._member_annotation for each in self if each._member_annotation}
        self._by_role_label = {each.role_label: each for each in self if each.role_label and not each.is_users}

    def __iter__(self) -> Iterator[WorkloadKind]:
        return iter(self._by_group.values())

    def of_manifest(self, manifest: Raw | None) -> WorkloadKind:
        group = text_at(manifest, "apiVersion").rpartition("/")[0]
        return self._by_group.get((group, text_at(manifest, "kind")), _UNKNOWN)

    def of_key(self, key: str) -> WorkloadKind:
        """The kind of the workload ``Kind/namespace/name``."""
        return self._by_name.get(key.partition("/")[0], _UNKNOWN)

    def of_pod(self, obj: Pod | Group) -> WorkloadKind:
        """The kind of the workload that the pod or group belongs to."""
        return self.of_key(workload_key(obj))

    def expands(self, manifest: Raw) -> bool:
        """Whether the manifest is of a kind and a version that are expanded to pods. It may be unchecked."""
        api, kind = manifest.get("apiVersion"), manifest.get("kind")
        return isinstance(api, str) and isinstance(kind, str) and (api, kind) in self.expanded

    def is_suspended(self, manifest: Raw | None) -> bool:
        return self.of_manifest(manifest).is_suspended(manifest)

    def is_service(self, kind: str) -> bool:
        """Whether a pod of this kind of owner never ends. The owner may be unknown."""
        known = self._by_name.get(kind)
        return kind in _UNREAD_SERVICES if known is None else known.is_service

    def is_job(self, kind: str) -> bool:
        """Whether this kind of owner deletes its pods when the work is done. An unknown one is judged by its name."""
        known = self._by_name.get(kind)
        return "Job" in kind if known is None else not known.is_service

    def is_grouped_by_reader(self, pod: Pod) -> bool:
        """Whether the reader has given the pod a group from its workload, which the pod's server does not show."""
        return not self._member_annotations.isdisjoint(pod.annotations)

    def with_role_of(self, pod: Pod) -> WorkloadKind:
        """The kind whose ``role_label`` the pod has. It need not be its workload's, which may wrap another."""
        if self.of_users and (own := self.of_pod(pod)).role_label in pod.labels:
            return own
        return next((kind for label, kind in self._by_role_label.items() if label in pod.labels), _UNKNOWN)

    def role_of(self, pod: Pod) -> str:
        return pod.labels.get(self.with_role_of(pod).role_label, "")

    def spelt_out(self, text: str) -> str:
        """``[KIND/][NAMESPACE/]NAME`` with the full name in place of the plural or a short name of a user's kind."""
        word, slash, rest = text.partition("/")
        for kind in self.of_users if slash else ():
            if word.lower().removesuffix(f".{kind.group}") in (kind.resource, *kind.short_names):
                return f"{kind.kind.lower()}/{rest}"
        return text
