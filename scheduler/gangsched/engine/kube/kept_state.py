"""Adds the kept pods to the queue's state and to a checkpoint, since the queue itself does not hold them."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve

from gangsched.engine.cluster.kept_pods import KeptPod, KeptPods, Pause
from gangsched.engine.model.results import PodOutcome
from gangsched_framework.objects import EntityKey
from gangsched_framework.queue_state import EntityState, QueueState
from gangsched_framework.saved_state import State
from gangsched_queue.checkpoint import export_pod, restore_pod


def with_kept_pods(
    state: QueueState, kept: KeptPods, *, now: int, has_quorum: Callable[[EntityKey], bool]
) -> QueueState:
    """Show a tree as backing off during its pause, and as the first of activeQ once that is over.

    A tree that is gated, or whose other members are ready for a cycle, stays where it is.
    """
    active = {each.key: each for each in state.active}
    backoff = {each.key: each for each in state.backoff}
    parked = {each.key: each for each in state.parked}
    due: list[EntityState] = []
    for root, pause in kept.pauses.items():
        queued = active.get(root) or backoff.get(root) or parked.get(root)
        if queued is None and not pause.pods:
            continue
        tree = _with_members(queued or _new_state(root, pause, kept), pause)
        if tree.gated_by:
            parked[root] = tree
        elif root in active and now < pause.until:
            active[root] = tree
        else:
            for part in (active, backoff, parked):
                part.pop(root, None)
            if now < pause.until:
                # A backoff ends at the first whole second after ``expires``.
                backoff[root] = evolve(tree, expires=pause.until - 1, heap="error")
            elif has_quorum(root):
                due.append(evolve(tree, expires=None, heap=""))
            else:  # PreEnqueue will gate it
                parked[root] = evolve(tree, expires=None, heap="")
    by_expiry = sorted(backoff.values(), key=lambda each: (each.expires or 0, each.key))
    return evolve(state, active=(*due, *active.values()), backoff=tuple(by_expiry), parked=tuple(parked.values()))


def _new_state(root: EntityKey, pause: Pause, kept: KeptPods) -> EntityState:
    """Return the state of a tree of which only kept pods wait."""
    oldest = min(each.outcome.info.timestamp for each in pause.pods.values())
    failures = max(kept.failures[key] for key in pause.pods)
    return EntityState(root, oldest, attempts=failures, errors=failures)


def _with_members(tree: EntityState, pause: Pause) -> EntityState:
    names = {leaf: list(members) for leaf, members in tree.members.items()}
    for each in pause.pods.values():
        names.setdefault(each.leaf, []).append(each.pod.name)
    return evolve(tree, members={leaf: tuple(members) for leaf, members in names.items()})


def export_kept(kept: KeptPods) -> State:
    """Return the keys that the kept pods add to the core's state. An older checkpoint lacks them."""
    return {
        "kept": {key: _exported(each) for key, each in kept.by_key.items()},
        "kept_until": {root: pause.until for root, pause in kept.pauses.items()},
        "failed_bindings": kept.failures.copy(),
    }


def _exported(kept: KeptPod) -> tuple[object, ...]:
    outcome = kept.outcome
    return export_pod(outcome.info), outcome.node, outcome.state.export_state(), kept.root, kept.message


def restore_kept(kept: KeptPods, state: State) -> None:
    kept.failures = dict(state.get("failed_bindings", {}))
    kept.pauses = {root: Pause(until) for root, until in state.get("kept_until", {}).items()}
    for record, node, cycle_state, root, message in state.get("kept", {}).values():
        outcome = PodOutcome(restore_pod(record), node)
        outcome.state.restore_state(cycle_state)
        kept.add(KeptPod(outcome, root, message))
