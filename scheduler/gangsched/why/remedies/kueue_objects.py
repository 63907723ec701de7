"""Kueue's objects in a ``Change``. They stay manifests, since the scheduler has no type for them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, cast

from gangsched.documents.patch import apply_merge_patch
from gangsched_framework.objects import ClusterObject


class KueueObject(dict[str, Any]):
    """A manifest. The subclasses exist because commands and JSON take an object's kind from the name of its class."""

    @property
    def name(self) -> str:
        return str(self["metadata"]["name"])

    def patched(self, patch: Mapping[str, Any]) -> ClusterObject:
        return cast(ClusterObject, type(self)(apply_merge_patch(self, patch)))


class _Namespaced(KueueObject):
    @property
    def namespace(self) -> str:
        return str(self["metadata"].get("namespace") or "default")


class ClusterQueue(KueueObject):
    pass


class Cohort(KueueObject):
    pass


class LocalQueue(_Namespaced):
    pass


class Workload(_Namespaced):
    pass
