"""Carries the state of plugins to a fork, through their optional ``export_state`` and ``restore_state``."""

from __future__ import annotations

import warnings
from collections.abc import Collection, Mapping
from typing import Any

from gangsched_framework.errors import GangschedError, GangschedWarning
from gangsched_framework.registry import Registry
from gangsched_framework.saved_state import State, detached


def export_plugins(plugins: Mapping[str, Any], registry: Registry) -> State:
    """Each plugin's state by its name. It is copied here, so a plugin may return its own containers."""
    saved: State = {}
    for name, plugin in plugins.items():
        if hasattr(plugin, "export_state") and hasattr(plugin, "restore_state"):
            saved[name] = {"state": detached(plugin.export_state())}
        elif registry.is_third_party(name):
            saved[name] = {"attributes": _fingerprint(plugin)}
    return saved


def restore_plugins(plugins: Mapping[str, Any], saved: State) -> None:
    """Restore each plugin. Warns about a third-party plugin that has evidently changed but exported nothing."""
    for name, record in saved.items():
        plugin = plugins[name]
        if "state" in record:
            if not hasattr(plugin, "restore_state"):
                raise GangschedError(f'plugin "{name}" saved a state, but its class has no restore_state')
            plugin.restore_state(record["state"])
            continue
        new = _fingerprint(plugin)
        if lost := [key for key, value in record["attributes"].items() if new.get(key) != value]:
            text = f'plugin "{name}": the copy starts without {", ".join(lost)}; define export_state and restore_state'
            warnings.warn(text, GangschedWarning, stacklevel=2)


def _fingerprint(plugin: object) -> dict[str, str]:
    """The numbers, and the sizes of the collections, among a plugin's attributes."""
    found = {}
    for key, value in getattr(plugin, "__dict__", {}).items():
        if isinstance(value, int | float):
            found[key] = repr(value)
        elif isinstance(value, Collection) and getattr(value, "ndim", 1) > 0:
            found[key] = f"{len(value)} items"
    return found
