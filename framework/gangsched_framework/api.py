"""The names that a plugin needs, in one place: ``from gangsched_framework.api import GPU, unschedulable``.

Each class whose name ends in ``Plugin`` describes an extension point. Define its methods; you need not inherit from it.
Returning ``None`` in place of a status means Success.
"""

from gangsched_framework.backfill import BackfillPlugin, JobShape
from gangsched_framework.columns import (
    ColumnarPlugin,
    Columns,
    FilterColumn,
    ParticularColumns,
    ScoreColumn,
    filter_by_class,
    score_by_class,
)
from gangsched_framework.custom_objects import CustomKind, CustomObject
from gangsched_framework.cycle_state import CycleState, PlacementCycleState, PodGroupCycleState
from gangsched_framework.errors import ConfigurationError
from gangsched_framework.events import Action, ClusterEvent, ClusterEventWithHint, Hint, Resource
from gangsched_framework.gpus import GPU
from gangsched_framework.handle import Handle
from gangsched_framework.infos import PodGroupInfo, PoppedPodGroupInfo
from gangsched_framework.interface import (
    BindPlugin,
    DeclaresPreEnqueueScope,
    EnqueueExtensions,
    FilterPlugin,
    NormalizePlacementScorePlugin,
    NormalizeScorePlugin,
    PermitPlugin,
    PlacementFeasiblePlugin,
    PlacementGeneratePlugin,
    PlacementScorePlugin,
    Plugin,
    PodGroupPostFilterPlugin,
    PodGroupPostFilterResult,
    PodsPlacementScorePlugin,
    PostBindPlugin,
    PostFilterPlugin,
    PostFilterResult,
    PreBindPlugin,
    PreEnqueuePlugin,
    PreFilterExtensions,
    PreFilterPlugin,
    PreScorePlugin,
    QueueSortPlugin,
    ReservePlugin,
    RootAttempt,
    SchedulingFunction,
    ScorePlugin,
    Sortable,
)
from gangsched_framework.objects import CompositePodGroup, Node, Pod, PodGroup, PriorityClass
from gangsched_framework.placement import Assignment, Placement, Progress
from gangsched_framework.pod_requests import parse_resources
from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.preemption.base import LowerPriorityPreemption, Preemption
from gangsched_framework.preemption.rule import PreemptionUnit
from gangsched_framework.reclaim import Entitlement
from gangsched_framework.resources import PodRequests, Resources
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import Code, Status, error, skip, unresolvable, unschedulable, wait

__all__ = [
    "GPU",
    "Action",
    "Assignment",
    "BackfillPlugin",
    "BindPlugin",
    "ClusterEvent",
    "ClusterEventWithHint",
    "Code",
    "ColumnarPlugin",
    "Columns",
    "CompositePodGroup",
    "ConfigurationError",
    "CustomKind",
    "CustomObject",
    "CycleState",
    "DeclaresPreEnqueueScope",
    "EnqueueExtensions",
    "Entitlement",
    "FilterColumn",
    "FilterPlugin",
    "Handle",
    "Hint",
    "JobShape",
    "LowerPriorityPreemption",
    "Node",
    "NodeInfo",
    "NodeTable",
    "NormalizePlacementScorePlugin",
    "NormalizeScorePlugin",
    "ParticularColumns",
    "PermitPlugin",
    "Placement",
    "PlacementCycleState",
    "PlacementFeasiblePlugin",
    "PlacementGeneratePlugin",
    "PlacementScorePlugin",
    "Plugin",
    "Pod",
    "PodGroup",
    "PodGroupCycleState",
    "PodGroupInfo",
    "PodGroupPostFilterPlugin",
    "PodGroupPostFilterResult",
    "PodRequests",
    "PodSpec",
    "PodsPlacementScorePlugin",
    "PoppedPodGroupInfo",
    "PostBindPlugin",
    "PostFilterPlugin",
    "PostFilterResult",
    "PreBindPlugin",
    "PreEnqueuePlugin",
    "PreFilterExtensions",
    "PreFilterPlugin",
    "PreScorePlugin",
    "Preemption",
    "PreemptionUnit",
    "PriorityClass",
    "Progress",
    "QueueSortPlugin",
    "ReservePlugin",
    "Resource",
    "Resources",
    "RootAttempt",
    "SchedulingFunction",
    "ScoreColumn",
    "ScorePlugin",
    "Snapshot",
    "Sortable",
    "Status",
    "error",
    "filter_by_class",
    "parse_resources",
    "score_by_class",
    "skip",
    "unresolvable",
    "unschedulable",
    "wait",
]
