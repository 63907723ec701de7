"""The one file that names every in-tree plugin."""

from __future__ import annotations

from typing import Any

from gangsched_framework.registry import Registry
from gangsched_plugins.default_binder import DefaultBinder
from gangsched_plugins.default_preemption import DefaultPreemption
from gangsched_plugins.dynamic_resources import DynamicResources
from gangsched_plugins.gang_scheduling import GangScheduling
from gangsched_plugins.image_locality import ImageLocality
from gangsched_plugins.inter_pod_affinity import InterPodAffinity
from gangsched_plugins.node_affinity import NodeAffinity
from gangsched_plugins.node_name import NodeName
from gangsched_plugins.node_ports import NodePorts
from gangsched_plugins.node_resources_balanced_allocation import NodeResourcesBalancedAllocation
from gangsched_plugins.node_resources_fit import NodeResourcesFit
from gangsched_plugins.node_unschedulable import NodeUnschedulable
from gangsched_plugins.pass_throughs import NodeDeclaredFeatures
from gangsched_plugins.pod_group_pods_count import PodGroupPodsCount
from gangsched_plugins.pod_topology_spread import PodTopologySpread
from gangsched_plugins.queue_sort.priority_sort import PrioritySort
from gangsched_plugins.scheduling_gates import SchedulingGates
from gangsched_plugins.taint_toleration import TaintToleration
from gangsched_plugins.topology_placement_generator import TopologyPlacementGenerator
from gangsched_plugins.volumes import NodeVolumeLimits, VolumeBinding, VolumeRestrictions, VolumeZone

# In the order of the default profile, group plugins last.
_PLUGINS: tuple[type[Any], ...] = (
    SchedulingGates,
    PrioritySort,
    NodeName,
    NodeUnschedulable,
    TaintToleration,
    NodeAffinity,
    NodePorts,
    NodeResourcesFit,
    VolumeRestrictions,
    NodeVolumeLimits,
    VolumeBinding,
    VolumeZone,
    PodTopologySpread,
    InterPodAffinity,
    DynamicResources,
    DefaultPreemption,
    NodeResourcesBalancedAllocation,
    ImageLocality,
    DefaultBinder,
    NodeDeclaredFeatures,
    GangScheduling,
    TopologyPlacementGenerator,
    PodGroupPodsCount,
)

# The others are imported on first use, which shortens the start of most commands. Each entry is class: module.

# Not in the default profile: tiers of a dynamic queueSort.
_FAIR_SHARE = {
    "Priority": "queue_sort.priority",
    "Gang": "queue_sort.gang",
    "DRF": "queue_sort.drf",
    "HDRF": "queue_sort.hdrf",
    "Proportion": "queue_sort.proportion",
    "Capacity": "queue_sort.capacity",
    "QueueDRF": "queue_sort.queue_drf",
    "DecayedUsage": "queue_sort.decayed_usage",
}

# Not in the default profile: what the policy presets enable.
_BATCH = {
    "ArrivalSort": "queue_sort.job_order",
    "DurationSort": "queue_sort.job_order",
    "NoBackfill": "backfill",
    "EasyBackfill": "backfill",
    "ConservativeBackfill": "backfill.conservative",
    "RemainingTimePreemption": "backfill.remaining_time",
}

# Not in the default profile: for pods that request part of a GPU.
_DEVICES = {"GPUSharing": "gpu_sharing"}

# Not in the default profile. Users may have their own plugins of these names, so every new plugin belongs here.
_REPLACEABLE = {
    "CapacityScheduling": "capacity_scheduling",
    "NodeResourcesAllocatable": "node_resources_allocatable",
    "PreemptionToleration": "preemption_toleration",
    "Reclaim": "reclaim",
}

# Session plugins, in the package volcano. Each has the name of its module, with hyphens.
_VOLCANO = {
    "Priority": "priority",
    "Gang": "gang",
    "Conformance": "conformance",
    "Overcommit": "overcommit",
    "Drf": "drf",
    "Predicates": "predicates",
    "Proportion": "proportion",
    "Capacity": "capacity",
    "NodeOrder": "nodeorder",
    "Binpack": "binpack",
    "Sla": "sla",
    "NetworkTopologyAware": "network_topology_aware",
    "NodeGroup": "nodegroup",
    "Quotas": "resourcequota",
    "Pdb": "pdb",
    "ResourceStrategyFit": "resource_strategy_fit",
}


def default_registry() -> Registry:
    """A new registry of every in-tree plugin; third parties' are added by ``load_entry_points``."""
    registry = Registry()
    for plugin in _PLUGINS:  # a test checks their signatures, which would be slow to repeat for every engine
        registry.defer(plugin.name, plugin)
    for name, module in (_FAIR_SHARE | _BATCH | _DEVICES).items():
        registry.defer(name, f"gangsched_plugins.{module}:{name}")
    for name, module in _REPLACEABLE.items():
        registry.defer(name, f"gangsched_plugins.{module}:{name}", replaceable=True)
    for name, module in _VOLCANO.items():
        registry.session_plugins[module.replace("_", "-")] = f"gangsched_plugins.volcano.{module}:{name}"
    return registry
