"""Since when each workload has been active without a break, like a Job's ``status.startTime``."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.host.jobs.owners import owner_chain
from gangsched_framework.objects import Pod


class StartTimes:
    """``Deadlines`` enters the workloads. Whoever suspends, resumes or restarts one says so here."""

    def __init__(self) -> None:
        self.times: dict[str, int | None] = {}
        """By ``Kind/namespace/name``. None means that the workload is suspended."""
        self.changed: dict[str, None] = {}
        """The workloads whose deadlines must be worked out again."""

    def suspend(self, key: str, pods: Iterable[Pod]) -> None:
        for each in self._with_children(key, pods):
            self._set(each, None)

    def resume(self, key: str, pods: Iterable[Pod], now: int) -> None:
        for each in self._with_children(key, pods):
            if self.times[each] is None:
                self._set(each, now)

    def restart(self, key: str, pods: Iterable[Pod], now: int, *, children_only: bool) -> None:
        """Note that the workload creates these pods again, and with them the Jobs that own them."""
        for each in self._with_children(key, pods):
            if each != key or not children_only:
                self._set(each, now)
            self.changed[key] = None

    def _set(self, key: str, time: int | None) -> None:
        self.times[key], self.changed[key] = time, None

    def _with_children(self, key: str, pods: Iterable[Pod]) -> list[str]:
        """Return the workload and those that stand between it and ``pods``, as far as they are entered."""
        keys = [key]
        for chain in map(owner_chain, {pod.owner: pod for pod in pods}.values()) if self.times else ():
            keys += chain[chain.index(key) :] if key in chain else ()
        return [each for each in dict.fromkeys(keys) if each in self.times]
