"""The in-tree plugins against the recorded facts: points and registered events."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from gangsched.config.arguments import ARGUMENTS
from gangsched_framework.registry import Registry
from gangsched_framework.testing import FakeHandle
from gangsched_plugins import names
from gangsched_plugins.default_registry import default_registry
from tests.plugins.judge import registered_events

FACTS = Path(__file__).parents[1] / "conformance/node-plugins/facts.json"
GROUP_GATES = ("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup")
GROUP_PLUGINS = {names.GANG_SCHEDULING}  # registers more than upstream, on purpose
NO_PERMIT = {"permit": {names.GANG_SCHEDULING}}


@pytest.fixture(scope="module")
def facts() -> dict[str, Any]:
    recorded: dict[str, Any] = json.loads(FACTS.read_text(encoding="utf-8"))["+".join(GROUP_GATES)]
    return recorded


FAIR_SHARE = {
    names.PRIORITY,
    names.GANG,
    names.DRF,
    names.HDRF,
    names.PROPORTION,
    names.CAPACITY,
    names.QUEUE_DRF,
    names.DECAYED_USAGE,
}
"""Tiers of a dynamic queueSort: kube-scheduler has none."""
OWN = {names.GPU_SHARING, names.RECLAIM}
PORTED = {names.CAPACITY_SCHEDULING, names.NODE_RESOURCES_ALLOCATABLE, names.PREEMPTION_TOLERATION}
BATCH = {
    names.ARRIVAL_SORT,
    names.DURATION_SORT,
    names.NO_BACKFILL,
    names.EASY_BACKFILL,
    names.CONSERVATIVE_BACKFILL,
    names.REMAINING_TIME_PREEMPTION,
}
"""What the policy presets enable: kube-scheduler has none of these either."""
TAKEN_NAMES = {
    *("SchedulingGates", "PrioritySort", "NodeName", "NodeUnschedulable", "TaintToleration", "NodeAffinity"),
    *("NodePorts", "NodeResourcesFit", "VolumeRestrictions", "NodeVolumeLimits", "VolumeBinding", "VolumeZone"),
    *("PodTopologySpread", "InterPodAffinity", "DynamicResources", "DefaultPreemption", "ImageLocality"),
    *("NodeResourcesBalancedAllocation", "DefaultBinder", "NodeDeclaredFeatures", "GangScheduling", "GPUSharing"),
    *("TopologyPlacementGenerator", "PodGroupPodsCount", "Priority", "Gang", "DRF", "HDRF", "Proportion", "Capacity"),
    *("QueueDRF", "DecayedUsage", "ArrivalSort", "DurationSort", "NoBackfill", "EasyBackfill"),
    *("ConservativeBackfill", "RemainingTimePreemption"),
}
"""The names that a user's plugin may not have. Never add one, because a user may have a plugin of that name."""


def test_the_tiers_of_fair_sharing_sort_dynamically() -> None:
    registry = default_registry()
    assert {name for name in registry if registry.sorts_dynamically(name)} == FAIR_SHARE


def test_every_name_has_its_plugin() -> None:
    declared = {value for key, value in vars(names).items() if key.isupper()}
    assert set(default_registry()) == declared


def test_a_plugin_with_a_new_name_gives_way_to_a_users_plugin_of_that_name():
    registry = default_registry()
    for name in sorted(set(registry) - TAKEN_NAMES):
        users_plugin = type(name, (), {"name": name})
        registry.register(name, users_plugin)  # if this raises, move the built-in plugin to _REPLACEABLE
        assert registry.class_of(name) is users_plugin


class NotedReads(dict):
    """Empty arguments that note which of them a plugin asks for."""

    def __init__(self):
        self.asked = set()

    def get(self, name, default=None):
        self.asked.add(name)
        return default

    def __contains__(self, name):
        self.asked.add(name)
        return False


def test_every_argument_that_a_plugin_reads_is_declared_in_config_arguments():
    registry = default_registry()
    read = set()
    for name in registry:
        arguments = NotedReads()
        registry.class_of(name)(arguments, FakeHandle())
        read |= {(name, argument) for argument in arguments.asked}
    declared = {(name, argument) for name, arguments in ARGUMENTS.items() for argument in arguments.shape.fields}
    assert (names.HDRF, "mode") in read
    assert read - declared == set()


def test_every_plugin_is_built_without_arguments_and_bears_its_name() -> None:
    registry = default_registry()
    assert {name: registry.build(name, {}, FakeHandle()).name for name in registry} == {n: n for n in registry}


def test_every_plugin_serves_the_recorded_points(facts: dict[str, Any]) -> None:
    registry = default_registry()
    points = {
        point: {entry if isinstance(entry, str) else entry["name"] for entry in entries}
        for point, entries in facts["profiles"]["default-scheduler"].items()
        if isinstance(entries, list)
    }
    upstream = [name for name in registry if name not in FAIR_SHARE | BATCH | PORTED | OWN]
    got = {point: {name for name in upstream if registry.implements(name, point)} for point in points}
    assert got == {point: plugins - NO_PERMIT.get(point, set()) for point, plugins in points.items()}


def test_every_plugin_registers_the_recorded_events(facts: dict[str, Any]) -> None:
    registry = default_registry()
    handle = FakeHandle(feature_gates=dict.fromkeys(GROUP_GATES, True))
    recorded = {name: events for name, events in facts["events"].items() if name not in GROUP_PLUGINS}
    got = {name: registered_events(registry.build(name, {}, handle)) for name in recorded}
    assert got == {name: sorted(events) for name, events in recorded.items()}


def test_deferred_plugins_keep_the_contract_and_their_names() -> None:
    registry = default_registry()
    assert list(Registry({name: registry.class_of(name) for name in registry})) == list(registry)
    assert [cls.name for cls in registry.session_plugins.values()] == list(registry.session_plugins)


@pytest.mark.slow
def test_a_default_engine_imports_no_optional_plugin() -> None:
    program = "import sys, gangsched.cli.run as run; run.Engine().run(); print(*sys.modules)"
    modules = set(subprocess.check_output([sys.executable, "-c", program], text=True).split())
    ported = ("capacity_scheduling", "node_resources_allocatable", "preemption_toleration")
    assert not modules & {f"gangsched_plugins.{name}" for name in ("volcano", "fairshare", "backfill", *ported)}


def test_every_in_tree_plugin_passes_the_checks_that_the_default_registry_skips():
    trusted = default_registry()
    checked = Registry({name: trusted.class_of(name) for name in trusted})
    assert list(checked) == list(trusted)
