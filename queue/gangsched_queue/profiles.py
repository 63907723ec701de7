"""Reads which plugins a profile has. A queue that runs without an engine knows of none."""

from __future__ import annotations

from gangsched_framework.runtime.in_tree import is_in_tree
from gangsched_queue.wakeup.registrations import QueueFramework


def plugins_at(framework: QueueFramework, point: str) -> dict[str, object]:
    """Return the plugins of an extension point by name."""
    profile = getattr(framework, "profile", None)
    if profile is None:
        return {}
    plugins = getattr(framework, "plugins", {})
    return {ref.name: plugins[ref.name] for ref in profile.points.get(point, ())}


def starts_gangs_in_part(framework: QueueFramework) -> bool:
    """Return whether a cycle may bind fewer pods than a gang's minimum, as it may without our GangScheduling."""
    return not is_in_tree(plugins_at(framework, "placementFeasible").get("GangScheduling"))


def has_backfill(framework: QueueFramework) -> bool:
    return bool(plugins_at(framework, "backfill"))
