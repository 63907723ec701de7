"""Finds for many instants at once whether the pods of a shape fit on the nodes, and if not, why."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gangsched.replay.results.causes.free import Amounts, FreeSpace, Indexes
from gangsched.replay.results.causes.model import ABSENT, Cause, Shape
from gangsched_framework.backfill import Need
from gangsched_framework.columns import Mask

Codes = NDArray[np.int8]
"""A ``Cause`` or ``FITS`` for each instant."""
FITS = -1

_STATES_AT_ONCE = 1 << 17
"""This bounds the memory of packing."""


def causes_on_nodes(space: FreeSpace, shape: Shape, first: int, end: int) -> Codes:
    """For each instant from ``first`` to before ``end``, why the pods do not fit, or ``FITS``."""
    needs = list(shape.all_needs())
    if not needs:
        return np.full(end - first, FITS, np.int8)
    codes = np.full(end - first, Cause.CAPACITY, np.int8)
    enough = np.flatnonzero(_has_enough(space, needs, first, end))
    if not len(enough):
        return codes
    codes[enough] = Cause.FRAGMENTATION

    fitting = enough
    for need in needs:
        if len(fitting):
            start = first + int(fitting[0])
            stop = first + int(fitting[-1]) + 1
            slots = space.summed(partial(_slots_of, space, need), start, stop)
            fitting = fitting[slots[fitting - fitting[0]] >= need.count]
    # Each kind of pod fits by itself now. Only packing shows whether they fit together, and in one domain.
    if len(needs) > 1:
        fitting = fitting[_packs(space, Shape(tuple(needs)), first + fitting)]
    if shape.has_topology():
        codes[fitting] = Cause.TOPOLOGY
        fitting = fitting[_packs(space, shape, first + fitting)]
    codes[fitting] = FITS
    return codes


def wanted_by(space: FreeSpace, needs: Iterable[Need]) -> Amounts:
    """The sum of the pods' requests."""
    first, *others = (space.vector(need.request) * need.count for need in needs)
    return sum(others, first)


def _has_enough(space: FreeSpace, needs: Sequence[Need], first: int, end: int) -> Mask:
    """Whether enough is free in total: for all the pods on all their nodes, and for each kind on its own nodes."""
    enough = np.ones(end - first, bool)
    for some in (needs, *([need] for need in needs)) if len(needs) > 1 else (needs,):
        pool = space.pool_of(some)
        for resource, amount in enumerate(wanted_by(space, some).tolist()):
            if amount:
                enough &= space.total(pool, resource)[first:end] >= amount
    return enough


def _slots_of(space: FreeSpace, need: Need, states: Indexes) -> Amounts:
    return _slots(space, need, space.free.take(states, axis=1), space.version.take(states))


def _slots(space: FreeSpace, need: Need, free: Amounts, versions: Indexes) -> Amounts:
    """How many such pods fit on each node. The first axis of ``free`` is the resource."""
    most = 1.0 if need.one_per_node else float(need.count)
    slots: Amounts = np.where(space.pool_of([need]).accepts.take(versions), most, 0.0)
    for resource, amount in enumerate(space.vector(need.request).tolist()):
        if amount:
            np.minimum(slots, free[resource] / amount, out=slots)
    np.floor(slots, out=slots)
    return slots


@frozen
class _Nodes:
    """Some nodes at some instants. The axes of ``free`` are resource, instant and node."""

    rows: Indexes
    free: Amounts
    versions: Indexes


def _packs(space: FreeSpace, shape: Shape, instants: Indexes) -> Mask:
    packed = np.zeros(len(instants), bool)
    step = max(1, _STATES_AT_ONCE // max(1, space.node_count))
    for start in range(0, len(instants), step):
        states = space.states_at(instants[start : start + step])
        nodes = _Nodes(np.arange(space.node_count), space.free.take(states, axis=1), space.version.take(states))
        packed[start : start + step] = _place(space, shape, nodes)
    return packed


def _place(space: FreeSpace, shape: Shape, nodes: _Nodes) -> Mask:
    """Put the pods in the first domain that holds them, and take their requests from ``nodes.free``."""
    if shape.domain is None:
        return _first_fit(space, shape, nodes)
    placed = np.zeros(len(nodes.versions), bool)
    position = np.full(space.node_count, -1)
    position[nodes.rows] = np.arange(len(nodes.rows))
    for rows, is_member in space.domains(shape.domain):
        within = position[rows]
        if len(within := within[within >= 0]):
            versions = nodes.versions[:, within]
            versions[~is_member.take(versions)] = ABSENT
            trial = _Nodes(nodes.rows[within], nodes.free[:, :, within], versions)
            fits = _first_fit(space, shape, trial) & ~placed
            nodes.free[:, np.flatnonzero(fits)[:, None], within] = trial.free[:, fits]
            placed |= fits
            if placed.all():
                break
    return placed


def _first_fit(space: FreeSpace, shape: Shape, nodes: _Nodes) -> Mask:
    """Pack the hardest pods first: those with a topology, then those with the fewest nodes, then the largest."""

    def easiness(need: Need) -> tuple[int, list[float]]:
        return space.pool_of([need]).size, (-space.vector(need.request)).tolist()

    placed = np.ones(len(nodes.versions), bool)
    for child in shape.children:
        placed &= _place(space, child, nodes)
    for need in sorted(shape.needs, key=easiness):
        so_far = np.minimum(_slots(space, need, nodes.free, nodes.versions).cumsum(axis=1), need.count)
        placed &= so_far[:, -1] == need.count
        nodes.free[...] -= space.vector(need.request)[:, None, None] * np.diff(so_far, axis=1, prepend=0)
    return placed
