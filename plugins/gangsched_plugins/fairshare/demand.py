"""What jobs hold and ask for, summed by tenant."""

from __future__ import annotations

from attrs import frozen

from gangsched_plugins.fairshare.amounts import NO_AMOUNTS, Amounts


@frozen
class Demand:
    """What a job or tenant holds and requests. ``request`` includes ``allocated``."""

    allocated: Amounts = NO_AMOUNTS
    request: Amounts = NO_AMOUNTS

    def plus(self, other: Demand) -> Demand:
        """The demand of both."""
        return Demand(self.allocated.plus(other.allocated), self.request.plus(other.request))


NO_DEMAND = Demand()
