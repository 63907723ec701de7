"""Knows which base gangs have started: those in which every clique has its ``minAvailable`` pods bound."""

from __future__ import annotations

from collections.abc import Callable, Set

from attrs import Factory, define

from gangsched.manifests.workloads.grove import CLIQUE, GANG
from gangsched.manifests.workloads.grove.failure import clique_minimum
from gangsched_framework.objects import Pod, PodGroup


@define
class _Clique:
    """A clique of the base gang ``gang``, with the keys of its pods and of those that are bound."""

    key: str
    gang: str
    minimum: int = 1
    pods: set[str] = Factory(set)
    bound: set[str] = Factory(set)


class BaseGangs:
    """Gangs and cliques are named ``namespace/name``. ``on_start`` is called with a gang that may just have started."""

    def __init__(self, on_start: Callable[[str], None]) -> None:
        self._on_start = on_start
        self._cliques: dict[str, _Clique] = {}
        self._of_pod: dict[str, _Clique] = {}
        self._of_gang: dict[str, set[str]] = {}
        self._below_minimum: dict[str, set[str]] = {}

    def has_started(self, gang: str) -> bool:
        """Also true if the gang has no pod left, as after its duration. Nothing could start it then."""
        return not self._below_minimum.get(gang)

    def is_running(self, gang: str) -> bool:
        """Whether the gang has pods, and has started."""
        return gang in self._of_gang and self.has_started(gang)

    def broken_by(self, victims: Set[str]) -> set[str]:
        """Return the base gangs in which a clique lacks its minimum without the pods of these keys."""
        cliques = filter(None, map(self._of_pod.get, victims))
        return {clique.gang for clique in cliques if len(clique.bound - victims) < clique.minimum}

    def add(self, pod: Pod, minimum: int | None) -> None:
        """Count a pod of a base gang. ``minimum`` is that of its clique's PodGroup, if the clique has one."""
        key, gang = (f"{pod.namespace}/{pod.labels.get(label)}" for label in (CLIQUE, GANG))
        clique = self._of_pod[pod.key] = self._cliques.setdefault(key, _Clique(key, gang))
        clique.minimum = minimum or clique_minimum(pod)
        clique.pods.add(pod.key)
        if pod.node_name:
            clique.bound.add(pod.key)
        self._judge(clique)

    def follow_group(self, group: PodGroup) -> None:
        """Take a clique's new minimum from its PodGroup. The pods know only the one that they were created with."""
        if clique := self._cliques.get(f"{group.namespace}/{group.name}"):
            clique.minimum = group.required
            self._judge(clique)

    def bind(self, pod_key: str) -> None:
        if clique := self._of_pod.get(pod_key):
            clique.bound.add(pod_key)
            self._judge(clique)

    def remove(self, pod_key: str) -> None:
        if clique := self._of_pod.pop(pod_key, None):
            clique.pods.discard(pod_key)
            clique.bound.discard(pod_key)
            self._judge(clique)

    def _judge(self, clique: _Clique) -> None:
        gang = clique.gang
        members, lacking = self._of_gang.setdefault(gang, set()), self._below_minimum.setdefault(gang, set())
        # A clique that was scaled below the minimum of its pods needs only the pods that it has.
        if len(clique.bound) < min(clique.minimum, len(clique.pods)):
            lacking.add(clique.key)
        else:
            lacking.discard(clique.key)
        if clique.pods:
            members.add(clique.key)
        else:
            members.discard(clique.key)
            del self._cliques[clique.key]
        if not members:
            del self._of_gang[gang], self._below_minimum[gang]
        if not lacking:
            self._on_start(gang)
