"""Finds a gang in a real cluster whose pods all have nodes, but that has fewer pods than it asks for."""

from __future__ import annotations

from typing import NamedTuple

from gangsched.host.owners import owner_keys
from gangsched.why.evidence.kueue import Queued
from gangsched.why.evidence.labelled_gangs import pod_group_of_kueue
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Job
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import POD_GROUP, Pod


class Shortfall(NamedTuple):
    """A pod group that has fewer pods than ``size``, the number of pods that the group requires.

    ``failed`` holds the names of the group's failed pods, and ``succeeded`` counts the pods that have succeeded.
    """

    group: str
    size: int
    pods: list[Pod]
    failed: list[str]
    succeeded: int

    def finding(self) -> Finding:
        has = f"has {len(self.pods) + self.succeeded:,} of the {counted(self.size, 'pod')} that it asks for"
        if self.failed:
            lost = f"{listed(self.failed)} {'has' if len(self.failed) == 1 else 'have'} failed"
            return Finding("quorum", f"its group {self.group} {has}: {lost}, and no replacement exists.")
        details = ["The input does not show the others. If they have succeeded and were deleted, nothing is wrong."]
        return Finding("quorum", f"its group {self.group} {has}.", details)


def shortfall(given: Cluster, job: Job) -> Shortfall | None:
    """Return a ``Shortfall`` if the job's pod group has fewer pods than it requires, for example because some failed.

    Return None if no pod is missing. Pods that have succeeded do not count as missing.

    Also return None if a pod of the group still waits for scheduling, or if the job's controller may have stopped
    creating pods on purpose.
    """
    if not job.pods or (counted_group := _counted_group(given, job)) is None:
        return None
    name, size, pods = counted_group
    ended = given.ended_members.get((job.pods[0].namespace, name), {})
    failed = [pod for pod, phase in ended.items() if phase == "Failed"]
    queued = Queued.of(given, job)
    reported = given.facts.succeeded_members(job.pods[0].namespace, name), sum(queued.view.reclaimed.values())
    found = Shortfall(name, size, pods, failed, max(len(ended) - len(failed), *reported))
    if len(pods) + found.succeeded >= size or given.jobs.pending(pods):
        return None
    if not any(pod.workload for pod in pods) or queued.awaits_replacements:
        return found
    # The model creates the pods that a workload of the input lacks. So one without pending pods wants no more.
    return found if failed and not any(map(given.facts.has_manifest, owner_keys(pods[0]))) else None


def _counted_group(given: Cluster, job: Job) -> tuple[str, int, list[Pod]] | None:
    if (gang := pod_group_of_kueue(given, job)) is not None:
        return gang.name, gang.minimum, gang.pods
    if job.root is None or job.root.kind != POD_GROUP or not job.groups or given.jobs.ignores_minimum(job.root):
        return None
    return job.root.name, job.groups[0].required, job.pods
