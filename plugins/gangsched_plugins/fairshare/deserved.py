"""What each tenant deserves: weighted water-filling with guarantees and limits.

Each round divides the remaining resources by weight among the tenants that still want more. A tenant keeps as much of
its offer as its real capability and its request allow, but never less than its guarantee. The rest is offered again in
the next round. This is the readable form; ``deserved_columns`` computes the same, bit for bit, for many tenants at
once.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from attrs import frozen

from gangsched_plugins.fairshare.amounts import NO_AMOUNTS, Amounts
from gangsched_plugins.fairshare.comparisons import less_equal
from gangsched_plugins.fairshare.differences import difference, excess


@frozen
class Claim:
    """One tenant's input to the water-filling. ``weight`` is used unchanged, even if it is 0 or negative."""

    name: str
    weight: float
    request: Amounts
    real_capability: Amounts
    guarantee: Amounts = NO_AMOUNTS


@frozen
class Round:
    """One round: the amount offered, the sum of the weights, the result, and the tenants that need no more."""

    offered: Amounts
    weights: float
    deserved: Mapping[str, Amounts]
    met: tuple[str, ...]


@frozen
class Division:
    """The result: ``deserved`` by tenant, and the ``remaining`` amount that no tenant wanted or could take."""

    deserved: Mapping[str, Amounts]
    remaining: Amounts
    rounds: tuple[Round, ...]


def divide(total: Amounts, claims: Sequence[Claim]) -> Division:
    """Divide ``total`` by water-filling. Pass the claims in name order, because the order affects float rounding.

    A rounding difference may add a round. That round moves less than ε of each resource, except for ``pods``, whose
    remainder never keeps the rounds going.
    """
    deserved = {claim.name: NO_AMOUNTS for claim in claims}
    unmet = list(claims)
    remaining = total
    rounds: list[Round] = []
    while weights := sum(claim.weight for claim in unmet):
        offered = remaining
        given, returned = NO_AMOUNTS, NO_AMOUNTS
        met: list[str] = []
        for claim in unmet:
            before = deserved[claim.name]
            after = _take(claim, before, offered.times(claim.weight / weights))
            deserved[claim.name] = after
            if less_equal(claim.request, after, "zero") or after == before:
                met.append(claim.name)
            increase, decrease = difference(after, before, "zero")
            given, returned = given.plus(increase), returned.plus(decrease)
        unmet = [claim for claim in unmet if claim.name not in met]
        rounds.append(Round(offered, weights, dict(deserved), tuple(met)))
        remaining = excess(offered.plus(returned), given)
        if remaining.is_empty or remaining == offered:
            break
    return Division(deserved, remaining, tuple(rounds))


def _take(claim: Claim, before: Amounts, offer: Amounts) -> Amounts:
    """Add a round's offer, and apply the limits. The guarantee comes last, so it overrides request and capability."""
    after = before.plus(offer)
    after = after.capped_by(claim.real_capability, "infinity")
    return after.capped_by(claim.request, "zero").raised_to(claim.guarantee)
