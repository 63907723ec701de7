"""Says which plugins allow the engine to leave out a simulation whose result it does not need.

Such a plugin keeps no state, so its later answers stay the same. Only an Error that it would return there goes unseen.
"""

from __future__ import annotations

from gangsched_framework.framework import Framework
from gangsched_framework.runtime.capabilities import NodePlugin
from gangsched_framework.runtime.in_tree import is_in_tree
from gangsched_framework.runtime.stateless import is_cacheable, prepares_state


def keeps_no_state(each: NodePlugin) -> bool:
    """Return whether a plugin without columns declares that it answers from the pod and the node alone."""
    return is_cacheable(each) and not prepares_state(each)


def has_built_in_placement_rules(framework: Framework) -> bool:
    """Return whether in-tree plugins generate the placements, and GangScheduling alone judges them."""
    points = framework.profile.points
    generators, judges = points.get("placementGenerate", ()), points.get("placementFeasible", ())
    are_in_tree = all(is_in_tree(framework.plugins[ref.name]) for ref in (*generators, *judges))
    return are_in_tree and [ref.name for ref in judges] == ["GangScheduling"]


def allows_leaving_out_children(framework: Framework) -> bool:
    """Return whether a root that has its minimum stays a success, and no plugin misses its untried children."""
    can = framework.capabilities
    without_columns = (each for each in can.node_plugins if each.columnar is None and not is_in_tree(each.plugin))
    reserving = (framework.plugins[ref.name] for ref in framework.profile.points.get("reserve", ()))
    return (
        can.keeps_to_placements
        and has_built_in_placement_rules(framework)
        and all(map(keeps_no_state, without_columns))
        and all(is_in_tree(plugin) or getattr(plugin, "reserves_always", False) for plugin in reserving)
    )
