"""The rule of a Queue's ``guarantee``, which preemption and Reclaim share: no eviction takes a queue below it."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain, repeat

from gangsched_framework.accounting.vectors import Vector, written_amounts
from gangsched_framework.objects import Queue


def beyond_guarantee(queue: Queue, held: Sequence[float], resources: Sequence[str]) -> list[float]:
    """Return how much more of each resource than its guarantee the queue holds. It is negative if that is less."""
    guarantee = written_amounts(queue.guarantee) if queue.guarantee else {}
    amounts = chain(held, repeat(0))  # a vector lacks the resources that were named after it was made
    return [amount - guarantee.get(name, 0) for name, amount in zip(resources, amounts, strict=False)]


def keeps_guarantee(lost: Vector, beyond: Sequence[float]) -> bool:
    """Return whether a queue that holds ``beyond`` more than its guarantee may lose these amounts.

    A queue that is below its guarantee of one resource may still lose pods that do not use that resource.
    """
    return all(amount <= most for amount, most in zip(lost, beyond, strict=False) if amount)
