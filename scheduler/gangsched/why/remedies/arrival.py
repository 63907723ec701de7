"""Applies a remedy in the order that a real cluster would see.

There, other jobs can take the new room before the job's new pods exist.

For a job of a real cluster, other jobs of the same priority go first. If its pods are created after the change, all
other waiting jobs go before them. If it is submitted again, it becomes the youngest job, and Kueue or Volcano must
admit it again. The pods of an edited template get the old pods' place in Volcano's or Kueue's queue.
"""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.reading.holds import Suspension
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.evidence.kueue import gates_of_kueue
from gangsched.why.model import Change, Simulator
from gangsched.why.remedies.submitting import is_queued, is_submitted_again, restarts_job
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import ClusterObject, Group, Pod, PodStatus

_GATE = "gangsched.dev/not-submitted-yet"
_Run = Callable[[Simulator], None]


def late_pods(given: Cluster, job: Job, change: Change) -> list[Pod]:
    """The job's pods that a real cluster creates only after the change, with the change applied to them.

    Kueue and Volcano's enqueue keep a job's place while it has no pods, so the pods that they hold are not late.
    """
    pods = [given.pods[pod.key] for pod in job.pods if pod.key in given.pods]
    if not any(map(given.facts.is_observed, pods[:1])):
        return []
    if any(_keeps_its_place(given, pod) for pod in pods if pod.key in given.held):
        return []
    edited = {obj.key: obj for obj in change.put if isinstance(obj, Pod)}
    spec_of_role = {given.jobs.role_of(pod): pod.spec for pod in edited.values()}
    restarts = restarts_job(given, change)
    late = []
    for pod in pods:
        if pod.node_name:
            if restarts and not pod.deleting:
                spec = spec_of_role.get(given.jobs.role_of(pod), pod.spec)
                late.append(evolve(pod, uid=f"{pod.uid}+", spec=spec, node_name="", status=PodStatus()))
        elif pod.key in edited or not has_server_uid(pod):
            late.append(edited.get(pod.key, pod))
    return late


def _keeps_its_place(given: Cluster, held: Pod) -> bool:
    if is_queued(given, held):  # whatever the obstacle: in a dump, its job is also suspended
        return True
    obstacle = given.rules.obstacle(held)
    return obstacle is not None and obstacle.kind == "enqueue"


def overtaken_pods(given: Cluster, job: Job) -> list[Pod]:
    """The job's pending pods, if another pending pod has the same priority and so may be tried first.

    kube-scheduler orders pods of equal priority by the time of their last attempt.
    """
    waiting = [pod for pod in given.view.pods.values() if not pod.node_name and has_server_uid(pod)]
    keys = {pod.key for pod in job.pods}
    own = [pod for pod in waiting if pod.key in keys and not given.jobs.in_sessions(pod)]
    rivals = {pod.priority for pod in waiting if pod.key not in keys}
    return own if any(pod.priority in rivals for pod in own) else []


def move_to_back(engine: Simulator, pods: list[Pod]) -> None:
    """Requeue the pods behind the other pods of their priority."""
    if pods:
        engine.delete(pods)
        engine.core.advance(1)  # the queue orders them by the time at which they enter it
        engine.apply(*pods)


def apply_with_job_last(engine: Simulator, change: Change, late: list[Pod], run: _Run) -> None:
    """Apply the change so that the job comes last.

    First change the objects that are not the job's, then schedule without the ``late`` pods, and then change the job.
    """
    for pod in late:
        if (old := engine.api_server.admission.pod(pod.key)) is None:
            continue
        if not has_server_uid(old):
            engine.delete(old)
        elif not engine.decoder.context.kinds.of_pod(old).keeps_old_pods_in_rollout:  # those are left to compete
            # Gate the old pod instead of deleting it. It must keep its part of a ResourceQuota, because its replacement
            # is created within a second.
            engine.apply(evolve(old, uid=f"{old.uid}-", scheduling_gates=(_GATE,), node_name="", status=PodStatus()))
    _shared_part(change).apply(engine)
    run(engine)
    late_keys = {pod.key for pod in late}
    others = (obj for obj in change.put if _is_of_job(obj) and not (isinstance(obj, Pod) and obj.key in late_keys))
    unbound = [pod for pod in late if (old := engine.core.pod(pod.key)) is None or not old.node_name]
    # Delete all gated pods before the first new one arrives. As in kube-scheduler, a group whose gated pods are
    # replaced one by one stays gated until the queue's next flush, five minutes later.
    olds = filter(None, (engine.core.pod(pod.key) for pod in unbound))
    gated = tuple(old for old in olds if _GATE in old.scheduling_gates)
    Change(add=(*others, *unbound), delete=gated, workloads=change.workloads).apply(engine)


def resubmitted(given: Cluster, job: Job, change: Change) -> list[Pod | Group]:
    """What the user deletes and creates again of a cluster's job, if Volcano or Kueue admits that job."""
    pods = [given.pods[pod.key] for pod in job.pods if pod.key in given.pods]
    if not pods or not given.facts.is_observed(pods[0]) or not is_submitted_again(given, change):
        return []
    if not (given.jobs.in_sessions(pods[0]) or is_queued(given, pods[0])):
        return []
    if change.workloads and not restarts_job(given, change):
        return []
    # A workload takes its pods and groups with it. Of those that the user has written, only the edited ones go.
    owned: list[Pod | Group] = [obj for obj in (*job.groups, *pods) if obj.workload]
    edited = (obj for obj, _ in change.patch if isinstance(obj, Pod | Group))
    known = map(given.engine.api_server.admission.known, (*owned, *edited))
    return list({(type(obj), obj.key): obj for obj in known if isinstance(obj, Pod | Group)}.values())


def submit_again(given: Cluster, engine: Simulator, old: list[Pod | Group], change: Change, run: _Run) -> None:
    """Delete the ``old`` objects, let other jobs take their admission, and create them as the youngest job's."""
    shared = _shared_part(change)
    evolve(shared, delete=(*shared.delete, *old)).apply(engine)
    run(engine)

    # It was for the deleted Workload that Kueue kept the job suspended.
    suspended = engine.decoder.context.holds.suspended
    for key in {workload_key(pod): None for pod in old if is_queued(given, pod)}:
        if suspended.get(key) is Suspension.IN_CLUSTER:
            del suspended[key]

    edited = [obj for obj in change.put if isinstance(obj, Pod | Group)]
    spec_of_role = {given.jobs.role_of(pod): pod.spec for pod in edited if isinstance(pod, Pod)}

    def as_edited(obj: Pod | Group) -> Pod | Group:
        """A change has no edit for a bound pod, which gets the spec of the pending ones."""
        return evolve(obj, spec=spec_of_role.get(given.jobs.role_of(obj), obj.spec)) if isinstance(obj, Pod) else obj

    engine.core.advance(SECOND)  # a creation time has whole seconds
    latest = {(type(obj), obj.key): obj for obj in (*map(as_edited, old), *edited)}
    new = (_as_new(obj, engine.now) for obj in latest.values() if not (isinstance(obj, Pod) and obj.deleting))
    Change(add=tuple(new), workloads=change.workloads).apply(engine)


def _as_new(obj: Pod | Group, now: int) -> Pod | Group:
    uid = f"{type(obj).__name__}|{obj.key}#again"
    if isinstance(obj, Pod):
        # The simulated Kueue holds a new pod without its gates.
        gates = tuple(gate for gate in obj.scheduling_gates if gate not in gates_of_kueue(obj))
        return evolve(obj, uid=uid, creation_timestamp=now, scheduling_gates=gates, node_name="", status=PodStatus())
    return evolve(obj, uid=uid, creation_timestamp=now, phase="", conditions=())


def _shared_part(change: Change) -> Change:
    """The change of the objects that are not the job's."""
    return evolve(
        change,
        add=tuple(obj for obj in change.add if not _is_of_job(obj)),
        patch=tuple((obj, patch) for obj, patch in change.patch if not _is_of_job(obj)),
        workloads=(),
    )


def _is_of_job(obj: ClusterObject) -> bool:
    return isinstance(obj, Pod | Group)
