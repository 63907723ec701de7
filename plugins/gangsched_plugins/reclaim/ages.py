"""How long each job has run, for the arguments ``minRuntime`` and ``spareAfter``."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Mapping
from typing import Any

from gangsched_framework.durations import go_duration, parse_duration
from gangsched_framework.errors import ConfigurationError
from gangsched_framework.handle import Handle
from gangsched_framework.job_rules import count_with_tasks, has_minimum
from gangsched_framework.objects import POD, EntityKey, Group, Pod
from gangsched_framework.preemption.units import started
from gangsched_framework.saved_state import State

AGES = ("minRuntime", "spareAfter")


def age_problems(args: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the name of each argument that has an invalid value, with the reason."""
    ages = {}
    for name in (each for each in AGES if args.get(each) is not None):
        try:
            ages[name] = parse_duration(str(args[name]))
        except ValueError:
            yield name, "the value is not a duration such as 30m or 8h"
    if len(ages) == 2 and ages["minRuntime"] >= ages["spareAfter"]:
        yield "minRuntime", f"it must be shorter than spareAfter ({args['spareAfter']}), or no job could ever be broken"


class Ages:
    """Knows which jobs are too young or too old to be broken. A job's age counts from when it last reached its minimum.

    The running pods alone do not tell that time, because an elastic job may have lost its first pods since. So
    ``Holdings``, which follows the pods, passes each job that has changed to ``update``.
    """

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        for name, reason in age_problems(args):
            raise ConfigurationError(f"plugin Reclaim: found {name}={args[name]}, but {reason}")
        ages = {name: parse_duration(str(args[name])) for name in AGES if args.get(name) is not None}
        self.min_runtime, self._spare_after = ages.get("minRuntime", 0), ages.get("spareAfter")
        self._is_on = bool(self.min_runtime) or self._spare_after is not None
        self._handle = handle
        self._since: dict[EntityKey, int] = {}
        """When each running job last reached its minimum."""
        self._newest: dict[EntityKey, int] = {}
        """The start of the newest pod of each job that had its minimum at its last ``update``."""
        self._old: tuple[int, frozenset[EntityKey]] | None = None

    def export_state(self) -> State:
        return {job: (since, self._newest.get(job)) for job, since in self._since.items()}

    def restore_state(self, state: State) -> None:
        if self._is_on:
            self._since |= {EntityKey(job): since for job, (since, _) in state.items()}
            self._newest |= {EntityKey(job): newest for job, (_, newest) in state.items() if newest is not None}

    # --- questions ----------------------------------------------------------------------------------------------------

    def protection(self, job: EntityKey) -> str:
        """Return why its age keeps the job from being broken, or "" if it does not."""
        if job not in self._since:  # a pod becomes a job when its group is deleted
            self.update(job)
        now = self._handle.clock.time
        age = now - self._since.get(job, now)
        if age < self.min_runtime:
            return f"has not yet run for minRuntime ({go_duration(self.min_runtime)})"
        if self._spare_after is not None and age >= self._spare_after:
            return f"has already run for spareAfter ({go_duration(self._spare_after)})"
        return ""

    def old_jobs(self) -> frozenset[EntityKey]:
        """Return the jobs that have run for ``spareAfter``."""
        if self._spare_after is None:
            return frozenset()
        latest = self._handle.clock.time - self._spare_after
        if self._old is None or self._old[0] != latest:
            self._old = latest, frozenset(job for job, since in self._since.items() if since <= latest)
        return self._old[1]

    def coming_of_age(self, after: int) -> dict[EntityKey, int]:
        """Return the jobs that reach ``minRuntime`` later than ``after``, each with that time."""
        return {job: time for job, since in self._since.items() if (time := since + self.min_runtime) > after}

    # --- following the jobs -------------------------------------------------------------------------------------------

    def update(self, job: EntityKey) -> None:
        """Read a job whose pods or groups have changed. Without either argument, no age is needed."""
        if not self._is_on:
            return
        pods, newest_before, now = self._bound_pods(job), self._newest.pop(job, None), self._handle.clock.time
        self._old = None
        if not pods:
            self._since.pop(job, None)
            return
        starts = sorted({started(pod) for members in pods.values() for pod in members})
        first = bisect_left(starts, True, key=lambda start: self._had_minimum(job, pods, start))
        if first == len(starts):  # it waits for its minimum, or is finishing and so keeps its age
            self._since.setdefault(job, min(starts[-1], now))
            return
        self._newest[job] = starts[-1]
        if newest_before is None or starts[first] > newest_before:  # the pods that it had then are no longer enough
            self._since[job] = min(starts[first], now)

    def _bound_pods(self, job: EntityKey) -> dict[EntityKey, list[Pod]]:
        """Return the job's pods by leaf, if they have a node and are not terminating. An assumed pod has none yet."""
        forest = self._handle.forest
        if job.kind == POD:
            members = {job: list(filter(None, [self._handle.lister(Pod).get(job.full_name)]))}
        else:
            members = {leaf: list(forest.pods(leaf).values()) for leaf in forest.leaves_below(job)}
        bound = {leaf: [pod for pod in pods if pod.node_name and not pod.deleting] for leaf, pods in members.items()}
        return {leaf: pods for leaf, pods in bound.items() if pods}

    def _had_minimum(self, job: EntityKey, pods: Mapping[EntityKey, list[Pod]], time: int) -> bool:
        """Whether those of the pods that had started by this time are enough for the job's minimum."""

        def count(leaf: Group) -> int:
            return count_with_tasks(leaf, [pod for pod in pods.get(leaf.key, ()) if started(pod) <= time])

        root = self._handle.forest.group(job)
        return root is None or has_minimum(root, self._handle.forest.child_groups, count)
