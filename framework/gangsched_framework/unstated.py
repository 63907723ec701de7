"""The CPUs and memory of a node whose source does not state them, such as a node table without that column.

Every plugin and fast path compares requests with ``allocatable``, so such a node has an amount that no pods use up.
The amount itself is the mark: unlike an annotation, it cannot outlast an edit that gives the node a real one. Whatever
shows a capacity, or divides by one for the user, must leave out the ``unstated_resources``.
"""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_framework.resources import CPU, MEMORY, Resources

UNSTATED = {CPU: 2**30 - 1, MEMORY: 2**50 - 1}
"""About a million CPUs in millicores, and a pebibyte. Both are odd, so that nobody states them by chance."""


def unstated_resources(allocatables: Iterable[Resources]) -> frozenset[str]:
    """Return the resources of which these nodes have no known total, because one of them states no amount."""
    return frozenset(name for has in allocatables for name, mark in UNSTATED.items() if has.get(name) == mark)
