"""Under ``retry: on-release``, treats the expiry of a plugin's refusal as a release.

That queue has no periodic retry, so a job that waits for the end of a PreemptionToleration would never be tried again.
"""

from __future__ import annotations

from gangsched.engine.kube.expiry import next_expiry
from gangsched.engine.model.report import CycleReport
from gangsched.engine.scheduler import Scheduler
from gangsched.host.controller import Controller
from gangsched.host.time.timers import Timers
from gangsched_framework.objects import ClusterObject, Pod
from gangsched_framework.saved_state import State


class ExpiringRefusals(Controller):
    """Keeps a timer for each refused pod, by its key."""

    name = "expiring_refusals"

    def __init__(self, core: Scheduler) -> None:
        self._core, self._timers = core, Timers()

    @staticmethod
    def is_needed(core: Scheduler) -> bool:
        plugins = (plugin for framework in core.frameworks.values() for plugin in framework.plugins.values())
        return core.queue.waiting.backlog is not None and any(hasattr(each, "refusal_expires") for each in plugins)

    def cycle_ended(self, report: CycleReport) -> None:
        core = self._core
        refused = [pod for pod in map(core.pod, report.pods) if pod is not None and not pod.node_name]
        time = next_expiry(core.frameworks, refused, core.now) if refused else None
        for key in report.pods:
            self._timers.cancel(key)
        if time is not None:
            for pod in refused:
                self._timers.set(pod.key, time)

    def deleted(self, obj: ClusterObject) -> None:
        if isinstance(obj, Pod):
            self._timers.cancel(obj.key)

    def lost(self, pod: Pod) -> None:
        self._timers.cancel(pod.key)

    unneeded = lost

    def next_due(self) -> int | None:
        return self._timers.next_due()

    def reconcile(self) -> None:
        expired = list(iter(lambda: self._timers.take_due(self._core.now), None))
        if expired and (backlog := self._core.queue.waiting.backlog) is not None:
            backlog.release()

    def export_state(self) -> State:
        return {"timers": self._timers.times.copy()}

    def restore_state(self, state: State | None) -> None:
        if state is not None:
            self._timers = Timers(state["timers"])
