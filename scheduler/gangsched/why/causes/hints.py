"""Hints on why a rule refuses a pod: the nodes' labels, the other pods, or a claim's volume."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from difflib import get_close_matches

from gangsched.host.losses.eviction_effects import holder_of
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.workloads.exclusive import is_exclusive
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import name_of_key
from gangsched.why.state.nodes import terms_text
from gangsched.why.state.one_per_node import selects
from gangsched.why.state.reasons import OTHERS_ANTI_AFFINITY, RULES
from gangsched.why.wording import listed
from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim, StorageClass
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodAffinityTerm
from gangsched_framework.policies import NODE_GROUP


def rule_hints(cluster: Cluster, pod: Pod, reasons: Collection[str]) -> Iterator[str]:
    """Hints for the ``reasons`` with which the Filter plugins refused the pod."""
    yield from _absent_labels(cluster, pod)
    yield from _node_groups(cluster, pod)
    rules = set(map(RULES.get, reasons))
    if rules.isdisjoint(("pod affinity", "volume")) and OTHERS_ANTI_AFFINITY not in reasons:
        return
    bound = [each for each in cluster.view.pods.values() if each.node_name]
    for term in pod.spec.pod_affinity.required if "pod affinity" in rules else ():
        if not any(selects(pod, term, each) for each in (*bound, *cluster.jobs.of_pod(pod).pods)):
            where = "" if term.namespaces or term.namespace_selector else f" in namespace {pod.namespace}"
            yield f"No running pod{where} matches its pod affinity."
            break
    if OTHERS_ANTI_AFFINITY in reasons:
        keys = [b.key for b in bound if any(selects(b, term, pod) for term in b.spec.pod_anti_affinity.required)]
        yield f"The anti-affinity that excludes it is that of {listed(keys)}." if keys else ""
    if "volume" in rules:
        yield from _of_claims(cluster, pod)


def exclusive_hints(cluster: Cluster, pod: Pod, reasons: Collection[str]) -> Iterator[str]:
    """Name who holds the domains of an exclusive topology, if full nodes hide that rule from ``reasons``."""
    if "pod anti-affinity" not in map(RULES.get, reasons):
        for term in filter(is_exclusive, pod.spec.pod_anti_affinity.required):
            if holders := domain_holders(cluster, pod, term):
                yield f"It has an exclusive topology, and {listed(holders)}."


def domain_holders(cluster: Cluster, pod: Pod, term: PodAffinityTerm) -> list[str]:
    """Return a clause for each workload that holds domains from which the anti-affinity ``term`` keeps ``pod``."""
    nodes, label = cluster.nodes, term.topology_key
    allowed = nodes.allowed(pod)
    usable = {value for value, rows in nodes.domains(label).items() if allowed[rows].any()}
    held: dict[str, set[str]] = {}
    for other in cluster.view.pods.values():
        node = cluster.view.nodes.get(other.node_name)
        if node is not None and node.labels.get(label) in usable and selects(pod, term, other):
            held.setdefault(str(name_of_key(holder_of(other))), set()).add(node.labels[label])
    return [f"{job} holds {label} {listed(sorted(values))}" for job, values in sorted(held.items())]


def _absent_labels(cluster: Cluster, pod: Pod) -> Iterator[str]:
    """For each required label that no node has, name the similar labels or values that nodes do have."""
    wanted: list[tuple[str, tuple[str, ...]]] = [(k, (v,)) for k, v in (pod.spec.node_selector or {}).items()]
    terms = (pod.spec.node_affinity.required if pod.spec.node_affinity else None) or ()
    if len(terms) == 1:
        wanted += [(each.key, each.values) for each in terms[0].match_expressions if each.operator == "In"]
    absent = [(label, values) for label, values in wanted if cluster.nodes.domains(label).keys().isdisjoint(values)]
    for label, values in absent:
        if not (present := cluster.nodes.domains(label)):
            known = sorted({name for info in cluster.nodes.infos for name in info.labels})
            near = get_close_matches(label, known, n=1, cutoff=0.8)
            yield f"No node has the label {label}{f'; some have {near[0]}' if near else ''}."
        elif values:
            nearest = get_close_matches(values[0], list(present), n=len(present), cutoff=0)
            yield f"No node has {label}={','.join(values)}; they have {listed(nearest)}."
    if labels := [f"{label}={values[0]}" for label, values in absent if values]:
        yield _how_to_label(cluster, labels)


def _how_to_label(cluster: Cluster, labels: list[str]) -> str:
    if any(has_server_uid(info.node) for info in cluster.nodes.infos):
        return f"If a node is meant for the job, label it with {' '.join(labels)}."
    items = "".join(f",label:{each}" for each in labels)
    return f"If your nodes have such labels, give them in the input. To the shape of --nodes, append {items}"


def _node_groups(cluster: Cluster, pod: Pod) -> Iterator[str]:
    queue = cluster.view.queues.get(cluster.queue_of(pod))
    if (
        queue
        and queue.affinity
        and queue.affinity.required
        and "nodegroup" in cluster.view.plugins_of(pod.scheduler_name)
    ):
        have = f"the nodes are in {listed(cluster.nodes.domains(NODE_GROUP)) or 'none'}"
        yield f"Queue {queue.name} requires the node group {' or '.join(queue.affinity.required)}; {have}."


def _of_claims(cluster: Cluster, pod: Pod) -> Iterator[str]:
    lister = cluster.view.store.lister
    for claim in filter(None, map(lister(PersistentVolumeClaim).get, volume_claims(pod))):
        name = claim.request.storage_class
        if name and not claim.volume_name and lister(StorageClass).get(name) is None:
            yield f"The StorageClass {name} of claim {claim.name} is not in the input."
        if (volume := lister(PersistentVolume).get(claim.volume_name)) and volume.node_affinity:
            yield f"Volume {volume.name} of claim {claim.name} needs a node with {terms_text(volume.node_affinity)}."
