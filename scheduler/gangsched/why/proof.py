"""Proves a remedy: applies it to a fork, runs the scheduler and looks whether the job has started."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import TypeVar

from gangsched.engine.inspection import Inspector
from gangsched.why.jobs import Goal
from gangsched.why.model import Change, Remedy, Simulator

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
    if change is not None:
        change.apply(fork)
    fork.run()
    return fork


class Prover:
    """Trials start from ``engine`` as the user gave it, so they show what changing the input would do."""

    def __init__(self, engine: Simulator, after_run: Simulator, goal: Goal) -> None:
        self.engine, self.goal, self.trials = engine, goal, 0
        own = {pod.key for pod in goal.pending}
        self.alone = after_run.evicted == engine.evicted and all(
            pod.node_name or key in own for key, pod in Inspector(engine.core).pods.items()
        )
        """Nothing else was pending, so the run only wrote statuses. Trials start after it and need not repeat that."""
        self._start = after_run if self.alone else engine
        self.first_tried: Remedy | None = None
        self.small = len(Inspector(engine.core).nodes) + len(Inspector(engine.core).pods) <= SMALL_CLUSTER

    @property
    def exhausted(self) -> bool:
        return self.trials >= MAX_TRIALS * (5 if self.small else 1)

    def works(self, remedy: Remedy, start: Simulator | None = None) -> bool:
        self.trials += 1
        self.first_tried = self.first_tried or remedy
        return self.goal.is_met(settled(start or self._start, remedy.change).core)

    def proved(self, remedy: Remedy) -> Remedy | None:
        return remedy if self.works(remedy) else None

    def smallest(self, make: Callable[[int], Remedy], guess: int, most: int) -> Remedy | None:
        """The remedy of the smallest size from 1 to ``most`` that works."""
        works = cache(lambda size: self.works(make(size)))
        size = first_true(works, guess, most)
        if size is not None and self.small:
            # More is not always better: two new nodes may go to a larger job that one would not have started.
            size = next(filter(works, range(1, min(size, _SCANNED))), size)
        return None if size is None else make(size)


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
