"""Tells which resources NodeResourcesFit does not check. Whoever counts free space must leave them out too."""

from __future__ import annotations

from collections.abc import Collection

from gangsched_framework.profile import Profile
from gangsched_plugins.names import NODE_RESOURCES_FIT

UNLIMITED = 1 << 62
"""How much of an ignored resource a node counts as having."""


def is_ignored(resource: str, resources: Collection[str], groups: Collection[str]) -> bool:
    """Return whether the resource or its group is listed. Only extended resources can be ignored."""
    if "/" not in resource or "kubernetes.io/" in resource:
        return False
    return resource in resources or resource.split("/", 1)[0] in groups


def is_ignored_in(profile: Profile, resource: str) -> bool:
    args = profile.args.get(NODE_RESOURCES_FIT, {})
    return is_ignored(resource, args.get("ignoredResources") or (), args.get("ignoredResourceGroups") or ())
