"""Which nodes the free volumes and the storage capacities concern, so that VolumeBinding need not check every node."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

from gangsched_framework.claims.stored import NodeSelector
from gangsched_framework.claims.volumes import CSIStorageCapacity, PersistentVolume, PersistentVolumeClaim, StorageClass
from gangsched_framework.handle import Handle
from gangsched_framework.state.change_log import ChangeLog, Cursor
from gangsched_plugins.common.claims import log_stale

Label = tuple[str, str]


class Supply:
    """What may serve the claims that wait for their first consumer."""

    def __init__(self, handle: Handle, stale_nodes: ChangeLog[str]) -> None:
        self._table = handle.snapshot.table
        self._stale_nodes = stale_nodes
        self._volumes = handle.lister(PersistentVolume)
        self._capacities = handle.lister(CSIStorageCapacity)
        self._volume_changes: Cursor[Any] = self._volumes.index_log.cursor()
        self._capacity_changes: Cursor[Any] = self._capacities.index_log.cursor()

    def log_changes(self) -> None:
        """Log as stale the nodes that may reach a free volume or a capacity that has come, gone or changed."""
        labels = self._changed_labels()
        if labels is None or None in labels:
            self._stale_nodes.restart()
            return
        values_by_key: dict[str, list[str]] = {}
        for key, value in filter(None, labels):
            values_by_key.setdefault(key, []).append(value)
        names = self._table.names
        for key, values in values_by_key.items():
            rows = self._table.classes.label(key).among(values).nonzero()[0]
            log_stale(self._stale_nodes, [names[row] for row in rows.tolist()])

    def _changed_labels(self) -> list[Label | None] | None:
        """The labels in the changed objects' ``index_keys``, where None stands for any node. None if not known."""
        volume_keys = self._volume_changes.read()
        capacity_keys = self._capacity_changes.read()
        if volume_keys is None or capacity_keys is None:
            return None
        labels: list[Label | None] = [label for _, label in capacity_keys]
        for key in volume_keys:
            match key:
                case "free", _, label:
                    labels.append(label)
        return labels

    def deciding_labels(self, waiting: Iterable[tuple[PersistentVolumeClaim, StorageClass]]) -> tuple[str, ...] | None:
        """The keys of the node labels that decide what may serve these claims.

        The result is None once a selector tells most nodes apart. That spares a walk over all local volumes.
        """
        classes, count = self._table.classes, len(self._table.names)
        keys: set[str] = set()
        for key in chain.from_iterable(self._keys_read(claim, of_class) for claim, of_class in waiting):
            if key in keys:
                continue
            if key is None or 2 * len(classes.label(key).numbers) > count:
                return None
            keys.add(key)
        return tuple(sorted(keys))

    def _keys_read(self, claim: PersistentVolumeClaim, storage_class: StorageClass) -> Iterator[str | None]:
        yield from _keys_of(storage_class.allowed_topologies)
        reserved = self._volumes.indexed(("claim", claim.key))
        free = self._volumes.indexed(("free", storage_class.name))
        for volume in chain(reserved, free):
            yield from _keys_of(volume.node_affinity)
        for capacity in self._capacities.all():
            if capacity.storage_class == storage_class.name and (topology := capacity.node_topology) is not None:
                yield from (key for key, _ in topology.match_labels)
                yield from (each.key for each in topology.match_expressions)


def _keys_of(selector: NodeSelector | None) -> Iterator[str | None]:
    """The label keys that a selector reads, and None if it reads the node's name."""
    for term in selector or ():
        yield from (each.key for each in term.match_expressions)
        if term.match_fields:
            yield None
