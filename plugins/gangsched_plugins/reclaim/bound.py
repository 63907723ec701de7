"""Rules out a job without a search: it would not fit even if each giver lost all that it may, where that helps most."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache, cached_property, partial
from math import inf

import numpy as np

from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.backfill import JobShape, Need
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_framework.resources import CPU, MEMORY, PODS
from gangsched_plugins.common.free_space import Column, FreeSpace
from gangsched_plugins.reclaim.claims import Claim

_Placed = list[tuple[int, Pod]]
"""Pods, each with the row of its node."""


class Bound:
    """Counts what evictions could free at most. It is valid until the accounts or the nodes change."""

    def __init__(self, handle: Handle, space: FreeSpace) -> None:
        self._handle = handle
        self._space = space
        self._by_least_loss: dict[str, dict[Vector, _Placed]] = {}

    def may_fit(self, shape: JobShape, claim: Claim) -> bool:
        """False only if no victims that the claim allows make room for a job of this shape."""
        space = self._space
        sources = [(self._may_go(giver, claim), claim.most_to_lose(giver)) for giver in claim.givers]
        gain = cache(partial(self._gain, [(self._pods_of.get(None, []), {}), *sources]))

        def is_met(need: Need) -> bool:
            for resource, amount in need.request:
                # The pods use at most this many nodes, so what is free on the others does not help.
                emptiest = sorted(space.free(resource).clip(0).tolist())[-need.count :]
                if sum(emptiest) + gain(resource)[1] < amount * need.count:
                    return False
            return bool(space.slots(need, lambda name: space.free(name) + gain(name)[0]).sum() >= need.count)

        return space.has_a_way(shape, is_met)

    def _gain(self, sources: Iterable[tuple[_Placed, Mapping[str, float]]], resource: str) -> tuple[Column, int]:
        """Return the most of a resource that could be freed on each node, and on all nodes together."""
        on_nodes, in_all = np.zeros_like(self._space.free(resource)), 0
        unit = 1 if resource in (CPU, MEMORY, PODS) else 1000  # the accounts count thousandths of the others
        for pods, most_to_lose in sources:
            held = [0] * len(on_nodes)
            for row, pod in pods:
                held[row] += 1 if resource == PODS else pod.spec.requests.requested.get(resource)
            most = int(min(sum(held), most_to_lose.get(resource, inf) / unit))
            on_nodes += np.minimum(held, most)
            in_all += most
        return on_nodes, in_all

    def _may_go(self, giver: str, claim: Claim) -> _Placed:
        """Return the giver's pods, without those that alone would cost it more than it may lose."""
        if giver not in self._by_least_loss:
            by_loss = self._by_least_loss[giver] = {}
            for row, pod in self._pods_of.get(giver, ()):
                by_loss.setdefault(self._least_loss(pod), []).append((row, pod))
        by_loss = self._by_least_loss[giver]
        return [each for loss, pods in by_loss.items() if claim.with_loss({}, giver, loss) for each in pods]

    def _least_loss(self, pod: Pod) -> Vector:
        """What its queue loses at least if this pod goes. A gang that has only its minimum goes whole."""
        accounts, forest = self._handle.accounts, self._handle.forest
        job = accounts.job_of(pod.key)
        assert job is not None
        gang = forest.group(job.key) if pod.group_key == job.key else None
        if gang is not None and (gang.disruption_mode == "all" or forest.scheduled_count(gang.key) <= gang.required):
            return job.allocated
        return accounts.vector(pod)

    @cached_property
    def _pods_of(self) -> dict[str | None, _Placed]:
        """The pods on the nodes, by tenant. The terminating ones are under None."""
        job_of = self._handle.accounts.job_of
        pods_of: dict[str | None, _Placed] = {}
        for row, pods in enumerate(self._space.table.pods):
            for pod in pods.values():
                if (job := job_of(pod.key)) is not None or pod.deleting:
                    pods_of.setdefault(None if job is None else job.tenant.name, []).append((row, pod))
        return pods_of
