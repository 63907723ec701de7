"""Fixed quotas: each Queue states what it deserves, so there is no water-filling."""

from __future__ import annotations

from gangsched_plugins.fairshare.amounts import Amounts
from gangsched_plugins.fairshare.entitlement import share_of_deserved

CapacityRank = tuple[float, bool]
"""(share, whether the tenant deserves nothing). The smaller rank is served first."""


def quota(deserved: Amounts, real_capability: Amounts, guarantee: Amounts) -> Amounts:
    """What a tenant deserves: the written amount, capped by its real capability and raised to its guarantee.

    Its request and its weight play no part.
    """
    return deserved.capped_by(real_capability, "infinity").raised_to(guarantee)


def capacity_share(allocated: Amounts, deserved: Amounts) -> float:
    """As the share of Proportion, but always 1 for a tenant that deserves nothing."""
    return 1 if deserved.is_empty else share_of_deserved(allocated, deserved)


def capacity_rank(allocated: Amounts, deserved: Amounts) -> CapacityRank:
    """The sort key: lower share first. On a tie, a tenant that deserves something goes first."""
    return capacity_share(allocated, deserved), deserved.is_empty
