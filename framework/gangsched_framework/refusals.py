"""What a plugin's refusal of a pod or group means. A ``Status`` names the plugin, and the plugin names its category.

``why`` and ``--causes`` both read the category, so neither needs to know any plugin.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Literal, get_args

from gangsched_framework.errors import ConfigurationError

Category = Literal["fit", "ports", "constraint", "capacity", "fragmentation", "share", "quota", "order", "other"]
"""The values of a plugin's optional attribute ``refusal_category``.

* ``fit``: the pods' requests, node rules, topology or number. The tools work these out from the nodes, in more detail.
* ``ports``: a host port is taken.
* ``constraint``: something else that the pod's own spec asks for is missing.
* ``capacity``: too little is free in total.
* ``fragmentation``: enough is free, but not in one piece.
* ``share``: the job's queue has reached its share of the cluster.
* ``quota``: another limit is reached.
* ``order``: the job must let other jobs go first.
* ``other``: the default.
"""
_CATEGORIES = get_args(Category)
_PRECEDENCE: tuple[Category, ...] = (
    "share",
    "quota",
    "order",
    "other",
    "constraint",
    "ports",
    "capacity",
    "fragmentation",
)

GENERATED_BY = "gangsched.dev/generated-by"
"""In a group's cycle state: the name of the user's plugin that has generated the group's placements, if one has."""


def deciding_category(categories: Collection[Category]) -> Category:
    """Return the category that counts when plugins of these categories refuse one job. ``fit`` yields to all others."""
    for category in _PRECEDENCE:
        if category in categories:
            return category
    return "fit"


def category_of(plugin: object) -> Category:
    """Return the category of the plugin's refusals. Raises ConfigurationError if it declares an unknown one."""
    category: Category = getattr(plugin, "refusal_category", "other")
    if category not in _CATEGORIES:
        raise ConfigurationError(
            f"plugin {getattr(plugin, 'name', type(plugin).__name__)}: refusal_category is {category!r}, "
            f"but expected one of {', '.join(_CATEGORIES)}"
        )
    return category
