"""The objects and steps that a case gives to the engine."""

from __future__ import annotations

from attrs import frozen

from gangsched.engine.model.settings import Retry
from gangsched_framework.objects import Group, Node, Pod, Queue, SelectorOwner


@frozen
class Step:
    """Pods to delete and pods to add. The engine then runs until nothing is ready."""

    add: tuple[Pod, ...]
    delete: tuple[Pod, ...] = ()


@frozen
class Workload:
    """The objects of a case. Only its ``steps`` are timed.

    ``owners`` are Services and controllers. ``before`` holds the pods that are already assigned, or are tried before
    the clock starts. ``queues`` share the cluster by the sort plugins in ``tiers``, which ``post_filters`` can join.
    """

    nodes: tuple[Node, ...]
    steps: tuple[Step, ...]
    groups: tuple[Group, ...] = ()
    before: tuple[Pod, ...] = ()
    owners: tuple[SelectorOwner, ...] = ()
    queues: tuple[Queue, ...] = ()
    tiers: tuple[str, ...] = ()
    retry: Retry = "backoff"
    post_filters: tuple[str, ...] = ()

    @property
    def pods(self) -> int:
        """Pods whose handling is timed."""
        return sum(len(step.add) for step in self.steps)
