"""NodeInfo: a node as plugins see it. It reads one row of the node table, and copies none of the pods or sums."""

from __future__ import annotations

from collections.abc import Mapping

from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Node, Pod
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, Resources, known_to_pods
from gangsched_framework.state.node_rows import NodeRows
from gangsched_framework.state.watched import WATCHER, MirroredPods


class NodeInfo:
    """A read-only view of a node and its pods. Bound, assumed and terminating pods all count.

    CPU is in millicores, memory and storage in bytes, and other resources in units. The ``nonzero_*`` sums count
    upstream's scoring defaults for containers that request no CPU or memory.

    Attributes:
        name: The node's name.
        labels: Its labels.
        node: The Node object, with its taints and annotations.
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
        """What the node offers to pods in total."""
        return self.node.allocatable

    def requested(self, resource: str) -> int:
        """Return the sum of the pods' requests for a resource. For the resource ``pods``, return the number of pods."""
        column = self._rows.counted().used.get(resource)
        return column[self.row] if column is not None else 0

    def free(self, resource: str) -> int:
        """Return the node's allocatable amount of a resource minus the pods' requests, as in
        ``node.free("nvidia.com/gpu")``.

        The result is negative if the node is overcommitted.

        Raises GangschedError for a name that no pod can request, such as ``gpu``.
        """
        allocatable = self.node.allocatable.get(resource)
        if not allocatable and resource != PODS and not known_to_pods(resource):
            raise GangschedError(f'"{resource}" is not a resource; use its full name, such as "nvidia.com/gpu"')
        return allocatable - self.requested(resource)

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
        pods = self._rows.pods[self.row]
        if WATCHER.get() is None:
            return pods
        if not isinstance(pods, MirroredPods):
            pods = self._rows.pods[self.row] = MirroredPods(pods)
        return pods.for_plugins()

    @property
    def pods_with_affinity(self) -> Mapping[str, Pod]:
        """The pods that have a pod affinity or anti-affinity term."""
        return self._rows.affinity_pods.get(self.row, _EMPTY)

    @property
    def used_ports(self) -> Mapping[tuple[str, str, int], int]:
        """The host ports in use, as keys ``(ip, protocol, port)``.

        Treat it as a set, because its values mean nothing.
        """
        return self._rows.ports.get(self.row, _NO_PORTS)

    def image_size(self, name: str) -> int:
        """Return the image's size in bytes, as the first node to list it reported, or 0 if this node lacks it."""
        return self._rows.images.size(self.name, name)

    def __deepcopy__(self, memo: object) -> NodeInfo:
        """Return this view itself, so that copying a plugin's data does not copy the whole node table."""
        return self

    def __repr__(self) -> str:
        return f"NodeInfo({self.name})"


_EMPTY: dict[str, Pod] = {}
_NO_PORTS: dict[tuple[str, str, int], int] = {}
