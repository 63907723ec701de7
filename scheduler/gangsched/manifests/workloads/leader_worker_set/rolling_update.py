"""The rolling update of LeaderWorkerSet 0.10, which replaces whole groups from the highest index down."""

from __future__ import annotations

from collections.abc import Container
from itertools import takewhile

from gangsched.manifests.workloads.rollout import Limits, Rollout, RolloutRule, RolloutStep
from gangsched_framework.objects import Pod

GROUP_INDEX = "leaderworkerset.sigs.k8s.io/group-index"


class LeaderWorkerSetRollout(RolloutRule):
    """Replaces whole groups, from the highest index down to ``partition``.

    The surge is extra groups above ``replicas``, which go at the end.
    """

    settings_path = ("rolloutStrategy", "rollingUpdateConfiguration")
    revision_label = "leaderworkerset.sigs.k8s.io/template-revision-hash"

    def replica_of(self, pod: Pod) -> str:
        return pod.labels.get(GROUP_INDEX) or pod.name

    def extra_replicas(self, limits: Limits, unfinished: int) -> int:
        """Upstream: ``calculateRollingUpdateReplicas``."""
        return limits.surge if unfinished > limits.surge else max(unfinished - limits.unavailable, 0)

    def next_step(self, rollout: Rollout, lost: Container[int]) -> RolloutStep:
        if surplus := self._surplus(rollout):
            return RolloutStep(deleted=surplus)
        partition = max(_moving_partition(rollout), rollout.limits.partition)
        due = sorted(takewhile(lambda ordinal: ordinal >= partition, reversed(rollout.old)))
        return RolloutStep(deleted=due, created=due)

    def _surplus(self, rollout: Rollout) -> range:
        """The extra groups that are no longer needed."""
        limits = rollout.limits
        if len(rollout.old) > limits.surge:  # all are needed, and counting at each step would be quadratic
            return range(0)
        unfinished = sum(ordinal < limits.replicas for ordinal in rollout.waiting.union(rollout.old))
        return range(limits.replicas + self.extra_replicas(limits, unfinished), len(rollout.made))


def _moving_partition(rollout: Rollout) -> int:
    """The lowest group that may have the new template by now. Upstream: ``rollingUpdatePartition``.

    It moves only below an unbroken run of ready new groups at the top, so a waiting surge stalls the rollout even if
    ``maxUnavailable`` is 1.
    """
    limits, waiting = rollout.limits, rollout.waiting
    highest_old = next(reversed(rollout.old), -1)
    highest_unfinished = max(highest_old, max(waiting, default=-1))
    extra = len(rollout.made) - limits.replicas
    floor = max(highest_unfinished + 1 - limits.unavailable - extra, 0)
    partition = floor + sum(ordinal < floor for ordinal in waiting)  # those use up maxUnavailable too
    # Replacing a group that waits already, or passing a new one, makes no more groups unavailable.
    for ordinal in range(min(partition, len(rollout.made) - 1), floor - 1, -1):
        if ordinal in rollout.old and ordinal not in waiting:
            break
        partition = ordinal
    return partition
