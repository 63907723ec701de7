"""Creates the nodes that ``--add-nodes`` asks for."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from attrs import evolve

from gangsched.documents.errors import describe, found, printable
from gangsched.manifests.objects.pools import HOSTNAME, MOST_NODES
from gangsched.traces.cluster.nodes import AMPLE, nodes_of
from gangsched.traces.cluster.shape_labels import with_own_domains
from gangsched_framework.errors import InputError
from gangsched_framework.gpus import GPU
from gangsched_framework.objects import Node
from gangsched_framework.resources import CPU, MEMORY

_EXPECTED = "COUNTxSHAPE such as 2x8gpu,model=H100; a sweep also takes a range such as 0..4x8gpu"
_ALIKE = 0.1
"""Amounts that differ by less than this part are alike, as a node keeps some for its system."""


def added_nodes(shapes: Iterable[object], *, limit_pods: bool = True) -> tuple[list[Node], list[Node]]:
    """Build the nodes for ``--add-nodes`` from texts of the form ``COUNTxSHAPE``, such as ``2x8gpu``.

    Return two lists: all the new nodes, and one example node for each text, even if the text's count is 0. The new
    nodes' names contain ``added``, so that the names of the existing nodes do not change. Raises InputError for an
    invalid text.
    """
    nodes: list[Node] = []
    examples: list[Node] = []
    for number, shape in enumerate(map(str, shapes), start=1):
        is_none = shape.startswith("0x")
        try:
            made = nodes_of(f"1{shape[1:]}" if is_none else shape, limit_pods=limit_pods)
        except InputError as problem:
            problem.path = ("--add-nodes", *problem.path[1:])
            raise
        if made is None:
            raise found(describe(shape), _EXPECTED, "--add-nodes")
        mark = f"added-{number}"
        made = [_renamed(with_own_domains(node, shape, mark), mark) for node in made]
        examples.append(made[0])
        nodes += () if is_none else made
        if len(nodes) > MOST_NODES:
            raise found("too many nodes", f"at most {MOST_NODES:,}", "--add-nodes")
    return nodes, examples


def doubtful_defaults(shape: str, example: Node, cluster: Sequence[Node]) -> str | None:
    """Return a warning if the default CPU or memory of added nodes is unrealistic for this cluster, or else None.

    ``shape`` is a value of ``--add-nodes``, such as ``2x8gpu``, and ``example`` is a node built from it. If ``shape``
    omits CPU or memory, the node gets a default amount. That amount is unrealistic if no comparable node in ``cluster``
    has a similar amount. Two nodes are comparable if both have GPUs or neither has.
    """
    has = example.allocatable
    peers = [node.allocatable for node in cluster if bool(node.allocatable.get(GPU)) == bool(has.get(GPU))]
    defaults = [
        f"{name}={AMPLE[name]}"
        for name in (CPU, MEMORY)
        if not re.search(f"[x,]{name}=", shape)
        if all(abs(peer.get(name) - has.get(name)) > _ALIKE * has.get(name) for peer in peers)
    ]
    if not peers or not defaults:
        return None
    what = (
        f"the shape {printable(shape.partition('x')[2])} gets {','.join(defaults)} by default, unlike the cluster's "
        "nodes"
    )
    return f"--add-nodes: {what}; add its real amounts to the shape"


def _renamed(node: Node, mark: str) -> Node:
    name = node.name.replace("node", f"node-{mark}")
    labels = {**node.labels, HOSTNAME: name}
    return evolve(node, name=name, uid=f"Node|{name}#1", labels=labels)
