"""NodePorts: two pods cannot hold one host port of a node."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.columns import SILENT, Columns, FilterColumn, Refusals
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.events import Action, ClusterEvent, ClusterEventWithHint, Hint, Resource
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import JOB_PORT, SAME_JOB
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Rows, Status, skip, unschedulable
from gangsched_plugins.common.rows_by_key import RowsByKey
from gangsched_plugins.names import NODE_PORTS

_TAKEN = unschedulable("node(s) didn't have free ports for the requested pod ports", plugin=NODE_PORTS)
_SAME_JOB = unschedulable(SAME_JOB, plugin=NODE_PORTS)
_EVERY_ADDRESS = "0.0.0.0"  # IPv6's `::` does not count as a wildcard

HostPort = tuple[str, str, int]
"""(ip, protocol, port)."""


class NodePorts:
    """PreFilter and Filter. Takes no arguments."""

    name = NODE_PORTS
    refusal_category = "ports"
    locality = "node"
    ignores_requests = True
    unprepared: ClassVar[Mapping[str, str]] = {"filter": "reading"}

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._port_users: RowsByKey | None = None

    def pre_filter(
        self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]
    ) -> tuple[frozenset[str] | None, Status | None]:
        """Skip for a pod without host ports."""
        return None, None if pod.spec.host_ports else skip()

    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        """Reject a node on which a wanted port is taken. The pod's own ports are not compared with each other."""
        used = node.used_ports
        return _refusal(pod.spec.host_ports) if used and _conflict(pod.spec.host_ports, used) else None

    def columns(self, pod: Pod, table: NodeTable) -> Columns | None:
        """The filter column. It checks only the nodes whose pods have one of the wanted port numbers."""
        wanted = pod.spec.host_ports
        if not wanted:
            return SILENT
        if self._port_users is None or self._port_users.table is not table:
            self._port_users = RowsByKey(table, _port_numbers)
        port_users, numbers = self._port_users, _port_numbers(pod)

        def test(row: int) -> bool:
            used = table.ports.get(row)
            return not used or not _conflict(wanted, used)

        def mask() -> NDArray[np.bool_]:
            passes = np.ones(len(table.names), np.bool_)
            for row in port_users.rows_with(numbers):
                passes[row] = test(row)
            return passes

        def refusals(rows: Rows) -> Refusals:
            return ((_refusal(wanted), rows[~mask()[rows]]),)

        def room(rows: Rows) -> NDArray[np.int64]:
            return np.ones(len(rows), np.int64)

        def beside(row: int, others: Sequence[Pod]) -> bool:
            return test(row) and not any(_conflict(wanted, other.spec.host_ports) for other in others)

        apart = _SAME_JOB if all(protocol == JOB_PORT for _, protocol, _ in wanted) else None
        return Columns(FilterColumn(mask, refusals, test, room=room, beside=beside, one_per_node=apart))

    def events_to_register(self) -> Iterable[ClusterEventWithHint]:
        """Retry when a pod with a wanted port is deleted, or a node is added."""
        yield ClusterEventWithHint(ClusterEvent(Resource.ASSIGNED_POD, Action.DELETE), _after_pod_deleted)
        yield ClusterEventWithHint(ClusterEvent(Resource.NODE, Action.ADD))


def _port_numbers(pod: Pod) -> list[int]:
    return [port for _, _, port in pod.spec.host_ports]


def _refusal(wanted: Sequence[HostPort]) -> Status:
    return _SAME_JOB if wanted[0][1] == JOB_PORT else _TAKEN


def _conflict(wanted: Iterable[HostPort], used: Iterable[HostPort]) -> bool:
    """Whether two triples clash: one protocol, one port, and one address or a wildcard on either side."""
    used = tuple(used)
    for ip, protocol, port in wanted:
        for other_ip, other_protocol, other_port in used:
            if port == other_port and protocol == other_protocol:
                if ip == other_ip or _EVERY_ADDRESS in (ip, other_ip):
                    return True
    return False


def _after_pod_deleted(pod: Pod, old: object, new: object) -> Hint:
    assert isinstance(old, Pod)
    held = old.node_name or old.status.nominated_node_name
    return Hint.QUEUE if held and _conflict(pod.spec.host_ports, old.spec.host_ports) else Hint.SKIP
