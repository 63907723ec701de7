"""Members that arrived or failed while their tree is in its cycle. Upstream: ``pendingPodGroupPods``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.objects import EntityKey
from gangsched_queue.entities import Members


class PendingPods:
    """All pods here belong to the one popped tree. They return to it when its cycle ends."""

    def __init__(self) -> None:
        self._leaves: Members = {}
        self._changed: dict[str, bool] = {}
        """The keys of the pods that are new or were updated since the pop, each with its ``attempted`` flag."""

    def __bool__(self) -> bool:
        return bool(self._leaves)

    def add(self, leaf: EntityKey, info: QueuedPodInfo, *, attempted: bool, unchanged: bool) -> bool:
        """Add a pod. Returns False, and does nothing, if it is here already.

        ``attempted`` is True for a pod that failed, and False for one that arrived during the cycle. ``unchanged`` is
        True if its object is the one that this cycle popped.
        """
        key = info.pod.key
        pods = self._leaves.get(leaf)
        if pods is None:
            pods = self._leaves[leaf] = {}
        elif key in pods:
            return False
        pods[key] = info
        if not unchanged:
            self._changed[key] = attempted
        return True

    def get(self, leaf: EntityKey, pod_key: str) -> QueuedPodInfo | None:
        pods = self._leaves.get(leaf)
        return pods.get(pod_key) if pods is not None else None

    def remove(self, leaf: EntityKey, pod_key: str) -> QueuedPodInfo | None:
        """Take one pod out; None when it is not here."""
        pods = self._leaves.get(leaf)
        if pods is None or pod_key not in pods:
            return None
        info = pods.pop(pod_key)
        self._changed.pop(pod_key, None)
        if not pods:
            del self._leaves[leaf]
        return info

    def mark_changed(self, leaf: EntityKey, pod_key: str) -> None:
        """Note that a pod was updated. A pod that is not here is ignored."""
        if self.get(leaf, pod_key) is not None:
            self._changed.setdefault(pod_key, True)

    def take(self, leaf: EntityKey) -> list[QueuedPodInfo]:
        """Take every pod of a leaf out."""
        infos = list(self._leaves.pop(leaf, {}).values())
        for info in infos:
            self._changed.pop(info.pod.key, None)
        return infos

    def drain(self) -> tuple[Members, dict[str, bool]]:
        """Empty the store. Returns the pods, and the ``attempted`` flag of each new or updated one by pod key."""
        drained = self._leaves, self._changed
        self._leaves, self._changed = {}, {}
        return drained

    def leaves(self) -> Iterator[tuple[EntityKey, Mapping[str, QueuedPodInfo]]]:
        return iter(self._leaves.items())

    def _check(self) -> None:
        keys: list[str] = []
        for leaf, pods in self._leaves.items():
            assert pods, f"{leaf}: empty"
            assert all(key == info.pod.key and info.pod.group_key == leaf for key, info in pods.items())
            keys += pods
        assert self._changed.keys() <= set(keys)
