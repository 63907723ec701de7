"""Decides what becomes of the scheduler's victims once they have left their nodes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from attrs import evolve, frozen

from gangsched.host.daemon_sets import pinned
from gangsched.host.jobs import JobIndex
from gangsched.host.options import Returning
from gangsched.host.owners import expansion_key
from gangsched.host.workloads import Workloads
from gangsched.manifests.facts import OF_DUMPED, stands_for_dumped
from gangsched.manifests.workloads.lost_pods import Reaction
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import EntityKey, Pod, PodStatus
from gangsched_framework.saved_state import State


@frozen
class Outcome:
    """The effects of one eviction.

    The victim, and the pods that restart or fail with it, are in ``replaced`` or ``lost``.
    """

    replaced: Sequence[Pod] = ()
    lost: Sequence[Pod] = ()
    readmitted: EntityKey | None = None
    """The PodGroup of a Volcano Job that restarts as a whole, and so must be admitted again."""
    ends_job: bool = False
    ended_roots: Sequence[EntityKey] = ()


class Victims:
    """Tracks each victim from the eviction until it has left its node, which a custom ``Host.evict`` may delay."""

    def __init__(self, jobs: JobIndex, workloads: Workloads) -> None:
        self._jobs, self._workloads = jobs, workloads
        self.returning: Returning = "controlled"
        self.jobs_may_fail = True
        self.count = 0
        self.failed: dict[str, str] = {}
        """The workloads that an eviction has ended, each with a sentence that says why."""
        self._leaving: dict[str, tuple[Pod, EntityKey]] = {}  # by pod key: the victim and its preemptor
        self._gone: dict[str, None] = {}
        self._suspended: dict[str, str] = {}  # the uid of each victim whose job is suspended
        self._evictions: dict[str, int] = {}  # The number of evictions of each workload whose retries are limited.

    def __contains__(self, key: str) -> bool:
        return key in self._leaving

    def add(self, victim: Pod, by: EntityKey, *, is_suspended: bool = False) -> None:
        """Record an eviction. ``is_suspended`` means that the job was suspended, which does not count as a failure."""
        if is_suspended:
            self._suspended[victim.key] = victim.uid
        self.count += 1
        self._leaving[victim.key] = victim, by

    def note_left(self, key: str) -> None:
        """Note that a pod has left its node. It need not be a victim."""
        if key in self._leaving:
            self._gone[key] = None

    def forget(self, key: str) -> None:
        """The pod must not come back: it has ended, or its job is deleted."""
        self._leaving.pop(key, None)
        self._gone.pop(key, None)

    def forget_workload(self, key: str) -> None:
        self._evictions.pop(key, None)
        self.failed.pop(key, None)

    def take_gone(self) -> Iterator[tuple[Pod, EntityKey]]:
        """Yield the victims that have left their nodes, sorted by name, each with its preemptor."""
        for key in sorted(self._gone):
            if key in self._gone:  # an earlier victim's restart may have removed it
                victim = self._leaving[key]
                self.forget(key)
                yield victim

    def outcome_of(self, victim: Pod, timed_root: EntityKey | None) -> Outcome:
        """What the eviction of ``victim`` causes.

        ``timed_root`` is the root of the victim's job, if the clock runs that job as a whole.
        """
        is_suspended = self._suspended.pop(victim.key, None) == victim.uid
        if self.returning == "none":
            return self._without_return(victim, timed_root)
        if self.returning == "controlled" and not has_controller(victim):
            return Outcome(lost=[victim])
        if is_suspended:
            return Outcome(replaced=[victim])
        reaction = self._reaction_to(victim)
        if self._uses_last_retry(victim, reaction):
            return self._failure(victim, reaction)
        if reaction.same_labels is None:
            return Outcome(replaced=[victim])
        pods = [pod for pod in self._pods_of_workload(victim) if reaction.takes_along(victim, pod)]
        return Outcome(replaced=pods, readmitted=None if reaction.same_labels else victim.group_key)

    def _reaction_to(self, victim: Pod) -> Reaction:
        key = expansion_key(victim)
        manifest = self._workloads.manifest(key) if key else None
        if manifest is None:
            return Reaction()
        return self._workloads.kinds.of_manifest(manifest).on_lost_pod(victim, manifest)

    def _uses_last_retry(self, victim: Pod, reaction: Reaction) -> bool:
        """Count the loss of this pod against its workload's retries. Returns True if that ends the workload."""
        if reaction.retries is None or not self.jobs_may_fail:
            return False
        key = expansion_key(victim)
        self._evictions[key] = self._evictions.get(key, 0) + 1
        return self._evictions[key] > reaction.retries

    def outcome_of_node_failure(self, pod: Pod) -> Outcome:
        """The outcome when the pod's node fails. Its whole gang stops, or only the pod if it has no group."""
        self.count += 1  # the count makes the replacements' uids unique
        root = self._jobs.root_of(pod)
        pods = [pod] if root is None else self._jobs.by_job().pods(str(root))
        if self.returning == "none" or (self.returning == "controlled" and not has_controller(pod)):
            return Outcome(lost=pods, ends_job=True, ended_roots=[] if root is None else [root])
        reaction = self._reaction_to(pod)
        if self._uses_last_retry(pod, reaction):
            return self._failure(pod, reaction)
        return Outcome(replaced=[each for each in pods if each.node_name])

    def _without_return(self, victim: Pod, timed_root: EntityKey | None) -> Outcome:
        """The outcome if victims are not replaced.

        A job below its minimum ends, or it would hold its nodes for ever.
        """
        forest = self._jobs.core.world.forest
        root = None if timed_root is None else forest.group(timed_root)
        if root is None or has_minimum(root, forest.child_groups, lambda leaf: len(forest.pods(leaf.key))):
            return Outcome(lost=[victim], ends_job=victim.group_key is None and victim.workload is None)
        return Outcome(lost=self._pods_of_workload(victim), ends_job=True, ended_roots=[root.key])

    def _failure(self, victim: Pod, reaction: Reaction) -> Outcome:
        key, pods = expansion_key(victim), self._pods_of_workload(victim)
        self._workloads.finished(key)
        self.failed[key] = f"{key}: the eviction of {victim.name} ends it ({reaction.limit}), so no pod of it returns"
        roots = dict.fromkeys(root for root in map(self._jobs.root_of, pods) if root is not None)
        return Outcome(lost=pods, ends_job=True, ended_roots=list(roots))

    def _pods_of_workload(self, victim: Pod) -> list[Pod]:
        """The victim, the other victims of its workload that have left, and the pods that it still has."""
        name = self._jobs.workload_name_of(victim)
        gone = (self._leaving[key][0] for key in sorted(self._gone))
        others = [pod for pod in gone if self._jobs.workload_name_of(pod) == name]
        remaining = (pod for pod in self._jobs.by_workload().pods(name) if pod.key != victim.key)
        return [victim, *others, *remaining]

    def replacement(self, old: Pod) -> Pod:
        """A pending copy of ``old`` with a new uid. It keeps the name, so that users can follow it."""
        new = evolve(
            old,
            uid=f"Pod|{old.key}#restart-{self.count}{OF_DUMPED if stands_for_dumped(old) else ''}",
            creation_timestamp=max(self._jobs.core.now, old.creation_timestamp),
            deletion_timestamp=None,
            generation=1,
            node_name="",
            status=PodStatus(),
        )
        is_daemon = old.owner is not None and old.owner[0] == "DaemonSet"
        return pinned(new, old.node_name) if is_daemon and old.node_name else new

    def export_state(self) -> State:
        return {
            "returning": self.returning,
            "jobs_may_fail": self.jobs_may_fail,
            "count": self.count,
            "failed": self.failed.copy(),
            "leaving": self._leaving.copy(),
            "gone": self._gone.copy(),
            "suspended": self._suspended.copy(),
            "evictions": self._evictions.copy(),
        }

    def restore_state(self, state: State) -> None:
        self.returning, self.count = state["returning"], state["count"]
        self.failed, self._evictions = dict(state["failed"]), dict(state["evictions"])
        self._leaving, self._gone = dict(state["leaving"]), dict(state["gone"])
        self._suspended, self.jobs_may_fail = dict(state.get("suspended", {})), state.get("jobs_may_fail", True)


def has_controller(pod: Pod) -> bool:
    """Whether a controller would replace the pod. A mirror pod is owned by its Node, which does not count."""
    owner = pod.owner or pod.workload
    return owner is not None and owner[0] != "Node"
