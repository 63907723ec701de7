"""The Backfill extension point, which decides who may start ahead of the first waiting job, and the shape of a job."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from functools import lru_cache
from typing import Protocol, runtime_checkable

from attrs import evolve, field, frozen

from gangsched_framework.interface import Plugin, Sortable
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.resources import PODS, REQUESTED, Resources

Request = tuple[tuple[str, int], ...]
"""(resource, amount) for each amount above zero."""


@frozen(cache_hash=True)
class Need:
    """A job cannot start unless the nodes that accept ``spec`` have space for ``count`` pods of this request."""

    request: Request
    count: int
    node_rules: Hashable
    """What of ``spec`` chooses nodes: selector, node affinity and tolerations."""
    spec: PodSpec = field(eq=False)


@frozen(cache_hash=True)
class JobShape:
    """The space that a waiting job needs. Jobs of equal shape lack space at the same moments.

    Meeting all ``needs`` is necessary, not sufficient: topology, pod affinity and other plugins may still object.
    """

    scheduler_name: str
    priority: int
    needs: tuple[Need, ...]

    @staticmethod
    def of(pods: Sequence[Pod], minimum: int, priority: int) -> JobShape:
        """The shape of a job that starts when ``minimum`` of its waiting pods have a node."""
        counts: dict[PodSpec, int] = {}
        for pod in pods:
            counts[pod.spec] = counts.get(pod.spec, 0) + 1
        return _shape(pods[0].scheduler_name, priority, tuple(counts.items()), max(0, len(pods) - minimum))


@runtime_checkable
class BackfillPlugin(Plugin, Protocol):
    """Protects the first waiting job from the jobs behind it. At most one per profile; needs ``retry: on-release``.

    When: before each pop. By: the queue. With: the shapes of waiting jobs. Undo: nothing.
    """

    def never_fits(self, shape: JobShape, just_failed: bool) -> bool:
        """True if waiting cannot help the job, so that it does not count as the first."""
        ...

    def backfill_limit(self, first: JobShape, other: JobShape) -> int:
        """The longest estimated run time (ns) with which a job may be tried ahead of the first; -1 lets none pass."""
        ...

    def popped(self, job: Sortable, ahead_of: JobShape | None) -> None:
        """A job's cycle begins. ``ahead_of`` is the first waiting job, if this one passes it."""
        ...


def request_of(resources: Resources) -> Request:
    """A pod's request, with the one pod slot that it takes at the end."""
    amounts = ((name, resources.get(name)) for name in (*REQUESTED, *sorted(resources.scalars)))
    return (*(each for each in amounts if each[1] > 0), (PODS, 1))


@lru_cache(maxsize=4096)
def _shape(scheduler_name: str, priority: int, specs: tuple[tuple[PodSpec, int], ...], optional: int) -> JobShape:
    counts: dict[Need, int] = {}
    for spec, count in specs:
        rules = tuple(sorted((spec.node_selector or {}).items())), spec.node_affinity, spec.tolerations
        one = Need(request_of(spec.requests.requested), 1, rules, spec)
        counts[one] = counts.get(one, 0) + count
    needs = [evolve(one, count=count - optional) for one, count in counts.items() if count > optional]
    if not optional:
        # A large pod also uses up space for smaller ones: pods of 8 and 4 GPUs need space for three pods of 4.
        for one, count in counts.items():
            total = sum(n * _multiple(other, one) for other, n in counts.items() if other.node_rules == one.node_rules)
            if total > count:
                needs.append(evolve(one, request=one.request[:-1], count=total))
    return JobShape(scheduler_name, priority, tuple(needs))


def _multiple(large: Need, small: Need) -> int:
    amounts = dict(large.request)
    return min((amounts.get(name, 0) // amount for name, amount in small.request[:-1]), default=0)
