"""Names a gang's topology constraint in its rejection, whose message counts only the nodes of one domain."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from gangsched.replay.playing.ledger import GangRecord
from gangsched_framework.framework import Framework
from gangsched_framework.objects import EntityKey, Group


def with_constraint(
    gang: GangRecord,
    rejectors: Collection[str],
    groups: Mapping[EntityKey, Group],
    frameworks: Mapping[str, Framework],
) -> str:
    """Return the gang's ``why``, which begins with the constraint if ``rejectors`` saw only one domain."""
    confined = _nearest_with_key(gang.group, groups)
    if confined is None or gang.first_pod is None:
        return gang.why
    framework = frameworks.get(gang.first_pod.scheduler_name)  # Volcano's sessions have none
    if framework is None or not framework.generates_placements:
        return gang.why
    filters = {plugin.name for plugin in framework.profile.points.get("filter", ())}
    if filters.isdisjoint(rejectors):  # a refusal by a quota or at Permit would be the same anywhere
        return gang.why
    subject = "it" if confined is gang.group else "its tree"
    return f"{subject} must fit in one {confined.topology_key} domain, and there {gang.why}"


def _nearest_with_key(group: Group | None, groups: Mapping[EntityKey, Group]) -> Group | None:
    """Return the group or its nearest parent with a topology key. A parent may be missing, or be in a cycle."""
    seen = set()
    while group is not None and group.key not in seen:
        if group.topology_key:
            return group
        seen.add(group.key)
        group = None if group.parent_key is None else groups.get(group.parent_key)
    return None
