"""What a dump or a live cluster shows of a job, as opposed to what the model would do with it."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.manifests.facts import has_server_uid, keys_of, text_at
from gangsched.why.cluster import Cluster, Finding
from gangsched.why.jobs import Goal, Job
from gangsched.why.kueue import workload_conditions
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import DEFAULT_QUEUE, Group, Pod

MAX_REPORTS = 3


def is_observed(given: Cluster, job: Job) -> bool:
    objects: Sequence[Pod | Group] = job.pods or job.groups
    return given.facts.is_dump and any(map(given.facts.is_observed, objects))


def was_refused(pod: Pod) -> bool:
    """Whether a scheduler has tried this pod of a cluster, which shows that the scheduler exists."""
    condition = pod.condition("PodScheduled")
    return has_server_uid(pod) and condition is not None and condition.reason == "Unschedulable"


def left_out(given: Cluster, goal: Goal) -> Finding | None:
    """For a job whose PodGroup or Queue must exist, since Volcano has used it, while the dump has none of that kind."""
    pod, view = goal.pending[0], given.view
    if not view.in_sessions(pod) or not is_observed(given, goal.job):
        return None
    if pod.group_name and not any(view.forest.groups()) and was_refused(pod):
        return Finding("unknown", f"its PodGroup {pod.group_name} is not in the input, so the model cannot judge it.")
    admitted = any(group.phase in ("Inqueue", "Running") for group in goal.job.groups)
    if admitted and not view.queues and (queue := given.queue_of(pod)) != DEFAULT_QUEUE:
        return Finding("unknown", f"its queue {queue} is not in the input, so the model cannot judge it.")
    return None


def reports(given: Cluster, goal: Goal) -> tuple[str, ...]:
    """The cluster's own conditions and events about the job. Each message is given once."""
    found: dict[str, str] = {}
    # Volcano gives the pods that did fit the reason Schedulable; the others say what went wrong.
    pods = sorted(
        goal.pending, key=lambda pod: (c := pod.condition("PodScheduled")) is None or c.reason == "Schedulable"
    )
    objects: list[Pod | Group] = [*pods[:1], *goal.job.groups, *goal.job.pods[:1], *pods[1:]]
    seen: set[str] = set()
    for obj in objects:
        keys = keys_of(obj)
        for key in [key for key in keys if key not in seen]:
            seen.add(key)
            if key != keys[0]:
                texts = given.facts.reports(key, text_at(given.facts.manifest(key), "metadata", "uid"))
            else:
                texts = [] if isinstance(obj, Pod) and obj.node_name else _own_reports(given, obj)
            for text in texts:
                name = f"{key.partition('/')[0].lower()}/{key.rpartition('/')[2]}"
                found.setdefault(text.partition(": ")[2].replace(obj.key, ""), f"{name}: {text}")
        if len(found) >= MAX_REPORTS:
            break
    # A group's message often repeats that of its pod.
    whole = [text for message, text in found.items() if not any(message in other for other in found.keys() - {message})]
    return (*workload_conditions(given, goal.job), *whole[:MAX_REPORTS])


def _own_reports(given: Cluster, obj: Pod | Group) -> list[str]:
    conditions = obj.status.conditions if isinstance(obj, Pod) else obj.conditions
    if given.core.has_run:  # the model may have overwritten them
        conditions = ()
    refusals = (each for each in conditions if each.type.endswith("Scheduled") and each.status == "False")
    texts = [
        f"{each.reason or each.type}: {each.message}"
        for each in refusals
        if each.message and each.reason != "Schedulable"
    ]
    return texts or given.facts.reports(keys_of(obj)[0], obj.uid)


def disagreement(given: Cluster, goal: Goal, victims: Sequence[str]) -> Finding:
    """For a job that the model starts and the cluster has not."""
    scheduler = goal.pending[0].scheduler_name
    evicting = f", by evicting {listed(victims)}" if victims else ""
    summary = f"it waits in the cluster, but the model would start it now{evicting}."
    reasons = [f"its scheduler ({scheduler}) is not running or has not tried it yet", "a rule is not modelled"]
    if reports(given, goal):
        reasons = ["a rule is not modelled", f"its scheduler ({scheduler}) is not running or has not tried it again"]
    if not all(map(has_server_uid, goal.pending)):
        reasons.append("its controller cannot create the pods")
    return Finding("unknown", summary, [f"Likely reasons: {'; or '.join(reasons)}."])


def notes(given: Cluster, after_run: Cluster, pods: Sequence[Pod]) -> list[str]:
    """Where the pods differ from what their count suggests."""
    lines = []
    if absent := sum(not has_server_uid(pod) and not pod.node_name and pod.key not in after_run.held for pod in pods):
        lines.append(f"The cluster has not created {counted(absent, 'pod')} yet; the model expands the job's template.")
    bound = [pod for pod in pods if pod.node_name and pod.key not in given.engine.bindings]
    if starting := [pod.name for pod in bound if pod.status.phase == "Pending" and pod.status.conditions]:
        lines.append(f"Bound, but not started by the kubelet: {listed(starting)}. See kubectl describe pod.")
    if victims := [pod for pod in bound if pod.key in after_run.engine.evicted]:
        by = after_run.engine.evicted[victims[0].key]
        lines.append(f"The model would evict {counted(len(victims), 'pod')} of it for {by}.")
    return lines
