"""Keeps what room costs in each domain, because each child of a tree leaves most domains as they were."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping
from functools import cache, partial

from attrs import define, field

from gangsched_framework.accounting.account import JobAccount
from gangsched_framework.accounting.vectors import Vector, total_of
from gangsched_plugins.reclaim.harm import Cost
from gangsched_plugins.reclaim.rule import ReclaimRight
from gangsched_plugins.reclaim.victims import Breakage, Candidates, Victims

Costs = dict[Hashable, Cost | None]
"""The cost of room in one domain, by the pods that need it. It is None if they get no room there."""


@define(eq=False)
class _Domain:
    """The ``jobs`` with candidates in a domain, and all that they hold. ``costs`` were computed from ``inputs``."""

    jobs: tuple[JobAccount, ...]
    tenants: tuple[str, ...]
    held: Vector
    inputs: object = None
    costs: Costs = field(factory=dict)


@define(eq=False)
class DomainCosts:
    """The costs that one ``RoomMaker`` has computed."""

    _candidates: Candidates
    _right: ReclaimRight
    _breakage: Breakage
    _domains: dict[tuple[str, ...], _Domain] = field(init=False, factory=dict)

    def still_valid(
        self, domains: Iterable[tuple[str, ...]], victims: Victims, taken: Mapping[str, Vector]
    ) -> Iterator[Costs]:
        """Yield each domain's costs that hold after these victims and ``taken`` amounts. The caller may add more.

        The inputs must cover all that ``Candidates.add`` and ``RoomMaker._on_node`` read of the earlier victims.
        """
        may_break = self._breakage.jobs - victims.broken, self._breakage.groups - victims.broken_groups
        limiting_losses = cache(partial(self._right.limiting_losses, victims.losses))
        for nodes in domains:
            domain = self._domain(nodes)
            inputs = (
                list(map(taken.get, nodes)),
                list(map(victims.freed.get, nodes)),
                list(map(victims.by_job.get, domain.jobs)),
                limiting_losses(domain.tenants, domain.held),
                victims.disruptions,
                may_break,
            )
            if inputs != domain.inputs:
                domain.inputs, domain.costs = inputs, {}
            yield domain.costs

    def _domain(self, nodes: tuple[str, ...]) -> _Domain:
        if nodes not in self._domains:
            jobs = tuple(dict.fromkeys(each.job for name in nodes for each in self._candidates.on_node.get(name, ())))
            tenants = tuple(sorted({job.tenant.name for job in jobs}))
            self._domains[nodes] = _Domain(jobs, tenants, total_of(job.allocated for job in jobs))
        return self._domains[nodes]
