"""The remedy for a tree whose groups disagree with each other, or with the ``Never`` of their pods."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from attrs import evolve

from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.wording import listed
from gangsched_framework.objects import POD_GROUP, PREEMPT_LOWER_PRIORITY, EntityKey, Group, Pod


class _Edit(NamedTuple):
    """One change of a group: in words, as fields of the object, and as a merge patch of its ``spec``."""

    text: str
    fields: dict[str, Any]
    spec: dict[str, Any]


def align_groups(_cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Give each group what its tree requires. One remedy mends all groups, because no part of it starts the job.

    Each group gets the priority and the Workload of its root, and the policy and the disruption mode that its parent
    requires. If some groups or all pods never preempt, every group gets ``Never``. The pods stay as they are, and the
    remedy ``set-priority`` changes them.
    """
    forest = prover.given.view.forest
    key = prover.goal.job.root
    if key is None or forest.root(key) is None:
        return
    groups = [each.group for each in forest.tree(key).walk()]
    root = groups[0]
    never = _never_preempting(groups, prover.goal.job.pods) if forest.release.group_sets_preemption_policy else None

    aligned: dict[EntityKey | None, Group] = {}
    patches = []
    names_by_text: dict[str, list[str]] = {}
    for group in groups:
        edits = list(_for_priority(group, root, never))
        parent = aligned.get(group.parent_key)
        if parent is not None and forest.release.checks_tree_shape:
            edits += _for_shape(group, parent, root)
        spec: dict[str, Any] = {}
        for edit in edits:
            group = evolve(group, **edit.fields)
            spec |= edit.spec
            names_by_text.setdefault(edit.text, []).append(group.name)
        aligned[group.key] = group
        if edits:  # none of these fields can change in place, so the group is created again
            patches.append((evolve(group, uid=f"{group.uid}+"), {"spec": spec}))

    if patches:
        text = ", and ".join(f"give {listed(names)} {what}" for what, names in names_by_text.items())
        yield prover.proved(Remedy("align-groups", text, Change(patch=tuple(patches))))


def _policy_of(group: Group) -> str | None:
    return group.preemption_policy or group.default_policy


def _never_preempting(groups: Sequence[Group], pods: Sequence[Pod]) -> Group | Pod | None:
    """Return the first group whose policy is ``Never``, or else the first pod if all pods have that policy.

    Somebody has chosen that policy, whereas the other one is the default. So the remedy spreads it, and keeps it.
    """
    for group in groups:
        if _policy_of(group) == "Never":
            return group
    return pods[0] if {pod.preemption_policy for pod in pods} == {"Never"} else None


def _for_priority(group: Group, root: Group, never: Group | Pod | None) -> Iterator[_Edit]:
    if group.effective_priority != root.effective_priority:
        class_name = root.priority_class_name
        yield _Edit(
            text=f"the priority of {root.name}, {root.effective_priority}",
            fields={"priority": root.priority, "priority_class_name": class_name},
            spec={"priority": root.priority, "priorityClassName": class_name or None},
        )
    if never is not None and _policy_of(group) == PREEMPT_LOWER_PRIORITY:
        yield _Edit(
            text="the preemptionPolicy Never",
            fields={"preemption_policy": "Never"},
            spec={"preemptionPolicy": "Never"},
        )
        class_name = never.priority_class_name
        # A cluster refuses a policy that is not that of the group's class.
        if class_name not in ("", group.priority_class_name) and never.priority == root.priority:
            yield _Edit(
                text=f"the PriorityClass {class_name}",
                fields={"priority_class_name": class_name},
                spec={"priorityClassName": class_name},
            )


def _for_shape(group: Group, parent: Group, root: Group) -> Iterator[_Edit]:
    needs_all = parent.disruption_mode == "all"
    if not group.gang and (parent.gang or needs_all):  # the API allows the mode all only on a gang
        count = "minCount" if group.kind == POD_GROUP else "minGroupCount"
        yield _Edit(
            text="the policy gang with a minimum of 1",  # which needs as much as a basic group
            fields={"minimum": 1},
            spec={"schedulingPolicy": {"basic": None, "gang": {count: 1}}},
        )
    if needs_all and group.disruption_mode != "all":
        yield _Edit(
            text="the disruption mode all",
            fields={"disruption_mode": "all"},
            spec={"disruptionMode": {"single": None, "all": {}}},
        )
    if root.workload_name and group.workload_name not in ("", root.workload_name):
        yield _Edit(
            text=f"the Workload of {root.name}, {root.workload_name}",
            fields={"workload_name": root.workload_name},
            spec={"workloadRef": {"workloadName": root.workload_name}},
        )
