"""Chooses the leaves of one pod set from the room in each leaf (tas_flavor_snapshot.go). It changes nothing.

The *room* of a domain is how many of the pods fit in it. The search adds the room up from the leaves, chooses domains
at the requested level or above, and then goes down again, level by level.

1. At the requested level, take the domain with the least room that holds all pods. For an unconstrained pod set, the
requested level is the lowest, or the highest if it has slices.

2. If no domain holds all pods, a required topology fails. A preferred one tries each level above, and finally *fills*
the top domains, which means that it divides the pods among several of them. An unconstrained one fills the domains of
the requested level.

3. Take the children of all chosen domains together, such as the nodes of two racks, and fill those with the pods.
Repeat this step down to the leaves.

A required or preferred topology fills whole domains, from the most room down. As soon as one domain could hold the
remaining pods, it takes the tightest that can. An unconstrained one fills the domains from the least room up. Ties go
by label value as text, so ``b10`` precedes ``b2``.

With slices, the room counts whole slices, and a tie goes to the domain with space for fewer pods. Below the slices'
level, every mode fills the domains from the least room up.

A leader shares the flavors of its workers, and is placed first, in a domain that leaves enough room for them. Workers
that do not fit beside it go to other domains.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from gangsched.host.kueue.topology.domains import Counts, Domains
from gangsched.manifests.kueue.topology import PREFERRED, REQUIRED, UNCONSTRAINED

NO_LEADER = -1
"""The room beside the leader in a domain that cannot hold the leader."""
_ENDLESS = np.iinfo(np.int64).max


class Demand(NamedTuple):
    """A pod set's request, with the levels as positions in the Topology."""

    pods: int
    mode: str
    level: int
    layers: tuple[tuple[int, int], ...]
    """The level and the size of each layer of slices. Without slices, each pod is a slice at the lowest level."""


class Chosen(NamedTuple):
    pods: dict[int, int]
    """Domain -> the number of pods in it. The leader is not among them."""
    leader: int | None = None


class Shortfall(NamedTuple):
    """``pods`` fit in the best domain of the required level, or in all domains together if no level is required."""

    pods: int
    by_domain: Counts | None = None
    """How many fit in each domain of the required level."""


def search(domains: Domains, demand: Demand, room: Counts, beside_leader: Counts | None = None) -> Chosen | Shortfall:
    """``room`` has the room of each leaf, of which there is at least one.

    If the pods have a leader, ``beside_leader`` has the room that is left in each leaf if the leader goes there.
    """
    return _Search(domains, demand, room, beside_leader).run()


class _Search:
    """``_pods``, ``_slices`` and ``_beside`` have an array for each level. Pods with a leader have no slices."""

    def __init__(self, domains: Domains, demand: Demand, room: Counts, beside_leader: Counts | None) -> None:
        self._domains, self._demand = domains, demand
        self._slice_level, self._slice_size = demand.layers[0]
        self._is_best_fit = demand.mode != UNCONSTRAINED
        # A domain gets its pods in multiples of the size of the first layer at or below its level.
        self._sizes = [
            next((size for at, size in demand.layers if at >= level), 1) for level in range(domains.lowest + 1)
        ]
        self._pods, self._slices = [room], [room // self._sizes[-1]]
        self._beside = [] if beside_leader is None else [beside_leader]
        for level in reversed(range(domains.lowest)):
            self._add_up(level)

    def _add_up(self, level: int) -> None:
        """Work out the room at ``level`` from that of the level below, which is the first in each list."""
        firsts = self._domains.first_child[level][:-1]
        pods_below, slices_below = self._pods[0], self._slices[0]
        if level < self._slice_level:
            pods, slices = np.add.reduceat(pods_below, firsts), np.add.reduceat(slices_below, firsts)
        else:
            pods = np.add.reduceat(slices_below, firsts) * self._sizes[level + 1]
            slices = pods // self._sizes[level]
        if self._beside:
            losses = np.where(self._beside[0] == NO_LEADER, _ENDLESS, pods_below - self._beside[0])
            least_loss = np.minimum.reduceat(losses, firsts)
            self._beside.insert(0, np.where(least_loss == _ENDLESS, NO_LEADER, pods - least_loss))
        self._pods.insert(0, pods)
        self._slices.insert(0, slices)

    def run(self) -> Chosen | Shortfall:
        demand, level = self._demand, self._demand.level
        domain = self._tightest(level)
        while domain is None and demand.mode == PREFERRED and level > 0:
            level -= 1
            domain = self._tightest(level)
        if domain is None and demand.mode == REQUIRED:
            return self._shortfall_of_best(level)
        candidates = np.arange(len(self._pods[level])) if domain is None else np.array([domain])
        chosen = self._fill(level, candidates, demand.pods, is_first=True)
        if chosen is None:
            return self._shortfall_of_all(level)
        while level < self._domains.lowest and (chosen.pods or chosen.leader is not None):
            chosen = self._descend(level, chosen)
            level += 1
        return chosen

    def _tightest(self, level: int) -> int | None:
        """The domain with the least room among those that hold everything."""
        room = (self._beside or self._slices)[level]
        holding = np.flatnonzero(room >= self._demand.pods // self._slice_size)
        if not holding.size:
            return None
        tied = holding[room[holding] == room[holding].min()]
        return int(tied[0] if self._beside else tied[self._pods[level][tied].argmin()])

    def _descend(self, level: int, chosen: Chosen) -> Chosen:
        """Choose among the children of the chosen domains."""
        children = self._domains.children
        if level < self._slice_level:  # what a parent was given does not bind its children
            parents = {*chosen.pods, *(() if chosen.leader is None else (chosen.leader,))}
            parts = [self._fill(level + 1, children(level, parents), self._demand.pods)]
        else:
            parts = [self._fill(level + 1, children(level, [parent]), pods) for parent, pods in chosen.pods.items()]
        pods: dict[int, int] = {}
        leader = None
        for part in parts:
            assert part is not None, "a domain has no more room than its children"
            pods.update(part.pods)
            leader = part.leader
        return Chosen(pods, leader)

    def _fill(self, level: int, candidates: Counts, pods: int, *, is_first: bool = False) -> Chosen | None:
        """Spread the pods, and the leader, over the candidates. None if they do not fit."""
        order = self._in_order(level, candidates)
        if not self._beside:
            taken = self._take(level, order, pods)
            return None if taken is None else Chosen(taken)
        beside = self._beside[level]
        # At the first level, Kueue offers the leader the domains in the order of their room beside it.
        offered = candidates[np.argsort(-beside[candidates], kind="stable")] if is_first else order
        leader = self._for_leader(level, offered, pods)
        if leader is None:
            return None
        with_leader = min(pods, int(beside[leader]))
        taken = self._take(level, order[order != leader], pods - with_leader)
        assert taken is not None, "the leader has left enough room"
        return Chosen({leader: with_leader, **taken} if with_leader else taken, leader)

    def _in_order(self, level: int, candidates: Counts) -> Counts:
        """Below the level of the slices, the least room comes first in every mode."""
        pods = self._pods[level][candidates]
        if level > self._slice_level:
            return candidates[np.argsort(pods, kind="stable")]
        slices = self._slices[level][candidates]
        return candidates[np.lexsort((pods, -slices if self._is_best_fit else slices))]

    def _take(self, level: int, order: Counts, pods: int) -> dict[int, int] | None:
        """Take whole domains in order, until one can hold the rest. BestFit then takes the tightest one that can."""
        size = self._sizes[level]
        wanted = pods // size
        if not wanted:
            return {}
        order = order[self._slices[level][order] > 0]
        room = self._slices[level][order]
        whole = int(np.searchsorted(room.cumsum(), wanted))
        if whole == len(order):
            return None
        taken = dict(zip(order[:whole].tolist(), (room[:whole] * size).tolist(), strict=True))
        rest = wanted - int(room[:whole].sum())
        last = whole + (_least_of(room[whole:], rest) if self._is_best_fit else 0)
        taken[int(order[last])] = rest * size
        return taken

    def _for_leader(self, level: int, offered: Counts, pods: int) -> int | None:
        """The first domain that holds the leader and leaves enough room for the workers.

        If it could hold all of them too, the tightest domain that can is taken instead.
        """
        room, beside = self._pods[level][offered], self._beside[level][offered]
        is_possible = (beside != NO_LEADER) & (room.sum() - room + beside >= pods)
        if not is_possible.any():
            return None
        first = int(is_possible.argmax())
        return int(offered[_least_of(beside, pods) if beside[first] >= pods else first])

    def _shortfall_of_best(self, level: int) -> Shortfall:
        room = (self._beside or self._slices)[level]
        fitting = np.maximum(room, 0) * self._slice_size
        return Shortfall(int(fitting.max()), fitting)

    def _shortfall_of_all(self, level: int) -> Shortfall:
        room = self._slices[level]
        if not self._beside:
            return Shortfall(int(room.sum()) * self._slice_size)
        beside = self._beside[level]
        return Shortfall(int(np.where(beside == NO_LEADER, 0, room.sum() - room + beside).max()))


def _least_of(room: Counts, needed: int) -> int:
    """The first position with the least room that is enough."""
    return int(np.where(room >= needed, room, _ENDLESS).argmin())
