"""Recognises the names of the pods and groups that a deadline, a TTL or a Job's rule has removed.

Generated names are kept as patterns, such as ``train-*``. That keeps a large Job's note small, and covers its later
completions, which a program may name although the Job has ended before it could create them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.reading.succeeded import MAX_PREFIX
from gangsched.manifests.workloads.job.pods import INDEX
from gangsched.manifests.workloads.keys import JOB
from gangsched_framework.objects import ClusterObject, Group, Pod

_COUNTER = re.compile(r"[0-9]{5}$")
_INDEX_AND_COUNTER = re.compile(r"[0-9]+-[0-9]{5}$")


class RemovedNames:
    """Finds the workload that has lost an object in this way. A pattern has the form ``namespace/name``."""

    def __init__(self) -> None:
        self._workload_of: dict[str, str] = {}

    def add(self, key: str, patterns: Iterable[str]) -> None:
        self._workload_of.update(dict.fromkeys(patterns, key))

    def forget(self, key: str, patterns: Iterable[str]) -> None:
        for pattern in patterns:
            if self._workload_of.get(pattern) == key:
                del self._workload_of[pattern]

    def workload_of(self, namespace: str, name: str) -> str:
        """Return the key of the workload whose pod or group has had this name, or ''."""
        patterns = name, _COUNTER.sub("*", name), _INDEX_AND_COUNTER.sub("*-*", name)
        return next(filter(None, (self._workload_of.get(f"{namespace}/{each}") for each in patterns)), "")

    def parent_of_job(self, namespace: str, name: str) -> str:
        """Return the key of the workload that has had a Job of this name, or ''."""
        return self._workload_of.get(_pattern_of_child_job(namespace, name), "")


def patterns_of(objects: Iterable[ClusterObject]) -> list[str]:
    return [_pattern_of(obj) for obj in objects if isinstance(obj, Pod | Group)]


def pattern_of_pods(job_key: str, *, is_indexed: bool) -> str:
    """The pattern of a Job's pods. A Job that is paused or complete has no pod to take it from."""
    _, namespace, name = job_key.split("/")
    pattern = f"{name}-*-*" if is_indexed else f"{name}-"[:MAX_PREFIX] + "*"
    return f"{namespace}/{pattern}"


def patterns_of_child_jobs(pods: Iterable[Pod]) -> Iterator[str]:
    """The patterns of the Jobs that stand between these pods and their workload, as in a JobSet."""
    for pod in pods:
        if pod.owner is not None and pod.owner != pod.workload and pod.owner[0] == JOB:
            yield _pattern_of_child_job(pod.namespace, pod.owner[1])


def _pattern_of_child_job(namespace: str, name: str) -> str:
    """The kind keeps it apart from a pod or group of the same name."""
    return f"{namespace}/{JOB}/{name}"


def _pattern_of(obj: Pod | Group) -> str:
    name = f"{obj.namespace}/{obj.name}"
    if not isinstance(obj, Pod) or obj.workload is None or has_server_uid(obj):
        return name
    return _INDEX_AND_COUNTER.sub("*-*", name) if INDEX in obj.labels else _COUNTER.sub("*", name)
