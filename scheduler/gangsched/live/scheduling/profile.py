"""The one profile with which ``gangsched schedule`` runs."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import asdict, evolve

from gangsched.config import FeatureGates, SchedulerConfig
from gangsched.manifests.dumps.own_scheduler import OWN_SCHEDULER
from gangsched.manifests.reading.names import DNS_SUBDOMAIN
from gangsched_framework.errors import ConfigurationError
from gangsched_framework.pod_spec import Requirement
from gangsched_framework.stated_gates import ASYNC_PREEMPTION


def live_config(config: SchedulerConfig, name: str | None, allow_preemption: bool) -> SchedulerConfig:
    """``config`` with the profile of that name, or with its only profile renamed.

    ``default-scheduler`` is served only if ``name`` asks for it, because an unnamed profile gets that name by default.
    """
    if config.volcano is not None:
        raise ConfigurationError(
            "gangsched schedule does not run Volcano sessions; choose a kube profile or another --policy"
        )
    if config.queues_in_kueue:
        raise ConfigurationError(
            "gangsched schedule does not simulate Kueue; remove --policy kueue, and let the cluster's real Kueue "
            "admit the jobs"
        )
    if config.group_scheduling.victim_ranking:
        raise ConfigurationError(
            "gangsched schedule chooses the cheapest victims by its own rule; "
            "remove victimRanking from the group scheduling settings"
        )
    profiles = {profile.scheduler_name: profile for profile in config.profiles}
    only = config.profiles[0] if len(profiles) == 1 else None
    if name is None:
        name = only.scheduler_name if only and only.scheduler_name != "default-scheduler" else OWN_SCHEDULER
    DNS_SUBDOMAIN.require(name, "--scheduler-name")
    profile = profiles.get(name, only)
    if profile is None:
        raise ConfigurationError(
            "gangsched schedule runs one profile, but the configuration has several; "
            f"choose with --scheduler-name: {', '.join(profiles)}"
        )
    points = dict(profile.points)
    if not allow_preemption:
        for point in ("postFilter", "podGroupPostFilter"):  # DynamicResources frees claims there, and evicts nobody
            points[point] = tuple(ref for ref in points.get(point, ()) if ref.name == "DynamicResources")
    profile = evolve(profile, scheduler_name=name, points={point: refs for point, refs in points.items() if refs})
    # Put async preemption back to its default, which is off. The host evicts in the background anyway, and the plugin's
    # PreEnqueue gate would stay closed after a failed eviction.
    gates = config.gates
    if gates[ASYNC_PREEMPTION]:
        gates = FeatureGates({gate: is_on for gate, is_on in gates.changes().items() if gate != ASYNC_PREEMPTION})
    return evolve(config, profiles=(profile,), gates=gates)


def with_args(config: SchedulerConfig, plugin: str, **args: object) -> SchedulerConfig:
    (profile,) = config.profiles
    merged = {**profile.args, plugin: {**profile.args.get(plugin, {}), **args}}
    return evolve(config, profiles=(evolve(profile, args=merged),))


def on_nodes(config: SchedulerConfig, selector: Sequence[Requirement]) -> SchedulerConfig:
    """Restrict the profile to the nodes that match ``selector``.

    The other nodes stay in the engine, since their pods count for affinity and spreading.
    """
    if not selector:
        return config
    (profile,) = config.profiles
    if not any(ref.name == "NodeAffinity" for ref in profile.points.get("filter", ())):
        raise ConfigurationError("--node-selector needs the plugin NodeAffinity, which the profile disables")
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    added = profile.args.get("NodeAffinity", {}).get("addedAffinity") or {}
    terms = [
        {**term, "matchExpressions": [*term.get("matchExpressions", ()), *map(asdict, selector)]}
        for term in (added.get(required) or {}).get("nodeSelectorTerms", [{}])
    ]
    return with_args(config, "NodeAffinity", addedAffinity={**added, required: {"nodeSelectorTerms": terms}})
