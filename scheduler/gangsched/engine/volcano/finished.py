"""Keeps the Succeeded and Failed pods of each PodGroup, which Volcano still counts and the World does not hold."""

from __future__ import annotations

from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.saved_state import State
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.volcano.tiers import VOLCANO


class FinishedMembers:
    """The finished pods of Volcano's jobs."""

    def __init__(self, forest: Forest) -> None:
        self._forest = forest
        self.by_group: dict[EntityKey, dict[str, Pod]] = {}
        self._deleted: dict[EntityKey, set[str]] = {}  # the keys of those that `note_deleted` has heard of

    def observe(self, pod: Pod, *, deleted: bool) -> None:
        """Call this before the World takes in an added, updated or deleted pod."""
        group = pod.group_key
        if group is None:
            if deleted and self.by_group:  # a deletion need not name the pod's group
                for finished in self._forest.finished.named(pod.key):
                    if finished.key == pod.key:
                        self.note_deleted(finished)
            return
        if group in self.by_group:
            self._drop(group, pod.key)
        if deleted:
            return
        if pod.terminal:
            if pod.scheduler_name == VOLCANO:
                self._add(group, pod)
        elif group in self._deleted and not self._forest.pods(group):
            for key in sorted(self._deleted[group]):
                self._drop(group, key)

    def note_deleted(self, pod: Pod) -> None:
        """Let a finished pod count only until its empty group gets a new pod.

        If it went at once, a session would admit the ended group again and keep room for it. The replacement of a
        member that still runs could also stay below the minimum for ever.
        """
        group = pod.group_key
        if group is None or pod.key not in self.by_group.get(group, ()):
            return
        if self._forest.group(group) is None:
            self._drop(group, pod.key)
        else:
            self._deleted.setdefault(group, set()).add(pod.key)

    def forget_group(self, group: EntityKey) -> None:
        self._deleted.pop(group, None)
        for pod in self.by_group.pop(group, {}).values():
            self._forest.finished.remove(pod)

    def _add(self, group: EntityKey, pod: Pod) -> None:
        self.by_group.setdefault(group, {})[pod.key] = pod
        self._forest.finished.add(pod)

    def _drop(self, group: EntityKey, key: str) -> None:
        pods = self.by_group[group]
        if key not in pods:
            return
        self._forest.finished.remove(pods.pop(key))
        if not pods:
            self.forget_group(group)
        elif group in self._deleted:
            self._deleted[group].discard(key)

    def export_state(self) -> State:
        return {
            "finished": {group: dict(pods) for group, pods in self.by_group.items()},
            "deleted": {group: sorted(keys) for group, keys in self._deleted.items()},
        }

    def restore_state(self, state: State) -> None:
        for group, pods in state["finished"].items():
            for pod in pods.values():
                self._add(group, pod)
        self._deleted = {group: set(keys) for group, keys in state.get("deleted", {}).items()}
