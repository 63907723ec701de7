"""Reads the profiles of kubernetes-sigs/scheduler-plugins. Our PodGroup cycle stands in for its Coscheduling."""

from __future__ import annotations

from collections.abc import Container

from attrs import evolve

from gangsched.config.document import Document, Entry, PluginSet, WrittenProfile
from gangsched.config.extenders import EXTENDERS, NOT_CALLED
from gangsched.engine.kube.min_resources import COSCHEDULING as COSCHEDULING
from gangsched_framework.registry import Registry
from gangsched_plugins import names

_SORTING = (COSCHEDULING, "QOSSort", "TopologicalSort")
_PREEMPTING = (names.CAPACITY_SCHEDULING, names.PREEMPTION_TOLERATION)
_OTHERS = (
    *_PREEMPTING,
    *("LoadVariationRiskBalancing", "LowRiskOverCommitment", "NetworkOverhead", "Peaks", "NodeResourceTopologyMatch"),
    *(names.NODE_RESOURCES_ALLOCATABLE, "PodState", "SySched", "TargetLoadPacking"),
)


def with_group_preemption(document: Document, registry: Registry) -> Document:
    """Repeat at podGroupPostFilter what a profile with one of that project's preempting plugins says of postFilter.

    Its configurations predate podGroupPostFilter. Without this, gangs would still preempt by DefaultPreemption's rule.
    """
    built_in = [name for name in _PREEMPTING if name in registry and not registry.is_third_party(name)]

    def serves_groups(entry: Entry) -> bool:
        return entry.name in registry and registry.implements(entry.name, "podGroupPostFilter")

    def completed(profile: WrittenProfile) -> WrittenProfile:
        written = profile.plugins.get("postFilter")
        if (
            written is None
            or "podGroupPostFilter" in profile.plugins
            or not any(_enables(profile, n) for n in built_in)
        ):
            return profile
        repeated = PluginSet(tuple(filter(serves_groups, written.enabled)), written.disabled)
        return evolve(profile, plugins={**profile.plugins, "podGroupPostFilter": repeated})

    return evolve(document, profiles=tuple(map(completed, document.profiles)))


def without_scheduler_plugins(document: Document, registered: Registry) -> tuple[Document, list[tuple[str, ...]]]:
    """Remove that project's plugins that are not registered.

    Also returns which of them each profile enabled, or [] if none did.
    """
    absent = [name for name in (*_SORTING, *_OTHERS) if name not in registered]
    enabled = [tuple(name for name in absent if _enables(profile, name)) for profile in document.profiles]
    if not any(enabled):
        return document, []
    sorts = any(name in _SORTING for own in enabled for name in own)
    return evolve(document, profiles=tuple(_without(each, absent, sorts) for each in document.profiles)), enabled


def left_out_text(plugin: str) -> str:
    if plugin == EXTENDERS:
        return NOT_CALLED
    text = f"plugin {plugin} is not modelled"
    if plugin == COSCHEDULING:
        text += ": its PodGroups are scheduled whole, without its Permit wait and backoff"
    return text


def _enables(profile: WrittenProfile, name: str) -> bool:
    return any(entry.name == name for plugins in profile.plugins.values() for entry in plugins.enabled)


def _without(profile: WrittenProfile, absent: Container[str], sorts: bool) -> WrittenProfile:
    points = {
        point: evolve(plugins, enabled=tuple(entry for entry in plugins.enabled if entry.name not in absent))
        for point, plugins in profile.plugins.items()
    }
    # All profiles share the one plugin that sorts the queue. If that is left out, PrioritySort takes its place.
    if sorts and not points.get("queueSort", PluginSet()).enabled:
        points["queueSort"] = PluginSet(enabled=(Entry(names.PRIORITY_SORT),))
    if COSCHEDULING in absent and _enables(profile, COSCHEDULING):
        if points.get("multiPoint", PluginSet()).disables(names.GANG_SCHEDULING) and not _enables(
            profile, names.GANG_SCHEDULING
        ):
            own = points["multiPoint"]
            points["multiPoint"] = evolve(own, enabled=(*own.enabled, Entry(names.GANG_SCHEDULING)))
    return evolve(
        profile, plugins=points, plugin_config=tuple(each for each in profile.plugin_config if each.name not in absent)
    )
