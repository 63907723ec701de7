"""Runs kube-scheduler's default filters on a copy of a simulated cluster, for the rules that need other pods."""

from __future__ import annotations

from collections.abc import Callable

from gangsched.config import FeatureGates, default_config
from gangsched.engine.cluster.world import World
from gangsched.engine.scheduler import Scheduler
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Node, Pod, PodSpec


def needs_filters(spec: PodSpec) -> bool:
    """Whether the pod's place depends on more than a node's labels, taints, ports and free resources."""
    return bool(
        spec.has_claims
        or spec.pod_affinity.required
        or spec.pod_anti_affinity.required
        or any(each.when_unsatisfiable == "DoNotSchedule" for each in spec.topology_spread_constraints)
    )


class Filters:
    """A core of its own, because cluster-autoscaler knows neither the scheduler's configuration nor its plugins."""

    def __init__(self, world: World) -> None:
        self._core = Scheduler.from_config(default_config(FeatureGates.BASE))
        self._core.world.namespaces.update(world.namespaces)
        self._core.world.store.restore_state(world.store.export_state())
        self._framework = next(iter(self._core.frameworks.values()))

    def add(self, obj: Node | Pod) -> None:
        """Add a node, or a pod that names its node."""
        self._core.add(obj)

    def delete(self, obj: Node | Pod) -> None:
        self._core.delete(obj)

    def verdicts(self, pod: Pod) -> Callable[[str], bool]:
        """A function that says whether the node of a name accepts the pod. It is valid until the next change."""
        snapshot, state = self._core.snapshot, CycleState()
        snapshot.refresh()
        outcome = self._framework.run_pre_filter(state, pod, snapshot.all_nodes)

        def accepts(name: str) -> bool:
            node = snapshot.node(name)
            if node is None or outcome.status is not None or not (outcome.names is None or name in outcome.names):
                return False
            return self._framework.run_filter(state, pod, node) is None

        return accepts
