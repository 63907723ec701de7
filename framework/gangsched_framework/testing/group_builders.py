"""Builders of PodGroups and CompositePodGroups. As in ``builders``, each method returns a new builder.

make_composite_pod_group("root").min_group_count(2).obj()
make_pod_group("train").min_count(3).parent("root").topology("rack").obj()
"""

# No `from __future__ import annotations`: checked_call could not resolve the type parameter Group from text.
from datetime import timedelta
from typing import Any, Literal, Self

from attrs import evolve, frozen

from gangsched_framework.durations import nanoseconds, timedelta_as_text
from gangsched_framework.objects import QUEUE_NAME, CompositePodGroup, Condition, PodGroup, Queue
from gangsched_framework.testing.checked import checked, checked_call
from gangsched_framework.words import ConditionStatus, PreemptionPolicy


@checked_call
def make_pod_group(name: str, namespace: str = "default") -> PodGroupBuilder:
    """Start building a PodGroup. At first it has no parent and the policy ``basic``."""
    return PodGroupBuilder(PodGroup(namespace, name, uid=f"PodGroup|{namespace}/{name}#1"))


@checked_call
def make_composite_pod_group(name: str, namespace: str = "default") -> CompositePodGroupBuilder:
    """Start building a CompositePodGroup. At first it has no parent and the policy ``basic``."""
    group = CompositePodGroup(namespace, name, uid=f"CompositePodGroup|{namespace}/{name}#1")
    return CompositePodGroupBuilder(group)


@checked
@frozen
class _GroupBuilder[Group: (PodGroup, CompositePodGroup)]:
    """The methods that the builders of PodGroups and CompositePodGroups share."""

    _group: Group

    def obj(self) -> Group:
        return evolve(self._group, labels=dict(self._group.labels), annotations=dict(self._group.annotations))

    def _with(self, **changes: Any) -> Self:
        return evolve(self, group=evolve(self._group, **changes))

    def parent(self, parent: str | CompositePodGroup) -> Self:
        """Make the group a child of a CompositePodGroup in the same namespace."""
        return self._with(parent_name=parent if isinstance(parent, str) else parent.name)

    def in_queue(self, queue: str | Queue) -> Self:
        """Put the group and all its pods in a Queue. In a tree, only the root's queue counts."""
        return self.annotation(QUEUE_NAME, queue if isinstance(queue, str) else queue.name)

    def priority(self, priority: int) -> Self:
        return self._with(priority=priority)

    def preemption_policy(self, policy: PreemptionPolicy) -> Self:
        return self._with(preemption_policy=policy)

    def disruption(self, mode: Literal["single", "all"]) -> Self:
        """Set the group's ``disruptionMode``."""
        return self._with(disruption_mode=mode)

    def topology(self, key: str) -> Self:
        """Require that all pods of the group run on nodes with the same value of this label."""
        return self._with(topology_key=key)

    def label(self, key: str, value: str) -> Self:
        return self._with(labels={**self._group.labels, key: value})

    def annotation(self, key: str, value: str | timedelta) -> Self:
        return self._with(annotations={**self._group.annotations, key: timedelta_as_text(value)})

    def created(self, time: int | timedelta) -> Self:
        return self._with(creation_timestamp=nanoseconds(time))

    def uid(self, uid: str) -> Self:
        return self._with(uid=uid)

    def condition(self, kind: str, status: ConditionStatus, reason: str = "") -> Self:
        return self._with(conditions=(*self._group.conditions, Condition(kind, status, reason)))


@checked
@frozen
class PodGroupBuilder(_GroupBuilder[PodGroup]):
    """Builds a PodGroup for a test. Create one with ``make_pod_group``."""

    def min_count(self, pods: int) -> Self:
        """Make the group a gang that needs at least ``pods`` pods."""
        return self._with(minimum=pods)


@checked
@frozen
class CompositePodGroupBuilder(_GroupBuilder[CompositePodGroup]):
    """Builds a CompositePodGroup for a test. Create one with ``make_composite_pod_group``."""

    def min_group_count(self, groups: int) -> Self:
        """Make the group a gang that needs at least ``groups`` of its direct child groups."""
        return self._with(minimum=groups)
