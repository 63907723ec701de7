"""Summaries and warnings about the input as a whole."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING

from gangsched.config.user_plugins import unused_by_sessions
from gangsched.engine.inspection import Inspector
from gangsched.engine.volcano.surprises import KNOWS_NO_TREES
from gangsched.manifests import Loaded
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.dumps.observations import OBSERVED_KINDS
from gangsched.manifests.dumps.own_scheduler import OWN_SCHEDULER
from gangsched.manifests.objects.groups import COSCHEDULING_API, VOLCANO_API
from gangsched_framework.framework import Framework
from gangsched_framework.job_rules import is_namespace_queue, queue_of
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, ClusterObject, Node, Pod, PodGroup, Queue
from gangsched_framework.volcano.tiers import VOLCANO

if TYPE_CHECKING:  # every command reads its input, but few need the classes of an answer
    from gangsched.why.model import Simulator

_READ_BY = {
    "capability": ("Proportion", "Capacity"),
    "guarantee": ("Proportion", "Capacity"),
    "deserved": ("Capacity",),
}
"""Field of a Queue -> the plugins of a kube profile that enforce it."""
_READ_WEIGHT = ("Proportion", "Capacity", "HDRF", "QueueDRF")
_NAMESPACE_QUEUES = (
    "Volcano's NamespaceQueues are not modelled, so their limits and their use of their parent queues are not judged"
)
_POD_BY_POD = (
    "Coscheduling's preemption is not judged: it evicts for one pod at a time, even for a gang that can never fit"
)

_PARENT = "parent group, with the minimum and the queue of its tree,"


def dump_summary(loaded: Loaded) -> str:
    """One line on what a cluster dump held."""
    pods = [obj for obj in loaded.objects if isinstance(obj, Pod)]
    nodes = sum(isinstance(obj, Node) for obj in loaded.objects)
    finished = sum(pod.terminal for pod in pods)
    pending = sum(not pod.node_name and not pod.terminal for pod in pods)
    unread = sorted(item for item in loaded.skipped.items() if item[0] not in OBSERVED_KINDS)
    skipped = ", ".join(f"{kind} ({count:,})" for kind, count in unread)
    text = f"read nodes: {nodes:,}, pods: {len(pods):,} ({pending:,} pending, {finished:,} finished)"
    if made := sum(pod.workload is not None and not has_server_uid(pod) for pod in pods):
        text += f", {made:,} of them expanded from templates"
    return f"{text}; skipped {skipped}" if skipped else text


def namespace_queues(objects: Iterable[ClusterObject]) -> Iterator[str]:
    """Warn if one of these pods or groups names a NamespaceQueue."""
    if any(isinstance(obj, Pod | PodGroup) and is_namespace_queue(queue_of(obj)) for obj in objects):
        yield _NAMESPACE_QUEUES


def coscheduling_preemption(objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warn if a pod waits in a PodGroup of scheduler-plugins, because gangsched preempts only for a whole gang."""
    groups = {obj.key for obj in objects if isinstance(obj, PodGroup) and obj.api_group == COSCHEDULING_API}
    members = (obj for obj in objects if isinstance(obj, Pod) and obj.group_key in groups)
    if groups and any(not pod.node_name and pod.scheduler_name not in (VOLCANO, OWN_SCHEDULER) for pod in members):
        yield _POD_BY_POD


def unheeded_queues(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warnings about Queues and minResources whose waiting pods go to a kube profile that does not enforce them."""
    queues = {obj.name: obj for obj in objects if isinstance(obj, Queue)}
    groups = {obj.key: obj for obj in objects if isinstance(obj, PodGroup)}
    if not queues and not groups:
        return
    frameworks = Inspector(engine.core).profiles
    waiting = [pod for pod in objects if isinstance(pod, Pod) and not pod.node_name]
    jobs: list[tuple[str, Pod | PodGroup]] = [
        (pod.scheduler_name, groups.get(pod.group_key, pod) if pod.group_key else pod)
        for pod in waiting
        if pod.scheduler_name in frameworks
    ]
    yield from islice(_unheeded_minimums(jobs), 1)
    for profile, used in _queues_by_profile(jobs, queues).items():
        yield from _unheeded_fields(profile, frameworks[profile], used)


def _unheeded_minimums(jobs: Sequence[tuple[str, Pod | PodGroup]]) -> Iterator[str]:
    for profile, job in jobs:
        if isinstance(job, PodGroup) and job.min_resources and job.workload is None and job.api_group == VOLCANO_API:
            yield f"PodGroup/{job.name}: spec.minResources is not honoured by the kube profile {profile}"


def _queues_by_profile(
    jobs: Sequence[tuple[str, Pod | PodGroup]], queues: Mapping[str, Queue]
) -> dict[str, dict[str, Queue]]:
    used: dict[str, dict[str, Queue]] = {}
    for profile, job in jobs:
        # An ordinary pod of the default scheduler is not meant for Volcano's default queue.
        name = job.annotations.get(QUEUE_NAME) or (DEFAULT_QUEUE if profile == VOLCANO else "")
        if name in queues:
            used.setdefault(profile, {})[name] = queues[name]
    return used


def _unheeded_fields(profile: str, framework: Framework, queues: Mapping[str, Queue]) -> Iterator[str]:
    first = next(iter(queues))
    if framework.fair_order is None:
        more = f" ({len(queues) - 1} more)" if len(queues) > 1 else ""
        cause = f"profile {profile} has no fair sharing; enable Proportion at queueSort"
        yield f"Queue/{first}: the queue is not honoured, because {cause}{more}"
        return
    enabled = {plugin.name for plugin in framework.fair_order.plugins}
    if len({queue.weight for queue in queues.values()}) > 1 and enabled.isdisjoint(_READ_WEIGHT):
        yield f"Queue/{first}: spec.weight is not honoured, because profile {profile} lacks Proportion"
    for field, plugins in _READ_BY.items():
        setter = next((name for name, queue in queues.items() if getattr(queue, field)), None)
        is_kept_by_reclaim = field == "guarantee" and framework.reclaim is not None
        if setter and enabled.isdisjoint(plugins) and not is_kept_by_reclaim:
            yield (
                f"Queue/{setter}: spec.{field} is not honoured, because profile {profile} lacks {' or '.join(plugins)}"
            )


def unheeded_by_volcano(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warnings about a Volcano configuration that serves no pod, and about plugins and groups that sessions skip."""
    served = {pod.group_key for pod in objects if isinstance(pod, Pod) and pod.scheduler_name == VOLCANO}
    if not served and engine.config.volcano is not None and VOLCANO not in Inspector(engine.core).profiles:
        yield f"the Volcano configuration has no effect, because no pod has schedulerName {VOLCANO}"
    if served and VOLCANO not in Inspector(engine.core).profiles:
        yield from unused_by_sessions(engine.registry)
    has_warned_of_trees = any(KNOWS_NO_TREES in text for text in engine.surprises)  # a session says more
    yield from (text for text in unheeded_groups(engine, objects) if not (has_warned_of_trees and _PARENT in text))


def unheeded_groups(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warnings about the fields of groups that their scheduler does not read."""
    yield from namespace_queues(objects)
    yield from _unheeded_by_profiles(engine, objects)
    if VOLCANO not in Inspector(engine.core).profiles:
        yield from _unheeded_by_sessions(objects)


def _unheeded_by_profiles(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Yield a warning about the first group with Volcano's topology fields whose pods go to a kube profile."""
    wishing = {obj.key for obj in objects if isinstance(obj, PodGroup) and (obj.network_topology or obj.sub_groups)}
    for pod in objects if wishing else ():
        if isinstance(pod, Pod) and pod.group_key in wishing and pod.scheduler_name in Inspector(engine.core).profiles:
            fields = "networkTopology and subgroups are not honoured"
            yield f"PodGroup/{pod.group_name}: {fields} by the kube profile {pod.scheduler_name}"
            break


def _unheeded_by_sessions(objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Yield warnings about the groups with Kubernetes' own gang fields whose pods go to Volcano."""
    served = {pod.group_key for pod in objects if isinstance(pod, Pod) and pod.scheduler_name == VOLCANO}
    groups = [obj for obj in objects if isinstance(obj, PodGroup) and obj.key in served]
    for field, what in (("parent_name", _PARENT), ("topology_key", "topology constraint")):
        if names := [group.name for group in groups if getattr(group, field)]:
            more = f" ({len(names) - 1} more)" if len(names) > 1 else ""
            yield f"PodGroup/{names[0]}: its {what} is not honoured by Volcano sessions{more}"
