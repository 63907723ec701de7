"""predicates: the node's pod limit and kube-scheduler's filters. The actions check resources themselves.

The volumes and devices that it chooses for a pod that waits for its victims to stop stay reserved until the session
ends.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import numpy as np

from gangsched_framework.columns import Columns, FilterColumn, Mask
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Pod
from gangsched_framework.resources import PODS
from gangsched_framework.runtime.run_pod import run_pre_filter
from gangsched_framework.state.node_info import NodeInfo as KubeNodeInfo
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Code, Status, unschedulable
from gangsched_framework.volcano import NodeInfo, Session, TaskInfo
from gangsched_framework.volcano.infos import ALLOCATED, PENDING, PIPELINED
from gangsched_plugins.volcano.base import InTreePlugin

_FILTERS = {
    "predicate.NodeAffinityEnable": "NodeAffinity",
    "predicate.TaintTolerationEnable": "TaintToleration",
    "predicate.NodePortsEnable": "NodePorts",
    "predicate.PodAffinityEnable": "InterPodAffinity",
    "predicate.NodeVolumeLimitsEnable": "NodeVolumeLimits",
    "predicate.VolumeZoneEnable": "VolumeZone",
    "predicate.PodTopologySpreadEnable": "PodTopologySpread",
    "predicate.VolumeBindingEnable": "VolumeBinding",
    "predicate.DynamicResourceAllocationEnable": "DynamicResources",
}
_FULL = unschedulable("node(s) pod number exceeded")


class _PodCount:
    """The pod limit in the shape of a kube Filter plugin. Terminating pods count."""

    name = "predicates"

    def filter(self, state: CycleState, pod: Pod, node: KubeNodeInfo) -> Status | None:
        return _FULL if node.pod_count >= node.allocatable.pods else None

    def columns(self, pod: Pod, table: NodeTable) -> Columns:
        used, allowed = table.column(PODS)

        def mask() -> Mask:
            return np.frombuffer(used, np.int64) < np.frombuffer(allowed, np.int64)

        return Columns(
            FilterColumn(mask, lambda rows: [(_FULL, rows[~mask()[rows]])], lambda at: used[at] < allowed[at])
        )


class Predicates(InTreePlugin):
    name = "predicates"
    refusal_category = "fit"
    defaults: ClassVar[Mapping[str, Any]] = {**dict.fromkeys(_FILTERS, True), "predicate.CacheEnable": False}
    _filters: Sequence[Any] = ()

    def on_session_open(self, session: Session) -> None:
        if not self._filters:
            names = ["NodeUnschedulable", *(name for switch, name in _FILTERS.items() if self.args[switch])]
            # Volcano lacks VolumeRestrictions, and would bind a pod that can never mount its volume.
            if "VolumeBinding" in names:
                names.append("VolumeRestrictions")
            self._filters = [_PodCount(), *(session.kube_plugin(name, {}) for name in names)]
            self._pre_filters = [plugin for plugin in self._filters if hasattr(plugin, "pre_filter")]
        self._prepared: TaskInfo | None = None
        session.add_pre_predicate(self._pre_predicate)
        session.add_predicate(self._predicate, self._filters)
        if self.handle.snapshot.store:
            session.add_event_handler(self._reserve, self._unreserve)

    def _reserve(self, task: TaskInfo) -> None:
        """Assume the claims on the node that passed ``_predicate``. A victim keeps its own until it is gone."""
        if task.pod.spec.has_claims and task.status in (ALLOCATED, PIPELINED):
            self._prepared = None
            for plugin in self._filters:
                if hasattr(plugin, "reserve"):
                    plugin.reserve(CycleState(), task.pod, task.node_name)

    def _unreserve(self, task: TaskInfo) -> None:
        if task.status == PENDING:
            self.handle.snapshot.store.forget(task.pod.uid)

    def _pre_predicate(self, task: TaskInfo) -> Status | None:
        self._prepared, self._state = task, CycleState()
        return run_pre_filter(self._pre_filters, self._state, task.pod, self.handle.snapshot.all_nodes).status

    def _predicate(self, task: TaskInfo, node: NodeInfo) -> Status | None:
        """Run the filters. Reasons that an eviction could cure are collected; any other reason ends the check."""
        if task is not self._prepared and (refused := self._pre_predicate(task)) is not None:
            return refused
        state, view = self._state, self.handle.snapshot.all_nodes[node.row]
        found: Status | None = None
        for plugin in self._filters:
            status = None if plugin.name in state.skip_filter else plugin.filter(state, task.pod, view)
            if status is not None and not status.ok:
                found = Status(status.code, (*(found.reasons if found else ()), *status.reasons), self.name)
                if status.code is not Code.UNSCHEDULABLE:
                    break
        return found
