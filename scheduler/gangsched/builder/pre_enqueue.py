"""The steps of PreEnqueue: readiness from the leaves up to the root, then the queue's verdict."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.builder.board import Board, Item, names
from gangsched.builder.cluster_view import show_queue
from gangsched.engine.inspection import Inspector
from gangsched.engine.scheduler import Scheduler
from gangsched.why.wording import counted
from gangsched_framework.objects import ClusterObject, CompositePodGroup, EntityKey, Group, Pod, PodGroup
from gangsched_framework.state.hierarchy import Forest, HierarchyError


def show_pre_enqueue(board: Board, core: Scheduler, added: Sequence[ClusterObject]) -> None:
    """Show the trees that have new pods or groups."""
    forest, queue = Inspector(core).forest, core.queue_state()
    changed = _changed_groups(added)
    roots = _roots(forest, changed)
    for root in roots:
        _count_upwards(board, forest, root)
    show_queue(board, queue)
    _refuse_broken_trees(board, forest, changed)
    for entity in (*queue.active, *queue.backoff, *queue.parked):
        if entity.gated_by:
            detail = f"{entity.gated_by}: {entity.reason}. It waits as unschedulable and costs no cycle."
            board.step("preenqueue", f"PreEnqueue holds {names(entity.key)} back", detail, [entity.key])
        elif entity.key in roots:
            detail = "The root is ready, so the tree is queued as one entity, even with pods of groups that are not."
            board.step("preenqueue", f"PreEnqueue admits {names(entity.key)}", detail, [entity.key])


def show_before_pre_enqueue(board: Board, core: Scheduler, added: Sequence[ClusterObject], earlier: Item) -> None:
    """Draw the trees that have new pods or groups where the ``earlier`` picture of the queue had them.

    The engine has queued them already, but the page has yet to show their PreEnqueue.
    """
    roots = _roots(Inspector(core).forest, _changed_groups(added))
    for container, entities in board.items["queue"].items():
        others = [entity for entity in entities if entity["key"] not in roots]
        trees = [entity for entity in earlier[container] if entity["key"] in roots]
        board.update("queue", **{container: [*others, *trees]})


def _changed_groups(added: Sequence[ClusterObject]) -> list[EntityKey]:
    with_new_pods = [obj.group_key for obj in added if isinstance(obj, Pod) and obj.group_key]
    return [*with_new_pods, *(obj.key for obj in added if isinstance(obj, PodGroup | CompositePodGroup))]


def _roots(forest: Forest, groups: Sequence[EntityKey]) -> list[EntityKey]:
    return list(dict.fromkeys(filter(None, map(forest.root, groups))))


def _count_upwards(board: Board, forest: Forest, root: EntityKey) -> None:
    groups = [info.group for info in forest.tree(root).walk()]
    for group in sorted(groups, key=lambda group: -forest.depth(group.key)):
        count, noun = _members(forest, group)
        state = "ready" if forest.ready(group.key) else "not ready"
        board.update(group.key, state=state, note=f"has {counted(count, noun)}")
        detail = f"It has {counted(count, noun)} and needs {group.required}."
        if group.parent_name:
            detail += f" It {'counts' if state == 'ready' else 'does not count'} towards {group.parent_name}."
        board.step("preenqueue", f"{group.name} is {state}", detail, [group.key])


def _members(forest: Forest, group: Group) -> tuple[int, str]:
    if isinstance(group, PodGroup):
        return len(forest.pods(group.key)), "pod"
    return sum(map(forest.ready, forest.children(group.key))), "ready group"


def _refuse_broken_trees(board: Board, forest: Forest, groups: Sequence[EntityKey]) -> None:
    """Show each group whose chain of parents is a cycle, is too long, or names a missing group."""
    for key in dict.fromkeys(groups):
        try:
            forest.quorum(key)
        except HierarchyError as problem:
            board.update(key, state="refused")
            board.step("preenqueue", f"{names(key)} is refused", f"No pod below it can be tried: {problem}.", [key])
