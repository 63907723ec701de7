"""Tells which retries cannot succeed, by counting free resources."""

from __future__ import annotations

from gangsched.engine.accel.retries.space_for_priority import SpaceForPriority
from gangsched.engine.cluster.handle import EngineHandle
from gangsched_framework.backfill import JobShape

_MAX_PRIORITIES = 256


class NoSpace:
    """True for a shape if its jobs are sure to be rejected, without preempting anything, until the next release."""

    def __init__(self, handle: EngineHandle) -> None:
        self._handle, self._world = handle, handle.world
        self._by_priority: dict[tuple[str, int], SpaceForPriority] = {}
        self._spaces = {
            name: plugin.free_space(name)
            for name, framework in handle.frameworks.items()
            for plugin in framework.filter_plugins
            if plugin.name == "NodeResourcesFit" and hasattr(plugin, "free_space")
        }
        self._powerless = {
            name: [
                getattr(framework.plugins[ref.name], "powerless", None)
                for point in ("postFilter", "podGroupPostFilter")
                for ref in framework.profile.points.get(point, ())
            ]
            for name, framework in handle.frameworks.items()
        }

    def space_for(self, profile: str, priority: int) -> SpaceForPriority | None:
        """Return the space that a tree of this priority could get by preemption, or None if it cannot be counted.

        It cannot while a cycle is open, because its assumed pods may yet be reverted.
        """
        if profile not in self._spaces or self._world.held is not None or self._may_end_in_error():
            return None
        if (space := self._by_priority.get((profile, priority))) is None:
            if len(self._by_priority) >= _MAX_PRIORITIES:
                self._by_priority.popitem()
            space = SpaceForPriority(self._handle, self._spaces[profile], priority)
            self._by_priority[profile, priority] = space
        space.refresh()
        return space

    def _may_end_in_error(self, shape: JobShape | None = None) -> bool:
        """Whether there is no node, or a pod is on an unknown one. An Error has another backoff than a rejection.

        An empty cluster only rejects a gang, and that attempt would replace its reason with one that soon is stale.
        """
        self._world.table.settle()
        if self._world.table.on_unknown_nodes.pods:
            return True
        return not self._world.nodes and (shape is None or all(need.count <= 1 for need in shape.needs))

    def __call__(self, shape: JobShape) -> bool:
        if self._world.held is not None:  # an open cycle's assumed pods may yet be reverted
            return False
        space = self._spaces.get(shape.scheduler_name)
        if space is None:
            return False
        space.refresh()
        if space.fits_now(shape) or self._may_end_in_error(shape):
            return False
        checks = self._powerless[shape.scheduler_name]
        return all(powerless is not None and powerless(shape.priority) for powerless in checks)
