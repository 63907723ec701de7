"""Remedies for a job that has no place in Kueue's Topology."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterator

import numpy as np
from attrs import evolve

from gangsched.documents.errors import printable
from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.kueue.topology import HOSTNAME, MODE_KEYS, PREFERRED, REQUIRED
from gangsched.why.evidence.kueue import Queued
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.edit_nodes import add_nodes, uncordon_first, uncordoned
from gangsched.why.remedies.kueue import wait_for_quota
from gangsched.why.remedies.proof import Prover
from gangsched.why.remedies.wait import wait_for
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.nodes import broken_rules
from gangsched_framework.objects import Node

_MOST_DOMAINS = 3


def _required_labels(cluster: Cluster, prover: Prover) -> list[str]:
    """The levels from the widest down to the one that the job requires. Empty if it requires none."""
    unplaced = Queued.of(cluster, prover.goal.job).unplaced
    if unplaced is None or unplaced.ask is None or unplaced.ask.request.mode != REQUIRED:
        return []
    levels = unplaced.ask.flavor.levels
    return list(levels[: levels.index(unplaced.ask.request.level) + 1])


def prefer_level(cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Prefer the level that the job requires. All pod sets with that level change, so a leader follows its workers."""
    if not (labels := _required_labels(cluster, prover)):
        return
    required, preferred, level = MODE_KEYS[REQUIRED], MODE_KEYS[PREFERRED], labels[-1]
    patch = {"annotations": {required: None, preferred: level}}
    waiting = {pod.key: pod for pod in prover.goal.pending}
    # Each plain pod is a job of its own here, but Kueue places its whole group.
    workload = Queued.of(cluster, prover.goal.job).simulated
    if workload is not None and workload.group_size:
        waiting |= {
            key: pod for key in workload.pod_keys() if (pod := prover.given.pods.get(key)) and not pod.node_name
        }
    pods = (prover.given.pods[key] for key, pod in waiting.items() if pod.annotations.get(required) == level)
    edited = (  # the pods are created anew, so they get a uid that no API server has given
        evolve(pod, uid=f"{pod.uid}|+", annotations=apply_merge_patch(dict(pod.annotations), patch["annotations"]))
        for pod in pods
    )
    change = Change(patch=tuple((pod, {"metadata": patch}) for pod in edited))
    text = f"change {required} to {preferred}, so that its pods may span more than one {level}"
    yield prover.proved(Remedy("soften-topology", text, change))


def uncordon_in_domain(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Uncordon nodes of one domain. The domains that would then have the most room are tried first."""
    if not finding.left or not any(rule.kind == "cordon" for rule in finding.exclusions):
        return
    pod, labels = finding.left[0], _required_labels(cluster, prover)
    room: Counter[Hashable] = Counter()
    cordoned: dict[Hashable, list[Node]] = {}
    slots = cluster.nodes.slots(pod)
    for at in np.argsort(-slots, kind="stable"):
        node = cluster.nodes.infos[at].node
        if not any(broken_rules(pod.spec, uncordoned(node))):
            domain = tuple(map(node.labels.get, labels))
            room[domain] += int(slots[at])
            if node.unschedulable:
                cordoned.setdefault(domain, []).append(node)
    for roomiest in sorted(cordoned, key=lambda each: -room[each])[:_MOST_DOMAINS]:
        yield uncordon_first(prover, cordoned[roomiest])


def add_nodes_to_domain(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Add nodes, and name their domain: they help only there."""
    labels = [label for label in _required_labels(cluster, prover) if label != HOSTNAME]
    for remedy in add_nodes(cluster, finding, prover):
        if remedy is None or not labels:
            yield remedy
        else:
            node = next(each for each in remedy.change.add if isinstance(each, Node))
            domain = printable("/".join(node.labels[label] for label in labels))
            yield evolve(remedy, text=f"{remedy.text} to {labels[-1]} {domain}")


def wait_for_room(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Wait for the fewest jobs to end, whether or not Kueue has placed them. If none ends, delete Kueue's holders."""
    yield from wait_for(cluster, finding, prover)
    yield from wait_for_quota(cluster, finding, prover)
