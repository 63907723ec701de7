"""The priority of a set's gangs. KAI runs a gang even if its PriorityClass does not exist."""

from __future__ import annotations

from gangsched.documents.errors import printable
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.grove.model import CliqueSet
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import PriorityClass
from gangsched_framework.profile import KAI, STAND_IN

_DEFAULT = PriorityClass("", 50)
_INSTALLED = {"train": 50, "build-preemptible": 75, "build": 100, "inference": 125}
"""The classes that KAI's chart installs."""


def class_at_start(workload: Workload, clique_set: CliqueSet) -> PriorityClass | None:
    """Return the class as the set's existing trees have it. None if it has none, or now names another class.

    A pod's priority cannot change, and a tree is valid only if its groups and pods agree. So a PriorityClass or a
    default that came after the set must not reach its groups or its new pods.
    """
    old = workload.earlier.workload
    pod = next((each for each in old.pods if each.group_name), None) if old else None
    if old is None or pod is None or pod.scheduler_name.replace(STAND_IN, KAI) != clique_set.scheduler:
        return None
    named = pod.priority_class_name if old.manifest is None else text_at(old.manifest, *clique_set.priority_path)
    if named != clique_set.priority_class:
        return None
    return PriorityClass(pod.priority_class_name, pod.priority, preemption_policy=pod.preemption_policy)


def class_under_kai(context: Context, name: str) -> PriorityClass:
    """Return the class of a gang that names the class ``name``, or none. Warn if the input lacks that class."""
    if known := context.known_class(name):
        return known
    default = context.global_default or _DEFAULT
    if not name:
        return default
    assumed = PriorityClass(name, _INSTALLED[name]) if name in _INSTALLED else default
    source = "the value with which KAI installs it" if name in _INSTALLED else "the default priority"
    context.warn_per_object(
        f"class {name}",
        f"the PriorityClass {printable(name)} is not in the input, so its gangs have {source}, {assumed.value}, and "
        "evictions may differ; add the output of: kubectl get priorityclasses -o yaml",
    )
    return assumed
