"""A benchmark case: its size, its workload, and how to make a trial of it. ``cases`` lists them all."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve, field, frozen

from gangsched.api import Engine, plugin_registry
from gangsched.bench.outcome import Trial
from gangsched.bench.phases import trial_of_workload
from gangsched.bench.plugin_times import PluginTimer
from gangsched.bench.scheduling import SchedulingTrial
from gangsched.bench.sizes import Sizes
from gangsched.bench.tiers import document_of
from gangsched.bench.workload import Workload


@frozen
class Case:
    """``build`` makes the workload for a given size. With ``patient``, the virtual clock advances through backoffs."""

    family: str
    about: str
    sizes: Sizes
    build: Callable[[Sizes], Workload] = field(repr=False)
    patient: bool = False
    plugins: tuple[str, ...] = ()
    alias: str = ""
    """The scheduler_perf name by which the case was asked for."""

    @property
    def name(self) -> str:
        """``Family/5000Nodes_10000Pods``."""
        return self.alias or f"{self.family}/{self.sizes}"

    def sized(self, sizes: Sizes) -> Case:
        return evolve(self, sizes=sizes, alias="")

    def on(self, nodes: int) -> Case:
        """The same pods on another number of nodes."""
        return self.sized(evolve(self.sizes, nodes=nodes))

    def scaled(self, share: float) -> Case:
        """``share`` of the nodes and of the pods."""
        return self.sized(self.sizes.scaled(share))

    def trial(self, *, oracle: bool = False, timer: PluginTimer | None = None) -> Trial:
        """A run that is ready to be timed. With ``oracle``, all accelerators are off."""
        workload = self.build(self.sizes)
        if not (self.plugins and plugin_registry(self.plugins).controller_plugins):
            return SchedulingTrial(workload, patient=self.patient, oracle=oracle, plugins=self.plugins, timer=timer)
        # A SchedulingTrial drives the bare scheduler, which has no controllers.
        new_engine = Engine if timer is None else timer.engine
        config = document_of(workload.tiers, workload.post_filters) if workload.tiers else None
        engine = new_engine(config, retry=workload.retry, plugins=self.plugins, accelerators=not oracle)
        return trial_of_workload(engine, workload, timer, "retried" if self.patient else "created")
