"""Sorts a workload's pods into *peers*: pods that work only together, as the ranks of a training job do.

The scheduler knows nothing of peers. A basic PodGroup would say the same, but it changes the bindings, because a group
backs off and takes its share as one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from attrs import Factory, define

from gangsched.host.jobs.pod_end import PodEnd
from gangsched.manifests.reading.expansion import Expansion
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.job_set import JobSet
from gangsched.manifests.workloads.job_set.start_order import name_of_step, step_of
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import Pod, PodGroup

_INDEPENDENT_JOBS = "if the pods of a JobSet do not need each other, set completionMode: NonIndexed on its Jobs"
_FINAL_ENDS = (PodEnd.DONE, PodEnd.LOST, PodEnd.DELETED)


@define(eq=False)
class Peers:
    """Pods of one workload that work only together. They are named by their keys."""

    workload: str
    key: str
    """That of the workload, followed by their steps and their PodGroup if it may have other peers too."""
    pods: list[str]
    needs: int
    advice: str = ""
    """How a user can say that these pods work alone, or '' if their kind has no field for that."""
    present: set[str] = Factory(set)
    """The pods that have a node, or have succeeded."""
    succeeded: set[str] = Factory(set)
    lost: set[str] = Factory(set)
    """The pods that do not return. If the job goes on without one that it needs, the others run out their time."""
    awaited: set[str] = Factory(set)
    """The pods of earlier steps that have yet to end. They share the peers' PodGroup, so admission holds nobody."""
    last_worked: bool | None = None
    """What ``has_changed`` last found ``work`` to be."""

    @property
    def work(self) -> bool:
        """Whether the durations of these pods run."""
        return self.work_without(())

    def work_without(self, idle: Collection[str]) -> bool:
        """Like ``work``, if the pods of these keys do not count although they have nodes."""
        present = self.present.difference(idle) if idle else self.present
        return len(present) >= min(self.needs, len(self.pods) - len(self.lost)) and not self.awaited

    @property
    def have_spare_pod(self) -> bool:
        return len(self.pods) - len(self.lost) > self.needs

    def has_changed(self) -> bool:
        """Whether the pods have begun or ceased to work since the last call."""
        before = self.last_worked
        self.last_worked = self.work
        return self.last_worked != before


@define
class Division:
    """How one version of a workload divides into peers and steps, and what has become of their pods."""

    workload: Expansion
    timed_steps: dict[str, set[str]]
    """The steps whose pods have durations of their own, each with the names of its PodGroups."""
    peers: list[Peers] = Factory(list)
    peers_of: dict[str, Peers] = Factory(dict)
    awaiting: dict[str, list[Peers]] = Factory(dict)
    """The peers that work only after a pod's end, by the key of that pod."""

    def note_pod(self, key: str, *, has_node: bool) -> None:
        """The pod exists and has not ended. One that had ended is run again by a restart."""
        if (peers := self.peers_of.get(key)) is not None:
            peers.succeeded.discard(key)
            peers.lost.discard(key)
            if has_node:
                peers.present.add(key)
            else:
                peers.present.discard(key)
        for later in self.awaiting.get(key, ()):
            later.awaited.add(key)

    def note_stop(self, key: str) -> None:
        """The pod has left its node. One that has succeeded does so too, and still counts."""
        peers = self.peers_of.get(key)
        if peers is not None and key not in peers.succeeded:
            peers.present.discard(key)

    def note_end(self, key: str, end: PodEnd) -> None:
        if end is PodEnd.REPLACED:
            self.note_pod(key, has_node=False)
            return
        if (peers := self.peers_of.get(key)) is not None:
            if end is PodEnd.DONE:
                peers.succeeded.add(key)
                peers.present.add(key)
            elif end is PodEnd.LOST:
                peers.lost.add(key)
            self.note_stop(key)
        if end in _FINAL_ENDS:
            for later in self.awaiting.get(key, ()):
                later.awaited.discard(key)

    def peers_around(self, key: str) -> list[Peers]:
        """The peers whose work depends on this pod."""
        own = self.peers_of.get(key)
        later = self.awaiting.get(key, [])
        return later if own is None else [own, *later]


def divide(workload: Expansion, kind: WorkloadKind, find: Callable[[str], Raw | None]) -> Division:
    """Divide the workload's pods, of which none counts as present yet. ``find`` gives a workload's manifest."""
    pods = workload.pods
    groups = {obj.name: obj for obj in workload.objects if isinstance(obj, PodGroup)}
    division = Division(workload, _timed_steps(workload, pods))
    by_name: dict[tuple[str, str], list[Pod]] = {}
    by_step: dict[tuple[str, str], list[str]] = {}
    for pod in pods:
        by_step.setdefault((step_of(pod), pod.group_name), []).append(pod.key)
        name = None if _works_alone(pod, workload, groups) else kind.name_of_peers(pod, find)
        if name is not None:
            by_name.setdefault((name, pod.group_name), []).append(pod)
    for (name, group_name), members in by_name.items():
        steps = kind.created_after_end(members[0], find) if group_name else []
        timed_steps = (step for step in steps if step in division.timed_steps)
        awaited = [key for step in timed_steps for key in by_step.get((step, group_name), ())]
        if len(members) == 1 and not awaited:
            continue
        own_steps = dict.fromkeys(map(name_of_step, map(step_of, members))) if name else ()
        peers = Peers(
            workload=workload.key,
            key="-".join(filter(None, (workload.key, *own_steps, group_name))),
            pods=[pod.key for pod in members],
            needs=_pods_needed(len(members), kind.pods_needed(workload.manifest or {}), groups.get(group_name)),
            advice=_INDEPENDENT_JOBS if isinstance(kind, JobSet) else "",
        )
        division.peers.append(peers)
        division.peers_of.update(dict.fromkeys(peers.pods, peers))
        for key in awaited:
            division.awaiting.setdefault(key, []).append(peers)
    return division


def _timed_steps(workload: Expansion, pods: Sequence[Pod]) -> dict[str, set[str]]:
    of_workload = text_at(workload.manifest, "metadata", "annotations", DURATION)
    steps: dict[str, set[str]] = {}
    for pod in pods:
        if pod.annotations.get(DURATION, of_workload) != of_workload:
            steps.setdefault(step_of(pod), set()).add(pod.group_name)
    return steps


def _works_alone(pod: Pod, workload: Expansion, own_groups: Mapping[str, PodGroup]) -> bool:
    """Whether the pod's Job runs its completions in waves, or a PodGroup of the user's says how the job runs."""
    runs_in_waves = pod.owner is not None and pod.owner[1] in (workload.jobs_with_later_pods or ())
    is_in_users_group = bool(pod.group_name) and pod.group_name not in own_groups
    return runs_in_waves or is_in_users_group


def _pods_needed(pods: int, stated: int, group: PodGroup | None) -> int:
    """Peers need no more than their gang's minimum, since the scheduler promises no more."""
    needs = min(pods, stated or pods)
    return min(needs, group.required) if group is not None and group.gang else needs
