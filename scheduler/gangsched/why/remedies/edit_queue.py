"""Remedies that change the job's queue."""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil

from attrs import evolve

from gangsched.why.cluster import Cluster, Finding
from gangsched.why.documents import quantity
from gangsched.why.model import Change, Remedy
from gangsched.why.proof import Prover
from gangsched.why.queues import capability_of, exceeded
from gangsched.why.wording import amount, in_bytes, per_unit
from gangsched_framework.objects import DEFAULT_QUEUE, Queue
from gangsched_framework.quantity import UNIT

_MAX_WEIGHT = 10_000


def open_queue(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    name = cluster.queue_of(finding.needed[0])
    queue = cluster.view.queues.get(name)
    if queue is None and name != DEFAULT_QUEUE:
        yield prover.proved(Remedy("create-queue", f"create queue {name}", Change(add=(Queue(name),))))
    elif queue is not None and queue.state != "Open":
        change = Change(patch=((evolve(queue, state="Open"), {"status": {"state": "Open"}}),))
        yield prover.proved(Remedy("open-queue", f"open queue {name}", change))


def raise_limit(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """The first capability that is too low is searched in whole CPUs, Gi or devices. Others rise in proportion."""
    limits = list(exceeded(cluster, finding.needed, finding.attempt))
    if not limits:
        return
    first, resource, required = limits[0]
    step = 2**30 if in_bytes(resource) else per_unit(resource)
    present, enough = capability_of(first, resource) // step, ceil(required / step)

    def remedy(more: int) -> Remedy:
        raised: dict[Queue, dict[str, int]] = {}
        for queue, name, value in limits:
            raised.setdefault(queue, {})[name] = max(value, ceil(value * (present + more) / enough))
        raised[first][resource] = (present + more) * step
        patch, texts = [], []
        for queue, values in raised.items():
            capability = {**(queue.capability or {}), **{r: n * UNIT // per_unit(r) for r, n in values.items()}}
            written = {name: quantity(name, value) for name, value in values.items()}
            patch.append((evolve(queue, capability=capability), {"spec": {"capability": written}}))
            texts.append(f"of queue {queue.name} to {' and '.join(amount(r, n) for r, n in values.items())}")
        text = f"raise the capability {', and '.join(texts)}"
        return Remedy("raise-queue-limit", text, Change(patch=tuple(patch)), present + more)

    most = max(enough, ceil(cluster.nodes.allocatable(resource).sum() / step))
    yield prover.smallest(remedy, enough - present, most - present)


def raise_weight(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    queue = cluster.view.queues.get(cluster.queue_of(finding.needed[0]))
    if queue is None or "deserve" not in finding.attempt.queue:
        return

    def remedy(more: int) -> Remedy:
        weight = queue.weight + more
        change = Change(patch=((evolve(queue, weight=weight), {"spec": {"weight": weight}}),))
        return Remedy("raise-queue-weight", f"raise the weight of queue {queue.name} to {weight}", change, weight)

    yield prover.smallest(remedy, 1, _MAX_WEIGHT - queue.weight)
