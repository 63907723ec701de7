"""Turns the pods that a cluster really had into the work that was submitted to it.

Much of a cluster's history follows from its scheduler's decisions: a victim's replacement exists because of the
eviction, and a Volcano Job's pods appear when the job is admitted. Another scheduler would decide otherwise. So this
module takes those consequences and the old admissions out, and the replay's host simulates them again.

These are the rarer cases:

- The pods of a JobSet's new Jobs replace the interrupted ones, if they have the label
  ``jobset.sigs.k8s.io/jobset-uid``.
- If Kueue admits a job again and its pods have new names, they replace the evicted ones that asked for the same
  resources.
- A PodGroup whose pods all wait loses its ``status.phase``.
- A group, PersistentVolumeClaim or ResourceClaim that is deleted after its pod ran stays, since the pod may start
  later. An object is deleted when a new one reuses its name.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from heapq import heappop, heappush
from math import inf

from attrs import evolve

from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.job import is_of_batch_job
from gangsched.manifests.workloads.job.pods import INDEX
from gangsched.notes import Tell, as_warning
from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.history.admissions import submitted_uid, without_kueues_decisions
from gangsched.traces.history.group_restarts import without_restarted_groups
from gangsched.traces.history.lives import EVICTED, Life, note_interruption, own_annotations, read_lives
from gangsched.traces.history.owners import CONTROLLER_DELAY, controller_key, is_service, kueues_job_of, submission_of
from gangsched.traces.history.pod_work import Evidence, PodWork, work_of_pods
from gangsched.traces.history.timeline import Assumptions
from gangsched.traces.history.waiting_groups import reserves_for_admission
from gangsched_framework.durations import SECOND
from gangsched_framework.gpus import GPU
from gangsched_framework.job_rules import is_created_on_admission
from gangsched_framework.objects import EntityKey, Pod, PodGroup
from gangsched_framework.text import counted

_PREEMPTOR_DELAY = 10 * SECOND
"""kube-scheduler's longest default backoff: a preemptor is bound within this time after its victim has left."""


def as_submitted(
    events: Sequence[TraceEvent],
    tell: Tell,
    evidence: Evidence,
    assumptions: Assumptions,
    retimed: Callable[[Iterable[TraceEvent]], Iterable[TraceEvent]] = iter,
) -> list[TraceEvent]:
    """The events of a history, with one pod for each piece of work.

    ``tell`` gets the warnings. ``retimed`` may move the submissions.
    """
    story, lives = read_lives(without_kueues_decisions(events))
    predates_marks = all(life.bound is None for life in lives)
    for life in lives:
        if life.pod.node_name:
            life.bound = life.arrived
    if predates_marks:
        _infer_starts(lives)
        _infer_evictions(lives)
    replaced = _merge_replacements(lives)
    _merge_admissions(lives)
    _mark_later_pods(lives)
    story = without_restarted_groups(story, submission_of)
    works = work_of_pods(lives, _groups_in(story), evidence, assumptions)
    for text in _caveats(story, works, replaced if predates_marks else None):
        tell(as_warning(text))
    submissions = retimed(_without_phases(_submissions(story, works), lives))
    return _with_names_freed(sorted(submissions, key=lambda event: event.time))


def _groups_in(story: Sequence[TraceEvent | Life]) -> Iterator[PodGroup]:
    return (each.obj for each in story if isinstance(each, TraceEvent) and isinstance(each.obj, PodGroup))


# --- recordings of 0.2.0 and earlier ----------------------------------------------------------------------------------


def _infer_starts(lives: Sequence[Life]) -> None:
    """Infer each finished pod's start: its last line was written when it ended, and gives its duration."""
    for life in lives:
        if life.bound is not None or life.duration is None:
            continue
        if life.last_seen - life.duration >= life.arrived - SECOND // 1000:
            life.bound = max(life.arrived, life.last_seen - life.duration)


def _infer_evictions(lives: Sequence[Life]) -> None:
    """Mark a pod as evicted if its controller created it again.

    If the pods have no stable name or index, the next pod may also be new work. Then both of these must hold: a pod of
    higher priority started as this pod ended, and a later pod of the controller ran clearly longer.
    """
    starts = sorted((life.bound, life.pod.priority) for life in lives if life.bound is not None)

    def made_room(victim: Life, end: int) -> bool:
        during = starts[bisect_left(starts, (end,)) : bisect_left(starts, (end + _PREEMPTOR_DELAY,))]
        return any(priority > victim.pod.priority for _, priority in during)

    longest_later: dict[tuple[str, ...], float] = {}
    for life in reversed(lives):
        if (place := _place(life.pod)) is None:
            continue
        if life.ended is not None and life.duration is not None and place in longest_later:
            is_cut_short = life.duration * 1.05 + SECOND // 2 < longest_later[place]
            if place[-1] or (is_cut_short and made_room(life, life.ended)):
                note_interruption(life, EVICTED, max(life.arrived + 1, life.ended - _grace(life)))
        ran = float("inf") if life.duration is None else life.duration
        longest_later[place] = max(ran, longest_later.get(place, 0))


def _grace(life: Life) -> int:
    """How long the victim may have been terminating, at most the default 30 s.

    Its replacement may have been created during that time.
    """
    return min(30 * SECOND, (life.duration or 0) // 2)


# --- what follows from the scheduler's decisions ----------------------------------------------------------------------


def _place(pod: Pod) -> tuple[str, ...] | None:
    """A key that a pod shares with its replacement. Its last part is '' if the pods are interchangeable."""
    controller = controller_key(pod)
    if not controller or pod.owner is None:
        return None
    if is_of_batch_job(pod):
        return controller, pod.annotations.get(INDEX, "")
    if BUILT_IN.of_key(pod.owner[0]).has_random_pod_names:
        return controller, ""
    return controller, pod.group_name, pod.name


def _merge_replacements(lives: Sequence[Life]) -> int:
    """Link each replacement with the interrupted pod that it replaced. Returns the number of replacements."""
    unreplaced: defaultdict[tuple[str, ...], list[tuple[int, int, Life]]] = defaultdict(list)
    count = 0
    for order, life in enumerate(lives):
        if (place := _place(life.pod)) is None:
            continue
        victims = unreplaced[place]
        while victims and victims[0][0] <= life.arrived and not life.is_replacement:
            victim = heappop(victims)[2]
            # If a service's next pod comes much later, it is a scale-up and not a replacement.
            if not is_service(life.pod) or life.arrived <= (victim.ended or victim.last_seen) + CONTROLLER_DELAY:
                life.replaces, victim.replaced_by = victim, life
                count += 1
        if life.interrupted is not None:
            heappush(victims, (life.interrupted, order, life))
    return count


def _merge_admissions(lives: Sequence[Life]) -> None:
    """Link the pods of a job that Kueue evicted and admitted again, if they come back under new names, as Ray's do.

    Such pods come after all earlier ones were stopped. Each replaces one that asked for the same resources.
    """
    jobs: defaultdict[tuple[str, str], list[Life]] = defaultdict(list)
    for life in lives:
        if (job := kueues_job_of(life.pod))[0]:
            jobs[job].append(life)
    for pods in jobs.values():
        victims: defaultdict[object, list[Life]] = defaultdict(list)
        admitted: list[Life] = []  # the pods of the latest admission
        runs_until = 0.0
        for life in pods:
            if runs_until <= life.arrived:
                for each in reversed(admitted):
                    if each.interrupted is not None and each.replaced_by is None:
                        victims[_demand(each)].append(each)
                admitted = []
            if not life.is_replacement and victims[_demand(life)]:
                life.replaces = victims[_demand(life)].pop()
                life.replaces.replaced_by = life
            admitted.append(life)
            stopped = life.ended if life.interrupted is None else life.interrupted
            runs_until = max(runs_until, inf if stopped is None else stopped)


def _demand(life: Life) -> tuple[int, ...]:
    requested = life.pod.incoming.requested
    return requested.get(GPU), requested.milli_cpu, requested.memory


def _mark_later_pods(lives: Sequence[Life]) -> None:
    """Mark the pods that a Job created because an earlier pod had ended.

    A Job does that if it has more completions than parallelism, or after a pod has failed.
    """
    ends: defaultdict[str, list[int]] = defaultdict(list)
    for life in lives:
        if life.is_replacement or not is_of_batch_job(life.pod):
            continue
        unanswered, last = ends[controller_key(life.pod)], life.last_run
        if unanswered and unanswered[0] <= life.arrived:
            heappop(unanswered)
            life.is_later_pod = last.withdrawal is None and not life.pod.node_name
        if last.ended is not None and not last.interruption:
            heappush(unanswered, max(last.ended, last.last_seen))


# --- what was submitted -----------------------------------------------------------------------------------------------


def _submissions(story: Sequence[TraceEvent | Life], works: Mapping[Life, PodWork]) -> Iterator[TraceEvent]:
    groups: dict[EntityKey | None, tuple[int, PodGroup]] = {}
    admitted: dict[str, int] = {}  # group uid -> when its first pod was created
    submitted: dict[str, int] = {}  # controller_key -> when its first pod arrived
    for each in story:
        if isinstance(each, TraceEvent):
            if isinstance(each.obj, PodGroup) and each.verb == "add":
                groups[each.obj.key] = each.time, each.obj
            yield each
            continue
        life, pod = each, each.pod
        if life.is_replacement:
            continue
        job_arrival = submitted.setdefault(controller_key(pod), life.arrived)
        if life.is_later_pod:
            # The replay decides when this pod arrives, so its updates cannot be timed. Use its final state.
            latest = life.changes[-1].obj if life.changes else pod
            assert isinstance(latest, Pod)
            pod = _annotated(latest, works[life], life.arrived)
            yield evolve(life.first, time=job_arrival, obj=pod, after_pod_of=controller_key(pod))
            continue
        arrival = life.arrived
        if is_created_on_admission(pod) and not pod.node_name and pod.group_key in groups:
            group_arrival, group = groups[pod.group_key]
            if life.arrived <= admitted.setdefault(group.uid, life.arrived) + CONTROLLER_DELAY:
                # Volcano orders pods of one age by uid. These now have one age, so their names shall decide.
                arrival = group_arrival
                pod = evolve(pod, uid=f"Pod|{pod.key}#{pod.uid}", creation_timestamp=group.creation_timestamp)
        yield evolve(life.first, time=arrival, obj=_annotated(pod, works[life], arrival))
        for change in life.changes:
            assert isinstance(change.obj, Pod)
            yield evolve(change, obj=_annotated(change.obj, works[life], arrival))
        if (withdrawal := life.last_run.withdrawal) is not None:
            yield evolve(withdrawal, identity=life.first.identity)


def _without_phases(events: Iterable[TraceEvent], lives: Sequence[Life]) -> Iterator[TraceEvent]:
    """Drop the old scheduler's phase from each group whose pods all arrive without a node."""
    waiting = {life.pod.group_key for life in lives} - {life.pod.group_key for life in lives if life.pod.node_name}
    for event in events:
        if isinstance(group := event.obj, PodGroup) and group.key in waiting and (group.phase or group.conditions):
            event = evolve(event, obj=evolve(group, phase="", conditions=()))
        yield event


def _annotated(pod: Pod, work: PodWork, arrival: int) -> Pod:
    return evolve(pod, uid=submitted_uid(pod), annotations=own_annotations(pod) | work.annotations(arrival))


def _with_names_freed(events: Sequence[TraceEvent]) -> list[TraceEvent]:
    """Insert a deletion before each pod or PodGroup that reuses the name of one that is still in the trace."""
    uids: dict[Identity, str] = {}
    result = []
    for event in events:
        if event.verb == "delete":
            uids.pop(event.identity, None)
        elif event.verb == "add" and isinstance(event.obj, Pod | PodGroup):
            if uids.get(event.identity, event.obj.uid) != event.obj.uid:
                result.append(evolve(event, verb="delete", obj=None, after_pod_of=""))
            uids[event.identity] = event.obj.uid
        result.append(event)
    return result


def _caveats(story: Sequence[TraceEvent | Life], works: Mapping[Life, PodWork], inferred: int | None) -> Iterator[str]:
    """The warnings. ``inferred`` counts the inferred replacements; it is None if the recording marks its victims."""
    lives = [run for life in works for run in life.runs()]
    ended = [life.last_run for life, work in works.items() if not work.is_estimated and not is_service(life.pod)]
    if inferred is not None and any(life.ended is not None for life in lives):
        yield (
            "this recording is from gangsched 0.2.0 or earlier and does not mark evictions, so they are inferred. The "
            "replay merged "
            f"{counted(inferred, '[replacement pod with its victim|replacement pods with their victims]')}. Any "
            "evicted pod that it did not recognise counts as work of its own"
        )
    if inferred is None and (count := sum(life.interruption == EVICTED for life in ended)):
        yield (
            counted(
                count,
                "[evicted pod has|evicted pods have] no replacement, so the replay runs [it|each] only for as long "
                "as it ran before its eviction",
            )
        )
    with_pods = {life.pod.group_key for life in lives}
    groups = {group.key: group for group in _groups_in(story)}
    if count := sum(reserves_for_admission(group) and key not in with_pods for key, group in groups.items()):
        yield (
            counted(
                count,
                "[job that Volcano never admitted has|jobs that Volcano never admitted have] no pods in the history, "
                "so [it|they] cannot start",
            )
        )
