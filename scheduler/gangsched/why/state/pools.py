"""The simulated pools of a cluster, as the diagnosis reads them."""

from __future__ import annotations

from functools import cached_property

from gangsched.host.pools.controller import Autoscaler
from gangsched.host.pools.deadlocks import Deadlock, deadlocks, pools_for
from gangsched.host.pools.simulation import LOWEST_PRIORITY, Simulation
from gangsched.host.requests import Requests
from gangsched_framework.objects import Pod, Pool


class Pools:
    """Valid until the engine changes."""

    def __init__(self, autoscaler: Autoscaler, api: Requests) -> None:
        self._autoscaler, self._api = autoscaler, api

    @cached_property
    def _simulation(self) -> Simulation:
        return self._autoscaler.simulate()[0]

    @cached_property
    def _deadlocks(self) -> dict[str, Deadlock]:
        return {job: each for each in deadlocks(self._autoscaler, self._api) for job in each.jobs}

    def deadlock_of(self, pod: Pod) -> Deadlock | None:
        return self._deadlocks.get(self._api.jobs.name_of(pod))

    def pool_for(self, pod: Pod) -> Pool | None:
        """A pool whose new nodes would take the pod."""
        return next(pools_for(self._autoscaler, self._simulation, pod), None)

    def sees(self, pod: Pod) -> bool:
        return pod.priority >= LOWEST_PRIORITY and self._autoscaler.waiting.is_visible(pod)
