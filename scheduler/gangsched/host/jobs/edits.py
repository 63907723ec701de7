"""Decides what a pod or group means for the job that already has its name.

- ``begins_new_job`` and ``is_submitted_in_full`` say whether it begins a new job.
- ``lost_pod_replaced_by`` says which lost pod it replaces.
- ``Durations`` says which duration applies.

The clock, the records of jobs and a replay's ledger all follow these answers, so that a job's end agrees with its
figures.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from attrs import evolve

from gangsched.documents.errors import printable
from gangsched.host.jobs.submitted_job import Member, SubmittedJob
from gangsched.manifests.reading.context import Context
from gangsched.manifests.workloads.keys import key_of, workload_key
from gangsched_framework.durations import DURATION, FOREVER, duration_of, go_duration
from gangsched_framework.objects import Group, Pod, PodGroup

if TYPE_CHECKING:
    from gangsched.host.time.clock import Clock

_Timed = TypeVar("_Timed", bound=Pod | Group)


def begins_new_job(namesake: Member, group: Group) -> bool:
    """Return whether the group ends the job whose root has its name, and begins another one.

    A tree whose root alone is replaced, which is how an immutable field is changed, stays the same job.
    """
    if namesake.group is None or namesake.parent is not None:
        return False
    is_created_again = namesake.is_deleted or namesake.group.uid != group.uid
    return is_created_again and (isinstance(group, PodGroup) or not namesake.job.pods)


def is_submitted_in_full(member: Member) -> bool:
    """Return whether the group has enough pods for its minimum, bound or not.

    That tells a second run from a late edit, if a group comes again after its job has ended. The uid cannot tell,
    because the builders derive it from the name. Nor can the first pod, which a late scale-up has too.
    """
    parts = len(member.pods) + sum(map(is_submitted_in_full, member.children.values()))
    return member.group is not None and parts >= max(1, member.group.required)


def lost_pod_replaced_by(pod: Pod, job: SubmittedJob) -> str | None:
    """Return the key of the lost pod whose place a new pod takes: its namesake, or else its PodGroup's first."""
    if pod.key in job.missed_pods:
        return pod.key
    return next((key for key, group in job.missed_pods.items() if group in (None, pod.group_key)), None)


class Durations:
    """Gives each edited pod and root group the duration that applies, and warns if the edit states another.

    It corrects the object's annotation before anybody reads it. If only the clock ignored the edit, then backfill,
    the queue sorts and ``why`` would plan with an end that never comes.

    ``runs`` says whether a pod below a group has a node, and is to keep it.
    """

    def __init__(self, clock: Clock, context: Context, runs: Callable[[Group], bool]) -> None:
        self._clock, self._context, self._runs = clock, context, runs

    def of_pod(self, pod: Pod) -> int:
        """Return the whole duration of a known pod. If the pod has resumed, its annotation has only the time left."""
        work, stated = self._clock.work_of(pod.key), duration_of(pod)
        return stated if work is None or stated == FOREVER else work.duration

    def of_root(self, root: Group) -> int:
        """Return the duration of a known root group. In a checkpoint of 1.5.0, its annotation may state another."""
        work = self._clock.work_of_job(root.key)
        return duration_of(root) if work is None else work.duration

    def edited_pod(self, known: Pod, pod: Pod) -> Pod:
        """Return ``pod``, which is the next version of ``known``, with the duration that applies."""
        duration, work = self.of_pod(known), self._clock.work_of(pod.key)
        stated = duration_of(pod)
        if stated == duration_of(known):
            return _with_duration(pod, duration)
        if work is not None and stated == work.duration:
            return pod
        if (known.node_name and pod.node_name) or self._clock.keeps_progress(work):
            return self._keeping(pod, duration)
        return pod

    def edited_root(self, root: Member, group: Group) -> Group:
        """Return ``group``, which takes the name of a job's ``root``, with the duration that applies."""
        assert root.group is not None
        duration, stated = self.of_root(root.group), duration_of(group)
        if stated == duration:
            return group
        if begins_new_job(root, group):
            would_never_end = stated == FOREVER and self._runs(group)  # it takes over the pods that run
            return _with_duration(group, duration) if would_never_end else group
        # An edit without a duration may only mean to change the minimum. After saved progress, a new duration could be
        # the whole time or the time left.
        if stated == FOREVER or self._runs(group) or self._clock.keeps_progress(self._clock.work_of_job(group.key)):
            return self._keeping(group, duration)
        return group

    def _keeping(self, obj: _Timed, duration: int) -> _Timed:
        if duration_of(obj) != FOREVER:
            name = workload_key(obj) or key_of(type(obj).__name__, obj.namespace, obj.name)
            self._context.where, self._context.label = "", printable(name)
            self._context.warn_once(
                f"annotation {DURATION} after the start",
                f"a new {DURATION} has no effect on a job that runs already or has saved progress; "
                "to change it, delete the job and submit it again",
            )
        return _with_duration(obj, duration)


def _with_duration(obj: _Timed, duration: int) -> _Timed:
    if duration_of(obj) == duration:
        return obj
    annotations = {key: text for key, text in obj.annotations.items() if key != DURATION}
    if duration != FOREVER:
        annotations[DURATION] = go_duration(duration)
    return evolve(obj, annotations=annotations)
