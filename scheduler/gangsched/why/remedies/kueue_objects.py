"""Kueue's objects in a ``Change``. They stay manifests, since the scheduler has no type for them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Self, cast

from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.reading.marks import KUEUE_OBJECTS
from gangsched.manifests.workloads.keys import key_of
from gangsched.why.state.cluster import Cluster
from gangsched_framework.objects import ClusterObject


class KueueObject(dict[str, Any]):
    """A manifest. The subclasses exist because commands and JSON take an object's kind from the name of its class."""

    @classmethod
    def stored(cls, cluster: Cluster, namespace: str, name: str) -> Self | None:
        """The object as the input has it. One without a namespace is stored under ``default``."""
        text = cluster.engine.decoder.context.facts.get(KUEUE_OBJECTS, {}).get(key_of(cls.__name__, namespace, name))
        return cls(json.loads(text)) if text else None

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
