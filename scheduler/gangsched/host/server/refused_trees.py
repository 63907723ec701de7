"""Warns of a tree that the scheduler of Kubernetes 1.38 refuses. The engine follows 1.37, and still binds it."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.releases import RULES_MINOR
from gangsched_framework.objects import CompositePodGroup, Group
from gangsched_framework.state.hierarchy import Forest


def warn_of_refused_tree(context: Context, forest: Forest, group: Group) -> None:
    """Compare a group that is about to be applied with its parent and its children, which may come in any order."""
    is_newer_cluster = Facts(context.facts).release > RULES_MINOR

    def warn(about: Group, rule: str, problem: str) -> None:
        context.where, context.label = "", f"{type(about).__name__}/{about.namespace}/{about.name}"
        effect = f"Kubernetes 1.38 refuses such a tree, but it is scheduled here by the rules of 1.{RULES_MINOR}"
        context.warn_once(f"invalid tree {rule}", f"{problem}; {effect}")

    links = [(group, child) for child in forest.child_groups(group)]
    if group.parent_key is not None and (parent := forest.group(group.parent_key)) is not None:
        links.append((parent, group))
    for above, below in links:
        if is_newer_cluster or above.since_1_38 or below.since_1_38:
            for rule, problem in _problems(above, below):
                warn(below, rule, problem)
    is_all_without_gang = isinstance(group, CompositePodGroup) and group.disruption_mode == "all" and not group.gang
    if is_all_without_gang and (is_newer_cluster or group.since_1_38):
        warn(group, "all", "its disruptionMode is all, but its schedulingPolicy is basic")


def _problems(parent: Group, child: Group) -> Iterator[tuple[str, str]]:
    """Yield the name and the text of each rule that the child breaks."""
    if parent.gang and not child.gang:
        yield "basic", f"its schedulingPolicy is basic, but its parent {parent.name} is a gang"
    if parent.disruption_mode == "all" and child.disruption_mode == "single":
        yield "single", f"its disruptionMode is single, but that of its parent {parent.name} is all"
    if parent.workload_name and child.workload_name and parent.workload_name != child.workload_name:
        names = f"{child.workload_name}, but its parent {parent.name} names {parent.workload_name}"
        yield "workload", f"it names the Workload {names}"
