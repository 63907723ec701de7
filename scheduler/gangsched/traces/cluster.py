"""The nodes and queues that a replay starts with, in any form that ``replay_trace`` takes."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve

from gangsched.documents.errors import found, invalid
from gangsched.manifests import Decoder
from gangsched.traces.events import EventSource
from gangsched.traces.nodes import MOST_NODES, Present, named_nodes, nodes_from_rows, read_queues
from gangsched.traces.tables.trace import TableTrace
from gangsched_framework.objects import Node, Queue


def cluster_nodes(given: Any, source: EventSource, tell: Callable[[str], None]) -> list[Node]:
    """The nodes of paths, shapes, rows, manifests or objects; for None, the trace's default. Raises InputError."""
    if given is None:
        return source.default_nodes() if isinstance(source, TableTrace) else []
    limit_pods = not isinstance(source, TableTrace) or source.limits_pods
    if isinstance(given, Iterator):
        given = list(given)
    items = given if isinstance(given, list | tuple) and given else [given]
    if all(isinstance(item, str | os.PathLike) for item in items):
        files = [os.fspath(item) for item in items if isinstance(item, str | os.PathLike)]
        return _joined([(name, named_nodes(name, source.decoder, tell, limit_pods)) for name in files])
    if isinstance(first := items[0], Mapping):
        is_table = first.keys().isdisjoint(("apiVersion", "metadata", "items"))
    else:
        is_table = hasattr(given, "itertuples") or (isinstance(first, list | tuple) and bool(first))
    return nodes_from_rows(given, tell, limit_pods) if is_table else _objects(Node, given, source.decoder)


def cluster_queues(given: Any, decoder: Decoder) -> list[Queue]:
    """The queues of a path, manifests or objects. Raises InputError."""
    if isinstance(given, str | os.PathLike):
        return read_queues(os.fspath(given), decoder)
    return [] if given is None else _objects(Queue, given, decoder)


def _joined(parts: Sequence[tuple[str, list[Node]]]) -> list[Node]:
    """The nodes of several ``--nodes``. Those of shapes are numbered on, past the names that the files use."""
    if len(parts) == 1:
        return parts[0][1]
    listed = [node for name, nodes in parts if os.path.exists(name) for node in nodes]
    made = [node for name, nodes in parts if not os.path.exists(name) for node in nodes]
    taken, total = Counter(node.name for node in listed), len(listed) + len(made)
    if len(taken) < len(listed):
        raise invalid(f"the node {taken.most_common(1)[0][0]} is listed twice; give each node once", "--nodes")
    if total > MOST_NODES:
        raise invalid(f"together these are {total:,} nodes; the limit is {MOST_NODES:,}", "--nodes")
    names = (f"node-{number:0{len(str(total))}d}" for number in range(1, total + 1))
    return listed + [
        evolve(node, name=name, uid=f"Node|{name}#1", labels={**node.labels, "kubernetes.io/hostname": name})
        for node, name in zip(made, (name for name in names if name not in taken), strict=False)
    ]


def _objects(kind: type[Present], given: Any, decoder: Decoder) -> list[Present]:
    objects: list[Present] = []
    for item in given if isinstance(given, Iterable) and not isinstance(given, Mapping) else [given]:
        for obj in decoder.decode(item) if isinstance(item, Mapping) else [item]:
            if not isinstance(obj, kind):
                allowed = f"a path, manifests or {kind.__name__} objects" + (', or "80x8gpu"' if kind is Node else "")
                raise found(f"a {type(obj).__name__}", allowed, f"{kind.__name__.lower()}s")
            objects.append(obj)
    return objects
