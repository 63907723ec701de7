"""Chooses the pool that grows for the pods that fit nowhere, and by how many nodes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from gangsched.host.pools.filters import needs_filters
from gangsched.host.pools.simulation import Simulation
from gangsched_framework.durations import SECOND
from gangsched_framework.gpus import GPU_MILLI
from gangsched_framework.objects import Node, Pod, PodSpec, Pool
from gangsched_framework.resources import CPU, MEMORY

MOST_AT_ONCE = 1000
_POD_AGE, _GPU_POD_AGE = 2 * SECOND, 30 * SECOND


class Option(NamedTuple):
    """The nodes that a pool would add, and the pods that they would take."""

    pool: Pool
    nodes: list[Node]
    pods: list[Pod]


def is_gpu(resource: str) -> bool:
    return resource.endswith("/gpu")


def old_enough_at(pods: Sequence[Pod]) -> int:
    """The time until which the autoscaler waits for more pods. Upstream: ``allPodsAreNew``."""
    oldest = min(pod.creation_timestamp for pod in pods) + _POD_AGE
    with_gpus = (pod.creation_timestamp + _GPU_POD_AGE for pod in pods if _wants_gpu(pod.spec))
    return max(oldest, min(with_gpus, default=oldest))


def _wants_gpu(spec: PodSpec) -> bool:
    return any(
        amount and (is_gpu(name) or name == GPU_MILLI) for name, amount in spec.requests.requested.scalars.items()
    )


def estimate(simulation: Simulation, pool: Pool, supply: Iterator[Node], pods: Sequence[Pod]) -> Option:
    """Pack the pods on nodes of ``supply``, largest pod first. Upstream: ``BinpackingNodeEstimator``."""
    start, packed = simulation.mark(), []
    first_open: dict[PodSpec, int] = {}  # the rows before this one have refused the spec
    hopeless: set[PodSpec] = set()
    spare = next(supply, None)
    for pod in sorted(pods, key=lambda pod: -_share_of_node(pod, pool.template)):
        if pod.spec in hopeless:
            continue
        row = simulation.place_among(pod, range(first_open.get(pod.spec, start.nodes), len(simulation.nodes)))
        if row is None and spare is not None:
            without_node = simulation.mark()
            if (row := simulation.place_among(pod, [simulation.add_node(spare)])) is None:
                simulation.revert(without_node)
            else:
                spare = next(supply, None)
        if row is not None:
            packed.append(pod)
        # Affinity and spreading depend on the pod's labels and on the other pods, so a refusal may not last.
        if needs_filters(pod.spec):
            continue
        if row is None:
            hopeless.add(pod.spec)
        else:
            first_open[pod.spec] = row
    nodes = simulation.nodes[start.nodes :]
    simulation.revert(start)
    return Option(pool, nodes, packed)


def _share_of_node(pod: Pod, node: Node) -> float:
    requested, has = pod.incoming.requested, node.allocatable
    return sum(requested.get(name) / has.get(name) for name in (CPU, MEMORY) if has.get(name))


def least_waste(options: Iterable[Option]) -> Option | None:
    """The option that leaves the least CPU and memory unused. Upstream breaks a tie at random, and we by name."""
    useful = [option for option in options if option.nodes]
    if len(useful) == 1:
        return useful[0]
    return min(useful, key=lambda option: (_waste(option), option.pool.name), default=None)


def _waste(option: Option) -> Fraction:
    waste = Fraction(0)
    for name in (CPU, MEMORY):
        if offered := option.pool.template.allocatable.get(name) * len(option.nodes):
            waste += 1 - Fraction(sum(pod.incoming.requested.get(name) for pod in option.pods), offered)
    return waste
