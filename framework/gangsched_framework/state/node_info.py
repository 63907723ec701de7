"""NodeInfo: a node as plugins see it. A view of one row of the node table, never a second store."""

from __future__ import annotations

from collections.abc import Mapping

from gangsched_framework.objects import Node, Pod
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, Resources
from gangsched_framework.state.node_rows import NodeRows


class NodeInfo:
    """Read-only view of a node: the API object, the pods on it, and the sums over them.

    Amounts: milli-CPU, bytes, counts. ``requested`` sums pod requests, ``nonzero_*`` with scoring defaults; assigned,
    assumed and terminating pods count.
    """

    __slots__ = ("_rows", "labels", "name", "node", "row")

    def __init__(self, table: NodeRows, row: int, node: Node) -> None:
        self._rows = table
        self.row = row
        self.node = node
        self.name = node.name
        self.labels = node.labels

    @property
    def allocatable(self) -> Resources:
        return self.node.allocatable

    def requested(self, resource: str) -> int:
        """Sum of the pods' requests of ``resource`` (``pods`` = their number)."""
        column = self._rows.counted().used.get(resource)
        return column[self.row] if column is not None else 0

    @property
    def requested_milli_cpu(self) -> int:
        return self._rows.counted().used[CPU][self.row]

    @property
    def requested_memory(self) -> int:
        return self._rows.counted().used[MEMORY][self.row]

    @property
    def requested_ephemeral_storage(self) -> int:
        return self._rows.counted().used[EPHEMERAL_STORAGE][self.row]

    @property
    def nonzero_milli_cpu(self) -> int:
        return self._rows.counted().nonzero_cpu[self.row]

    @property
    def nonzero_memory(self) -> int:
        return self._rows.counted().nonzero_memory[self.row]

    @property
    def pod_count(self) -> int:
        return self._rows.counted().used[PODS][self.row]

    @property
    def pods(self) -> Mapping[str, Pod]:
        """Pods of the node by ``namespace/name``, in order of arrival."""
        return self._rows.pods[self.row]

    @property
    def pods_with_affinity(self) -> Mapping[str, Pod]:
        """Those with any pod (anti-)affinity term."""
        return self._rows.affinity_pods.get(self.row, _EMPTY)

    @property
    def used_ports(self) -> Mapping[tuple[str, str, int], int]:
        """Host ports in use, ``(ip, protocol, port)``. A set: values carry no meaning."""
        return self._rows.ports.get(self.row, _NO_PORTS)

    def image_size(self, name: str) -> int:
        """Size in bytes of image ``name`` if this node has it, else 0: the first reporter's size."""
        return self._rows.images.size(self.name, name)

    def __repr__(self) -> str:
        return f"NodeInfo({self.name})"


_EMPTY: dict[str, Pod] = {}
_NO_PORTS: dict[tuple[str, str, int], int] = {}
