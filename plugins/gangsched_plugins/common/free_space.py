"""Counts how many pods of a shape the nodes have space for, without running a scheduling cycle."""

from __future__ import annotations

from collections.abc import Callable, Hashable

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.backfill import JobShape, Need
from gangsched_framework.columns import ColumnarPlugin, Mask
from gangsched_framework.framework import Framework
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_plugins import names

Column = NDArray[np.int64]
Space = Callable[[str], Column]
"""Resource name -> the amount available on each row of the node table."""

_NODE_RULES = (names.NODE_UNSCHEDULABLE, names.TAINT_TOLERATION, names.NODE_AFFINITY)
_UNLIMITED = 1 << 62
_MAX_SLOTS = 1 << 31  # per node, so that their sum cannot overflow
_MAX_CACHED = 4096


class FreeSpace:
    """The nodes as one profile's resource, taint and node affinity filters see them. Call ``refresh`` before use.

    ``version`` changes whenever a node or its pods do.
    """

    def __init__(self, handle: Handle, scheduler_name: str) -> None:
        framework = handle.framework_for(scheduler_name)
        assert isinstance(framework, Framework)
        filters = {plugin.name: plugin for plugin in framework.filter_plugins}
        self._rules = [filters[name] for name in _NODE_RULES if isinstance(filters.get(name), ColumnarPlugin)]
        self._checks_resources = names.NODE_RESOURCES_FIT in filters
        self._checks_ports = names.NODE_PORTS in filters
        args = framework.profile.args.get(names.NODE_RESOURCES_FIT, {})
        self._ignored = {*(args.get("ignoredResources") or ()), *(args.get("ignoredResourceGroups") or ())}
        self.table = table = handle.snapshot.table
        self._cursor = table.row_cursor()
        self._classes = table.classes
        self._masks: dict[Hashable, Mask] = {}
        self._fits_empty: dict[JobShape, bool] = {}
        self._free: dict[str, Column] = {}
        self._most_free: dict[str, int] = {}
        self._fits_now: dict[JobShape, bool] = {}
        self.version = 0

    def refresh(self) -> None:
        self.table.settle()
        nodes_changed = self._classes is not self.table.classes
        if self._cursor.read() != [] or nodes_changed:
            self.version += 1
            self._free, self._most_free, self._fits_now = {}, {}, {}
            if nodes_changed or len(self._masks) + len(self._fits_empty) > _MAX_CACHED:
                self._classes, self._masks, self._fits_empty = self.table.classes, {}, {}

    def allocatable(self, resource: str) -> Column:
        ignored = "/" in resource and not self._ignored.isdisjoint((resource, resource.partition("/")[0]))
        if ignored or not self._checks_resources:
            return np.full(len(self.table.names), _UNLIMITED, np.int64)
        return np.array(self.table.column(resource)[1], np.int64)

    def free(self, resource: str) -> Column:
        """Allocatable less requested; pods assumed in the running cycle count."""
        if resource not in self._free:
            self._free[resource] = self.allocatable(resource) - np.frombuffer(self.table.column(resource)[0], np.int64)
        return self._free[resource]

    def slots(self, need: Need, space: Space) -> Column:
        """How many of the need's pods each node can take."""
        slots: Column = self._mask(need) * np.int64(1 if need.one_per_node and self._checks_ports else _MAX_SLOTS)
        for resource, amount in need.request:
            slots = np.minimum(slots, space(resource) // min(amount, _UNLIMITED))
        return np.maximum(slots, 0)

    def fits(self, shape: JobShape, space: Space) -> bool:
        return all(self.slots(need, space).sum() >= need.count for need in shape.needs)

    def fits_now(self, shape: JobShape) -> bool:
        fits = self._fits_now.get(shape)
        if fits is None:
            too_large = any(amount > self._most(name) for need in shape.needs for name, amount in need.request)
            fits = self._fits_now[shape] = not too_large and self.fits(shape, self.free)
        return fits

    def fits_empty_cluster(self, shape: JobShape) -> bool:
        fits = self._fits_empty.get(shape)
        if fits is None:
            fits = self._fits_empty[shape] = self.fits(shape, self.allocatable)
        return fits

    def _most(self, resource: str) -> int:
        if resource not in self._most_free:
            self._most_free[resource] = int(self.free(resource).max(initial=0))
        return self._most_free[resource]

    def _mask(self, need: Need) -> Mask:
        mask = self._masks.get(need.node_rules)
        if mask is None:
            mask = self._masks[need.node_rules] = np.ones(len(self.table.names), np.bool_)
            for plugin in self._rules:
                columns = plugin.columns(Pod("", "", "", need.spec), self.table)
                if columns is not None and columns.filter is not None:
                    mask &= columns.filter.mask()
        return mask
