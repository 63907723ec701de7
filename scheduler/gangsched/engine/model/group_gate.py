"""Rejects groups and their members while the feature gate of groups is off."""

from __future__ import annotations

from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import ClusterObject, CompositePodGroup, Pod, PodGroup


def refuse_group(call: str, obj: ClusterObject, gate: str) -> None:
    """Raise GangschedError if ``obj`` is a group or a group's member. The manifest reader already drops those."""
    if isinstance(obj, Pod) and obj.group_name:
        what = f"pod {obj.key} of group {obj.group_name}"
    elif isinstance(obj, PodGroup | CompositePodGroup):
        what = str(obj.key)
    else:
        return
    raise GangschedError(f"{call}: {what} needs the feature gate {gate}, which is off; turn it on")
