"""Records the members whose binding has failed, and which keep their nodes until their tree is tried again.

``kube/binding_cycle.py`` has the rules. A kept pod is assumed, and is in no store of the scheduling queue.

A pause ends early if the pod's node is cordoned or deleted, or if its job no longer needs the pod. If the job is still
bound in part after its next attempt, it goes before all other jobs until its next successful cycle. It reserves no node
meanwhile, it obeys its queue's limit, and it keeps its usual turn while one of its bindings is open.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Container

from attrs import define, field, frozen

from gangsched.engine.model.results import PodOutcome
from gangsched_framework.objects import EntityKey, Pod

_CUT_SHORT = -1
"""The end of a pause that has been cut short. No later failure extends such a pause."""


@frozen(eq=False)
class KeptPod:
    """A member of the tree ``root``. ``message`` is the host's reason for the failure."""

    outcome: PodOutcome
    root: EntityKey
    message: str

    @property
    def pod(self) -> Pod:
        return self.outcome.info.pod

    @property
    def leaf(self) -> EntityKey:
        assert self.pod.group_key is not None
        return self.pod.group_key


@define(eq=False)
class Pause:
    """The time until a tree's next attempt, with its kept pods by their keys."""

    until: int = 0
    pods: dict[str, KeptPod] = field(factory=dict)
    count_by_leaf: Counter[EntityKey] = field(factory=Counter)


@define(eq=False)
class KeptPods:
    """``pauses`` is by the tree's root, and the other mappings are by the pod's key."""

    by_key: dict[str, KeptPod] = field(factory=dict)
    pauses: dict[EntityKey, Pause] = field(factory=dict)
    failures: dict[str, int] = field(factory=dict)
    """How often each waiting member's binding has failed, whether or not the member is kept now."""

    def add(self, kept: KeptPod) -> None:
        pause = self.pauses.setdefault(kept.root, Pause())
        pause.pods[kept.pod.key] = kept
        pause.count_by_leaf[kept.leaf] += 1
        self.by_key[kept.pod.key] = kept

    def take(self, key: str) -> KeptPod:
        """Remove a kept pod. Its tree's pause goes with the last one."""
        kept = self.by_key.pop(key)
        pause = self.pauses[kept.root]
        del pause.pods[key]
        pause.count_by_leaf[kept.leaf] -= 1
        if not pause.pods:
            del self.pauses[kept.root]
        return kept

    def take_tree(self, root: EntityKey) -> list[KeptPod]:
        """Remove a tree's pause, and return its kept pods."""
        pause = self.pauses.pop(root, Pause())
        return [self.by_key.pop(key) for key in pause.pods]

    def hold_turn(self, root: EntityKey) -> None:
        """Keep a tree due, ahead of all others, from the release of its pods until it is popped."""
        self.pauses = {root: Pause(_CUT_SHORT), **self.pauses}

    # --- time ---------------------------------------------------------------------------------------------------------

    def extend_pause(self, root: EntityKey, until: int) -> None:
        pause = self.pauses[root]
        if pause.until != _CUT_SHORT:
            pause.until = max(pause.until, until)

    def end_pause(self, root: EntityKey | None) -> None:
        """Have the tree's pods released before the next cycle. A tree without a pause is ignored."""
        if root is not None and root in self.pauses:
            self.pauses[root].until = _CUT_SHORT

    def end_pauses_on(self, node: str) -> None:
        """Stop waiting for a node that can take no pod any more."""
        for kept in self.by_key.values():
            if kept.outcome.node == node:
                self.end_pause(kept.root)

    def interrupt(self, key: str) -> bool:
        """End the pause of a preemption's victim. Returns False if that pod is not kept.

        The pod returns to the queue instead of being evicted. Under the disruption mode ``all``, the running pods of
        its gang are evicted.
        """
        kept = self.by_key.get(key)
        if kept is not None:
            self.end_pause(kept.root)
        return kept is not None

    def due(self, now: int) -> list[EntityKey]:
        """Return the trees whose pause is over."""
        return [root for root, pause in self.pauses.items() if pause.until <= now]

    def next_due(self, now: int) -> int:
        """Return when the first pause ends. There must be one."""
        first_end = min(pause.until for pause in self.pauses.values())
        return max(now, first_end)

    def _check(self, pods: Container[str], assumed: Container[str]) -> None:
        in_pauses = [key for pause in self.pauses.values() for key in pause.pods]
        assert sorted(in_pauses) == sorted(self.by_key)
        assert all(key in assumed and key in self.failures for key in self.by_key)
        assert all(key in pods for key in self.failures)
