"""Keeps track of the pods that come before their group, if the group decides their Workload and their queue.

Kueue admits a group with the pods that it has so far. If more come while none has a node, the group keeps its pods and
its age, and waits for admission at its new size. A timeout or a preemption may evict a group before it has its minimum,
and a warning then says that the eviction deletes its bare pods.
"""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.documents.errors import printable
from gangsched.host.jobs.index import JobIndex
from gangsched_framework.objects import Group, Pod


class EarlyPods:
    """Such a pod waits outside Kueue for its group. No scheduler binds it meanwhile, so it needs no quota yet.

    A pod that already has a node must count towards some quota, so it waits only until the end of the request.
    """

    def __init__(self, jobs: JobIndex) -> None:
        self._jobs = jobs
        self.numbers: dict[str, int] = {}
        """By pod key, rising in the order of arrival."""
        self._running: dict[str, None] = {}

    def add(self, pod: Pod) -> None:
        last_number = next(reversed(self.numbers.values()), 0)
        self.numbers.setdefault(pod.key, last_number + 1)
        if pod.node_name:
            self._running[pod.key] = None

    def forget(self, key: str) -> None:
        self.numbers.pop(key, None)
        self._running.pop(key, None)

    def take_running(self) -> Iterator[Pod]:
        """Return the pods that can wait no longer. They are still reported when their group comes."""
        keys, self._running = self._running, {}
        return filter(None, map(self._jobs.pod, keys))

    def take_completed_by(self, group: Group) -> list[Pod]:
        """Return the pods that lacked only this group, in the order of their arrival, and forget them."""
        completed: list[Pod] = []
        for leaf in self._jobs.core.world.forest.leaves_below(group.key):
            members = self._jobs.by_group().pods(leaf)
            completed += (pod for pod in members if pod.key in self.numbers and self._jobs.has_root(pod))
        completed.sort(key=lambda pod: self.numbers[pod.key])
        for pod in completed:
            self.forget(pod.key)
        return completed


def counted_in_another_queue(group: Group, *, counted_in: str, meant: str) -> str:
    return (
        f"{group.key} came after its pods were running, so Kueue counts them in the queue {printable(counted_in)} "
        f"instead of {printable(meant)}; add the group before its pods"
    )


def grows_admitted_job(group: Group) -> str:
    return (
        f"{group.key} came after Kueue had admitted the rest of its job, so the job must be admitted again with the "
        "group's pods; add all groups of a tree together"
    )
