"""Gives every group and pod of a tree its final status. These functions change nothing.

The walk leaves gaps: it stops early, so some groups and pods have no result. It also leaves successes that do not
hold. A child can succeed, and its parent then miss its own minimum. The walk has already reverted that child's pods,
so the child's status must change from success to failure too, or they would be bound. That change is called *S→F*.

For example, a root needs both of its children. The first fits and the second does not. The first ends with the root's
failure (S→F), the second keeps its own, and no pod is bound.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from gangsched.engine.kube.placement_algorithm import GROUP_UNSCHEDULABLE
from gangsched.engine.model.results import NOMINATION_CLEARED, Failure, GroupResult, PodOutcome
from gangsched_framework.infos import PodGroupInfo, QueuedPodInfo
from gangsched_framework.objects import EntityKey
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import Code, RepeatingStatus, Status, error
from gangsched_framework.values import value

End = PodOutcome | tuple[QueuedPodInfo, Failure]
"""How a pod's attempt ends: with its own outcome (a node or its own failure), or with a failure from its group."""

Statuses = dict[EntityKey, Status]


def complete_groups(tree: PodGroupInfo, evaluated: Mapping[EntityKey, GroupResult]) -> Statuses:
    """Every group's final status, from the root down. Upstream: ``completeCompositePodGroupAlgorithmResultMap``."""
    final: Statuses = {tree.key: evaluated[tree.key].status}
    for parent in tree.walk():
        for child in parent.children:
            result = evaluated.get(child.key)
            final[child.key] = _complete_child(final[parent.key], result.status if result is not None else None)
    return final


def _complete_child(parent: Status, raw: Status | None) -> Status:
    """A child's final status, from its parent's final status and its own ``raw`` one."""
    if raw is None:  # the walk never reached the child
        return parent
    if parent.ok:
        return raw
    if parent.code is Code.ERROR:
        return raw if raw.code is Code.ERROR else parent
    # S→F: a child that succeeded fails with its parent. One that failed keeps its own, more exact, reason.
    return parent if raw.ok else raw


def append_reasons(final: Mapping[EntityKey, Status], reason: str) -> Statuses:
    """Append PodGroupPostFilter's message to every group's status. Upstream: ``applyPodGroupPostFilterResult``.

    Upstream appends in place, and a child that took its parent's status shares that object. So a status that n groups
    share shows the message n times. This reproduces that text.
    """
    sharers: dict[Status, int] = {}  # a Status is compared by identity
    for status in final.values():
        sharers[status] = sharers.get(status, 0) + 1
    appended = {status: RepeatingStatus.of(status, reason, count) for status, count in sharers.items()}
    return {key: appended[status] for key, status in final.items()}


@value(eq=False)
class Completed:
    """The groups' statuses before and after PodGroupPostFilter. ``nominations`` is set if the tree preempts."""

    before: Statuses
    after: Statuses
    nominations: Mapping[str, str] | None = None


def complete_pods(
    tree: PodGroupInfo,
    evaluated: Mapping[EntityKey, GroupResult],
    leaves: Mapping[EntityKey, Sequence[QueuedPodInfo]],
    groups: Completed,
) -> list[End]:
    """How each queued pod's attempt ends, in tree order.

    Upstream: ``completePodGroupAlgorithmResult``, and the loop over pods in ``submitPodGroupAlgorithmResult``.
    """
    ends: list[End] = []
    for leaf in tree.leaves():
        infos = leaves.get(leaf.key)
        if not infos:
            continue
        result = evaluated.get(leaf.key)
        status = groups.after[leaf.key]
        outcomes = result.pods if result is not None else []
        if status.ok:  # the walk gives every pod of a successful leaf an outcome
            ends += outcomes
        elif status.code is Code.ERROR:
            given = Failure(error(*status.reasons), NOMINATION_CLEARED)
            errors = [_error(each) or given for each in outcomes]
            ends += zip(infos, errors + [given] * (len(infos) - len(outcomes)), strict=True)
        else:
            ends += zip(infos, _refused(leaf.key, infos, result, groups), strict=True)
    return ends


def clear_used_nominations(result: GroupResult, snapshot: Snapshot) -> None:
    """Take the nomination from each refused pod whose room has gone to another pod of its tree.

    A tree ignores its own nominations. Under Reclaim, the refused pod would go on holding that room against everyone,
    and so take it from another nominated job.
    """
    used_nodes = {outcome.node for outcome in result.placed()}
    for group in result.by_key().values() if used_nodes else ():
        for outcome in group.pods:
            name = outcome.info.pod.status.nominated_node_name
            node = snapshot.node(name) if outcome.fit_error is not None and name in used_nodes else None
            if node is not None and not any(pod.deleting for pod in node.pods.values()):
                outcome.clear_nomination = True


def _refused(
    leaf: EntityKey, infos: Sequence[QueuedPodInfo], result: GroupResult | None, groups: Completed
) -> list[Failure]:
    """The failure of each pod of a rejected leaf.

    If the leaf failed by itself, a pod that found no node keeps its own failure, and one that found a node gets the
    leaf's. After S→F, every pod counts as untried.
    """
    status = groups.after[leaf]
    nominations = groups.nominations
    untried = Failure(groups.before[leaf])  # as upstream, without PodGroupPostFilter's message
    ends: list[Failure] = []
    if result is not None and not result.ok:
        if nominations is None:  # upstream adds this prefix unless the tree waits on preemption
            status = Status(status.code, (GROUP_UNSCHEDULABLE, *status.reasons), status.plugin)
        placed = Failure(status, NOMINATION_CLEARED)
        ends += [placed if each.status is None else own_failure(each) for each in result.pods]
    ends += [untried] * (len(infos) - len(ends))
    if not nominations:
        return ends
    nodes = [nominations.get(info.pod.key) for info in infos]
    return [
        end if node is None else Failure(end.status, node, end.fit_error) for end, node in zip(ends, nodes, strict=True)
    ]


def _error(outcome: PodOutcome) -> Failure | None:
    """The pod's own failure, if that is an Error."""
    status = outcome.status
    return None if status is None or status.code is not Code.ERROR else Failure(status, NOMINATION_CLEARED)


def own_failure(outcome: PodOutcome) -> Failure:
    """The failure of a pod that found no node, with its own status and rejectors."""
    assert outcome.status is not None
    return Failure(outcome.status, NOMINATION_CLEARED if outcome.clear_nomination else None, outcome.fit_error)
