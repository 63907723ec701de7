"""Finds a profile that switches preemption off for lone pods, and probably overlooks that gangs still preempt."""

from __future__ import annotations

from collections.abc import Mapping

from gangsched.config.document import PluginSet
from gangsched_plugins.names import DEFAULT_PREEMPTION


def gang_preemption_warning(scheduler_name: str, written: Mapping[str, PluginSet]) -> str:
    """Return what to say once a gang of this profile preempts, or '' if its author must expect that.

    The configuration does not warn by itself, because such a profile is right for a cluster without gangs.
    """
    post_filter = written.get("postFilter", PluginSet())
    is_off = post_filter.disables(DEFAULT_PREEMPTION) and not _enables_preemption(post_filter)
    if not is_off or "podGroupPostFilter" in written:
        return ""
    fix = "disable it at multiPoint"
    if _enables_preemption(written.get("multiPoint", PluginSet())):  # that entry would win over a disabled one
        fix = "move it from enabled to disabled at multiPoint"
    return (
        f'profile "{scheduler_name}" disables {DEFAULT_PREEMPTION} at postFilter, but that plugin still preempted for '
        f"a gang at podGroupPostFilter; to switch it off for gangs too, {fix}"
    )


def _enables_preemption(plugins: PluginSet) -> bool:
    return any(entry.name == DEFAULT_PREEMPTION for entry in plugins.enabled)
