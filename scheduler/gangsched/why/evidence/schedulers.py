"""What the input shows about the scheduler that a job names."""

from __future__ import annotations

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.objects.groups import VOLCANO_API
from gangsched.manifests.reading.marks import KUEUE_QUEUE, missing_for
from gangsched.manifests.workloads.keys import keys_of
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched_framework.objects import Pod
from gangsched_framework.volcano.tiers import VOLCANO


def sign_of_scheduler(cluster: Cluster, pod: Pod) -> str:
    """Evidence that the pod's unmodelled scheduler is intended and may be running; '' if there is none."""
    name = pod.scheduler_name
    for other in cluster.view.pods.values():
        runs_it = other.namespace == name or other.name.startswith(f"{name}-")
        if runs_it and other.node_name and has_server_uid(other) and other.key not in cluster.engine.bindings:
            return f"pod {other.key} seems to run it"
    if has_server_uid(pod) and (cluster.facts.signs(keys_of(pod)[0]) or cluster.facts.reports(keys_of(pod)[0])):
        return "the cluster has reported on the pod"
    of_no_scheduler = ("", missing_for(KUEUE_QUEUE), missing_for("volcano.sh/task-topology"))
    marks = (key for key in (*pod.labels, *pod.annotations) if missing_for(key) not in of_no_scheduler)
    return next((f"the pod carries {key}" for key in marks), "")


def bypassed_gang(cluster: Cluster, job: Job) -> str:
    """A sentence on a PodGroup that a cluster's operator made for Volcano, while the pods go to kube-scheduler."""
    if not job.pods or not any(group.api_group == VOLCANO_API and has_server_uid(group) for group in job.groups):
        return ""
    name = job.pods[0].scheduler_name
    profile = cluster.view.profiles.get(name)
    if name == VOLCANO or profile is None or profile.fair_order is not None:
        return ""
    return (
        f"Its PodGroup is Volcano's, but its pods have the schedulerName {name}, and kube-scheduler does not read that"
        " group. Set schedulerName: volcano in its pod templates."
    )
