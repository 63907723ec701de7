"""Sets up a profile whose queueSort has fair-share plugins.

Such a sort is called *dynamic*, because shares change while entities wait. Each of its plugins is a *tier* of the
order. Any other queueSort is *static*.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from gangsched.config.document import Entry, PluginSet
from gangsched.config.expand import BuildError
from gangsched_framework.registry import Registry
from gangsched_plugins import names

_CONFLICTS = (
    (names.PROPORTION, names.CAPACITY, "both limit the resources that a tenant may use"),
    (names.DRF, names.HDRF, "HDRF orders the jobs of a tenant as DRF does"),
)
_BY_DOMINANT_SHARE = (names.QUEUE_DRF, names.HDRF)
_BY_DESERVED_AMOUNTS = (names.PROPORTION, names.CAPACITY)

Points = Mapping[str, tuple[Entry, ...]]


def is_dynamic(points: Points, registry: Registry) -> bool:
    """Whether a profile's queueSort has a fair-share plugin. ``with_fair_share`` must have checked the points."""
    return any(registry.sorts_dynamically(entry.name) for entry in points.get("queueSort", ()))


def orders_by_dominant_share(sorts: Sequence[str]) -> bool:
    """Whether these queueSort plugins order the queues by dominant shares, rather than by deserved amounts."""
    sorts_of_queues = (name for name in sorts if name in (*_BY_DOMINANT_SHARE, *_BY_DESERVED_AMOUNTS))
    return next(sorts_of_queues, None) in _BY_DOMINANT_SHARE  # the later ones only break ties


def with_fair_share(
    points: Points, written: Mapping[str, PluginSet], registry: Registry
) -> dict[str, tuple[Entry, ...]]:
    """Adjust a profile's points for its fair-share plugins. A static profile is returned unchanged.

    A fair-share plugin replaces the default queueSort plugin. If it limits tenants, it also runs at PreFilter, unless
    it is disabled there. Raises BuildError for plugins that cannot be combined.
    """
    result = dict(points)
    if not is_dynamic(points, registry):
        return result
    sort = tuple(e for e in points["queueSort"] if e.path or registry.sorts_dynamically(e.name))
    static = next((entry for entry in sort if not registry.sorts_dynamically(entry.name)), None)
    tier = next(entry for entry in sort if registry.sorts_dynamically(entry.name))
    if static is not None:
        why = "the first gives each job a fixed position, but the second orders jobs by shares that change"
        raise BuildError(static.path, f'queueSort plugins "{static.name}" and "{tier.name}" cannot be combined: {why}')
    _check_conflicts(sort)
    result["queueSort"] = sort
    for entry in sort:
        result["preFilter"] = _with_pre_filter(entry, result.get("preFilter", ()), written, registry)
    return result


def _check_conflicts(sort: Sequence[Entry]) -> None:
    by_name = {entry.name: entry for entry in sort}
    for one, other, why in _CONFLICTS:
        if one in by_name and other in by_name:
            text = f'queueSort plugins "{one}" and "{other}" cannot be combined: {why}'
            raise BuildError(max(by_name[one], by_name[other], key=sort.index).path, text)


def _with_pre_filter(
    entry: Entry, at_point: tuple[Entry, ...], written: Mapping[str, PluginSet], registry: Registry
) -> tuple[Entry, ...]:
    present = any(other.name == entry.name for other in at_point)
    if present or not registry.implements(entry.name, "preFilter"):
        return at_point
    if written.get("preFilter", PluginSet()).disables(entry.name):
        return at_point
    return (*at_point, entry)
