"""Puts the dumped pods of a set into the groups that its manifest gives. A pod's label names its clique.

No gang is matched by name, since Grove numbers the scaled gangs in another way.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from copy import deepcopy
from typing import Any

from attrs import evolve

from gangsched.documents.errors import printable
from gangsched.manifests.dumps.facts import OF_DUMPED, Facts
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import items_at
from gangsched.manifests.reading.uncreated import expand_dumped
from gangsched.manifests.workloads.grove import CLIQUE, GANG, GROUP_INDEX, SCALING_GROUP, SET, SET_INDEX
from gangsched.manifests.workloads.grove.failure import clique_minimum
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.errors import InputError, path_text
from gangsched_framework.objects import ClusterObject, Group, Pod
from gangsched_framework.profile import KAI
from gangsched_framework.volcano.tiers import VOLCANO

_EXPORT = "kubectl get podcliquesets,clustertopologybindings -A -o yaml"


def regrouped(context: Context, name: str, manifest: Raw | None, pods: Sequence[Pod]) -> list[ClusterObject]:
    """Return the groups of the set's ``pods``, followed by the pods as their members.

    If the set is missing or cannot be expanded, return nothing, so that the pods stay as they are.
    """

    def note(caveat: str) -> None:
        context.tell(caveat)
        Facts(context.facts).note_caveat(workload_key(pods[0]), caveat)

    label = f"{SET}/{printable(name)}"
    if manifest is None:
        if pods[0].scheduler_name == KAI:
            note(f"{label} is not in the input, so its gangs are not modelled; add the output of: {_EXPORT}")
        return []
    try:
        made, caveats = expand_dumped(context, _with_counts_of(pods, name, manifest))
    except InputError as error:
        note(
            f"{label}: its gangs are not modelled, because it cannot be read: {path_text(error.path)}: {error.message}"
        )
        return []
    like = {obj.labels[CLIQUE]: obj for obj in made if isinstance(obj, Pod)}
    members = [_like(pod, like[clique]) for pod in pods if (clique := pod.labels.get(CLIQUE)) in like]
    for caveat in (*caveats, *(f"{label}: {text}" for text in _broken_gangs(members))):
        note(caveat)
    groups = [obj for obj in made if isinstance(obj, Group)]
    used = {pod.group_name for pod in members if pod.scheduler_name != VOLCANO}
    for group in reversed(groups):  # a group stands before its children
        if group.name in used:
            used.add(group.parent_name)
    own = (each for each in groups if each.name in used)
    return [*(evolve(each, uid=each.uid + OF_DUMPED, workload=pods[0].workload) for each in own), *members]


def _with_counts_of(pods: Sequence[Pod], name: str, manifest: Raw) -> Raw:
    """Return a copy of the set with enough replicas for its pods. Scaling a group leaves the set's spec as it was."""
    copy = deepcopy(dict(manifest))
    if isinstance(copy.get("spec"), dict):
        _cover(copy["spec"], (pod.labels.get(SET_INDEX, "") for pod in pods))
    for group in items_at(copy, "spec", "template", "podCliqueScalingGroups"):
        own = (
            pod.labels.get(GROUP_INDEX, "")
            for pod in pods
            if pod.labels.get(SCALING_GROUP) == f"{name}-{pod.labels.get(SET_INDEX)}-{group.get('name')}"
        )
        _cover(group, own)
    return copy


def _cover(holder: Any, indexes: Iterable[str]) -> None:
    """Raise the holder's ``replicas`` until it has a replica of each of these indexes."""
    needed = max((int(each) + 1 for each in indexes if each.isdecimal()), default=0)
    replicas = holder.get("replicas") or 0
    if isinstance(replicas, int) and replicas < needed:  # the expansion reports a count that is no number
        holder["replicas"] = needed


def _like(pod: Pod, made: Pod) -> Pod:
    """Return the dumped pod with the annotations, the group and the priority of the pod that its clique would make."""
    pod = evolve(pod, annotations={**made.annotations, **pod.annotations})
    if pod.group_name or not made.group_name or pod.scheduler_name == VOLCANO:  # a dump has Volcano's PodGroup
        return pod
    names = ("group_name", "priority", "priority_class_name", "preemption_policy")
    return evolve(pod, **{name: getattr(made, name) for name in names})


def _broken_gangs(members: Sequence[Pod]) -> Iterator[str]:
    """Yield a caveat for each gang for KAI that has bound pods, but lacks its minimum."""
    active = [pod for pod in members if pod.scheduler_name == KAI and not pod.deleting]
    bound = Counter(pod.labels[CLIQUE] for pod in active if pod.node_name)
    started = {pod.labels.get(GANG) for pod in active if pod.node_name}
    short = (pod for pod in active if not pod.node_name and bound[pod.labels[CLIQUE]] < clique_minimum(pod))
    for gang in dict.fromkeys(pod.labels.get(GANG) for pod in short):
        if gang and gang in started:
            yield (
                f"the gang {printable(gang)} is below its minimum in the dump; if that lasts for 60 s, KAI evicts its "
                "other pods, which is not modelled for a pod that was lost before the dump"
            )
