"""Checks a set of valid objects for duplicates, and for references to nodes and queues that are missing."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator

from attrs import define, field, frozen

from gangsched.manifests.claims.assumed import is_assumed
from gangsched.manifests.reading.expansion import identity_of
from gangsched_framework.objects import DEFAULT_QUEUE, ClusterObject, Node, Pod, Queue

_ROOT = "root"
_MOST_NODES = 3
_MOST_LINES = 10
"""Only this many duplicates get a line number, because finding one means reading the file again."""


@frozen
class _Reference:
    """The first pod that names a missing node, its file, and how many pods name that node."""

    label: str
    where: str
    count: int = 1


@define
class ReferenceChecks:
    """Call ``add`` for each object in order, and then ``warnings``."""

    _given: dict[tuple[str, str, str], int] = field(factory=dict)
    _again: dict[tuple[str, str, str], str] = field(factory=dict)
    _nodes: dict[str, None] = field(factory=dict)
    _known_nodes: Container[str] = field(default=(), alias="known_nodes")
    _named_nodes: dict[str, _Reference] = field(factory=dict)
    _queues: dict[str, tuple[str, str]] = field(factory=dict)
    _known_queues: Container[str] = field(default=(), alias="known_queues")

    def add(self, obj: ClusterObject, where: str, place: Callable[[], str]) -> None:
        """Record an object. ``where`` is its file, and ``place()`` returns its file and line."""
        if is_assumed(obj):  # the real object may stand beside it
            return
        identity = identity_of(obj)
        before = self._given.get(identity, 0)
        self._given[identity] = before + 1
        if before == 1:
            self._again[identity] = place() if len(self._again) < _MOST_LINES else where
        if isinstance(obj, Pod):
            node = obj.node_name
            if node and node not in self._nodes and node not in self._known_nodes and not obj.terminal:
                known = self._named_nodes.get(obj.node_name, _Reference(f"Pod/{obj.name}", where, 0))
                self._named_nodes[obj.node_name] = _Reference(known.label, known.where, known.count + 1)
        elif isinstance(obj, Node):
            self._nodes[obj.name] = None
        elif isinstance(obj, Queue):
            self._queues[obj.name] = (obj.parent, where)

    def warnings(self) -> Iterator[str]:
        """A warning for each duplicate object, missing node and missing parent queue.

        ``kubectl apply`` accepts duplicates silently.
        """
        for identity, where in self._again.items():
            name = "/".join(filter(None, identity))
            yield f"{where}: {name}: the object is given {self._given[identity]} times, and only the last one counts"
        absent = [(node, reference) for node, reference in self._named_nodes.items() if node not in self._nodes]
        for node, reference in absent[:_MOST_NODES]:
            more = f" ({reference.count - 1} more)" if reference.count > 1 else ""
            text = f"node {node} is not in the input, so the pod uses no node's capacity"
            yield f"{reference.where}: {reference.label}: spec.nodeName: {text}{more}"
        if len(absent) > _MOST_NODES:
            yield (
                f"pods name {len(absent) - _MOST_NODES} more nodes that are not in the input;"
                " add the output of kubectl get nodes -o yaml"
            )
        for queue, (parent, where) in self._queues.items():
            if parent and (wrong := self._wrong_parent(queue, parent)):
                yield f"{where}: Queue/{queue}: spec.parent: {wrong}"

    def _wrong_parent(self, queue: str, parent: str) -> str:
        if parent not in self._queues and parent not in self._known_queues and parent not in (_ROOT, DEFAULT_QUEUE):
            return f"the parent queue {parent} is not there"
        seen = {queue: None}
        while parent in self._queues and parent not in seen:
            seen[parent] = None
            parent, _ = self._queues[parent]
        return "the queue is its own ancestor" if parent == queue else ""
