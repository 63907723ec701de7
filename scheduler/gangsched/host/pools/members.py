"""Which nodes belong to a pool, and what its new nodes are like."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from itertools import count, filterfalse, islice
from typing import Literal

from attrs import evolve

from gangsched.manifests.objects.pools import HOSTNAME
from gangsched_framework.objects import Node, Pool
from gangsched_framework.pool_nodes import POOL_NAME as POOL_NAME


def pool_of(node: Node, pools: Mapping[str, Pool]) -> str:
    """The name of the node's pool, or ''. If several templates match, the one with the most labels wins."""
    if node.labels.get(POOL_NAME) in pools:
        return node.labels[POOL_NAME]
    matching = (pool for pool in pools.values() if pool.template.labels and _has_labels(node, pool.template.labels))
    best = min(matching, key=lambda pool: (-len(pool.template.labels), pool.name), default=None)
    return "" if best is None else best.name


def _has_labels(node: Node, labels: Mapping[str, str]) -> bool:
    return all(node.labels.get(label) == value for label, value in labels.items())


def new_nodes(pool: Pool, *taken: Container[str]) -> Iterator[Node]:
    """Copies of the template without end. Each has the lowest number that gives an unused name."""
    template = pool.template
    prefix, width = template.name or pool.name, len(str(pool.max))
    names: Iterator[str] = (f"{prefix}-{number:0{width}d}" for number in count(1))
    for each in taken:
        names = filterfalse(each.__contains__, names)
    for name in names:
        labels = {**template.labels, HOSTNAME: name, POOL_NAME: pool.name}
        yield evolve(template, name=name, uid=f"Node|{name}#1", labels=labels)


def grown_to(size: Literal["min", "max"], pools: Iterable[Pool], nodes: Iterable[Node]) -> list[Node]:
    """``nodes``, and the new ones that bring each pool to its ``min`` or its ``max``."""
    pool_named, grown = {pool.name: pool for pool in pools}, list(nodes)
    for pool in pool_named.values():
        members = sum(pool_of(node, pool_named) == pool.name for node in grown)
        lacking = max(0, (pool.min if size == "min" else pool.max) - members)
        grown += islice(new_nodes(pool, {node.name for node in grown}), lacking)
    return grown
