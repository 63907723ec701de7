"""The one profile with which ``gangsched schedule`` runs."""

from __future__ import annotations

from attrs import evolve

from gangsched.config import FeatureGates, SchedulerConfig
from gangsched.manifests.names import DNS_SUBDOMAIN
from gangsched_framework.errors import ConfigurationError

DEFAULT_NAME = "gangsched"


def live_config(config: SchedulerConfig, name: str | None, allow_preemption: bool) -> SchedulerConfig:
    """``config`` with the profile of that name, or with its only profile renamed.

    ``default-scheduler`` is served only if ``name`` says so, since a profile without a name has that one.
    """
    if config.volcano is not None:
        raise ConfigurationError("schedule does not run Volcano sessions; choose a kube profile or another --policy")
    profiles = {profile.scheduler_name: profile for profile in config.profiles}
    only = config.profiles[0] if len(profiles) == 1 else None
    if name is None:
        name = only.scheduler_name if only and only.scheduler_name != "default-scheduler" else DEFAULT_NAME
    DNS_SUBDOMAIN.require(name, "--scheduler-name")
    profile = profiles.get(name, only)
    if profile is None:
        raise ConfigurationError(f"schedule runs one profile; choose with --scheduler-name: {', '.join(profiles)}")
    points = dict(profile.points)
    if not allow_preemption:
        for point in ("postFilter", "podGroupPostFilter"):  # DynamicResources frees claims there, and evicts nobody
            points[point] = tuple(ref for ref in points.get(point, ()) if ref.name == "DynamicResources")
    profile = evolve(profile, scheduler_name=name, points={point: refs for point, refs in points.items() if refs})
    # The host evicts in the background anyway, and the plugin's own gate would stay closed after a failed eviction.
    gates = FeatureGates({"SchedulerAsyncPreemption": False}, start=config.gates)
    return evolve(config, profiles=(profile,), gates=gates)
