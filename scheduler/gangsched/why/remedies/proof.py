"""Proves a remedy: applies it to a fork, runs the scheduler and looks whether the job has started."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from functools import cache
from typing import TypeVar

from attrs import evolve

from gangsched.host.owners import belongs_to_node
from gangsched.why.model import Change, Remedy, Simulator
from gangsched.why.remedies.rewriting import as_written
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Goal, role_of
from gangsched.why.state.nodes import requests_of
from gangsched_framework.objects import Pod

S = TypeVar("S", bound=Simulator)

MAX_TRIALS = 40
"""No further kind of remedy is begun after so many forks. A small cluster gets five times as many."""
SMALL_CLUSTER = 300
"""Up to so many nodes and pods together, a trial takes milliseconds."""
_SCANNED = 16


def settled(engine: S, change: Change | None = None) -> S:
    """A fork with the change, on which the scheduler has done all it can."""
    fork = engine.fork()
    fork.core.tracer.on = False
    fork.lifecycle.clock.switch_off()  # the question is about now, so no job ends
    if change is not None:
        change.apply(fork)
    fork.run()
    return fork


class Prover:
    """Trials start from the cluster as the user has ``given`` it, so they show what changing the input would do."""

    def __init__(self, given: Cluster, after_run: Simulator, goal: Goal) -> None:
        self.given, self.engine, self.goal, self.trials = given, given.engine, goal, 0
        own = {pod.key for pod in goal.pending}
        self.alone = after_run.evicted == self.engine.evicted and all(
            pod.node_name or key in own for key, pod in given.pods.items()
        )
        """Nothing else was pending, so the run only wrote statuses. Trials start after it and need not repeat that."""
        self.small = len(given.view.nodes) + len(given.pods) <= SMALL_CLUSTER
        self._start = after_run if self.alone and not self.small else self.engine
        self._evicted_anyway = after_run.evicted
        self._failed_anyway = after_run.lifecycle.victims.failed
        self._loop_anyway = after_run.lifecycle.loops.current
        self._bound_anyway = [given.pods[key] for key in after_run.bindings if key not in self.engine.bindings]
        self.failed: dict[str, Remedy] = {}
        """The first candidate of each kind that did not start the job. A pair begins with one of them."""

    @property
    def exhausted(self) -> bool:
        return self.trials >= MAX_TRIALS * (5 if self.small else 1)

    def proved(self, remedy: Remedy, start: Simulator | None = None) -> Remedy | None:
        """The remedy as the user would make it, with its evictions; None if it does not start the job."""
        found, usable = self._trial(remedy, start)
        return found if usable else None

    def smallest(self, make: Callable[[int], Remedy], guess: int, most: int) -> Remedy | None:
        """The remedy of the smallest size from 1 to ``most`` that works."""
        trial = cache(lambda size: self._trial(make(size)))
        size = first_true(lambda size: trial(size)[0] is not None, guess, most)
        if size is not None and self.small:
            # More is not always better: two new nodes may go to a larger job that one would not have started.
            size = next((less for less in range(1, min(size, _SCANNED)) if trial(less)[1]), size)
        return trial(size)[0] if size is not None and trial(size)[1] else None

    def _trial(self, remedy: Remedy, start: Simulator | None = None) -> tuple[Remedy | None, bool]:
        """The remedy if the job reaches its minimum, and whether the job and the cluster can then do their work."""
        change = remedy.change if remedy.steps else as_written(self.given, remedy.change)
        if change is None:
            return None, False
        self.trials += 1
        remedy, fork = evolve(remedy, change=change), settled(start or self._start, change)
        if not self.goal.is_met(fork.lifecycle.jobs) or self._starts_loop(fork):
            self.failed.setdefault(remedy.kind, remedy)
            return None, False
        shrinks = any(step.kind == "lower-minimum" for step in (remedy, *remedy.steps))
        victims = self._victims(fork)
        evicted = filter(None, map(self.given.pods.get, victims))
        harms_cluster = any(belongs_to_node(pod) or pod.namespace == "kube-system" for pod in evicted)
        fails = tuple(sorted(fork.lifecycle.victims.failed.keys() - self._failed_anyway.keys()))
        remedy = evolve(remedy, evicts=victims, fails=fails, displaces=self._displaced(fork))
        return remedy, not harms_cluster and (not shrinks or self._every_role_runs(fork))

    def _starts_loop(self, fork: Simulator) -> bool:
        """A loop between other jobs that runs without the change too is no fault of the remedy."""
        loop = fork.lifecycle.loops.current
        if loop is None:
            return False
        is_new = self._loop_anyway is None or not set(loop.jobs) <= set(self._loop_anyway.jobs)
        return is_new or self.goal.job.is_in(loop)

    def _victims(self, fork: Simulator) -> tuple[str, ...]:
        """Those that are evicted only with the change, or for this job."""
        own = {self.goal.job.root, *(pod.entity_key for pod in self.goal.job.pods)}
        new = ((key, by) for key, by in fork.evicted.items() if key not in self.engine.evicted)
        return tuple(sorted(key for key, by in new if by in own or key not in self._evicted_anyway))

    def _displaced(self, fork: Simulator) -> tuple[str, ...]:
        """The other jobs with a pod that is bound without the change, and waits with it."""
        find = fork.api_server.admission.pod
        waiting = (pod for pod in self._bound_anyway if (now := find(pod.key)) is not None and not now.node_name)
        return tuple(sorted({self.given.jobs.of_pod(pod).name for pod in waiting} - {self.goal.job.name}))

    def _every_role_runs(self, fork: Simulator) -> bool:
        """Pods that name no role differ in it if their workloads, requests or images differ."""

        def role(pod: Pod) -> Hashable:
            images = (each.image for each in pod.spec.containers)
            return role_of(pod) or (pod.workload, *requests_of(pod.spec).items(), *images)

        pods = self.goal.job.pods
        bound = (pod for pod in pods if (now := fork.core.pod(pod.key)) is not None and now.node_name)
        return set(map(role, bound)) == set(map(role, pods))


def first_true(test: Callable[[int], bool], guess: int, most: int) -> int | None:
    """A number from 1 to ``most`` that passes while the one before it fails. None if ``guess`` and ``most`` both fail.

    The steps double away from the guess, so a right guess costs two tests.
    """
    if most < 1:
        return None
    guess = max(1, min(guess, most))
    downwards = test(guess)
    if not downwards and (guess == most or not test(most)):
        return None
    low, high, step = (0, guess, 1) if downwards else (guess, most, 1)
    while high - low > 1:
        middle = (low + high) // 2
        probe = max(high - step, middle) if downwards else min(low + step, middle)
        low, high = (low, probe) if test(probe) else (probe, high)
        step *= 2
    return high
