"""Says whether a queue's share is also its limit. Reclaim, ``why`` and the warnings all ask here."""

from __future__ import annotations

from gangsched_framework.fair_order import FairOrder
from gangsched_framework.interface import Plugin
from gangsched_plugins.names import PROPORTION


def limits_to_share(sort: Plugin) -> bool:
    """Whether this sort's limit for a queue is what the queue deserves.

    A subclass of Proportion has a name of its own, and does not count, because it may have another limit.
    """
    return sort.name == PROPORTION and not getattr(sort, "lets_queues_borrow", False)


def has_share_limit(order: FairOrder) -> bool:
    """Whether a profile has such a sort, and has not dropped its limit by disabling it at PreFilter."""
    return any(limits_to_share(sort) for sort in order.plugins if sort.name not in order.without_limit)
