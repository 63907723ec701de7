"""Suspends and resumes the applied workloads, as the controller of each kind does for ``suspend``.

A suspended workload keeps its pods in the model, and admission holds them. So every view lists the job as waiting, and
a replay follows it as the same work.

The pods stop even if the job is resumed in the same instant. A suspension resets each index's count of failures for
``backoffLimitPerIndex``. If a suspended workload's template is invalid or sets ``nodeName``, no pods are listed until
the job is resumed.
"""

from __future__ import annotations

from attrs import evolve

from gangsched.host.controller import Controller
from gangsched.host.requests import Requests
from gangsched.manifests.reading.context import Context
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Pod, PodGroup
from gangsched_framework.saved_state import State


class Suspensions(Controller):
    """Acts when ``suspend`` changes. Kueue suspends and resumes the jobs of its queues itself."""

    name = "suspensions"

    def __init__(self, api: Requests, context: Context) -> None:
        self._api, self._context, self._suspended = api, context, api.workloads.suspended
        self._applied: dict[str, None] = {}
        self._to_stop: set[str] = set()
        """The workloads that the current request has suspended. Their pods stop even if it resumes them too."""

    def workload_deleted(self, key: str) -> None:
        self._api.admission.wake(key)  # a stored trace may keep its pods
        self._to_stop.discard(key)

    def workload_applied(self, key: str) -> None:
        self._api.admission.wake(key)
        if key not in self._suspended and key in self._api.workloads.applied and self._is_to_be_suspended(key):
            self._suspended[key] = None
            self._to_stop.add(key)
        if key in self._suspended:
            self._applied[key] = None

    def _is_to_be_suspended(self, key: str) -> bool:
        return self._context.holds.is_suspended_by_user(key) and key not in self._api.workloads.ends

    def reconcile(self) -> None:
        while self._applied:
            del self._applied[key := next(iter(self._applied))]
            if key in self._api.workloads.applied:
                self._follow_manifest(key)

    def _follow_manifest(self, key: str) -> None:
        api, is_suspended = self._api, self._is_to_be_suspended(key)
        wanted = api.workloads.applied[key].objects
        if key in self._to_stop:
            self._to_stop.remove(key)
            pods = [obj for obj in api.workloads.existing(wanted) if isinstance(obj, Pod)]
            api.stop([pod for pod in pods if pod.key not in api.admission.held])
        if not is_suspended:
            self._suspended.pop(key, None)
        for obj in wanted:
            for current in api.workloads.existing([obj]):
                if isinstance(obj, Pod | PodGroup) and isinstance(current, Pod | PodGroup):
                    api.put(self._renewed(obj, current, is_suspended=is_suspended))

    def _renewed(self, wanted: Pod | PodGroup, current: Pod | PodGroup, *, is_suspended: bool) -> Pod | PodGroup:
        """The object as its controller would create it now. It keeps its uid, since it stands for the same work.

        The template may have changed, and a resumed job is younger than those that have waited meanwhile.
        """
        created = max(self._api.jobs.core.now // SECOND * SECOND, current.creation_timestamp)
        if isinstance(wanted, Pod):
            return evolve(wanted, uid=current.uid, creation_timestamp=created)
        # Volcano's sessions pass over a group that has no pods, no phase and no minResources.
        minimum = None if is_suspended else wanted.min_resources
        return evolve(
            wanted, uid=current.uid, creation_timestamp=created, phase="", conditions=(), min_resources=minimum
        )

    def restore_state(self, state: State | None) -> None:
        self._suspended.update(dict.fromkeys(filter(self._is_to_be_suspended, self._context.holds.suspended)))
