"""Finds a pod that keeps its resources because one container runs on after another has completed."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.documents.errors import printable
from gangsched.manifests.dumps.progress import has_completed_container
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.times import parsed, written
from gangsched.why.wording import listed
from gangsched_framework.objects import Pod


def lingering_container(cluster: Cluster, pods: Iterable[Pod]) -> str:
    """Return a clause on the first such pod, or '' if there is none.

    It only states the facts, because a proxy that never ends looks like the second step of a task.
    """
    for pod in pods:
        statuses = items_at(cluster.losses.pod(f"Pod/{pod.key}"), "containers")
        if pod.deleting or not has_completed_container(pod, statuses):
            continue
        states = {text_at(each, "name"): each.get("state") for each in statuses}  # a running container has none
        names = [each.name for each in pod.spec.containers]
        ended = next(name for name in names if dig(states.get(name), "terminated", "exitCode") == 0)
        if running := [printable(name) for name in names if not states.get(name)]:
            time = written(parsed(dig(states[ended], "terminated", "finishedAt")))
            return (
                f"in pod {pod.name}, container {printable(ended)} completed{f' at {time}' if time else ''}, but "
                f"{listed(running)} still {'runs' if len(running) == 1 else 'run'}, so the pod keeps its resources"
            )
    return ""
