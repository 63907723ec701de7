"""A microbenchmark of the queue: one operation, repeated while ``n`` other entities wait."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve, frozen

from gangsched.api import plugin_registry
from gangsched.bench.outcome import Outcome, Stopwatch
from gangsched.bench.plugin_times import PluginTimer
from gangsched.bench.tiers import profile_of
from gangsched.engine.scheduler import Scheduler

REPEATS = 1000
"""The most operations to time. A smaller queue gets fewer."""

Work = Callable[[], int]
"""The timed part. It returns the number of operations that it did."""


@frozen
class Operation:
    """``prepare`` fills a core's queue with ``n`` entities and returns the timed part.

    ``tiers`` are the sort plugins.
    """

    name: str
    about: str
    prepare: Callable[[Scheduler, int], Work]
    tiers: tuple[str, ...] = ()


@frozen
class QueueCase:
    """One operation at one size."""

    operation: Operation
    n: int

    @property
    def family(self) -> str:
        """``Queue/AddPod``."""
        return f"Queue/{self.operation.name}"

    @property
    def name(self) -> str:
        """``Queue/AddPod/10000``."""
        return f"{self.family}/{self.n}"

    @property
    def about(self) -> str:
        return self.operation.about

    def scaled(self, share: float) -> QueueCase:
        """The case with ``share`` of its waiting entities."""
        return evolve(self, n=max(1, int(self.n * share)))

    def trial(self, *, timer: PluginTimer | None = None) -> QueueTrial:
        """A run, prepared up to the moment the clock starts."""
        return QueueTrial(self, timer)


class QueueTrial:
    """Runs one operation directly on the filled queue of a core with the default plugins."""

    def __init__(self, case: QueueCase, timer: PluginTimer | None) -> None:
        self._timer = timer
        registry = plugin_registry() if timer is None else timer.registry(plugin_registry())
        config = profile_of(case.operation.tiers, registry)
        core = Scheduler(config.profiles, registry, feature_gates=config.gates)
        self._work = case.operation.prepare(core, case.n)

    def run(self, limit: float | None = None) -> Outcome:
        """Time the operation. The figures are per operation, and ``limit`` is ignored."""
        watch = Stopwatch(timer=self._timer)
        with watch.running():
            operations = self._work()
        return Outcome(operations, watch.wall / operations, watch.cpu / operations)
