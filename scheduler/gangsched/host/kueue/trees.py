"""Says what a tree of groups loses under Kueue, which knows only Workloads."""

from __future__ import annotations

from gangsched.host.kueue.pod_sets import kind_of
from gangsched.host.kueue.workload import Workload
from gangsched.manifests.workloads.keys import JOB
from gangsched_framework.objects import EntityKey
from gangsched_framework.state.hierarchy import Forest

_ALL_CHILDREN = (
    "Kueue knows no CompositePodGroup, and asks for the quota of all children of a tree, including the optional ones; "
    "so a tree does not start while only its minimum (minGroupCount) fits the quota"
)
_APART = (
    "Kueue knows no CompositePodGroup, and admits each Job or pod of a tree as a Workload of its own; "
    "so a part of a tree may hold quota while the rest waits, and the tree cannot reach its minimum"
)


def loss_of_tree(workload: Workload, leaf: EntityKey, forest: Forest) -> str:
    """Return a warning if Kueue's admission of this Workload ignores a rule of the tree above ``leaf``, or ''."""
    root = forest.root(leaf)
    if root is None or root == leaf:
        return ""
    if kind_of(workload.key) in ("Pod", JOB):
        return _APART if any(group.required > 1 for group in forest.chain(leaf)[1:]) else ""
    has_optional_child = any(len(info.children) > info.group.required for info in forest.tree(root).walk())
    return _ALL_CHILDREN if has_optional_child else ""
