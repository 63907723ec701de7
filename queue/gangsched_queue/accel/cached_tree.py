"""A queued tree that keeps its PreEnqueue cache valid while members come, change and go."""

from __future__ import annotations

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.state.hierarchy import Forest
from gangsched_queue.accel.member_cache import MemberCache
from gangsched_queue.accel.scopes import MemberKind
from gangsched_queue.entities import Members, QueuedPodGroupInfo


class CachedTree(QueuedPodGroupInfo):
    """A queued tree with its PreEnqueue cache. The cache is in one of three states:

    - *Empty*: no member has been checked since the tree was created or came back from a cycle.
    - *Uniform*: all members are of the kind ``uniform``, and the tree's own result is theirs. Most gangs stay so.
    - *Per member*: ``member_cache`` holds the results.

    While a member's result is cached, its own ``gating_plugin`` may be out of date.
    """

    __slots__ = ("_member_cache", "uniform")

    def __init__(self, key: EntityKey, group: Group, timestamp: int, sequence: int = 0) -> None:
        super().__init__(key, group, timestamp, sequence)
        self.uniform: MemberKind | None = None
        self._member_cache: MemberCache | None = None

    @property
    def has_cache(self) -> bool:
        return self.uniform is not None or self._member_cache is not None

    def member_cache(self) -> MemberCache:
        """The cache of results per member. The first call builds it, in O(members), and ends the uniform state."""
        if self._member_cache is None:
            if self.uniform is None:
                self._member_cache = MemberCache(unchecked={info.pod.key: info for info in self.members()})
            else:
                self._member_cache = MemberCache.of_uniform(self.uniform, self.members(), self.refusal)
                self.uniform = None
        return self._member_cache

    def insert(self, leaf: EntityKey, info: QueuedPodInfo) -> None:
        if self.has_cache:
            self.member_cache().unchecked[info.pod.key] = info
        super().insert(leaf, info)

    insert_uniform = QueuedPodGroupInfo.insert
    """Add a member that got the same result as the others, so that the tree stays uniform."""

    def remove(self, leaf: EntityKey, pod_key: str) -> QueuedPodInfo | None:
        info = QueuedPodGroupInfo.remove(self, leaf, pod_key)  # faster than super(), and it runs for every member
        if info is None:
            return None
        if self.uniform is not None:
            info.gating_plugin = self.gating_plugin
        elif self._member_cache is not None:
            self._member_cache.remove(info)
        return info

    def replace(self, info: QueuedPodInfo, pod: Pod) -> None:
        if self.has_cache:
            cache = self.member_cache()
            cache.remove(info)
            cache.unchecked[pod.key] = info
        super().replace(info, pod)

    def reset_after_cycle(self, group: Group, members: Members, forest: Forest, *, changed: bool) -> None:
        """The tree stays uniform if no member is new or changed, and no leaf has moved to another depth."""
        super().reset_after_cycle(group, members, forest, changed=changed)
        self._member_cache = None
        kind = self.uniform
        if kind is not None and (changed or any(forest.depth(leaf) != kind.depth for leaf in members)):
            self.uniform = None

    def has_unrejected_member(self) -> bool:
        if self.uniform is not None and self.gating_plugin:
            return False  # the gating plugin has rejected every member, so ``rejected`` need not be built
        return super().has_unrejected_member()

    def gating_plugins(self) -> dict[str, str]:
        plugins = super().gating_plugins()
        if self.uniform is not None:
            return dict.fromkeys(plugins, self.gating_plugin)
        if self._member_cache is not None:
            for cohort in self._member_cache.cohorts.values():
                plugins.update(dict.fromkeys(cohort.members, cohort.plugin))
        return plugins

    def any_member(self) -> QueuedPodInfo:
        """Some member, in amortised O(1).

        It takes the last one. To find the first key of a dict, Python has to step over every deleted key before it.
        """
        leaf, members = self.by_leaf.popitem()
        self.by_leaf[leaf] = members
        key, info = members.popitem()
        members[key] = info
        return info

    def _check(self, forest: Forest) -> None:
        super()._check(forest)
        if self._member_cache is not None:
            assert self.uniform is None
            self._member_cache._check()
            assert sorted(self._member_cache) == sorted(info.pod.key for info in self.members())
        if self.uniform is not None:
            gate = self.gating_plugin
            assert (self.refusal.plugin if self.refusal is not None else "") == gate
            assert gate in self.uniform.plugins.shared_results
            for info in self.members():
                assert info.pod.scheduler_name == self.uniform.profile
                assert not gate or gate in info.unschedulable_plugins
            assert all(forest.depth(leaf) == self.uniform.depth for leaf in self.by_leaf)
