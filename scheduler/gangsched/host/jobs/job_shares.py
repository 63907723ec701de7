"""Completes the jobs of a ``SharesView`` from the job index. The schedulers' accounts know only the created pods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from attrs import evolve

from gangsched.host.jobs.index import JobIndex
from gangsched_framework.accounting.shares import JobShare, Natural, SharesView
from gangsched_framework.objects import Pod
from gangsched_framework.resources import PODS


def with_admission(shares: SharesView, index: JobIndex) -> SharesView:
    """Count the pods that admission holds, which add no demand. A job that waits in a gate's queue gets that queue."""
    jobs = {job.key: job for job in shares.jobs}
    held: dict[str, list[Pod]] = {}
    for pod in index.held.values():
        held.setdefault(_account_of(pod, index), []).append(pod)
    for key, pods in held.items():
        job = jobs.get(key) or JobShare(key, index.queue_of(pods[0]), 0, 0.0, "", {}, {})
        jobs[key] = evolve(job, pods=job.pods + len(pods))
    for key, pod in _first_pods(index).items() if index.gates else ():
        if key in jobs and (queue := index.gate_queue_of(pod)) is not None:
            jobs[key] = evolve(jobs[key], queue=str(queue))
    return evolve(shares, jobs=tuple(job for _, job in sorted(jobs.items())))


def job_names(index: JobIndex) -> dict[str, str]:
    """The name of the job that each key of ``SharesView.jobs`` belongs to."""
    return {key: index.name_of(pod) for key, pod in _first_pods(index).items()}


def with_whole_jobs(shares: SharesView, names: dict[str, str]) -> SharesView:
    """Add up the ungrouped pods of each workload. A scheduler keeps an account for each of them."""
    parts: dict[str, list[JobShare]] = {}
    for job in shares.jobs:
        parts.setdefault(names.get(job.key, job.key), []).append(job)
    return evolve(shares, jobs=tuple(_whole(name, own, shares.total) for name, own in sorted(parts.items())))


def _whole(name: str, parts: Sequence[JobShare], total: Natural) -> JobShare:
    if len(parts) == 1:
        return evolve(parts[0], key=name)
    allocated, request = _sum(part.allocated for part in parts), _sum(part.request for part in parts)
    counts_pods = any(part.dominant == PODS for part in parts)
    resources = [each for each in allocated if total.get(each) and (each != PODS or counts_pods)]
    dominant = max(resources, key=lambda each: allocated[each] / total[each], default="")
    share = allocated[dominant] / total[dominant] if dominant else 0.0
    return JobShare(name, parts[0].queue, sum(part.pods for part in parts), share, dominant, allocated, request)


def _sum(amounts: Iterable[Natural]) -> Natural:
    total: Counter[str] = Counter()
    for each in amounts:
        total.update(each)
    return {name: round(amount, 3) for name, amount in total.items()}  # no amount is finer than a thousandth


def _first_pods(index: JobIndex) -> dict[str, Pod]:
    """The first pod of each account."""
    first: dict[str, Pod] = {}
    for pod in filter(None, map(index.pod, index.keys())):
        first.setdefault(_account_of(pod, index), pod)
    return first


def _account_of(pod: Pod, index: JobIndex) -> str:
    return str(index.root_of(pod) or pod.entity_key)
