"""The pods that wait at Permit, with their timers and verdicts. Upstream: waiting_pods_map.go.

Such a pod stays assumed on its node. Upstream blocks a goroutine for it. Here ``allow`` and ``reject`` only note a
verdict, and ``kube/permit_cycle.py`` acts on it before the next pod is popped.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from heapq import heappop, heappush
from itertools import count

from attrs import define

from gangsched.engine.model.results import PodOutcome
from gangsched_framework.durations import SECOND, go_duration
from gangsched_framework.objects import Pod
from gangsched_framework.status import SUCCESS, Status, error, unschedulable

MAX_TIMEOUT = 15 * 60 * SECOND
"""Upstream cuts a longer timeout to this one."""

REMOVED = unschedulable("removed")
PREEMPTED = error("waiting on permit for pod: preempted")
NODE_DELETED = unschedulable("the node was deleted while the pod waited at Permit")


@define(eq=False)
class WaitingPod:
    """Implements ``gangsched_framework.handle.WaitingPod``.

    ``timeouts`` holds the plugins that have not allowed the pod yet, each with its timeout in nanoseconds.
    """

    _all: WaitingPods
    outcome: PodOutcome
    since: int
    timeouts: dict[str, int]
    verdict: Status | None = None

    @property
    def pod(self) -> Pod:
        return self.outcome.info.pod

    @property
    def node_name(self) -> str:
        return self.outcome.node

    def allow(self, plugin_name: str) -> None:
        if self.verdict is None and not self._all.is_dry_run() and plugin_name in self.timeouts:
            del self.timeouts[plugin_name]
            if not self.timeouts:
                self._all.decide(self, SUCCESS)

    def reject(self, plugin_name: str, message: str) -> None:
        if not self._all.is_dry_run():
            self._all.decide(self, unschedulable(str(message), plugin=str(plugin_name)))

    def description(self) -> str:
        """Return a sentence without its subject that says where the pod waits, and for which plugins."""
        plugins = " and ".join(f"{name} (timeout {go_duration(timeout)})" for name, timeout in self.timeouts.items())
        return f"waits at Permit on node {self.node_name}{f' for the plugin {plugins}' if plugins else ''}"


class WaitingPods:
    """The waiting pods, in the order in which they began to wait. A pod with a verdict stays until ``remove``.

    ``is_dry_run`` says whether a cycle is only rehearsed. A plugin's verdicts are ignored then, because ``explain``
    calls Unreserve and PostFilter, and must change nothing.
    """

    def __init__(self, is_dry_run: Callable[[], bool]) -> None:
        self.is_dry_run = is_dry_run
        self.by_uid: dict[str, WaitingPod] = {}
        self.decided: dict[str, WaitingPod] = {}
        """The pods that have a verdict, by UID and in the order of their verdicts."""
        self.refusal = ""
        """If the host cannot let a pod wait, the reason. A Wait is then an Error."""
        self._timers: list[tuple[int, int, WaitingPod, str]] = []
        self._timer_numbers = count()

    def __iter__(self) -> Iterator[WaitingPod]:
        return iter(tuple(self.by_uid.values()))

    def __len__(self) -> int:
        return len(self.by_uid)

    def add(self, outcome: PodOutcome, since: int, timeouts: Mapping[str, int]) -> WaitingPod:
        """Let an assumed pod wait from the time ``since``, with one timer for each plugin."""
        capped = {plugin: min(timeout, MAX_TIMEOUT) for plugin, timeout in timeouts.items()}
        waiting = self.by_uid[outcome.info.pod.uid] = WaitingPod(self, outcome, since, capped)
        for plugin, timeout in capped.items():
            heappush(self._timers, (since + timeout, next(self._timer_numbers), waiting, plugin))
        return waiting

    def remove(self, waiting: WaitingPod) -> None:
        """Drop a pod whose verdict is being carried out."""
        del self.by_uid[waiting.pod.uid], self.decided[waiting.pod.uid]

    def decide(self, waiting: WaitingPod, verdict: Status) -> None:
        """Note the verdict, unless the pod has one already."""
        if waiting.verdict is None:
            waiting.verdict = verdict
            self.decided[waiting.pod.uid] = waiting

    def interrupt(self, uid: str, verdict: Status) -> bool:
        """End a pod's wait for a reason of the scheduler's own. Returns False if the pod does not wait.

        This replaces an ``allow`` that is not carried out yet, because the pod must not be bound any more.
        """
        waiting = self.by_uid.get(uid)
        if waiting is None:
            return False
        if waiting.verdict is SUCCESS:
            waiting.verdict = verdict
        self.decide(waiting, verdict)
        return True

    def next_timeout(self) -> int | None:
        """Return the time at which the next timer runs out, or None."""
        timers = self._timers
        while timers:
            deadline, _, waiting, plugin = timers[0]
            if waiting.verdict is None and plugin in waiting.timeouts:
                return deadline
            heappop(timers)
        return None

    def time_out(self, now: int) -> None:
        """Reject each pod whose timer has run out, in the name of that timer's plugin."""
        while (deadline := self.next_timeout()) is not None and deadline <= now:
            _, _, waiting, plugin = heappop(self._timers)
            waited = go_duration(waiting.timeouts[plugin])
            message = f"rejected due to timeout after waiting {waited} at plugin {plugin}"
            self.decide(waiting, unschedulable(message, plugin=plugin))
