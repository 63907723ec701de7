"""Finds the nodes that are unneeded. Upstream: the scale-down planner and the drainability rules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping

import numpy as np
from numpy.typing import NDArray

from gangsched.engine.cluster.world import World
from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.pools.scale_up import is_gpu
from gangsched.host.pools.simulation import Simulation
from gangsched.manifests.reading.own_annotations import ROW
from gangsched.manifests.workloads.built_in import REPLICATED
from gangsched_framework.durations import FOREVER, SECOND
from gangsched_framework.gpus import GPU_MILLI, WHOLE_GPU
from gangsched_framework.objects import Pod
from gangsched_framework.preemption.disruption import selects
from gangsched_framework.resources import CPU, MEMORY

_PREFIX = "cluster-autoscaler.kubernetes.io/"
_SAFE_TO_EVICT, _SAFE_VOLUMES = f"{_PREFIX}safe-to-evict", f"{_PREFIX}safe-to-evict-local-volumes"
_DISABLED = f"{_PREFIX}scale-down-disabled"
_SYSTEM_POD_TIMEOUT = 3600 * SECOND


class Planner:
    """One look's search. ``unneeded`` maps each node that could go to whether it has pods to evict.

    ``recheck_at`` is the first time at which a pod stops keeping its node.
    """

    def __init__(self, simulation: Simulation, world: World, now: int) -> None:
        self._simulation, self._world, self._now = simulation, world, now
        self._gpus = [name for name in world.table.allocatable if is_gpu(name)]
        self._leaving: set[int] = set()
        self._disruptions: Counter[str] = Counter()  # by budget: the evictions that this plan has used
        self.unneeded: dict[str, bool] = {}
        self.recheck_at = FOREVER

    def search(self, may_go: Callable[[str], bool], earlier: Mapping[str, object]) -> None:
        """Try the nodes that ``may_go``: first the empty ones, then those that were unneeded ``earlier``."""
        nodes, age = self._simulation.nodes, {name: at for at, name in enumerate(earlier)}
        rows = [row for row in self._underused_at_start() if may_go(nodes[row].name) and self._is_eligible(row)]
        rows.sort(key=lambda row: (bool(self._to_move(row)), age.get(nodes[row].name, len(age))))
        for row in rows:
            pods = self._to_move(row)
            if self._can_empty(row, pods):
                self.unneeded[nodes[row].name] = bool(pods)

    # --- utilisation --------------------------------------------------------------------------------------------------

    def _underused_at_start(self) -> list[int]:
        """The rows that may be eligible. The pods that were placed since can only add to their load."""
        simulation = self._simulation
        has_gpus, gpus_unused = np.zeros(simulation.existing, np.bool_), np.ones(simulation.existing, np.bool_)
        for name in self._gpus:
            has_gpus |= simulation.allocatable(name) > 0
            gpus_unused &= self._half_free_at_start(name)
        if has_gpus.all():
            return list(gpus_unused.nonzero()[0].tolist())
        others_unused = self._half_free_at_start(CPU) & self._half_free_at_start(MEMORY)
        return list(np.where(has_gpus, gpus_unused, others_unused).nonzero()[0].tolist())

    def _half_free_at_start(self, resource: str) -> NDArray[np.bool_]:
        free = self._simulation.free_at_start(resource)
        return free >= self._simulation.allocatable(resource) - free

    def _is_eligible(self, row: int) -> bool:
        """Whether at most half of the node is requested. On a node with GPUs, only they count."""
        node, free = self._simulation.nodes[row], self._simulation.free
        if node.annotations.get(_DISABLED) == "true":
            return False
        has = node.allocatable
        shared = has.scalars.get(GPU_MILLI) and (has.get(GPU_MILLI) - free(GPU_MILLI)[row]) / WHOLE_GPU
        if gpus := [name for name in self._gpus if has.scalars.get(name)]:
            return all(2 * (free(name)[row] - (shared or 0)) >= has.scalars[name] for name in gpus)
        return all(2 * free(name)[row] >= has.get(name) for name in (CPU, MEMORY))

    # --- moving the pods ----------------------------------------------------------------------------------------------

    def _to_move(self, row: int) -> list[Pod]:
        return [pod for pod in self._simulation.pods_on(row) if not belongs_to_node(pod) and not pod.deleting]

    def _can_empty(self, row: int, pods: list[Pod]) -> bool:
        """Move the pods to other nodes. If that succeeds, they stay there, and the node takes no other's pods."""
        simulation = self._simulation
        free_at = max(map(self._keeps_node_until, pods), default=0)
        if free_at > self._now:
            self.recheck_at = min(self.recheck_at, free_at)
            return False
        mark = simulation.mark()
        self._leaving.add(row)
        for pod in pods:
            simulation.take(pod, row)
        if all(simulation.move(pod, self._leaving) for pod in pods):
            if self._world.disruption_budgets:
                self._disruptions.update(key for pod in pods for key in self._budgets_of(pod))
            return True
        self._leaving.remove(row)
        simulation.revert(mark)
        return False

    def _keeps_node_until(self, pod: Pod) -> int:
        """0 if the pod may be evicted, and FOREVER if it never may."""
        budgets = list(self._budgets_of(pod)) if self._world.disruption_budgets else []
        if any(self._world.disruption_budgets[key].disruptions_allowed <= self._disruptions[key] for key in budgets):
            return FOREVER
        if (safe := pod.annotations.get(_SAFE_TO_EVICT)) in ("true", "false", "on-completion"):
            return 0 if safe == "true" else FOREVER
        is_of_table = ROW in pod.annotations  # a table's job is evicted as a batch Job is
        if not is_of_table and (pod.owner is None or pod.owner[0] not in REPLICATED):
            return FOREVER
        if pod.spec.local_volumes and set(pod.spec.local_volumes) - set(
            pod.annotations.get(_SAFE_VOLUMES, "").split(",")
        ):
            return FOREVER
        return pod.creation_timestamp + _SYSTEM_POD_TIMEOUT if pod.namespace == "kube-system" and not budgets else 0

    def _budgets_of(self, pod: Pod) -> Iterator[str]:
        for key, budget in self._world.disruption_budgets.items():
            if selects(budget, pod):
                yield key
