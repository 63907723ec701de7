"""Under ``retry: on-release``, tells the queue which retries cannot succeed, by counting free resources."""

from __future__ import annotations

from gangsched.engine.cluster.handle import EngineHandle
from gangsched_framework.backfill import JobShape


class NoSpace:
    """True for a shape if its jobs are sure to be rejected, without preempting anything, until the next release."""

    def __init__(self, handle: EngineHandle) -> None:
        self._world = handle.world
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

    def __call__(self, shape: JobShape) -> bool:
        if self._world.held is not None:  # an open cycle's assumed pods may yet be reverted
            return False
        space = self._spaces.get(shape.scheduler_name)
        if space is None:
            return False
        space.refresh()
        if space.fits_now(shape):
            return False
        checks = self._powerless[shape.scheduler_name]
        return all(powerless is not None and powerless(shape.priority) for powerless in checks)
