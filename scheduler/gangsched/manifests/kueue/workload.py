"""The one reader of the fields of Kueue's Workload, in the APIs v1beta2 and v1beta1.

A Workload is stored unchecked, so a field that is missing or has the wrong type reads as its default. A caller that
must refuse such a field checks ``raw``.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from attrs import frozen

from gangsched.manifests.dumps.common_fields import condition_of
from gangsched.manifests.kueue import topology
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at

_ANNOTATION_OF = {
    **topology.MODE_KEYS,
    "podSetSliceRequiredTopology": topology.SLICE_LEVEL,
    "podSetSliceSize": topology.SLICE_SIZE,
    "podsetSliceRequiredTopologyConstraints": topology.SLICE_LAYERS,
    "podSetGroupName": topology.GROUP_NAME,
}
"""By field of ``topologyRequest``."""


class Owner(NamedTuple):
    api_version: str
    kind: str
    name: str
    uid: str


@frozen
class Assignment:
    """What Kueue has given to one pod set. ``flavors`` and ``usage`` are by resource."""

    pods: int | None = None
    flavors: Mapping[str, Any] = {}
    usage: Mapping[str, Any] = {}
    topology: Mapping[str, Any] = {}


@frozen
class PodSetView:
    """An entry of ``spec.podSets``. ``spec`` is that of its pod template."""

    raw: Raw
    name: str
    count: int
    min_count: int
    spec: Raw

    @property
    def labels(self) -> Raw:
        return _mapping(self.raw, "template", "metadata", "labels")

    @property
    def topology_request(self) -> dict[str, str]:
        """The ``topologyRequest``, written as the annotations from which Kueue derives one."""
        request = _mapping(self.raw, "topologyRequest")
        values = ((key, request[field]) for field, key in _ANNOTATION_OF.items() if request.get(field) is not None)
        return {key: value if isinstance(value, str) else json.dumps(value) for key, value in values}

    @property
    def annotations(self) -> Raw:
        """The annotations with which pods ask for what this pod set asks for.

        Kueue obeys the ``topologyRequest``, so that replaces the template's own topology annotations. A prebuilt
        Workload may have only the request.
        """
        written = _mapping(self.raw, "template", "metadata", "annotations")
        if request := self.topology_request:
            return {key: text for key, text in written.items() if key not in topology.ANNOTATIONS} | request
        return written


@frozen
class WorkloadView:
    """A Workload. If ``raw`` is None, every field has its default."""

    raw: Raw | None

    @property
    def owners(self) -> list[Owner]:
        references = items_at(self.raw, "metadata", "ownerReferences")
        return [Owner(*(text_at(each, key) for key in ("apiVersion", "kind", "name", "uid"))) for each in references]

    def is_owned_by(self, *kinds: str) -> bool:
        return any(owner.kind in kinds for owner in self.owners)

    @property
    def local_queue(self) -> str:
        return text_at(self.raw, "spec", "queueName")

    @property
    def priority(self) -> int:
        return _whole(dig(self.raw, "spec", "priority"), 0)

    @property
    def is_active(self) -> bool:
        return dig(self.raw, "spec", "active") is not False

    @property
    def pod_sets(self) -> list[PodSetView]:
        return [
            PodSetView(
                raw=each,
                name=_pod_set_name(each),
                count=_whole(each.get("count"), 1),
                min_count=_whole(each.get("minCount"), 0),
                spec=_mapping(each, "template", "spec"),
            )
            for each in items_at(self.raw, "spec", "podSets")
        ]

    @property
    def selector_keys(self) -> frozenset[str]:
        """The nodeSelector keys that the job's user wrote. Kueue has added any other key that its pods have."""
        return frozenset(key for each in self.pod_sets for key in _mapping(each.spec, "nodeSelector"))

    def holds(self, condition: str) -> bool:
        return condition_of(self.raw, condition, "True") is not None

    @property
    def admitted_by(self) -> str:
        """The ClusterQueue that has reserved its quota, or ''."""
        return text_at(self.raw, "status", "admission", "clusterQueue")

    @property
    def assignments(self) -> dict[str, Assignment]:
        """By pod set."""
        return {
            _pod_set_name(each): Assignment(
                pods=each["count"] if isinstance(each.get("count"), int) else None,
                flavors=_mapping(each, "flavors"),
                usage=_mapping(each, "resourceUsage"),
                topology=_mapping(each, "topologyAssignment"),
            )
            for each in items_at(self.raw, "status", "admission", "podSetAssignments")
        }

    @property
    def reclaimed(self) -> dict[str, int]:
        """By pod set: how many pods have succeeded, and so have given back their quota."""
        entries = items_at(self.raw, "status", "reclaimablePods")
        return {_pod_set_name(each): each["count"] for each in entries if isinstance(each.get("count"), int)}

    @property
    def open_checks(self) -> list[Raw]:
        """The states of the admission checks that are not Ready."""
        return [each for each in items_at(self.raw, "status", "admissionChecks") if each.get("state") != "Ready"]

    @property
    def requeues(self) -> int:
        return max(0, _whole(dig(self.raw, "status", "requeueState", "count"), 0))

    @property
    def backoff_end(self) -> str:
        return text_at(self.raw, "status", "requeueState", "requeueAt")


def _pod_set_name(entry: Raw) -> str:
    return text_at(entry, "name") or "main"


def _whole(value: object, default: int) -> int:
    return value if isinstance(value, int) else default


def _mapping(holder: Any, *path: str) -> Raw:
    value = dig(holder, *path)
    return value if isinstance(value, dict | Mapping) else {}
