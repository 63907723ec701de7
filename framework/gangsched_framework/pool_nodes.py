"""What the nodes of a pool look like before they exist."""

from __future__ import annotations

from attrs import evolve

from gangsched_framework.objects import Node, Pool

POOL_NAME = "gangsched.dev/pool"
"""A label of each node that a pool has added. Two pools may have templates with the same labels."""


def example_node(pool: Pool) -> Node:
    return evolve(pool.template, labels={**pool.template.labels, POOL_NAME: pool.name})
