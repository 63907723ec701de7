"""What a user is told about the input as a whole."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.config.user_plugins import unused_by_sessions
from gangsched.engine.inspection import Inspector
from gangsched.manifests import Loaded
from gangsched.manifests.facts import has_server_uid
from gangsched.why.model import Simulator
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, ClusterObject, Node, Pod, PodGroup, Queue
from gangsched_framework.volcano.tiers import VOLCANO

_READ_BY = {
    "capability": ("Proportion", "Capacity"),
    "guarantee": ("Proportion", "Capacity"),
    "deserved": ("Capacity",),
}
"""Field of a Queue -> the plugins of a kube profile that enforce it."""
_READ_WEIGHT = ("Proportion", "Capacity", "HDRF", "QueueDRF")


def dump_summary(loaded: Loaded) -> str:
    """One line on what a cluster dump held."""
    pods = [obj for obj in loaded.objects if isinstance(obj, Pod)]
    nodes = sum(isinstance(obj, Node) for obj in loaded.objects)
    finished = sum(pod.terminal for pod in pods)
    pending = sum(not pod.node_name and not pod.terminal for pod in pods)
    skipped = ", ".join(f"{kind} ({count:,})" for kind, count in sorted(loaded.skipped.items()))
    text = f"read nodes: {nodes:,}, pods: {len(pods):,} ({pending:,} pending, {finished:,} finished)"
    if made := sum(pod.workload is not None and not has_server_uid(pod) for pod in pods):
        text += f", {made:,} of them expanded from templates"
    return f"{text}; skipped {skipped}" if skipped else text


def unheeded_queues(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warnings about Queues and minResources whose waiting pods go to a kube profile that does not enforce them."""
    queues = {obj.name: obj for obj in objects if isinstance(obj, Queue)}
    groups = {obj.key: obj for obj in objects if isinstance(obj, PodGroup)}
    minimums = {key for key, group in groups.items() if group.min_resources and group.workload is None}
    if not queues and not minimums:
        return
    frameworks = Inspector(engine.core).profiles
    used: dict[str, dict[str, Queue]] = {}
    for pod in objects:
        if isinstance(pod, Pod) and not pod.node_name and pod.scheduler_name in frameworks:
            job = groups.get(pod.group_key, pod) if pod.group_key else pod
            if pod.group_key in minimums:
                minimums.clear()
                yield f"PodGroup/{job.name}: spec.minResources: is not heeded by the kube profile {pod.scheduler_name}"
            # An ordinary pod of the default scheduler is not meant for Volcano's default queue.
            name = job.annotations.get(QUEUE_NAME) or (DEFAULT_QUEUE if pod.scheduler_name == "volcano" else "")
            if name in queues:
                used.setdefault(pod.scheduler_name, {})[name] = queues[name]
    for profile, own in used.items():
        order = frameworks[profile].fair_order
        if order is None:
            more = f" ({len(own) - 1} more)" if len(own) > 1 else ""
            cause = f"profile {profile} has no fair sharing; enable Proportion at queueSort"
            yield f"Queue/{next(iter(own))}: is not heeded, as {cause}{more}"
            continue
        enabled = {plugin.name for plugin in order.plugins}
        if len({queue.weight for queue in own.values()}) > 1 and enabled.isdisjoint(_READ_WEIGHT):
            yield f"Queue/{next(iter(own))}: spec.weight: is not heeded, as profile {profile} lacks Proportion"
        for field, plugins in _READ_BY.items():
            first = next((name for name, queue in own.items() if getattr(queue, field)), None)
            if first and enabled.isdisjoint(plugins):
                yield f"Queue/{first}: spec.{field}: is not heeded, as profile {profile} lacks {' or '.join(plugins)}"


def unheeded_by_volcano(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warnings about a Volcano configuration that serves no pod, and about plugins and groups that sessions skip."""
    served = {pod.group_key for pod in objects if isinstance(pod, Pod) and pod.scheduler_name == VOLCANO}
    if not served and engine.config.volcano is not None and VOLCANO not in Inspector(engine.core).profiles:
        yield f"the Volcano configuration decides nothing, as no pod has schedulerName {VOLCANO}"
    if served and VOLCANO not in Inspector(engine.core).profiles:
        yield from unused_by_sessions(engine.registry)
    yield from unheeded_groups(engine, objects)


def unheeded_groups(engine: Simulator, objects: Sequence[ClusterObject]) -> Iterator[str]:
    """Warnings about the fields of groups that their scheduler does not read."""
    wishing = {obj.key for obj in objects if isinstance(obj, PodGroup) and (obj.network_topology or obj.sub_groups)}
    for pod in objects if wishing else ():
        if isinstance(pod, Pod) and pod.group_key in wishing and pod.scheduler_name in Inspector(engine.core).profiles:
            fields = "networkTopology and subgroups are not heeded"
            yield f"PodGroup/{pod.group_name}: {fields} by the kube profile {pod.scheduler_name}"
            break
    if VOLCANO in Inspector(engine.core).profiles:
        return
    served = {pod.group_key for pod in objects if isinstance(pod, Pod) and pod.scheduler_name == VOLCANO}
    groups = [obj for obj in objects if isinstance(obj, PodGroup) and obj.key in served]
    for field, what in (("parent_name", "parent group"), ("topology_key", "topology constraint")):
        if names := [group.name for group in groups if getattr(group, field)]:
            more = f" ({len(names) - 1} more)" if len(names) > 1 else ""
            yield f"PodGroup/{names[0]}: its {what} is not heeded by Volcano sessions{more}"
