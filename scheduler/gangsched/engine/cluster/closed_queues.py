"""Closes and reopens a Queue with its parent, as Volcano's queue controller does (syncHierarchicalQueue)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from attrs import evolve

from gangsched_framework.objects import Queue

CLOSED_BY_PARENT = "volcano.sh/closed-by-parent"
"""Volcano's annotation on a Queue that reopens with its parent. A Queue that was closed by itself stays closed."""

_CLOSED = ("Closed", "Closing")


def is_closed_by_parent(queue: Queue) -> bool:
    return queue.state in _CLOSED and queue.annotations.get(CLOSED_BY_PARENT) == "true"


def closing_queue(queue: Queue, queues: Mapping[str, Queue]) -> Queue | None:
    """Return the nearest Queue that keeps this one closed, which may be the Queue itself, or None.

    A dump may lack the parent that has closed a Queue. That Queue then counts as closed by itself.
    """
    seen: set[str] = set()
    while queue.name not in seen:  # the parents may form a cycle
        seen.add(queue.name)
        parent = queues.get(queue.parent)
        lacks_parent = parent is None and queue.parent not in ("", "root")
        if queue.state in _CLOSED and (lacks_parent or not is_closed_by_parent(queue)):
            return queue
        if parent is None:
            break
        queue = parent
    return None


def with_inherited_state(queue: Queue, queues: Mapping[str, Queue]) -> Queue:
    """Return the Queue with the state that its ancestors in ``queues`` give it. If none changes, it is not copied."""
    if closing_queue(queue, queues) is None:
        return with_own_state(queue)
    if queue.state in _CLOSED:
        return queue
    return evolve(queue, state="Closed", annotations={**queue.annotations, CLOSED_BY_PARENT: "true"})


def with_own_state(queue: Queue) -> Queue:
    """Return the Queue as it was before a parent closed it."""
    if queue.annotations.get(CLOSED_BY_PARENT) != "true":
        return queue
    annotations = {key: value for key, value in queue.annotations.items() if key != CLOSED_BY_PARENT}
    return evolve(queue, state="Open", annotations=annotations)


def closed_with_parents(queues: Iterable[Queue]) -> list[Queue]:
    """Return the Queues with the states that they would have in an engine."""
    by_name = {queue.name: queue for queue in queues}
    return [with_inherited_state(queue, by_name) for queue in by_name.values()]
