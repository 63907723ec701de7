"""The remedy of adding local volumes, for claims whose StorageClass has no provisioner."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from attrs import evolve

from gangsched.why.documents import LOCAL_DISKS
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.edit_nodes import HOSTNAME
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.reasons import NO_FREE_VOLUME
from gangsched.why.wording import counted, listed
from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim, StorageClass
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import NodeSelectorTerm, Requirement, VolumeRequest


def add_volumes(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Add a local volume for each unbound claim.

    A first trial uses volumes that every node can reach. Each volume is then tied to the node that its pod got.
    """
    if NO_FREE_VOLUME not in finding.attempt.reasons:
        return
    needs = {key: (pod, request) for pod in finding.needed for key, request in _unbound_claims(cluster, pod)}
    known = cluster.view.store.lister(PersistentVolume)
    names = (name for n in count(1) if known.get(name := f"local-new-{n}") is None)
    anywhere = [(pod, _volume_for(key, request, next(names))) for key, (pod, request) in needs.items()]
    if not anywhere:
        return
    placed = prover.outcome(Change(add=tuple(volume for _, volume in anywhere)))
    volumes, hosts = [], []
    for pod, volume in anywhere:
        now = placed.core.pod(pod.key)
        node = placed.core.node(now.node_name) if now is not None and now.node_name else None
        if node is None or HOSTNAME not in node.labels:
            return
        on_node = NodeSelectorTerm((Requirement(HOSTNAME, "In", (node.labels[HOSTNAME],)),))
        volumes.append(evolve(volume, node_affinity=(on_node,)))
        hosts.append(node.name)
    classes = listed(dict.fromkeys(volume.storage_class for volume in volumes))
    text = f"add {counted(len(volumes), 'local volume')} of StorageClass {classes} on {listed(dict.fromkeys(hosts))}"
    text += f" (first mount a disk for each at its path in {LOCAL_DISKS})"
    yield prover.proved(Remedy("add-volumes", text, Change(add=tuple(volumes)), len(volumes)))


def _unbound_claims(cluster: Cluster, pod: Pod) -> Iterator[tuple[str, VolumeRequest]]:
    """The pod's unbound claims whose StorageClass has no provisioner, including those that a template will create."""
    lister = cluster.view.store.lister
    templates = {f"{pod.namespace}/{each.claim_name(pod.name)}": each.request for each in pod.spec.claim_templates}
    default = next((each.name for each in lister(StorageClass).all() if each.is_default), "")
    for key in volume_claims(pod):
        claim = lister(PersistentVolumeClaim).get(key)
        request = templates.get(key) if claim is None else claim.request
        if request is None or (claim is not None and claim.volume_name):
            continue
        if request.selector is not None and request.selector.match_expressions:
            continue
        storage_class = lister(StorageClass).get(default if request.storage_class is None else request.storage_class)
        if storage_class is not None and not storage_class.provisioner:
            yield key, evolve(request, storage_class=storage_class.name)


def _volume_for(claim: str, request: VolumeRequest, name: str) -> PersistentVolume:
    """A volume that is reserved for the claim, so that no other job takes it."""
    return PersistentVolume(
        name=name,
        claim=claim,
        labels=dict(request.selector.match_labels) if request.selector else {},
        storage_class=request.storage_class or "",
        capacity=request.size,
        access_modes=request.access_modes,
        volume_mode=request.volume_mode,
    )
