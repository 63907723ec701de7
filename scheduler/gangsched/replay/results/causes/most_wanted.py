"""Names the part of a cluster that is overloaded, such as one GPU model or partition.

The utilisation of the whole cluster hides it, and so does the cause ``capacity``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from gangsched.replay.results.causes.clocks import Clocks
from gangsched.replay.results.causes.free import MILLI_GPUS, FreeSpace, Pool
from gangsched.replay.results.causes.model import Cause, History
from gangsched.replay.results.causes.result import WantedNodes
from gangsched.traces.tables.pools import PARTITION, QUEUE
from gangsched.traces.times import SECOND
from gangsched_framework.gpus import GPU_MODEL
from gangsched_framework.objects import Node
from gangsched_framework.resources import CPU
from gangsched_framework.text import listed
from gangsched_framework.unstated import unstated_resources

_NOTABLE_SHARE = 0.1
"""Nodes are named only if at least this part of all time queued is for space on them."""


def most_wanted_nodes(history: History, space: FreeSpace, clocks: Clocks) -> WantedNodes | None:
    """Return the nodes for which jobs were queued longest, among those beside which a GPU or CPU was free."""
    job_seconds = clocks.jobs * (clocks.length.astype(float) / SECOND)
    lacks_space = np.isin(clocks.cause, (Cause.CAPACITY, Cause.FRAGMENTATION))
    of_shapes = np.bincount(clocks.shape, job_seconds * lacks_space, len(clocks.shapes))
    shapes_of = _shapes_by_pool(space, clocks)
    knows_cpus = CPU not in unstated_resources(node.allocatable for node in history.nodes)
    for pool, resource in sorted(shapes_of, key=lambda key: -of_shapes[shapes_of[key]].sum()):
        periods = lacks_space & np.isin(clocks.shape, shapes_of[pool, resource])
        if not (queued := job_seconds[periods].sum()) or queued < _NOTABLE_SHARE * job_seconds.sum():
            break
        # A cordon or a taint for some time does not make a node another sort of node.
        inside = {node.name: node for node, is_in in zip(history.nodes, pool.accepts, strict=False) if is_in}
        others = space.pool(np.array([*(node.name not in inside for node in history.nodes), False]))
        clock = space.integral(space.total(others, resource) / 1000)
        free = ((clock[clocks.end[periods]] - clock[clocks.first[periods]]) * clocks.jobs[periods]).sum() / queued
        if inside and free >= 1 and (knows_cpus or resource == MILLI_GPUS):
            name = _name(list(inside.values()), [node for node in history.nodes if node.name not in inside])
            unit = "gpu" if resource == MILLI_GPUS else CPU
            return WantedNodes(name, len(inside), round(float(queued), 3), unit, round(float(free), 3))
    return None


def _shapes_by_pool(space: FreeSpace, clocks: Clocks) -> dict[tuple[Pool, int], list[int]]:
    """Group the shapes by the nodes of their pods with GPUs, or else of all their pods, and by that resource."""
    shapes_of: dict[tuple[Pool, int], list[int]] = {}
    for number, shape in enumerate(clocks.shapes):
        needs = list(shape.all_needs())
        with_gpus = [need for need in needs if space.vector(need.request)[MILLI_GPUS]]
        resource = MILLI_GPUS if with_gpus else space.position_of(CPU)
        if needs and resource is not None:
            shapes_of.setdefault((space.pool_of(with_gpus or needs), resource), []).append(number)
    return shapes_of


def _name(inside: Sequence[Node], outside: Sequence[Node]) -> str:
    """Name the nodes by one or two labels that set them apart, or else by their own names."""
    candidates = list(_shared_labels(inside))
    for key, values in candidates:
        if not any(node.labels.get(key) in values for node in outside):
            return _label_text(key, values)
    rest, words = outside, list[str]()
    for key, values in candidates:
        if len(matching := [node for node in rest if node.labels.get(key) in values]) < len(rest):
            rest, words = matching, [*words, _label_text(key, values)]
    if not rest and len(words) == 2:
        return " and ".join(words)
    return listed(sorted(node.name for node in inside))


def _shared_labels(nodes: Sequence[Node]) -> Iterator[tuple[str, list[str]]]:
    """Yield each label that all these nodes have, with its values. Fewest values, the model and partitions go first."""
    keys = set(nodes[0].labels).intersection(*(node.labels for node in nodes)) - {"kubernetes.io/hostname"}
    values = {key: sorted({node.labels[key] for node in nodes}) for key in keys}
    for key in sorted(keys, key=lambda key: (len(values[key]), key != GPU_MODEL, not key.startswith(PARTITION), key)):
        yield key, values[key]


def _label_text(key: str, values: Sequence[str]) -> str:
    if key.startswith(PARTITION):
        return f"partition {key.removeprefix(PARTITION)}"
    if QUEUE in key:
        return f"queue {key.partition(QUEUE)[2]}"
    return f"GPU model {listed(values)}" if key == GPU_MODEL else f"label {key}={listed(values)}"
