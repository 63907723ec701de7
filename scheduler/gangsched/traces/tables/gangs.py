"""Split a job into pods. The result depends only on the job's size and on the empty cluster."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from math import gcd

from attrs import frozen

from gangsched.documents.errors import found
from gangsched.traces.tables.jobs import MOST_PODS, Size
from gangsched.traces.tables.pools import Capacity, Pool
from gangsched_framework.gpus import GPU, GPU_MILLI
from gangsched_framework.objects import Container, PodSpec
from gangsched_framework.pod_spec import NodeAffinity
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU, MEMORY

GPUS_PER_POD = 8


@frozen(cache_hash=True)
class Gang:
    """The pods of a job, in the order of their numbers. Equal pods share one spec."""

    specs: tuple[PodSpec, ...]
    minimum: int
    nodes: frozenset[str] | None
    """The nodes that the specs' node affinity allows; None if they have none."""
    one_per_node: bool
    """Whether the pods must be kept apart. False if they are too large to share a node anyway."""


def gang_of(
    size: Size, pool: Pool, *, largest_milli_cpu: int, pod_per_gpu: bool, shares_gpus: bool, by_name: bool
) -> Gang:
    """The pods of a job that may use the nodes of ``pool``. Raises InputError.

    ``largest_milli_cpu`` is that of any node. ``by_name``: the scheduler tries pod 10 before pod 2.
    """
    stated, apart = size.pods, False
    if size.gpus and pod_per_gpu:
        weights = gpus = pieces(size.gpus, 1)
    elif size.pods:
        each, rest = divmod(size.gpus, size.pods)
        weights, gpus = (1,) * size.pods, (each + 1,) * rest + (each,) * (size.pods - rest)
        apart = size.distinct_nodes and size.pods > 1
        if apart and (uneven := _on_unequal_nodes(size, pool)):
            weights = _largest_first(uneven, by_name)
            gpus = weights if size.gpus else gpus
    else:
        amount = size.gpus or size.milli_cpu
        weights = pieces(amount, GPUS_PER_POD if size.gpus else largest_milli_cpu or amount) if amount else (1,)
        stated = len(weights)
        if amount and not _fit(weights[-size.minimum :], size, pool):
            weights = _on_any_nodes(size, pool) or weights
        if amount and len({_offered(size, node) for node in pool.capacities} - {0}) > 1:
            if not _fit(weights[:1] * len(weights), size, pool):
                weights = _largest_first(weights, by_name)
        gpus = weights if size.gpus else (0,) * len(weights)
    stated = stated or len(weights)
    if size.minimum > stated:
        raise found(str(size.minimum), f"at most the number of pods, {stated}", "minimum")
    total, part = sum(weights), size.gpu_milli if shares_gpus else 0
    pods = list(zip(gpus, weights, strict=True))
    specs = {
        (count, weight): _spec(count, part, size.milli_cpu * weight // total, size.memory * weight // total, pool.rule)
        for count, weight in dict.fromkeys(pods)
    }
    # Where the table's pods are cut further, the minimum stays the same part of the job.
    minimum = -(-size.minimum * len(pods) // stated) or len(pods)
    apart = apart and _may_share_a_node(specs[min(pods)], pool)
    return Gang(tuple([specs[pod] for pod in pods]), minimum, pool.names, apart)


def pieces(amount: int, most: int) -> tuple[int, ...]:
    """What each pod of a job gets: as many full pods as go in, then the rest. Raises InputError."""
    if amount > most * MOST_PODS:
        raise found(f"a job of {-(-amount // most):,} pods", f"at most {MOST_PODS:,}")
    return (most,) * (amount // most) + ((amount % most,) if amount % most else ())


def _offered(size: Size, node: Capacity) -> int:
    """What a node has of the resource that the job is counted in."""
    return node.gpus if size.gpus else node.milli_cpu


def _fit(amounts: Sequence[int], size: Size, pool: Pool) -> bool:
    """Whether the empty nodes hold these pieces, of which only the last may be smaller."""
    slots, has_gap = 0, False
    for node, count in pool.capacities.items():
        whole, gap = divmod(_offered(size, node), amounts[0])
        slots += min(whole, node.pods) * count
        has_gap = has_gap or (gap >= amounts[-1] and whole < node.pods)
    return slots + has_gap >= len(amounts)


def _on_any_nodes(size: Size, pool: Pool) -> tuple[int, ...] | None:
    """Pieces that divide every node, so that the job can use them all. Larger ones if that takes too many pods."""
    amount = size.gpus or size.milli_cpu
    offered = sorted({_offered(size, node) for node in pool.capacities} - {0})
    common = gcd(*(offered if size.gpus else (each - each % 1000 for each in offered)))
    for most in (common, *offered):
        if amount <= most * MOST_PODS and _fit(cut := pieces(amount, most), size, pool):
            return cut
    return None


def _on_unequal_nodes(size: Size, pool: Pool) -> tuple[int, ...] | None:
    """Shares that fit the largest nodes, if even shares do not: a log records only a job's totals."""
    left = size.gpus or size.milli_cpu
    largest: list[int] = []
    for node in sorted(pool.capacities, key=lambda node: -_offered(size, node)):
        largest += [_offered(size, node)] * min(pool.capacities[node], size.pods - len(largest))
    if size.minimum or len(largest) < size.pods or not 0 < largest[-1] * size.pods < left <= sum(largest):
        return None
    shares = []
    while largest:
        shares.append(min(left // len(largest), largest.pop()))
        left -= shares[-1]
    return tuple(shares)


def _largest_first(amounts: Sequence[int], by_name: bool) -> tuple[int, ...]:
    """Number the pods so that the large ones are tried first: a small one must not take a node that they need."""
    tried = sorted(range(len(amounts)), key=str) if by_name else range(len(amounts))
    return tuple(amount for _, amount in sorted(zip(tried, sorted(amounts, reverse=True), strict=True)))


def _may_share_a_node(smallest: PodSpec, pool: Pool) -> bool:
    asked = smallest.requests.requested
    return not pool.capacities or any(
        2 * asked.get(GPU) <= node.gpus and 2 * asked.milli_cpu <= node.milli_cpu and 2 * asked.memory <= node.memory
        for node in pool.capacities
    )


@lru_cache(maxsize=4096)
def _spec(gpus: int, part: int, milli_cpu: int, memory: int, rule: NodeAffinity | None) -> PodSpec:
    """Pods of one size share one spec, so whatever is derived from it is computed once."""
    devices = {GPU_MILLI: part * UNIT} if part and gpus == 1 else {GPU: gpus * UNIT}
    amounts = {**devices, CPU: milli_cpu * UNIT // 1000, MEMORY: memory * UNIT}
    requests = {name: amount for name, amount in amounts.items() if amount}
    return PodSpec((Container("train", requests=requests, limits=requests),), node_affinity=rule)
