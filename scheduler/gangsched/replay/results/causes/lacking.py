"""Finds the pods that a job on the engine lacks for its minimum."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from attrs import evolve, frozen

from gangsched.api import Engine
from gangsched.manifests.kueue.topology import REQUIRED
from gangsched.replay.playing.ledger import GangRecord, Ledger, PodRecord, milli_gpus_in
from gangsched.replay.results.causes.model import Shape
from gangsched_framework.backfill import Need, need_of
from gangsched_framework.hypernodes import HyperNode, NetworkTopology
from gangsched_framework.needs import NEEDS, needs_in
from gangsched_framework.objects import POD, EntityKey, Group, Node, Pod, PodGroup
from gangsched_framework.task_minimums import missing_by_task, task_of
from gangsched_framework.volcano.topology import Topology

_need_of = lru_cache(4096)(need_of)


@frozen
class Domain:
    """One value of a node ``label``, or one HyperNode of a ``network`` topology, that has the node ``beside``."""

    label: str = ""
    network: NetworkTopology | None = None
    beside: str = ""

    def node_sets(self, nodes: Sequence[Node], hypernodes: Iterable[HyperNode]) -> list[list[str]]:
        """The nodes of every domain, whether it contains ``beside`` or not."""
        if self.network is None:
            by_value: dict[str, list[str]] = {}
            for node in nodes:
                if self.label in node.labels:
                    by_value.setdefault(node.labels[self.label], []).append(node.name)
            return list(by_value.values())
        topology = Topology(list(hypernodes), nodes)
        highest = topology.tier_names.get(self.network.tier_name) if self.network.tier is None else self.network.tier
        allowed = (each for each in topology.hypernodes if highest is None or each.tier <= highest)
        return [[nodes[row].name for row in topology.rows(each)] for each in allowed]


class Lack(NamedTuple):
    """The waiting ``pods`` with which a job would have its minimum. Without a ``quorum``, too few of them exist."""

    pods: Sequence[Pod] = ()
    shape: Shape = Shape()
    quorum: bool = True
    started: bool = False
    node: str = ""
    """A node on which one of its pods runs, which ties it to that node's domain."""


class Lacking:
    def __init__(self, engine: Engine, ledger: Ledger) -> None:
        self._ledger, self._admission, self._profiles = ledger, engine.api_server.admission, engine.core.frameworks
        self._api = engine.api_server

    def root_of(self, key: EntityKey) -> EntityKey:
        groups, seen = self._ledger.groups, {key}
        while key in groups and (parent := groups[key].parent_key) and parent in groups and parent not in seen:
            seen.add(key := parent)
        return key

    def of(self, root: EntityKey) -> Lack:
        lack = self._of_job(root)
        if lack.pods and lack.pods[0].key in self._admission.held and (whole := self._placed_by_kueue(lack.pods[0])):
            return lack._replace(shape=whole._replace(own=_needs(lack.pods)))
        return lack

    def _placed_by_kueue(self, pod: Pod) -> Shape | None:
        """The pod's whole Workload, if Kueue admits it only once it has found a place for it in a Topology."""
        if (kueue := self._api.kueue) is None or not kueue.manages(pod):
            return None
        workload, _ = kueue.members.of_pod[pod.key]
        queue = kueue.queues.route(workload)[0]
        if workload.admitted_by or queue is None or queue.ledger is None:
            return None
        anywhere, apart = [], []
        for pod_set in workload.pod_sets:
            need = _times(_need_of(pod_set.spec), workload.smallest_size(pod_set))
            if pod_set.topology is not None and pod_set.topology.mode == REQUIRED:
                apart.append(Shape((need,), domain=Domain(label=pod_set.topology.level)))
            else:
                anywhere.append(need)
        return Shape(tuple(anywhere), tuple(apart))

    def _of_job(self, root: EntityKey) -> Lack:
        if (group := self._ledger.groups.get(root)) is not None:
            lack = self._of_group(group, {root})
            return lack if group.parent_key is None else lack._replace(quorum=False)
        record = self._ledger.pods.get(root.full_name) if root.kind == POD else None
        pods = self._waiting([] if record is None else [record])
        return Lack(pods, Shape(_needs(pods)))

    def _waiting(self, records: Iterable[PodRecord]) -> list[Pod]:
        """The pods as they are now: an admitted pod may use only the nodes of its flavors."""
        waiting = (each.pod for each in records if each.bound is None and each.gone is None and each.finished is None)
        return [self._admission.pod(pod.key) or pod for pod in waiting]

    def _of_group(self, group: Group, seen: set[EntityKey]) -> Lack:
        lack = (
            self._of_leaf(self._ledger.gangs[group.key]) if isinstance(group, PodGroup) else self._of_tree(group, seen)
        )
        if lack.pods and (domain := self._domain_of(group, lack)) is not None:
            return lack._replace(shape=lack.shape._replace(domain=domain))
        return lack

    def _of_leaf(self, gang: GangRecord) -> Lack:
        members, started = self._ledger.members.get(gang.group.key, {}).values(), gang.placed is not None
        running = [record for record in members if record.running] if gang.running else []
        node = running[0].node if running else ""
        if started and gang.running >= gang.minimum:
            return Lack(started=True, node=node)
        waiting, missing = self._waiting(members), gang.minimum - gang.running
        if len(waiting) > missing:
            waiting = self._easiest(waiting, missing, _missing_by_role(gang.group, running))
        return Lack(waiting, Shape(_needs(waiting)), started or len(waiting) >= missing, started, node)

    def _easiest(self, waiting: Sequence[Pod], count: int, by_role: Mapping[str, int]) -> list[Pod]:
        """Each role's minimum, and then the smallest pods, until there are ``count``."""

        def difficulty(pod: Pod) -> tuple[bool, int, int, int]:
            asks = pod.spec.requests.requested
            return pod.key in self._admission.held, milli_gpus_in(asks.scalars), asks.milli_cpu, asks.memory

        chosen: list[Pod] = []
        others: list[Pod] = []
        left = Counter(by_role)
        for pod in sorted(waiting, key=difficulty):
            (chosen if left[task_of(pod)] > 0 else others).append(pod)
            left[task_of(pod)] -= 1
        return chosen + others[: max(0, count - len(chosen))]

    def _of_tree(self, group: Group, seen: set[EntityKey]) -> Lack:
        """The children that had started, and as many of the easiest others as the group needs."""
        keys = [key for key in self._ledger.children.get(group.key, ()) if key not in seen]
        seen.update(keys)
        children = [self._of_group(self._ledger.groups[key], seen) for key in keys]
        children.sort(key=lambda lack: (not lack.started, not lack.quorum, len(lack.pods)))
        started = sum(lack.started for lack in children)
        chosen = children[: started or group.required]
        apart = [lack.shape for lack in chosen if lack.shape.has_topology()]
        anywhere = [pod for lack in chosen if not lack.shape.has_topology() for pod in lack.pods]
        return Lack(
            pods=[pod for lack in chosen for pod in lack.pods],
            shape=Shape(_needs(anywhere), tuple(apart)),
            quorum=started > 0 or sum(lack.quorum for lack in chosen) >= group.required,
            started=started > 0,
            node=next((lack.node for lack in children if lack.node), ""),
        )

    def _domain_of(self, group: Group, lack: Lack) -> Hashable:
        profile = self._profiles.get(lack.pods[0].scheduler_name)
        if profile is not None:
            is_enforced = group.topology_key and profile.generates_placements
            return Domain(label=group.topology_key, beside=lack.node) if is_enforced else None
        network = group.network_topology
        return Domain(network=network, beside=lack.node) if network is not None and network.hard else None


def _missing_by_role(group: Group, running: Sequence[PodRecord]) -> Counter[str]:
    pods = [record.pod for record in running]
    return (
        needs_in(group.annotations) - Counter(map(task_of, pods))
        if NEEDS in group.annotations
        else missing_by_task(group, pods)
    )


def _needs(pods: Sequence[Pod]) -> tuple[Need, ...]:
    counts: dict[Need, int] = {}
    for pod in pods:
        one = _need_of(pod.spec)
        counts[one] = counts.get(one, 0) + 1
    return tuple(_times(one, count) for one, count in counts.items())


@lru_cache(4096)
def _times(one: Need, count: int) -> Need:
    return evolve(one, count=count)
