"""Labels, annotations and kinds of other schedulers that are not modelled: one warning for each project."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache

from gangsched.documents.errors import printable
from gangsched.manifests.context import KUEUE_IN_USE, Context
from gangsched_framework.hypernodes import TOPOLOGY_MODE, TOPOLOGY_TIER

KUEUE_QUEUE = "kueue.x-k8s.io/queue-name"
KUEUE_OBJECTS = "kueue"
"""The table of ``Context.facts`` that holds Kueue's manifests."""
_SIMULATED = tuple(
    f"kueue.x-k8s.io/{name}"
    for name in (
        *("queue-name", "priority-class", "job-min-parallelism", "job-completions-equal-parallelism", "managed"),
        *("cluster-queue-name", "local-queue-name", "podset", "workload", "role-hash", "job-uid", "admission"),
    )
)
"""The marks that Kueue's simulation heeds, or that Kueue itself writes."""
_LEFT_OUT_OF_KUEUE = "Kueue's topology, pod groups, elastic jobs, time limits and provisioning are not modelled"
_MIN_MEMBER = "scheduling.volcano.sh/group-min-member"

_PROJECTS = {
    "Kueue's quotas, admission and topology are not modelled, so its jobs are read as admitted": (
        "kueue.x-k8s.io/",
        "provreq.kueue.x-k8s.io/",
    ),
    "YuniKorn's queues and gangs (task groups) are not modelled": ("yunikorn.apache.org/",),
    "KAI's queues, gangs and GPU sharing are not modelled": (
        *("kai.scheduler/", "scheduling.run.ai/", "runai/queue", "pod-group-name", "gpu-fraction", "gpu-memory"),
    ),
    "Koordinator's gangs and quotas are not modelled": (
        "gang.scheduling.koordinator.sh/",
        "quota.scheduling.koordinator.sh/",
    ),
    "Armada's gangs are not modelled": ("armadaproject.io/gang",),
    "gangs without a PodGroup object are not modelled": ("pod-group.scheduling.sigs.k8s.io/",),
    "some of Volcano's marks are not modelled": (
        *("volcano.sh/network-topology", "volcano.sh/task-topology", "volcano.sh/numa-", "volcano.sh/jdb-"),
        *("volcano.sh/revocable-zone", "volcano.sh/cooldown-time", "scheduling.volcano.sh/group-name"),
    ),
}
"""What is missing -> the prefixes of the keys and API versions that ask for it."""
_READ_MIN_MEMBER = ("Deployment", "ReplicaSet", "StatefulSet", "Job")


def warn_of_marks(context: Context, kind: str, *maps: Iterable[str]) -> None:
    """Warn about such keys among the labels and annotations of an object of ``kind``."""
    for keys in maps:
        for key in keys:
            if kind == "Pod" and key in (TOPOLOGY_MODE, TOPOLOGY_TIER):
                continue
            if "kueue.x-k8s.io/" in key and has_kueue(context):
                if key not in _SIMULATED:
                    context.warn_not_heeded(_LEFT_OUT_OF_KUEUE, printable(key))
            elif missing := missing_for(key):
                context.warn_not_heeded(missing, printable(key))
            elif key == _MIN_MEMBER and kind not in _READ_MIN_MEMBER:
                text = f"{key}: creates no gang here; Volcano reads it on a {', '.join(_READ_MIN_MEMBER)}"
                context.warn_per_object(f"misplaced {key}", text)


def has_kueue(context: Context) -> bool:
    """Whether the input has enough of Kueue's objects to simulate it."""
    return KUEUE_IN_USE in context.facts


def warn_of_project(context: Context, api: str, kind: str) -> bool:
    """Warn about a kind of such a project; False if it belongs to none."""
    if missing := missing_for(api):
        context.warn_not_heeded(missing, printable(kind))
    return bool(missing)


@lru_cache(maxsize=4096)
def missing_for(key: str) -> str:
    """What is not modelled about a label, annotation, gate or API version; '' if nothing."""
    return next((text for text, prefixes in _PROJECTS.items() if key.startswith(prefixes)), "")
