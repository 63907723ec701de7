"""The sums over a set of pods that a row of the node table keeps."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import groupby
from operator import attrgetter

from attrs import frozen

from gangsched_framework.objects import Pod
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS


@frozen(eq=False)
class PodSums:
    """The totals that a set of pods adds to one node's row in the node table, such as their resource requests.

    ``priorities`` counts the pods of each priority. ``any_large`` is True if some pod has ``usage.large`` set, which
    marks unusually large requests.
    """

    used: Mapping[str, int]
    nonzero_cpu: int
    nonzero_memory: int
    any_large: bool
    priorities: Mapping[int, int]
    with_affinity: tuple[Pod, ...]

    @classmethod
    def of(cls, pods: Collection[Pod]) -> PodSums:
        used = {PODS: len(pods), CPU: 0, MEMORY: 0, EPHEMERAL_STORAGE: 0}
        nonzero_cpu = nonzero_memory = 0
        any_large = False
        priorities: dict[int, int] = {}
        for (usage, priority), alike in groupby(pods, attrgetter("usage", "priority")):
            count, amounts = len(list(alike)), usage.requested
            used[CPU] += count * amounts.milli_cpu
            used[MEMORY] += count * amounts.memory
            used[EPHEMERAL_STORAGE] += count * amounts.ephemeral_storage
            for resource, amount in amounts.scalars.items():
                used[resource] = used.get(resource, 0) + count * amount
            nonzero_cpu += count * usage.nonzero_milli_cpu
            nonzero_memory += count * usage.nonzero_memory
            any_large |= usage.large
            priorities[priority] = priorities.get(priority, 0) + count
        with_affinity = tuple([pod for pod in pods if pod.spec.has_affinity])
        return cls(used, nonzero_cpu, nonzero_memory, any_large, priorities, with_affinity)
