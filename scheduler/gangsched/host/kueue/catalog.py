"""An engine's current Kueue objects, parsed from the manifests that its decoder stores."""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from gangsched.documents.kueue_configuration import KueueConfig, read_kueue_configuration
from gangsched.host.controller import GateQueue
from gangsched.manifests.facts import items_at, text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.kueue.objects import ClusterQueue, Cohort, Flavor, LocalQueue
from gangsched.manifests.kueue.store import CONFIGURATION, READERS
from gangsched.manifests.server import is_from_server

_NAMESPACE_MISMATCH = "namespace doesn't match ClusterQueue selector"
"""A part of Kueue's message."""


class Catalog:
    """``table`` has each manifest as JSON under ``Kind/namespace/name``. Objects are held by name."""

    def __init__(self, table: Mapping[str, str]) -> None:
        self._table = table
        self.config: KueueConfig | None = None
        self.flavors: dict[str, Flavor] = {}
        self.cohorts: dict[str, Cohort] = {}
        self.cluster_queues: dict[str, ClusterQueue] = {}
        self.local_queues: dict[tuple[str, str], LocalQueue] = {}
        """By namespace and name."""
        self._namespaces_of: dict[str, set[str]] = {}  # by the name of a LocalQueue
        self.priorities: dict[str, int] = {}
        self._has_flavors = any(key.startswith("ResourceFlavor/") for key in table)
        for key, text in table.items():
            if key == CONFIGURATION:
                self.config = read_kueue_configuration(json.loads(text))
            elif not key.startswith("Workload/"):
                self.add(_parsed(text))

    def add(self, manifest: Raw) -> None:
        kind, name = manifest["kind"], manifest["metadata"].get("name", "")
        if kind == "WorkloadPriorityClass":
            self.priorities[name] = manifest["value"]
            return
        read = READERS[kind](name, manifest.get("spec") or {})
        if kind == "LocalQueue":
            namespace = manifest["metadata"].get("namespace") or "default"
            self.local_queues[namespace, name] = read
            self._namespaces_of.setdefault(name, set()).add(namespace)
        elif kind == "ResourceFlavor":
            self.flavors[name] = read
        elif kind == "Cohort":
            self.cohorts[name] = read
        else:
            self.cluster_queues[name] = read
            if self._are_flavors_left_out(manifest):
                for flavor, _ in read.quotas:
                    self.flavors.setdefault(flavor, Flavor(flavor, {}, (), (), ()))

    def queue_named(self, namespace: str, name: str, *, by_name: bool) -> GateQueue:
        """The LocalQueue that a job of this namespace means by ``name``. It need not exist.

        With ``by_name``, the name may also mean a LocalQueue of another namespace, or a ClusterQueue. The jobs of a
        table need that, since they have no namespace of their own.
        """
        namespaces = self._namespaces_of.get(name, ())
        if by_name and namespace not in namespaces:
            namespace = min(namespaces, default=namespace)
        if (local := self.local_queues.get((namespace, name))) is not None:
            return GateQueue(namespace, name, local.cluster_queue, len(namespaces) > 1)
        return GateQueue(namespace, name, name if by_name and name in self.cluster_queues else "", bool(namespaces))

    def _are_flavors_left_out(self, queue: Raw) -> bool:
        """True if the dumped ClusterQueue's flavors exist in the real cluster, though the dump may lack them."""
        for condition in items_at(queue, "status", "conditions"):
            if condition.get("type") == "Active":
                return condition.get("status") == "True"
        return is_from_server(queue) and not self._has_flavors

    def shown_match(self, namespace: str, local_queue: str, queue: str) -> bool | None:
        """Whether the dumped Workloads show that the ClusterQueue selects the namespace. None if they do not tell."""
        if not is_from_server(_parsed(self._table.get(f"ClusterQueue/default/{queue}", "{}"))):
            return None  # the cluster has judged by another selector
        verdict = None
        for key, text in self._table.items():
            if key.startswith(f"Workload/{namespace}/"):
                workload = _parsed(text)
                if _NAMESPACE_MISMATCH in text and text_at(workload, "spec", "queueName") == local_queue:
                    return False
                if text_at(workload, "status", "admission", "clusterQueue") == queue:
                    verdict = True
        return verdict

    def not_modelled(self, queue: ClusterQueue) -> list[str]:
        """Describe the settings of the ClusterQueue and of its flavors that are not modelled."""
        flavors = (self.flavors[name] for group in queue.groups for name in group.flavors if name in self.flavors)
        return list(dict.fromkeys((*queue.not_modelled, *(text for each in flavors for text in each.not_modelled))))

    def missing_flavor(self, queue: ClusterQueue) -> str:
        return next((name for group in queue.groups for name in group.flavors if name not in self.flavors), "")


@lru_cache(maxsize=4096)
def _parsed(text: str) -> Any:
    """Cached, because every fork and every change of a Kueue object reads all manifests again."""
    return json.loads(text)
