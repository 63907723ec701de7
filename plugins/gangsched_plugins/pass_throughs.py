"""NodeDeclaredFeatures passes every pod. Its points and events are upstream's, so profiles read the same."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from gangsched_framework.columns import SILENT, Columns
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.events import Action, ClusterEvent, ClusterEventWithHint, Hint, Resource
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Node, Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Status, skip
from gangsched_plugins.names import (
    NODE_DECLARED_FEATURES,
)

PreFilterAnswer = tuple[frozenset[str] | None, Status | None]


class NodeDeclaredFeatures:
    """PreFilter and Filter. The features that a pod requires are not derived. Takes no arguments."""

    name = NODE_DECLARED_FEATURES
    locality = "node"
    ignores_requests = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        pass

    def pre_filter(self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]) -> PreFilterAnswer:
        """Skip."""
        return None, skip()

    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        """Every node will do."""
        return None

    def columns(self, pod: Pod, table: NodeTable) -> Columns | None:
        return SILENT

    def events_to_register(self) -> Iterable[ClusterEventWithHint]:
        """Retry when a node is added or declares other features. A pod's requirements never change here."""
        node = ClusterEvent(Resource.NODE, Action.ADD | Action.UPDATE_NODE_DECLARED_FEATURE)
        yield ClusterEventWithHint(node, _after_node_change)
        yield ClusterEventWithHint(ClusterEvent(Resource.TARGET_POD, Action.UPDATE), _never)


def _after_node_change(pod: Pod, old: object, new: object) -> Hint:
    assert isinstance(new, Node)
    same = isinstance(old, Node) and old.declared_features == new.declared_features
    return Hint.SKIP if same else Hint.QUEUE


def _never(pod: Pod, old: object, new: object) -> Hint:
    return Hint.SKIP
