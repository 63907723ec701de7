"""The cached PreEnqueue results of a tree whose members differ, for example because some have scheduling gates."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from attrs import define, field

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.status import Status
from gangsched_queue.accel.scopes import MemberKind
from gangsched_queue.pre_enqueue import TreeOrder

OrderOf = Callable[[QueuedPodInfo], TreeOrder]


@define(eq=False)
class MemberSet:
    """Members by pod key. The last member in tree order is cached, because the tree reports that member's rejection.

    A member's position cannot change while it is here. If a group above it is deleted, the member leaves the tree.
    """

    members: OrderedDict[str, QueuedPodInfo] = field(factory=OrderedDict)
    _last: QueuedPodInfo | None = None

    def add(self, info: QueuedPodInfo, order: OrderOf) -> None:
        self.members[info.pod.key] = info
        if self._last is not None and order(info) > order(self._last):
            self._last = info

    def discard(self, key: str) -> QueuedPodInfo | None:
        info = self.members.pop(key, None)
        if info is self._last:
            self._last = None
        return info

    def last(self, order: OrderOf) -> QueuedPodInfo:
        if self._last is None:
            self._last = max(self.members.values(), key=order)
        return self._last


@define(eq=False)
class Cohort(MemberSet):
    """Members of one kind that got the same result from the tree plugins. Checking one of them checks them all."""

    plugin: str = ""
    """The plugin that gates them; ``''`` if they passed."""
    status: Status | None = None
    not_rejected_by: dict[str, dict[str, QueuedPodInfo]] = field(factory=dict)
    """For each tree plugin, the members that do not list it as a rejector yet. Only these need an update."""

    def enter(self, info: QueuedPodInfo, tree_plugins: Iterable[str], order: OrderOf) -> None:
        self.add(info, order)
        self.note_missing_rejectors(info, tree_plugins)

    def note_missing_rejectors(self, info: QueuedPodInfo, tree_plugins: Iterable[str]) -> None:
        for plugin in tree_plugins:
            if plugin not in info.unschedulable_plugins:
                self.not_rejected_by.setdefault(plugin, {})[info.pod.key] = info

    def leave(self, info: QueuedPodInfo) -> None:
        """Take a member out, and write the cohort's result into its own record."""
        key = info.pod.key
        self.discard(key)
        for members in self.not_rejected_by.values():
            members.pop(key, None)
        info.gating_plugin = self.plugin


class CohortKey(NamedTuple):
    """What the members of a cohort have in common."""

    profile: str
    depth: int
    plugin: str
    passed_pod_plugins: bool
    """False if a tree plugin rejected the members before every pod plugin had run."""


@define(eq=False)
class MemberCache:
    """Each member of the tree is in exactly one of ``unchecked``, ``uncached``, ``rejected_alone`` and ``cohorts``."""

    unchecked: dict[str, QueuedPodInfo] = field(factory=dict)
    """New or changed since the last run."""
    uncached: dict[str, QueuedPodInfo] = field(factory=dict)
    """Checked at every run: pods with ResourceClaims, and pods whose profile has a plugin without a scope."""
    rejected_alone: MemberSet = field(factory=MemberSet)
    """Rejected by a pod plugin. They need no check until their object changes."""
    own_status: dict[str, Status] = field(factory=dict)
    """The rejection of each pod in ``rejected_alone``."""
    cohorts: dict[CohortKey, Cohort] = field(factory=dict)
    """An empty cohort is deleted."""

    @classmethod
    def of_uniform(cls, kind: MemberKind, infos: Iterable[QueuedPodInfo], status: Status | None) -> MemberCache:
        """The cache of a tree that was uniform until now: one cohort with all its members."""
        cohort = Cohort(plugin=status.plugin if status is not None else "", status=status)
        for info in infos:
            cohort.members[info.pod.key] = info
            cohort.note_missing_rejectors(info, kind.plugins.tree_plugins)
        return cls(cohorts={CohortKey(kind.profile, kind.depth, cohort.plugin, True): cohort})

    def remove(self, info: QueuedPodInfo) -> None:
        """Forget a member's cached result."""
        key = info.pod.key
        if self.unchecked.pop(key, None) or self.uncached.pop(key, None):
            return
        if self.rejected_alone.discard(key):
            del self.own_status[key]
            return
        for cohort_key, cohort in self.cohorts.items():
            if key in cohort.members:
                cohort.leave(info)
                if not cohort.members:
                    del self.cohorts[cohort_key]
                return

    def __iter__(self) -> Iterator[str]:
        """The key of every member."""
        yield from self.unchecked
        yield from self.uncached
        yield from self.rejected_alone.members
        for cohort in self.cohorts.values():
            yield from cohort.members

    def _check(self) -> None:
        assert all(cohort.members for cohort in self.cohorts.values()), "an empty cohort"
        assert all(cohort.plugin == key.plugin for key, cohort in self.cohorts.items())
        assert all((cohort.status is None) == (not cohort.plugin) for cohort in self.cohorts.values())
        assert self.own_status.keys() == self.rejected_alone.members.keys()
