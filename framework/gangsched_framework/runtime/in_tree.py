"""Tells gangsched's own plugins from users' plugins, for shortcuts that depend on how a plugin works."""

from __future__ import annotations


def is_in_tree(plugin: object) -> bool:
    """Return whether the plugin is one of gangsched's own. A user's subclass is not, as it may answer otherwise."""
    return is_in_tree_class(type(plugin))


def is_in_tree_class(cls: type) -> bool:
    return cls.__module__.startswith("gangsched_plugins.")
