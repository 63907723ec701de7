"""The builder of Queues. As in ``builders``, each method returns a new builder.

make_queue("vision").weight(3).guarantee(gpu=12, memory="8Gi").obj()
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import combinations
from typing import Any, Self

from attrs import evolve, frozen

from gangsched_framework.errors import GangschedError
from gangsched_framework.policies import (
    HIERARCHY,
    HIERARCHY_WEIGHTS,
    QUEUE_AMOUNTS,
    Queue,
    is_hierarchy_weight,
    rooted_hierarchy,
)
from gangsched_framework.resources import PODS
from gangsched_framework.testing.builders import Quantity, nano_units
from gangsched_framework.testing.checked import checked, checked_call


@checked_call
def make_queue(name: str) -> QueueBuilder:
    """Start building a Queue. At first it has the weight 1, no parent and no amounts."""
    return QueueBuilder(Queue(name, uid=f"Queue|{name}#1"))


@checked
@frozen
class QueueBuilder:
    """Builds a Queue. Create one with ``make_queue``.

    Amounts are written as in a pod's ``requests``, and may include ``pods``. The policy decides which fields count.
    """

    _queue: Queue

    def obj(self) -> Queue:
        """Return the Queue. As in a manifest, each resource needs ``guarantee <= deserved <= capability``."""
        queue = self._queue
        stated: dict[str, Any] = {
            field: dict(amounts) for field in QUEUE_AMOUNTS if (amounts := getattr(queue, field)) is not None
        }
        _require_ascending(queue.name, stated)
        return evolve(queue, annotations=dict(queue.annotations), **stated)

    def _with(self, **changes: Any) -> Self:
        return evolve(self, queue=evolve(self._queue, **changes))

    def weight(self, weight: int) -> Self:
        """Set the queue's share of the cluster, relative to the weights of the other queues."""
        if weight < 1:
            raise GangschedError(f"weight: found {weight}, but expected a whole number of at least 1")
        return self._with(weight=weight)

    def capability(self, **quantities: Quantity) -> Self:
        """Set the most that the queue may hold, as in ``capability(gpu=16)``."""
        return self._with(capability=nano_units(quantities, PODS))

    def guarantee(self, **quantities: Quantity) -> Self:
        """Set what is reserved for the queue, as in ``guarantee(gpu=12, memory="8Gi")``."""
        return self._with(guarantee=nano_units(quantities, PODS))

    def deserved(self, **quantities: Quantity) -> Self:
        """Set what the queue may hold without borrowing, as in ``deserved(gpu=8)``."""
        return self._with(deserved=nano_units(quantities, PODS))

    def parent(self, parent: str | Queue) -> Self:
        """Make the queue a child of another Queue, in ``spec.parent``. The policy ``hdrf`` reads ``hierarchy``."""
        return self._with(parent=parent if isinstance(parent, str) else parent.name)

    def priority(self, priority: int) -> Self:
        """Set the queue's own priority. It does not change the priorities of its jobs."""
        return self._with(priority=priority)

    def hierarchy(self, path: str, weights: str | list[int] | list[float] | tuple[float, ...]) -> Self:
        """Set the two annotations that ``hdrf`` reads, as in ``hierarchy("root/research/vision", "1/2/3")``.

        Each level of the path has one weight. As in a manifest, you may leave out ``root`` and its weight.
        The weights may also be numbers, as in ``[1, 2, 3]``. HDRF counts a weight below 1 as 1.
        """
        if not isinstance(weights, str):
            weights = "/".join(map(str, weights))
        levels, numbers = path.split("/"), weights.split("/")
        if not all(levels):
            raise GangschedError(f"hierarchy: path: found {path!r}, but expected names with / between them")
        if len(numbers) != len(levels) or not all(map(is_hierarchy_weight, numbers)):
            expected = f"a positive number for each level of {path!r}, with / between them"
            raise GangschedError(f"hierarchy: weights: found {weights!r}, but expected {expected}")
        path, weights = rooted_hierarchy(path, weights)
        return self._with(annotations={**self._queue.annotations, HIERARCHY: path, HIERARCHY_WEIGHTS: weights})


def _require_ascending(queue: str, stated: Mapping[str, Mapping[str, int]]) -> None:
    for lower, upper in combinations(stated, 2):
        for resource, amount in stated[lower].items():
            if amount > stated[upper].get(resource, amount):
                raise GangschedError(
                    f"Queue {queue}: the {resource} of {lower} exceeds that of {upper}; lower it or raise {upper}"
                )
