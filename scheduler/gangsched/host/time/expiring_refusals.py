"""Retries the waiting jobs when a plugin's refusal expires.

Under ``retry: on-release``, the expiry counts as a release. That queue has no periodic retry, so a job that waits for
the end of a PreemptionToleration would never be tried again.

Under backoff, a job waits for its next retry, as upstream's do. Only Reclaim with ``minRuntime`` ends that wait early,
because a pod without a group would otherwise reclaim up to five and a half minutes late.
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
        if core.queue.waiting.backlog is None:
            plugins: list[object] = [framework.reclaim for framework in core.frameworks.values()]
        else:
            plugins = [plugin for framework in core.frameworks.values() for plugin in framework.plugins.values()]
        return any(hasattr(each, "refusal_expires") for each in plugins)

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
        core = self._core
        if not (expired := list(iter(lambda: self._timers.take_due(core.now), None))):
            return
        if (backlog := core.queue.waiting.backlog) is not None:
            backlog.release()
        else:
            core.activate([pod for pod in map(core.pod, expired) if pod is not None and not pod.node_name])

    def export_state(self) -> State:
        return {"timers": self._timers.times.copy()}

    def restore_state(self, state: State | None) -> None:
        if state is not None:
            self._timers = Timers(state["timers"])
