"""What a dump or a live cluster shows of a job, as opposed to what the model would do with it."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from functools import cache

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.manifests.dumps.facts import has_server_uid, stands_for_dumped
from gangsched.manifests.dumps.own_scheduler import OWN_SCHEDULER
from gangsched.manifests.dumps.server import is_from_server
from gangsched.manifests.objects.groups import VOLCANO_API
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.keys import key_of, workload_key
from gangsched.why.evidence.reports import refusal_to_create, reports
from gangsched.why.evidence.victims import failure_lines
from gangsched.why.model import Cause, Simulator
from gangsched.why.state.cluster import Cluster, Finding, was_refused
from gangsched.why.state.jobs import Goal, Job
from gangsched.why.wording import amount, counted, listed, number, per_unit
from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.objects import DEFAULT_QUEUE, Group, Pod
from gangsched_framework.profile import real_scheduler
from gangsched_framework.quantity import UNIT, parse_quantity
from gangsched_framework.resources import CPU


def is_observed(given: Cluster, job: Job) -> bool:
    """Whether the input shows how a cluster treats the job. It does not if only pods that the user has added wait."""
    objects: Sequence[Pod | Group] = job.pods or job.groups
    if not (given.facts.is_dump and any(map(given.facts.is_observed, objects))):
        return False
    pending = given.jobs.pending(job.pods)
    return not pending or not all(map(given.facts.is_written_by_hand, pending))


def is_starting(pod: Pod) -> bool:
    """Whether a cluster has bound the pod, and its kubelet has not started it."""
    return (
        has_server_uid(pod)
        and pod.status.phase == "Pending"
        and (each := pod.condition("PodScheduled")) is not None
        and each.status == "True"
    )


def without_unread_volumes[S: Simulator](engine: S) -> S:
    """Remove the volume claims from the dump's pending pods, in place, and return the engine.

    Claims that are missing from a dump would otherwise hide every other cause. Those that the cluster lacks too stay.
    """
    given = Cluster(engine)
    pending = given.jobs.pending(given.pods.values())
    pods = [pod for pod in pending if volume_claims(pod) and given.facts.is_observed(pod)]
    bare = cache(lambda spec, kept: evolve(spec, claims=kept, claim_templates=()))  # equal pods share their spec
    engine.apply(*(evolve(pod, spec=bare(pod.spec, given.caveats.missing_claims(pod))) for pod in pods))
    return engine


def left_out(given: Cluster, goal: Goal) -> Finding | None:
    """An ``unknown`` finding if the dump omits the job's PodGroup or Queue, although Volcano has already used it."""
    pod, view = goal.pending[0], given.view
    if not view.in_sessions(pod) or not is_observed(given, goal.job):
        return None
    if pod.group_name and not any(view.forest.groups()) and was_refused(pod):
        return Finding("unknown", f"its PodGroup {pod.group_name} is not in the input, so the model cannot judge it.")
    admitted = any(group.phase in ("Inqueue", "Running") for group in goal.job.groups)
    if admitted and not view.queues and (queue := given.queue_of(pod)) != DEFAULT_QUEUE:
        return Finding("unknown", f"its queue {queue} is not in the input, so the model cannot judge it.")
    return None


def never_created(given: Cluster, job: Job, pending: Sequence[Pod]) -> bool:
    """Whether the real cluster has created none of the ``pending`` pods, and no rule of the model explains that.

    The cause is then their controller, not a scheduler.
    """
    if not pending or any(map(stands_for_dumped, pending)) or not is_observed(given, job):
        return False
    if belongs_to_node(pending[0]) and not is_from_server(given.manifest(workload_key(pending[0])) or {}):
        return False  # the cluster has yet to get this DaemonSet
    if workload_key(pending[0]) in given.holds.suspended:  # that explains it, even if a change has resumed the job
        return False
    # Ignore the pods that only wait for an earlier pod of their StatefulSet: they do not explain why that pod is
    # missing.
    obstacles = (given.rules.obstacle(pod) for pod in pending if pod.key in given.held)
    if any(obstacle is None or obstacle.kind != "ordered" for obstacle in obstacles):
        return False
    if all(pod.key in given.held for pod in pending):
        return False
    if given.jobs.in_sessions(pending[0]):
        return _is_due_under_volcano(given, job, workload_key(pending[0]))
    return given.engine.decoder.context.has_cluster_pods or given.facts.is_snapshot


def _is_due_under_volcano(given: Cluster, job: Job, workload: str) -> bool:
    """An operator creates no pods before Volcano has admitted their group."""
    admitted = any(group.phase in ("Inqueue", "Running") for group in job.groups)
    has_begun = any(pod.node_name and has_server_uid(pod) for pod in job.pods)
    return has_begun or (admitted and bool(given.facts.reports(workload)))


def blame_controller(given: Cluster, goal: Goal) -> Finding:
    key = workload_key(goal.pending[0])
    has_replica_set = any(map(has_server_uid, goal.job.pods)) or given.facts.reports(key)
    # `paused` explains the missing pods only if no ReplicaSet exists yet, since an existing one still creates pods.
    if dig(given.manifest(key), "spec", "paused") and not has_replica_set:
        return Finding(
            "gated", "it is paused (spec.paused), so its controller starts no rollout that would create its pods."
        )
    # Ignore a refusal by a quota: the model finds room in the quota now, so the refusal may be old.
    if (refusal := refusal_to_create(given, goal)) and "quota" not in refusal:
        gist = textwrap.shorten(refusal, 100, placeholder=" ...")
        return Finding("unknown", f"the API server refuses its pods, by a rule that is not modelled: {gist}")
    summary = "its controller has not created its pods, for a reason that the model does not see."
    reasons = (
        "Likely reasons: the API server or a webhook refuses them; or the controller is not running, or backs off."
    )
    reasons = given.kinds.of_key(key).backoff_note(given.manifest(key)) or reasons
    return _awaits_readiness(given, goal) or Finding("unknown", summary, [reasons])


def disagreement(given: Cluster, goal: Goal, victims: Sequence[str]) -> Finding:
    """The finding for a job that the model starts, but that waits in the real cluster."""
    pod = goal.pending[0]
    scheduler = OWN_SCHEDULER if given.facts.was_routed(pod) else real_scheduler(pod.scheduler_name)
    evicting = f", by evicting {listed(victims)}" if victims else ""
    summary = f"it waits in the cluster, but the model would start it now{evicting}."
    reasons = [f"its scheduler ({scheduler}) is not running or has not tried it yet", "a rule is not modelled"]
    if reports(given, goal):
        reasons = ["a rule is not modelled", f"its scheduler ({scheduler}) is not running or has not tried it again"]
    if victims and given.jobs.in_sessions(goal.pending[0]):
        reasons.insert(0, "the cluster's release of Volcano admits or evicts by other rules than the modelled one")
    if not all(map(has_server_uid, goal.pending)):
        reasons = _with_controller(given, goal.job, reasons)
    if any(has_server_uid(each) and each.api_group == VOLCANO_API and not each.phase for each in goal.job.groups):
        summary += " Its PodGroup has no phase, so Volcano has not handled it."
    claims = [key.partition("/")[2] for pod in goal.pending for key in volume_claims(given.pods[pod.key])]
    if claims and given.lacks_volumes:
        reasons.insert(0, f"a claim that the input lacks is missing or unbound ({listed(dict.fromkeys(claims))})")
    namespaces = {pod.namespace for pod in given.view.pods.values() if has_server_uid(pod)}
    real_nodes = any(map(has_server_uid, given.view.nodes.values()))
    if len(namespaces) == 1 and real_nodes and not given.facts.is_snapshot:  # a full dump would include kube-system
        reasons.append(
            f"pods that the input lacks use the capacity (the input holds only those of namespace {min(namespaces)})"
        )
    return Finding("unknown", summary, [f"Likely reasons: {'; or '.join(reasons)}."])


def _with_controller(given: Cluster, job: Job, reasons: list[str]) -> list[str]:
    """Add the controller of a job that lacks pods. It comes first if the next step is the controller's.

    Under Volcano, a controller creates the PodGroup first, and the pods once the scheduler has admitted the group.
    """
    lists_pods = given.engine.decoder.context.has_cluster_pods or given.facts.is_snapshot
    if lists_pods and job.groups and not any(map(has_server_uid, job.groups)):
        return ["its controller is not running or cannot create its PodGroup or pods", *reasons]
    reason = "its controller is not running or cannot create the pods"
    return [reason, *reasons] if any(group.phase == "Inqueue" for group in job.groups) else [*reasons, reason]


def _awaits_readiness(given: Cluster, goal: Goal) -> Finding | None:
    """A finding if an OrderedReady StatefulSet waits for a pod that is bound but not ready.

    The model itself treats every bound pod as ready.
    """
    if workload_key(goal.pending[0]) not in given.holds.ordered:
        return None
    for pod in goal.job.pods:
        if pod.node_name and ((ready := pod.condition("Ready")) is None or ready.status != "True"):
            return Finding("quorum", f"podManagementPolicy OrderedReady waits until {pod.name} is ready.")
    return None


def notes(given: Cluster, after_run: Cluster, pods: Sequence[Pod], cause: Cause | None) -> list[str]:
    """Lines on pods that the count of bound pods does not describe: not created, about to be evicted, or old."""
    bound = [pod for pod in pods if pod.node_name and pod.key not in given.engine.bindings]
    return [
        *_not_created(given, after_run, pods),
        *_victims(given, after_run, bound),
        *_rollout(given, pods, cause),
        *only_in_model(given, after_run, cause),
    ]


def _not_created(given: Cluster, after_run: Cluster, pods: Sequence[Pod]) -> Iterator[str]:
    if absent := sum(
        given.facts.is_expanded(pod) and not pod.node_name and pod.key not in after_run.held for pod in pods
    ):
        text = f"The cluster has not created {counted(absent, 'pod')} yet"
        if not (given.engine.decoder.context.has_cluster_pods or given.facts.is_snapshot):
            text = "The input holds no pod of this or any other job"
        yield f"{text}; the model expands the job's template."


def _victims(given: Cluster, after_run: Cluster, bound: Sequence[Pod]) -> Iterator[str]:
    if victims := [pod for pod in bound if pod.key in after_run.engine.evicted]:
        by = after_run.engine.evicted[victims[0].key]
        yield f"The model would evict {counted(len(victims), 'pod')} of it for {by}."
        yield from failure_lines(given, after_run, victims)


def only_in_model(given: Cluster, after_run: Cluster, cause: Cause | None) -> list[str]:
    """A line on the jobs that wait in the real cluster, but that the model has bound and so counts as using room."""
    if not given.facts.is_dump or cause not in ("capacity", "fragmentation", "topology", "queue"):
        return []
    new = (given.pods.get(key) for key in after_run.engine.bindings if key not in given.engine.bindings)
    first = {given.jobs.of_pod(pod).name for pod in new if pod is not None and given.facts.is_observed(pod)}
    return [f"The figures count pods of {listed(sorted(first))} that only the model has bound."] if first else []


def unread_usage(given: Cluster, goal: Goal) -> list[str]:
    """A caveat if the status of the job's Queue counts pods that a dump lacks, such as those of other namespaces."""
    if not goal.pending or given.facts.is_snapshot or not given.jobs.in_sessions(goal.pending[0]):
        return []
    name = given.queue_of(goal.pending[0])
    try:
        reported = parse_quantity(text_at(given.facts.manifest(key_of("Queue", "", name)), "status", "allocated", CPU))
    except ValueError:
        return []
    seen = given.running.cpu[name]
    if (said := reported.nano * per_unit(CPU) // UNIT) <= seen:
        return []
    usage = f"its status counts {amount(CPU, said)}, and its pods in the input hold {number(CPU, seen)}"
    return [f"pods of queue {name} that the input lacks: {usage}"]


def old_pods_of_rollout(given: Cluster, pods: Sequence[Pod]) -> list[Pod]:
    """The old pods of a Deployment that has more pods than replicas.

    They are the pods of its oldest ReplicaSet that has no pending pod.
    """
    if not pods or not given.kinds.of_pod(pods[0]).keeps_old_pods_in_rollout:
        return []
    key = workload_key(pods[0])
    if not isinstance(wanted := dig(given.manifest(key), "spec", "replicas"), int) or len(pods) <= wanted:
        return []
    waiting = {pod.owner for pod in given.jobs.pending(pods)}
    others = [pod for pod in pods if pod.owner and pod.owner not in waiting and not pod.deleting]
    others.sort(key=lambda pod: pod.creation_timestamp)
    return [pod for pod in others if pod.owner == others[0].owner]


def _rollout(given: Cluster, pods: Sequence[Pod], cause: Cause | None) -> list[str]:
    """A line on a stuck rollout. The old pods stay until the new ones are ready, and may hold the room for them."""
    old = old_pods_of_rollout(given, pods) if cause else []
    if not old or old[0].owner is None:
        return []
    staying = f"the pods of replicaset/{old[0].owner[1]} stay"
    if dig(given.manifest(workload_key(old[0])), "spec", "paused"):
        return [f"Its rollout is paused: {staying} until you resume the Deployment."]
    text = f"It is in a rollout: {staying} until new ones are ready."
    return [f"{text} With a higher maxUnavailable, old pods go first."]
