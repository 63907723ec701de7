"""The groups of each job, as ``Engine.cluster.jobs`` shows them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from attrs import frozen

from gangsched.engine.inspection import Inspector
from gangsched.host.jobs.index import Grouping, JobIndex
from gangsched_framework.job_rules import count_with_tasks
from gangsched_framework.objects import POD_GROUP, EntityKey, Group, Pod


@frozen
class GroupView:
    """A PodGroup or CompositePodGroup of a job, at the time it was read."""

    name: str
    """``podgroup/namespace/name`` or ``compositepodgroup/namespace/name``, its key in ``ClusterView.groups``."""
    parent: str | None
    """The ``name`` of the group above it, or None for the root."""
    bound: int
    """How many pods in it or below it have a node."""
    minimum: int | None
    """How many pods a PodGroup needs, or how many children a CompositePodGroup needs. None if it is no gang."""
    has_minimum: bool
    """Whether that many pods are bound, or that many children have their own minimum. Without a minimum, one is enough.

    Only Volcano also counts the pods that have succeeded.
    """


class _Tree(NamedTuple):
    groups: tuple[GroupView, ...]
    jobs: set[str]
    """The names of the jobs whose views show this tree. Several workloads may share one."""


class GroupViews:
    """Keeps the views of each tree until one of its groups or pods changes."""

    def __init__(self) -> None:
        self._trees: dict[str, _Tree] = {}
        self._root_of: dict[str, str] = {}

    def drop_changed(self, index: JobIndex) -> list[str] | None:
        """Forget the trees that have changed, and return the jobs that showed them. None means all jobs."""
        changed = index.by_group().take_changed()
        if changed is None:
            self._trees.clear()
            self._root_of.clear()
            return None
        jobs: list[str] = []
        for key in filter(None, changed):  # the pods without a group have the label ''
            # A group that was deleted or added is in only one of these two trees.
            for root in (self._root_of.get(key), _top_of(index, EntityKey(key))):
                if root in self._trees:
                    tree = self._trees.pop(root)
                    jobs += tree.jobs
                    for group in tree.groups:
                        self._root_of.pop(group.name, None)
        return jobs

    def of_job(self, index: JobIndex, job: str, pods: Iterable[Pod]) -> tuple[GroupView, ...]:
        """Return the views of the trees that the job's pods are in."""
        views: tuple[GroupView, ...] = ()
        leaves = dict.fromkeys(pod.group_key for pod in pods if pod.group_key)
        for root in dict.fromkeys(_top_of(index, leaf) for leaf in leaves):
            if root not in self._trees:
                cluster = Inspector(index.core)
                group = cluster.forest.group(root)
                groups = _walk(cluster, index.by_group(), group, None) if group else []
                self._trees[root] = _Tree(tuple(groups), set())
                self._root_of.update((each.name, root) for each in groups)
            self._trees[root].jobs.add(job)
            views += self._trees[root].groups
        return views


def _top_of(index: JobIndex, key: EntityKey) -> EntityKey:
    """The group's root, or the group itself while a group above it is missing."""
    return index.core.world.forest.root(key) or key


def _walk(cluster: Inspector, members: Grouping, group: Group, parent: str | None) -> list[GroupView]:
    """Return the view of the group, and then those below it, depth first."""
    name = str(group.key)
    if group.kind == POD_GROUP:
        bound = [pod for pod in members.pods(name) if pod.node_name]
        counted = count_with_tasks(group, [*bound, *cluster.succeeded(group.key)])
        return [GroupView(name, parent, len(bound), group.minimum, counted >= group.required)]
    below = [view for child in cluster.forest.child_groups(group) for view in _walk(cluster, members, child, name)]
    children = [view for view in below if view.parent == name]
    has_minimum = sum(child.has_minimum for child in children) >= group.required
    return [GroupView(name, parent, sum(child.bound for child in children), group.minimum, has_minimum), *below]
