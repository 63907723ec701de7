"""Ends the jobs that a remedy waits for one after another, as in a real cluster.

The order matters, because a smaller waiting job can take the first job's capacity before the last job has ended.

The dry run ends the jobs in the listed order and in reverse, so any other order is untried.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from attrs import evolve

from gangsched.why.model import Change, Remedy, Simulator
from gangsched.why.remedies.submitting import is_queued
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched_framework.objects import ClusterObject, Group, Pod


class End(NamedTuple):
    """One step in simulating the end of a running job.

    A step sets only one of the two fields. ``succeeded`` is a pod that completes in this step. ``deleted`` holds the
    job's pods and groups, which are all deleted in this step.
    """

    succeeded: Pod | None = None
    deleted: Sequence[Pod | Group] = ()


def orders_of_ends(given: Cluster, remedy: Remedy) -> list[list[End]]:
    """Return the orders in which to end running jobs, to test a fix that waits for those jobs to finish.

    Each order is a list of ``End`` steps, in which a pod succeeds or a job is deleted. The first list ends the jobs in
    the order in which ``remedy`` names them. If there are several jobs, a second list ends them in reverse order. The
    result is empty if there is at most one step, because order then cannot matter.
    """
    jobs: dict[Job, list[Pod | Group]] = {}
    for obj in _awaited(remedy):
        if isinstance(obj, Pod | Group):
            job = given.jobs.of_pod(obj) if isinstance(obj, Pod) else given.jobs.of_group(obj.key)
            jobs.setdefault(job, []).append(obj)
    of_jobs = [list(_ends_of_job(given, objects)) for objects in jobs.values()]
    orders = [of_jobs, of_jobs[::-1]] if len(of_jobs) > 1 else [of_jobs]
    return [ends for order in orders if len(ends := [end for of_job in order for end in of_job]) > 1]


def _awaited(remedy: Remedy) -> list[ClusterObject]:
    return [obj for part in remedy.parts if part.kind == "wait-for-jobs" for obj in part.change.delete]


def _ends_of_job(given: Cluster, objects: Sequence[Pod | Group]) -> Iterator[End]:
    """Yield the steps that simulate the end of one running job. The last step deletes the job's pods and groups.

    If Kueue manages the job, the pods first succeed one by one, because Kueue frees each finished pod's quota and
    capacity while the other pods still run.
    """
    pods = [obj for obj in objects if isinstance(obj, Pod)]
    if all(is_queued(given, pod) and given.facts.is_observed(pod) for pod in pods):
        yield from (End(succeeded=pod) for pod in pods[:-1])
    yield End(deleted=objects)


def without_ends(remedy: Remedy) -> Change:
    """Return the changes of a proposed fix that the user can apply immediately.

    A fix may include waiting until other jobs finish, which is simulated by deleting those jobs. The result omits these
    deletions, because the user is not meant to make them.
    """
    awaited = set(map(id, _awaited(remedy)))
    return evolve(remedy.change, delete=tuple(obj for obj in remedy.change.delete if id(obj) not in awaited))


def in_stages(ends: Sequence[End], most: int) -> Iterator[Sequence[End]]:
    """Split the list ``ends`` into at most ``most`` consecutive slices of about equal length, and yield the slices."""
    count = min(most, len(ends))
    return (ends[len(ends) * at // count : len(ends) * (at + 1) // count] for at in range(count))


def end_together(engine: Simulator, ends: Sequence[End]) -> None:
    api = engine.api_server

    def request() -> None:
        for pod in (engine.core.pod(end.succeeded.key) for end in ends if end.succeeded):
            if pod is not None and pod.node_name:  # an earlier stage may have evicted it
                api.finish(pod)
        Change(delete=tuple(obj for end in ends for obj in end.deleted if api.admission.known(obj))).apply(engine)

    api.request(request)
