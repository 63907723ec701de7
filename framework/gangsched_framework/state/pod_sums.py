"""The sums over a set of pods that a row of the node table keeps."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping

from attrs import frozen

from gangsched_framework.objects import Pod
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS


@frozen(eq=False)
class PodSums:
    """What some pods add to a row together. ``any_large`` says that one of them has requests that are ``large``."""

    used: Mapping[str, int]
    nonzero_cpu: int
    nonzero_memory: int
    any_large: bool
    priorities: Mapping[int, int]
    with_affinity: Mapping[str, Pod]

    @classmethod
    def of(cls, pods: Collection[Pod]) -> PodSums:
        usages = [pod.usage for pod in pods]
        requests = [usage.requested for usage in usages]
        used = {
            PODS: len(pods),
            CPU: sum([amounts.milli_cpu for amounts in requests]),
            MEMORY: sum([amounts.memory for amounts in requests]),
            EPHEMERAL_STORAGE: sum([amounts.ephemeral_storage for amounts in requests]),
        }
        for amounts in requests:
            if amounts.scalars:
                for resource, amount in amounts.scalars.items():
                    used[resource] = used.get(resource, 0) + amount
        return cls(
            used,
            nonzero_cpu=sum([usage.nonzero_milli_cpu for usage in usages]),
            nonzero_memory=sum([usage.nonzero_memory for usage in usages]),
            any_large=any(usage.large for usage in usages),
            priorities=Counter([pod.priority for pod in pods]),
            with_affinity={pod.key: pod for pod in pods if pod.spec.has_affinity},
        )
