"""Finds how much of a tree stops when a node fails."""

from __future__ import annotations

from collections.abc import Container

from gangsched.host.jobs.job_records import JobRecords
from gangsched_framework.job_rules import count_with_tasks, has_minimum
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.state.hierarchy import Forest


def highest_stopped_group(forest: Forest, records: JobRecords, pod: Pod, also_stopped: Container[str]) -> EntityKey:
    """Return the pod's PodGroup, or the highest of its ancestors that is left below its minimum.

    ``also_stopped`` has the keys of the pods that their workload stops anyway. Work that has succeeded still counts.
    """
    assert pod.group_key is not None
    stopped = pod.group_key

    def count(leaf: Group) -> int:
        running = (each for each in forest.scheduled_pods(leaf.key).values() if each.key not in also_stopped)
        member = records.member(leaf.key)
        return count_with_tasks(leaf, [*running, *(member.succeeded.values() if member else ())])

    def children(group: Group) -> list[Group]:
        return [child for child in forest.child_groups(group) if child.key != stopped]

    for ancestor in forest.chain(pod.group_key)[1:]:
        if not has_minimum(ancestor, children, count, lambda group: finished_children(records, group)):
            stopped = ancestor.key
    return stopped


def finished_children(records: JobRecords, group: Group) -> int:
    """Count the children of a CompositePodGroup that have succeeded and are deleted."""
    if (member := records.member(group.key)) is None:
        return 0
    just_deleted = (child for child in member.children.values() if child.is_deleted)
    return member.dropped_children() + sum(
        child.meets_minimum() and not any(each.pods for each in child.walk()) for child in just_deleted
    )
