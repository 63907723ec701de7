"""The rules that allow only one pod of a kind on a node: a host port, or an anti-affinity that selects its own pod."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gangsched.engine.inspection import Inspector
from gangsched.manifests.objects.pools import HOSTNAME
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodAffinityTerm
from gangsched_framework.state.node_info import NodeInfo


def selects(owner: Pod, term: PodAffinityTerm, pod: Pod) -> bool:
    """Whether ``owner``'s affinity term selects ``pod``. A namespaceSelector is taken to match every namespace."""
    near = term.namespace_selector is not None or pod.namespace in (term.namespaces or (owner.namespace,))
    return near and term.label_selector is not None and term.label_selector.matches(pod.labels)


class OnePerNode:
    """Counts each such rule like a resource of which a node has one. It is valid until the nodes change."""

    def __init__(self, view: Inspector, infos: Sequence[NodeInfo]) -> None:
        self._view, self._infos = view, infos
        self._free: dict[Hashable, NDArray[np.float64]] = {}
        self._rules: dict[str, tuple[Hashable, ...]] = {}

    def rules_of(self, pod: Pod) -> tuple[Hashable, ...]:
        """The pod's ports and terms of this sort, as far as its scheduler enforces them."""
        ports, terms = pod.spec.host_ports, pod.spec.pod_anti_affinity.required
        if (ports or terms) and pod.key not in self._rules:
            own = (term for term in terms if term.topology_key == HOSTNAME and selects(pod, term, pod))
            self._rules[pod.key] = (
                *(ports if self._is_on(pod, "NodePorts", "predicate.NodePortsEnable") else ()),
                *(own if self._is_on(pod, "InterPodAffinity", "predicate.PodAffinityEnable") else ()),
            )
        return self._rules.get(pod.key, ())

    def _is_on(self, pod: Pod, plugin: str, switch: str) -> bool:
        if (volcano := self._view.volcano_config) is not None and self._view.in_sessions(pod):
            return "predicates" in volcano.plugins and volcano.plugins["predicates"].arguments.get(switch) is not False
        profile = self._view.profiles.get(pod.scheduler_name)
        return profile is None or plugin in profile.plugins

    def free(self, rule: Hashable, pod: Pod, *, empty: bool) -> NDArray[np.float64]:
        """How many pods with this rule of ``pod`` each node still takes. With ``empty``, no other pod runs."""
        if (key := (rule, pod.namespace, empty)) not in self._free:
            free = self._free[key] = np.ones(len(self._infos))
            free[[] if empty else self._taken(rule, pod)] = 0
            if isinstance(rule, PodAffinityTerm):
                free[self._without_hostname] = np.inf
        return self._free[key]

    def _taken(self, rule: Hashable, pod: Pod) -> list[int]:
        if not isinstance(rule, PodAffinityTerm):
            return [at for at, _ in self._running.get(rule, ())]
        labels = rule.label_selector.match_labels if rule.label_selector else ()
        candidates = min((self._running.get(label, []) for label in (None, *labels)), key=len)
        return [at for at, other in candidates if selects(pod, rule, other)]

    @cached_property
    def _without_hostname(self) -> list[int]:
        return [at for at, info in enumerate(self._infos) if HOSTNAME not in info.labels]

    @cached_property
    def _running(self) -> dict[Hashable, list[tuple[int, Pod]]]:
        """The bound pods with their nodes' positions, by each of their labels and ports. The key None has them all."""
        found: dict[Hashable, list[tuple[int, Pod]]] = {}
        for at, info in enumerate(self._infos):
            for pod in info.pods.values():
                for key in (None, *pod.labels.items(), *pod.spec.host_ports):
                    found.setdefault(key, []).append((at, pod))
        return found
