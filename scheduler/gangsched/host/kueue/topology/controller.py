"""Keeps the pods of admitted Workloads in the leaves that they were given.

A real Kueue may leave a job that fits waiting until a node changes. gangsched also retries the job when a pod leaves a
node or a job with a topology assignment ends.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence

from attrs import evolve

from gangsched.host.kueue.members import Members
from gangsched.host.kueue.pod_sets import kind_of
from gangsched.host.kueue.queues import Queues
from gangsched.host.kueue.topology.domains import host_of, is_usable, leaf_of
from gangsched.host.kueue.topology.failures import failed_hosts, without_host
from gangsched.host.kueue.topology.pins import pin
from gangsched.host.kueue.workload import Leaf, Placement, PodSet, Workload
from gangsched.host.requests import Requests
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.kueue.topology import MODE_KEYS, REQUIRED
from gangsched_framework.objects import EntityKey, Node, Pod

_POD_SET_LABEL = "kueue.x-k8s.io/podset"
_DEEPEST_TREE = 4
_OWN_CONSTRAINT = (
    "Kueue does not read the topology constraint of a PodGroup, and may pin its pods where kube-scheduler refuses them;"
    f" use {MODE_KEYS[REQUIRED]} instead"
)


class TopologyController:
    """The part of Kueue's controller that acts on nodes and placed pods. It is built anew with ``queues``."""

    def __init__(self, api: Requests, members: Members, queues: Queues, tell: Callable[[str], None]) -> None:
        self._api, self._members, self._queues, self._tell = api, members, queues, tell
        self._ledger, self._flavors = queues.ledger, members.catalog.flavors
        self._forest = api.jobs.core.world.forest

    # --- changes of the cluster ---------------------------------------------------------------------------------------

    def node_changed(self, node: Node, *, is_deleted: bool) -> None:
        self._ledger.note_nodes()
        self._queues.wake_for_room()
        if is_deleted or node.taints or not is_usable(node):
            host = host_of(node)
            for workload in sorted(self._ledger.holders(), key=lambda each: each.serial):
                on_host = (each for each in workload.placements.values() if host in each.leaves)
                if any(map(self._is_followed, on_host)):
                    self._members.changed[workload] = None
                    if is_deleted:
                        workload.lost_hosts[host] = None

    def pod_changed(self, key: str, *, may_free_room: bool) -> None:
        self._ledger.note_pod(key)
        if may_free_room and not self._members.is_placed(key) and key not in self._api.admission.held:
            self._queues.wake_for_room()

    def warn_of_unlabelled_nodes(self) -> None:
        for flavor in self._flavors.values():
            nodes = [node for node in self._ledger.nodes() if flavor.node_labels.items() <= node.labels.items()]
            for label in flavor.levels:
                if any(label not in node.labels for node in nodes):
                    self._tell(f"Kueue places no job on the nodes without the label {label}, a level of its Topology")

    def _is_followed(self, placement: Placement) -> bool:
        """False if a dump has the assignment but not its Topology. New pods may then go anywhere."""
        return placement.flavor in self._flavors and bool(self._flavors[placement.flavor].levels)

    # --- pods and their leaves ----------------------------------------------------------------------------------------

    def assign(self, workload: Workload, placements: Mapping[int, Placement]) -> None:
        """Give a Workload that is being admitted its placements, which are by the index of the pod set."""
        workload.placements = {str(index): placement for index, placement in placements.items()}
        for index, pod_set in enumerate(workload.pod_sets):
            pod_set.placement = str(index) if index in placements else ""
            for key in pod_set.pods:
                self._ledger.note_pod(key)

    def with_places(self, workload: Workload, pod_set: PodSet, pods: Sequence[Pod]) -> Sequence[Pod]:
        """Pin the pods that are about to be let in. Returns those that may start: the ones that have got a place."""
        placement = workload.placements.get(pod_set.placement)
        if placement is None or not self._is_followed(placement):
            return pods
        groups = self._forest.climb(key, _DEEPEST_TREE) if pods and (key := pods[0].group_key) else ()
        if any(group.topology_key for group in groups):
            self._tell(_OWN_CONSTRAINT)
        pin(pod_set, placement, pods)
        workload.unready |= {pod.key: None for pod in pods if pod.key not in pod_set.pins}  # Kueue keeps them gated
        return [pod for pod in pods if pod.key in pod_set.pins]

    def take_over(self, workload: Workload, pod_set: PodSet) -> None:
        """Find the assignment of a pod set that a cluster has admitted, and the leaf of each admitted pod."""
        pods = self._members.pods([key for key, is_in in pod_set.pods.items() if is_in and key not in pod_set.pins])
        if not pods or not workload.placements:
            return
        pod_set.placement = pod_set.placement or _name_of_placement(workload.placements, pod_set, pods[0])
        if (placement := workload.placements.get(pod_set.placement)) is None:
            return
        labels = [label for label, _ in next(iter(placement.leaves), ())]
        for pod in pods:
            self._ledger.note_pod(pod.key)
            if (leaf := _selected_leaf(pod, labels)) in placement.leaves and self._is_followed(placement):
                pod_set.pins[pod.key] = leaf
        held = self._api.admission.held
        self.with_places(workload, pod_set, [pod for pod in pods if pod.key in held and pod.key not in pod_set.pins])

    def infer_placements(self, workload: Workload) -> None:
        """Give a job that runs without a Workload in the input the assignment that its pods' nodes show."""
        nodes = self._api.jobs.core.world.nodes
        for index, pod_set in enumerate(workload.pod_sets):
            flavors = (self._flavors[name] for name in pod_set.flavors.values())
            flavor = next((each for each in flavors if each.levels), None)
            pods = self._members.pods(list(pod_set.pods))
            if flavor is None or not all(pod.node_name in nodes for pod in pods):
                continue
            pins = {pod.key: leaf for pod in pods if (leaf := leaf_of(nodes[pod.node_name], flavor)) is not None}
            if pins and len(pins) == len(pods):
                pod_set.placement, pod_set.pins = str(index), pins
                workload.placements[str(index)] = Placement(flavor.name, pod_set.requests, Counter(pins.values()))
                for key in pins:
                    self._ledger.note_pod(key)

    # --- failed nodes -------------------------------------------------------------------------------------------------

    def replace_failed_node(self, workload: Workload) -> EntityKey | None:
        """Move the pods of a failed node, if there is one. Returns the node if the Workload must be evicted instead."""
        pods = self._members.pods(workload.pod_keys())
        if workload.is_dumped and not workload.lost_hosts and all(map(has_server_uid, pods)):
            return None  # nothing has happened to it since the cluster last judged its nodes
        failed = failed_hosts(self._ledger, self._flavors, workload, pods)
        workload.lost_hosts = {}
        if not failed:
            return None
        # Kueue replaces one node at a time, and never moves a Workload of one pod.
        can_move = len(failed) == 1 and kind_of(workload.key) != "Pod"
        placements = without_host(self._ledger, self._flavors, workload, failed[0]) if can_move else None
        if placements is None:
            return EntityKey(f"node/{failed[0][0][1]}")
        workload.placements = placements
        self._ledger.hold(workload, placements.values())
        for pod_set in workload.pod_sets:
            self._move(workload, pod_set, failed[0])
        return None

    def _move(self, workload: Workload, pod_set: PodSet, failed: Leaf) -> None:
        moved = self._members.pods([key for key, leaf in pod_set.pins.items() if leaf == failed])
        pod_set.pins = {key: leaf for key, leaf in pod_set.pins.items() if leaf != failed}
        for pod in self.with_places(workload, pod_set, moved):
            if not pod.node_name and pod.key not in self._api.admission.held:  # its job would create it anew
                self._api.put(evolve(pod, spec=self._members.as_admitted(pod).spec))


def _name_of_placement(placements: Mapping[str, Placement], pod_set: PodSet, pod: Pod) -> str:
    """The name of the dumped pod set that these pods belong to, or ''."""
    name = pod.labels.get(_POD_SET_LABEL) or pod_set.role.lower()
    if name in placements or _POD_SET_LABEL in pod.labels:
        return name if name in placements else ""
    alike = [name for name, each in placements.items() if each.requests == pod_set.requests]
    return next(iter(alike or (placements if len(placements) == 1 and not pod_set.role else ())), "")


def _selected_leaf(pod: Pod, labels: Sequence[str]) -> Leaf:
    selector = pod.spec.node_selector or {}
    return tuple((label, selector.get(label, "")) for label in labels)
