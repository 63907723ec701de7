"""Jobs that do not wait for a scheduler: the kubelet has not started their pods, or no controller has handled them."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from gangsched.manifests.dumps.server import is_from_server
from gangsched.manifests.objects.nodes import is_down
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.keys import keys_of
from gangsched.why.evidence.observed import is_starting
from gangsched.why.evidence.reports import fault_of
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.times import PATIENCE
from gangsched.why.wording import counted, listed
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod


def stuck_pods(given: Cluster, pods: Sequence[Pod]) -> list[Pod]:
    """The pods that a real cluster has bound, but that fail to start or take too long."""
    bound = (pod for pod in pods if pod.node_name and not pod.deleting and pod.status.phase == "Pending")
    starting = (pod for pod in bound if is_starting(pod) or given.facts.signs(keys_of(pod)[0]))
    return [pod for pod in starting if fault_of(given, pod) or _is_long_ago(given, bound_at(pod))]


def bound_at(pod: Pod) -> int:
    scheduled = pod.condition("PodScheduled")
    return (scheduled.last_transition_time if scheduled else 0) or pod.status.start_time or pod.creation_timestamp


def _is_long_ago(given: Cluster, time: int) -> bool:
    return bool(time) and given.dump_time is not None and time + PATIENCE <= given.dump_time


def stuck_in_kubelet(given: Cluster, pods: Sequence[Pod]) -> Finding | None:
    """The finding for a job whose pods are all bound but do not all start."""
    late = stuck_pods(given, pods)
    if not late:
        return None
    stuck = [pod for pod in late if not running_init(given, pod)[0]]
    if not stuck:
        return _initializing(given, late)
    nodes = listed(sorted({pod.node_name for pod in stuck}))
    what = f"the kubelet has not started {counted(len(stuck), 'pod')} on {nodes}"
    reason = next(filter(None, (fault_of(given, pod) for pod in stuck)), "")
    summary = (
        f"{what}, and the cluster reports {reason}." if reason else f"the scheduler has done its part, but {what}."
    )
    return Finding("not-started", summary)


def running_init(given: Cluster, pod: Pod) -> tuple[str, str]:
    """Return the name and the start time of the init container that the pod is running, or two empty strings.

    The strings are also empty if the pod's node is down, because the pod's status is then stale.
    """
    node = given.view.nodes.get(pod.node_name)
    if pod.status.phase != "Pending" or (node is not None and is_down(node)):
        return "", ""
    return given.facts.running_init(f"Pod/{pod.key}")


def _initializing(given: Cluster, pods: Sequence[Pod]) -> Finding:
    """Return the finding for pods that run an init container. A dump cannot tell whether that container hangs."""
    container, started = running_init(given, pods[0])
    since = f" since {started}" if started else ""
    summary = f"pod {pods[0].name} has been running its init container {container}{since}, which may be healthy."
    details = ["Only that container's log shows whether it makes progress, as a download does, or hangs."]
    if others := len(pods) - 1:
        details.append(f"An init container also runs in {counted(others, 'other pod')} of the job.")
    return Finding("not-started", summary, details)


def is_unhandled(given: Cluster, manifest: Raw) -> bool:
    """Whether a workload without pods is old, and no controller has ever written its status."""
    if not is_from_server(manifest) or manifest.get("status") or not given.engine.decoder.context.has_cluster_pods:
        return False
    with suppress(InputError):
        created = given.engine.decoder.context.engine_time(text_at(manifest, "metadata", "creationTimestamp"))
        return _is_long_ago(given, created)
    return False
