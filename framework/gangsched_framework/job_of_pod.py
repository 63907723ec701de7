"""Finds the job of a pod, for ``Handle.job`` and for the units of preemption."""

from __future__ import annotations

from attrs import frozen

from gangsched_framework.job_facts import JobFacts
from gangsched_framework.objects import Group, Pod
from gangsched_framework.state.hierarchy import Forest


def head_of(pod: Pod, forest: Forest | None) -> Group | Pod:
    """Return the root group of the pod's tree, or the pod itself while it has none."""
    if forest is None or pod.group_key is None or (root := forest.root(pod.group_key)) is None:
        return pod
    return forest.group(root) or pod


@frozen(eq=False, repr=False)
class JobOfPod(JobFacts):
    """The result of ``Handle.job``."""

    _pod: Pod
    _job_head: Group | Pod
    """It is looked up at once, so that a plugin may keep this object when the job has gone."""

    def __repr__(self) -> str:
        return f"<job {self.name} in the queue {self.queue}>"

    def _head(self) -> Group | Pod:
        return self._job_head

    def _first_pod(self) -> Pod:
        return self._pod


def job_of(pod: Pod, forest: Forest) -> JobFacts:
    return JobOfPod(pod, head_of(pod, forest))
