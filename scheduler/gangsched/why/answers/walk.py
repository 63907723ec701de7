"""Walks the objects of a job in the order of its life, and finds the steps that have not happened."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import islice
from typing import Literal, NamedTuple

from gangsched.host.jobs.owners import owner_chain
from gangsched.manifests.dumps.common_fields import condition_of, conditions
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.dumps.progress import has_completed_container, open_states, quoted, times_of_changes, why_down
from gangsched.manifests.dumps.server import failure_of, final_status, runs_elsewhere, wants_pods
from gangsched.manifests.kueue.workload import WorkloadView
from gangsched.manifests.objects.nodes import is_down
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.reading.uncreated import reports_pods
from gangsched.why.answers.family import Family, one_of_each_owner
from gangsched.why.causes.not_started import bound_at, running_init, stuck_pods
from gangsched.why.evidence.kueue import Queued
from gangsched.why.evidence.observed import is_starting
from gangsched.why.happened.traces import Trace, Traces
from gangsched.why.model import Cause, OpenStep
from gangsched.why.state.jobs import name_of_key
from gangsched.why.state.times import PATIENCE, age, of_engine, parsed, written
from gangsched.why.wording import listed
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Group, Pod
from gangsched_framework.profile import real_scheduler
from gangsched_framework.values import UNSET

Urgency = Literal["wait", "in time", "due", "fault"]
"""How long a step may take. A wait, as for quota, may take any time. A step that is in time has a deadline of its own,
which has not passed. A step that is due takes minutes at most. A fault blocks the job at once."""
_STUCK = 3600 * SECOND
_LONGEST_BACKOFF = 1000 * SECOND
"""A controller that fails retries within this time, so an older Warning event is about something that has passed."""


class _Lack(NamedTuple):
    """What a Workload of Kueue waits for: its state in words, who must act next, since when, and how urgently."""

    text: str
    turn: str
    since: str
    urgency: Urgency


class Walk:
    """Finds the steps that one job still has to go through, such as admission, pod creation, scheduling or clean-up.

    ``family`` holds all objects of the job. Among the job's pods and groups, only those passed as ``pods`` and
    ``groups`` are inspected.

    Pods that stay missing or unscheduled normally suggest that a controller or the scheduler is late. If the simulation
    has found another reason, such as a lack of quota, pass it as ``cause``. Neither is then reported as late.
    """

    def __init__(
        self, traces: Traces, family: Family, pods: Sequence[Pod], groups: Sequence[Group], cause: Cause | None
    ) -> None:
        self._traces, self._given, self._family, self._groups = traces, traces.given, family, groups
        self._pods = [pod for pod in pods if has_server_uid(pod)]
        self._uncreated = [
            pod for pod in pods if not (has_server_uid(pod) or self._given.facts.is_written_by_hand(pod))
        ]
        self._existing = [pod for pod in family.pods if has_server_uid(pod)]
        self._runs = bool(self._existing) and all(pod.node_name for pod in family.pods)
        self._active = {key: each for key, each in family.workloads.items() if wants_pods(each)}
        self._cause = None if cause in ("unknown", "not-started", "no-scheduler") else cause
        self._if_unexplained: Urgency = "wait" if self._cause else "due"

    def steps(self) -> list[OpenStep]:
        """Return the steps that the job still has to go through, such as admission or scheduling, in order.

        Pod creation and scheduling are not listed while an earlier step, such as admission by Kueue, holds the pods
        back.
        """
        workloads = self._family.workloads
        if workloads and (top := next(iter(workloads))) not in self._active:
            return [*self._deletion(), *self._after_end(top), *self._termination()]
        steps = [*self._admission(), *self._suspension(), *self._failed_children()]
        for stage in (self._failed_pods, self._creation, self._scheduling):
            if not any(step.state == "waiting" or step.blocks for step in steps):
                steps += islice(stage(), 1)
        steps += (*self._running(), *self._deletion(), *self._termination())
        if steps or not self._runs:  # a status or a warning then only follows from what the pods wait for
            return steps
        return [*self._statuses(), *self._warnings()]

    def faults(self) -> list[str]:
        """Return clauses that describe what went wrong in a failed job.

        There is one clause for each failed child workload (such as a Job of a JobSet), for each failed pod that was not
        replaced, and for each Warning event. An event is skipped if it only repeats the reason of the job's own
        failure.
        """
        own = failure_of(next(iter(self._family.workloads.values()), {}))
        warnings = ((key, text) for key, _, text in self._warning_events() if not (own and own.reason in text))
        failed = [f"{step.subject} {step.text}" for step in (*self._failed_children(), *self._failed_pods())]
        return [*failed, *(f"{_short(key)} reports {text}" for key, text in warnings)]

    def recent_warnings(self) -> tuple[str, ...]:
        """Return the recent Warning events of the job's workloads, each as the string ``kind/name: message``."""
        return tuple(f"{_short(key)}: {text}" for key, time, text in self._warning_events() if self._is_recent(time))

    def _warning_events(self) -> Iterator[tuple[str, int | None, str]]:
        for key, manifest in self._family.workloads.items():
            for time, text in self._given.facts.timed_warnings(key, text_at(manifest, "metadata", "uid")):
                yield key, self._time(time), text

    def _is_recent(self, time: int | None) -> bool:
        return time is not None and (age(self._given, time) or 0) <= _LONGEST_BACKOFF

    def _step(self, key: str, text: str, turn: str, since: int | None, urgency: Urgency) -> OpenStep:
        waited = None if (elapsed := age(self._given, since)) is None else max(elapsed, 0)
        state: Literal["waiting", "under way", "blocked", "stuck"] = "waiting"
        if urgency == "in time":
            state = "under way"
        elif urgency != "wait":
            is_late = urgency == "fault" or (waited or 0) >= PATIENCE
            state = "stuck" if (waited or 0) >= _STUCK else "blocked" if is_late else "under way"
        return OpenStep(_short(key), text, turn, state, written(since), waited and waited // SECOND)

    def _time(self, engine_time: int | None) -> int | None:
        return of_engine(self._given, engine_time) if engine_time and engine_time != UNSET else None

    @cached_property
    def _with_pods(self) -> set[str]:
        """The keys of the job's workloads that own existing pods, either directly or through child workloads."""
        owners = {key for pod in one_of_each_owner(self._existing) for key in owner_chain(pod)}
        return owners.union(*map(self._traces.above, owners))

    @cached_property
    def _last_change(self) -> int | None:
        """The time at which any object of the job last changed, or None if no object shows a time.

        An outstanding step that has no timestamp of its own is assumed to have been outstanding since this time.
        """
        family = self._family
        texts = [
            text for each in (*family.workloads.values(), *family.queued.values()) for text in times_of_changes(each)
        ]
        texts += (text for _, trace in family.failed for text in trace.record.get("changes", ()))
        times = [pod.creation_timestamp for pod in self._existing]
        times += (each.last_transition_time for pod in self._existing for each in pod.status.conditions)
        return max(filter(None, (*map(parsed, texts), *map(self._time, times))), default=None)

    def _urgency_of_stop(self, since: int | None) -> Urgency:
        """Return how urgent it is that an evicted or suspended job still has pods.

        The result is "in time" if all pods are terminating and none is stuck. A pod may use its whole grace period, for
        example to save a checkpoint.

        Otherwise the result is "due": the job is reported as blocked if its pods remain a few minutes after ``since``,
        the time of the eviction or suspension. If that time is unknown and the pods still run, the result is "fault",
        which is reported at once.
        """
        pods = self._existing
        if pods and all(pod.deleting and not self._given.is_stuck_terminating(pod) for pod in pods):
            return "in time"
        return "fault" if since is None and self._runs else "due"

    # --- the workloads ------------------------------------------------------------------------------------------------

    def _admission(self) -> Iterator[OpenStep]:
        for key, workload in self._family.queued.items():
            runs = self._runs and (key in self._with_pods or key.startswith("Pod/"))
            if lack := self._lack_of_admission(key, workload, runs=runs):
                since = parsed(lack.since or text_at(workload, "metadata", "creationTimestamp"))
                yield self._step(_key_of_queued(workload), lack.text, lack.turn, since, lack.urgency)

    def _lack_of_admission(self, key: str, workload: Raw, *, runs: bool) -> _Lack | None:
        """Return the admission step that a Kueue Workload waits for, or None if no step is outstanding.

        ``runs`` is True if the job's pods are running.
        """
        holds = conditions(workload, "True")
        if "Finished" in holds:
            text = "is Finished, so Kueue counts no quota for the pods that still run"
            return _Lack(text, "the job's controller", _changed_at(workload, "Finished"), "due") if runs else None
        if "Evicted" in holds and (runs or "QuotaReserved" in holds):
            text = f"reports {quoted(holds['Evicted'])}, but Kueue has not finished stopping the job"
            since = _changed_at(workload, "Evicted")
            return _Lack(text, "Kueue and the job's controller", since, self._urgency_of_stop(parsed(since)))
        if "Admitted" in holds:
            if (condition := "WaitingForReplacementPods") not in holds:
                return None
            text = "is admitted and holds its quota, but waits for replacement pods, which Kueue does not create"
            return _Lack(text, "whoever created its pods", _changed_at(workload, condition), "fault")
        if "QuotaReserved" in holds:
            return _lack_of_checks(workload, runs=runs)
        return self._lack_of_quota(key, workload, runs=runs)

    def _lack_of_quota(self, key: str, workload: Raw, *, runs: bool) -> _Lack | None:
        """Describe the state of a Workload to which Kueue has given no quota, and say who must act next.

        ``runs`` is True if the job's pods are running. Pods that run without quota are reported as a fault. Return None
        if the pods run but the Workload has no status conditions, because the input then does not prove the lack of
        quota.
        """
        view, since = WorkloadView(workload), _changed_at(workload, "QuotaReserved")
        if runs:
            text = "is not admitted, so the pods that run use no quota"
            return _Lack(text, "Kueue", since, "fault") if conditions(workload) else None
        if not view.is_active:
            return _Lack("is deactivated", "its owner", _changed_at(workload, "Evicted") or since, "wait")
        if not view.holds("Requeued") and (age(self._given, parsed(view.backoff_end)) or 0) > 0:
            return _Lack("is not queued again, although its backoff has ended", "Kueue", view.backoff_end, "due")
        if fitted := written(Queued(self._given, [key]).fits_since()):
            return _Lack("fits the free quota, but has not been given any", "Kueue's controller", fitted, "due")
        return _Lack("has no quota", "Kueue", since, "wait")

    def _suspension(self) -> Iterator[OpenStep]:
        """Yield an ``OpenStep``, an item that the job waits for, for each suspended workload of the job.

        A workload is skipped if its owner is suspended too.
        """
        suspended = {key: each for key, each in self._active.items() if self._given.kinds.is_suspended(each)}
        for key, manifest in suspended.items():
            if (owner := self._traces.owner_of(key)) in suspended:
                continue
            since = parsed(dig(conditions(manifest, "True").get("Suspended"), "lastTransitionTime"))
            queued = self._family.queued.get(key)
            holds = conditions(queued, "True")
            if (admitted := holds.get("Admitted")) and "Evicted" not in holds:
                since = max(filter(None, (since, parsed(admitted.get("lastTransitionTime")))), default=None)
                yield self._step(key, "is still suspended, although it is admitted", "Kueue", since, "due")
            elif owner in self._active and (self._runs or not queued):
                text = f"is suspended (suspend: true), although its owner {_short(owner)} is not"
                yield self._step(key, text, "Kueue" if queued else "whoever suspended it", since, "fault")
            elif self._runs:
                since = since or parsed(dig(holds, "Evicted", "lastTransitionTime"))
                urgency = self._urgency_of_stop(since)
                yield self._step(key, "is suspended, but still has pods", _controller(key), since, urgency)
            elif not queued and dig(manifest, "metadata", "labels", KUEUE_QUEUE):
                yield self._step(key, "is suspended, and the input holds no Workload of it", "Kueue", since, "wait")
            elif not queued:
                yield self._step(key, "is suspended", "whoever suspended it", since, "wait")

    def _failed_children(self) -> Iterator[OpenStep]:
        """Yield an ``OpenStep``, an item that the job waits for, for each failed child workload such as a JobSet's Job.

        A failed child is skipped if its owner has created another child since the failure.
        """
        workloads = self._family.workloads
        for key, manifest in workloads.items():
            if (failure := failure_of(manifest)) and (owner := self._traces.owner_of(key)) in workloads:
                ended = parsed(failure.time)
                siblings = (each for other, each in workloads.items() if self._traces.owner_of(other) == owner)
                if not (ended and any((_created(each) or 0) >= ended > (_created(manifest) or 0) for each in siblings)):
                    text = f"has failed ({failure.message or failure.reason or failure.word})"
                    yield self._step(key, text, _controller(owner), ended, "fault")

    def _failed_pods(self) -> Iterator[OpenStep]:
        for key, trace in self._family.failed if self._if_unexplained == "due" else ():
            if not (trace.is_deleted or self._is_replaced(key, trace)):
                said = trace.record["message"] or trace.record["reason"]
                text = f"has failed{f' ({said})' if said else ''}, and no pod has replaced it"
                ended = max(filter(None, map(parsed, trace.record.get("changes", ()))), default=self._last_change)
                yield self._step(trace.key, text, _controller(key), ended, "fault")

    def _is_replaced(self, controller: str, failed: Trace) -> bool:
        """Return False if the input shows that ``controller`` still has to create a replacement for the ``failed`` pod.

        Return True in every other case: the replacement exists, the controller needs none, or the input is unclear.
        """
        if self._existing and controller not in self._active:
            return True
        names = [pod.name for pod in self._traces.expanded(controller)]
        own = [pod for pod in self._existing if pod.owner and list(pod.owner) == failed.record["owner"]]
        status = self._family.workloads[controller].get("status")
        if len(own) >= len(names) or dig(status, "succeeded") or dig(status, "failedIndexes"):
            return True
        if failed.name in names:  # its replacement would have the same name
            return False
        started = parsed(failed.record["startTime"])
        return not started or any((self._time(pod.creation_timestamp) or 0) > started for pod in own)

    def _creation(self) -> Iterator[OpenStep]:
        """Yield the outstanding steps that keep the job's pods from being created.

        There is one step for each PodGroup that Volcano has not admitted yet, and one for each workload whose
        controller has not created all the workload's pods.
        """
        given = self._given
        if not (given.engine.decoder.context.has_cluster_pods or given.facts.is_snapshot):
            return
        for group in self._groups:
            if group.phase == "Pending" and not self._runs:
                since = self._time(group.creation_timestamp)
                yield self._step(f"PodGroup//{group.name}", "is not admitted", "Volcano's scheduler", since, "wait")
        if self._cause not in (None, "quota") and not all(pod.node_name for pod in self._pods):
            return  # a controller may create the next pods only once these have nodes
        lacking = {key for pod in self._uncreated[:1] for key in owner_chain(pod)}
        for key, manifest in reversed(self._active.items()):
            if key in lacking or (key not in self._with_pods and self._is_due_to_have_pods(manifest)):
                text = "lacks some of its pods" if key in self._with_pods else "has no active pod"
                if state := next(open_states(manifest), None):
                    text += f", and {state.text}"
                yield self._step(key, text, _controller(key), self._last_change, self._if_unexplained)

    def _is_due_to_have_pods(self, manifest: Raw) -> bool:
        """Return whether a workload that has no pods in the input should have some.

        The result is True unless one of these holds:

        - gangsched cannot work out the pods of this kind of workload.
        - The workload is suspended, or has a parallelism of 0.
        - MultiKueue runs the workload in another cluster.
        - The workload's status counts pods, so they exist and the input merely omits them.
        """
        kind = self._given.kinds.of_manifest(manifest)
        is_idle = kind.is_suspended(manifest) or dig(manifest, "spec", "parallelism") == 0
        return kind.is_expanded and not (is_idle or runs_elsewhere(manifest) or reports_pods(manifest))

    def _statuses(self) -> Iterator[OpenStep]:
        queued = {_key_of_queued(each): each for each in self._family.queued.values()}
        for key, manifest in (*reversed(self._active.items()), *queued.items()):
            for state in open_states(manifest):
                since, turn = parsed(state.time) or self._last_change, "Kueue" if key in queued else _controller(key)
                yield self._step(key, state.text, turn, since, "fault" if state.is_fault else "due")

    def _warnings(self) -> Iterator[OpenStep]:
        """Yield an outstanding step for each recent Warning event of the job's workloads.

        An event is skipped if any object of the job has changed since the event.
        """
        for key, time, text in self._warning_events():
            if time and self._is_recent(time) and time > (self._last_change or time):
                urgency: Urgency = "fault" if "Create" in text.partition(":")[0] else "wait"
                yield self._step(key, f"reports {text}", _controller(key), time, urgency)

    def _deletion(self) -> Iterator[OpenStep]:
        for key, manifest in self._family.workloads.items():
            if since := parsed(dig(manifest, "metadata", "deletionTimestamp")):
                turn = _finalizers(manifest["metadata"]) or "the garbage collector"
                yield self._step(key, "is being deleted", turn, since, "due")

    def _after_end(self, top: str) -> Iterator[OpenStep]:
        """Yield the clean-up steps that are still outstanding for a job that has ended.

        One step is yielded if Kueue has not released the job's quota, and another if the job still has pods that are
        not being deleted.
        """
        if word := final_status(self._family.workloads[top])[0]:
            holds = conditions(self._family.queued.get(top), "True")
            if "QuotaReserved" in holds and "Finished" not in holds:
                yield self._step(top, "has ended, but its Workload holds quota", "Kueue", self._last_change, "due")
            if not all(pod.deleting for pod in self._pods):
                yield self._step(top, f"has the status {word}, but still has pods", "its owner", None, "wait")

    # --- the pods -----------------------------------------------------------------------------------------------------

    def _scheduling(self) -> Iterator[OpenStep]:
        for pod in (each for each in self._pods if not each.node_name and not each.deleting):
            key, since = f"Pod/{pod.key}", self._time(pod.creation_timestamp)
            if gates := listed(pod.scheduling_gates):
                is_admitted = any("Admitted" in conditions(each, "True") for each in self._family.queued.values())
                urgency: Urgency = "due" if is_admitted and gates.startswith("kueue.") else "wait"
                yield self._step(key, "is gated", f"the controller of the gate {gates}", self._last_change, urgency)
            elif self._cause == "quorum":
                yield self._step(key, "waits for the rest of its gang", "whoever creates those pods", since, "wait")
            else:
                urgency = "wait" if pod.condition("PodScheduled") else self._if_unexplained
                scheduler = real_scheduler(pod.scheduler_name)
                yield self._step(key, "has no node", f"its scheduler ({scheduler})", since, urgency)

    def _running(self) -> Iterator[OpenStep]:
        for group in self._groups:
            if (evicted := group.condition("DisruptionTarget")) and evicted.status == "True" and self._pods:
                if evicted.last_transition_time >= max(pod.creation_timestamp for pod in self._pods):
                    text, since = f"is being evicted ({evicted.reason})", self._time(evicted.last_transition_time)
                    yield self._step(f"PodGroup//{group.name}", text, "its scheduler", since, "due")
        bound = (pod for pod in self._pods if pod.node_name and not pod.deleting)
        yield from filter(None, map(self._of_bound_pod, bound))

    def _of_bound_pod(self, pod: Pod) -> OpenStep | None:
        """Return what a bound pod still waits for, such as an init container, or None if the pod runs normally."""
        key, kubelet = f"Pod/{pod.key}", f"the kubelet of {pod.node_name}"
        if (node := self._given.view.nodes.get(pod.node_name)) and is_down(node):
            text = "may not run: its node is not ready or unreachable"
            return self._step(key, text, kubelet, self._unready_since(pod), "fault")
        if (evicted := pod.condition("DisruptionTarget")) and evicted.status == "True":
            text, since = f"is marked for eviction ({evicted.reason})", self._time(evicted.last_transition_time)
            return self._step(key, text, "whoever evicts it", since, "due" if since else "fault")
        container, started = running_init(self._given, pod)
        if container:  # it may be a download of hours, so no time makes it overdue
            return self._step(
                key, "has not started", f"its running init container {container}", parsed(started), "wait"
            )
        if (is_late := stuck_pods(self._given, [pod])) or is_starting(pod):
            is_in_init = (initialized := pod.condition("Initialized")) and initialized.status == "False"
            turn = f"its init containers and {kubelet}" if is_in_init else kubelet
            return self._step(key, "has not started", turn, self._time(bound_at(pod)), "fault" if is_late else "due")
        return self._of_unready_pod(pod, f"its containers and {kubelet}")

    def _of_unready_pod(self, pod: Pod, turn: str) -> OpenStep | None:
        """Return an ``OpenStep`` that says that the job waits for this started pod to become ready.

        ``turn`` names who must act next, such as the pod's containers. Return None if the pod is ready, or if it is
        unready by design, as after one of its containers has completed.
        """
        if (ready := pod.condition("Ready")) is None or ready.status == "True":
            return None
        key = f"Pod/{pod.key}"
        containers = items_at(self._given.losses.pod(key), "containers")
        if down := why_down(containers):
            return self._step(key, f"is not ready: {down}", turn, self._unready_since(pod), "fault")
        if has_completed_container(pod, containers) or self._given.kinds.of_pod(pod).may_stay_unready(pod):
            return None
        text = f"is not ready: {ready.message}" if ready.message else "is not ready"
        return self._step(key, text, turn, self._unready_since(pod), "due")

    def _unready_since(self, pod: Pod) -> int | None:
        ready = pod.condition("Ready")
        return self._time(ready.last_transition_time) if ready and ready.status != "True" else None

    def _termination(self) -> Iterator[OpenStep]:
        for pod in (each for each in self._pods if each.deleting):
            key, is_late = f"Pod/{pod.key}", self._given.is_stuck_terminating(pod)
            turn = _finalizers(self._given.losses.pod(key)) or f"the kubelet of {pod.node_name or 'its node'}"
            text = "is being deleted, and its grace period has passed" if is_late else "is being deleted"
            since = self._time(pod.deletion_timestamp) if is_late else None
            yield self._step(key, text, turn, since, "fault" if is_late else "due")


def _lack_of_checks(workload: Raw, *, runs: bool) -> _Lack:
    """Describe what a Kueue Workload still waits for when it has reserved quota but is not admitted.

    Usually an admission check is not Ready yet. ``runs`` is True if the job's pods are running.
    """
    checks = WorkloadView(workload).open_checks
    names = listed(text_at(each, "name") for each in checks)
    turn = f"the controller of the admission check {names}" if names else "Kueue"
    is_at_work = not runs and any(each.get("message") for each in checks)  # new nodes may take days to come
    since = _changed_at(workload, "QuotaReserved")
    return _Lack("has its quota, but is not admitted", turn, since, "wait" if is_at_work else "due")


def _changed_at(manifest: Raw, condition: str) -> str:
    """Return the ``lastTransitionTime`` of the object's condition of this type, or ''."""
    return text_at(condition_of(manifest, condition), "lastTransitionTime")


def _short(key: str) -> str:
    name = name_of_key(key)
    return f"{name.kind}/{name.name}"


def _key_of_queued(workload: Raw) -> str:
    return f"Workload//{text_at(workload, 'metadata', 'name')}"


def _controller(key: str) -> str:
    return f"the controller of {_short(key)}"


def _created(manifest: Raw) -> int | None:
    return parsed(dig(manifest, "metadata", "creationTimestamp"))


def _finalizers(holder: Raw) -> str:
    names = holder.get("finalizers")
    return f"whoever removes the finalizer {listed(map(str, names))}" if names and isinstance(names, list) else ""
