"""Reads the profiles of kubernetes-sigs/scheduler-plugins. Our PodGroup cycle stands in for its Coscheduling."""

from __future__ import annotations

from collections.abc import Container

from attrs import evolve

from gangsched.config.document import Document, Entry, PluginSet, WrittenProfile
from gangsched_framework.registry import Registry
from gangsched_plugins import names

COSCHEDULING = "Coscheduling"
_OTHERS = (
    *("CapacityScheduling", "LoadVariationRiskBalancing", "NetworkOverhead", "NodeResourceTopologyMatch"),
    *("NodeResourcesAllocatable", "PreemptionToleration", "TargetLoadPacking"),
)


def without_scheduler_plugins(document: Document, registered: Registry) -> tuple[Document, list[str]]:
    """The document without that project's plugins, and a warning for each that it enabled."""
    absent = [name for name in (COSCHEDULING, *_OTHERS) if name not in registered]
    enabled = [name for name in absent if any(_enables(profile, name) for profile in document.profiles)]
    if not enabled:
        return document, []
    warnings = [
        f"{document.source.name}: plugin {name} is not modelled"
        + (
            ": its PodGroups are scheduled whole, without its Permit wait, backoff and minResources check"
            * (name == COSCHEDULING)
        )
        for name in enabled
    ]
    return evolve(document, profiles=tuple(_without(each, absent) for each in document.profiles)), warnings


def _enables(profile: WrittenProfile, name: str) -> bool:
    return any(entry.name == name for plugins in profile.plugins.values() for entry in plugins.enabled)


def _without(profile: WrittenProfile, absent: Container[str]) -> WrittenProfile:
    points = {
        point: evolve(plugins, enabled=tuple(entry for entry in plugins.enabled if entry.name not in absent))
        for point, plugins in profile.plugins.items()
    }
    if COSCHEDULING in absent and _enables(profile, COSCHEDULING):
        # Coscheduling also sorts the queue, by priority and then by age, so such a profile disables PrioritySort.
        if not points.get("queueSort", PluginSet()).enabled:
            points["queueSort"] = PluginSet(enabled=(Entry(names.PRIORITY_SORT),))
        if points.get("multiPoint", PluginSet()).disables(names.GANG_SCHEDULING) and not _enables(
            profile, names.GANG_SCHEDULING
        ):
            own = points["multiPoint"]
            points["multiPoint"] = evolve(own, enabled=(*own.enabled, Entry(names.GANG_SCHEDULING)))
    return evolve(
        profile, plugins=points, plugin_config=tuple(each for each in profile.plugin_config if each.name not in absent)
    )
