"""Builders of nodes, pods, groups and queues, and fakes for testing a plugin without an engine.

Each builder method returns a new builder, and ``obj()`` returns the object. Amounts are Kubernetes quantities, such as
``2`` or ``"500m"``. Times are in nanoseconds.
"""

from gangsched_framework.testing.builders import (
    NodeBuilder,
    PodBuilder,
    PodsBuilder,
    make_node,
    make_pod,
    make_pods,
    selector,
)
from gangsched_framework.testing.declared import check_declarations
from gangsched_framework.testing.fakes import (
    AlwaysFits,
    FakeClock,
    FakeHandle,
    FakeNominations,
    NameSort,
    ScriptedFilter,
    ScriptedPlacementFeasible,
    ScriptedScore,
    make_snapshot,
)
from gangsched_framework.testing.group_builders import (
    CompositePodGroupBuilder,
    PodGroupBuilder,
    make_composite_pod_group,
    make_pod_group,
)
from gangsched_framework.testing.queue_builder import QueueBuilder, make_queue

__all__ = [
    "AlwaysFits",
    "CompositePodGroupBuilder",
    "FakeClock",
    "FakeHandle",
    "FakeNominations",
    "NameSort",
    "NodeBuilder",
    "PodBuilder",
    "PodGroupBuilder",
    "PodsBuilder",
    "QueueBuilder",
    "ScriptedFilter",
    "ScriptedPlacementFeasible",
    "ScriptedScore",
    "check_declarations",
    "make_composite_pod_group",
    "make_node",
    "make_pod",
    "make_pod_group",
    "make_pods",
    "make_queue",
    "make_snapshot",
    "selector",
]
