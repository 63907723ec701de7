"""Warns that ties by node name hide a part of the loss that ``--slowdown`` is meant to show."""

from __future__ import annotations

from collections.abc import Collection

from gangsched.api import Engine
from gangsched.engine.model.decisions import Bind
from gangsched.engine.model.report import CycleReport
from gangsched.host.observer import Observer
from gangsched.manifests.kueue.topology import MODE_KEYS, SLICE_LEVEL
from gangsched.notes import Tell, as_warning
from gangsched_framework.objects import EntityKey, Pod

HOW_TO_SHUFFLE = (
    "shuffle the nodes with --seed 1 --resample chance (in compare, use that instead of --seeds, whose table shows the "
    "unshuffled run)"
)
_WARNING = (
    "--slowdown: ties between nodes go by name, which keeps jobs without a topology constraint closer together than "
    f"a real scheduler does, so the loss may be far too low; {HOW_TO_SHUFFLE}"
)


class NameTies(Observer):
    """Warns once, when a job that the ``labels`` could slow gets a second node without asking for near nodes."""

    def __init__(self, engine: Engine, labels: Collection[str], tell: Tell) -> None:
        self._world, self._progress = engine.core.world, engine.api_server.progress
        self._labels, self._tell = labels, tell
        self._has_warned = False

    def cycle_ended(self, report: CycleReport) -> None:
        if self._has_warned:
            return
        bound = (self._world.pods.get(each.pod) for each in report.decisions if isinstance(each, Bind))
        pod_of_group = {pod.group_key: pod for pod in bound if pod is not None and pod.group_key is not None}
        for group, pod in pod_of_group.items():
            if not self._has_constraint(pod, group) and self._spans_nodes(pod) and self._has_choice_of_domains(pod):
                self._has_warned = True
                self._tell(as_warning(_WARNING))
                return

    def _has_constraint(self, pod: Pod, group: EntityKey) -> bool:
        asks_kueue = any(key in pod.annotations for key in (*MODE_KEYS.values(), SLICE_LEVEL))
        of_groups = any(each.topology_key or each.network_topology for each in self._world.forest.chain(group))
        return asks_kueue or of_groups or bool(pod.spec.pod_affinity.required)

    def _spans_nodes(self, pod: Pod) -> bool:
        work = self._progress.work_of(pod.key)
        running = () if work is None else map(self._world.pods.get, work.running)
        return any(other is not None and other.node_name != pod.node_name for other in running)

    def _has_choice_of_domains(self, pod: Pod) -> bool:
        """Whether the nodes differ in a label that the pod does not select, and some of them share a value."""
        nodes = self._world.nodes.values()
        labels = (label for label in self._labels if label not in (pod.spec.node_selector or ()))
        return any(1 < len({node.labels.get(label) for node in nodes}) < len(nodes) for label in labels)
