"""Names the plugins and settings that switch a fast path off, for ``gangsched config view``."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from gangsched_framework.framework import Framework
from gangsched_framework.pod_spec import PodSpec

_EFFECTS = {
    "keeps_to_placements": "every placement is simulated for every group",
    "reserves_always": "Reserve runs in every placement",
    "goes_on_when_placed": "a gang is placed one pod at a time",
    "refuses_by_kind": "failures are not cached",
}


@frozen
class SlowPath:
    """``plugin`` is empty if the cause is a setting of the profile."""

    profile: str
    plugin: str
    cause: str
    effect: str


def slow_paths(framework: Framework) -> Iterator[SlowPath]:
    """What slows an ordinary pod of this profile. A plugin whose ``applies_to`` rejects an empty spec is left out."""
    profile, capabilities = framework.profile.scheduler_name, framework.capabilities.for_spec[PodSpec()]
    for each in capabilities.node_plugins:
        if each.columnar is None:
            name = each.plugin.name
            if each.sign_pod is None:
                cause = 'lacks sign_pod or locality = "node"'
                yield SlowPath(profile, name, cause, "it is called per node for every pod")
            yield SlowPath(profile, name, "has no columns", "no bulk placement; failures are not cached")
    for flag, effect in _EFFECTS.items():
        for blocker in capabilities.blockers.get(flag, ()):
            yield SlowPath(profile, blocker.plugin, blocker.reason, effect)
