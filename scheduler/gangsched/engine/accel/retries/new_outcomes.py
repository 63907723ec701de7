"""Tells a decision log of the skipped retries that fail at another pod than the attempt before.

Such a retry begins a new line, which shows its cycle number. That number depends on all retries that come before it. So
the clock stops at its time, and the retries of that instant are put in the order of the queue.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from operator import itemgetter

from attrs import frozen

from gangsched.engine.accel.retries.batches import Batch
from gangsched.engine.accel.retries.order import Position
from gangsched.engine.accel.retries.tree_classes import GangsWithoutSlots, Outcome, Tree, TreeClass
from gangsched.engine.model.report import NewOutcome
from gangsched_framework.fair_order import Key
from gangsched_framework.handle import Clock
from gangsched_framework.objects import EntityKey


@frozen(eq=False)
class NewOutcomes:
    """``trees`` are the suspended trees with their classes. ``rank`` gives the first part of a batch's positions."""

    clock: Clock
    trees: Mapping[EntityKey, tuple[Tree, TreeClass]]
    rank: Callable[[Batch[Outcome]], Key]
    listener: Callable[[NewOutcome], None]
    cycles_begun: Callable[[], int]

    def first_before(self, time: int, classes: Sequence[TreeClass]) -> int:
        """When the first retry with a new outcome is due, or ``time`` if none is due earlier."""
        for cls in classes:
            changed = cls.new_outcomes()
            for batch in cls.timers.due_before(time) if changed else ():
                if any(key in changed for _, key in batch.members):
                    time = batch.due
                    break
        return time

    def report(self, due: Sequence[TreeClass], end: Position | None, skipped_so_far: int) -> None:
        """Report the new outcomes among the retries that are about to be skipped: those due now, ahead of ``end``."""
        if not any(cls.new_outcomes() for cls in due):
            return
        retries: list[tuple[Position, Batch[Outcome]]] = []
        for cls in due:
            for batch in cls.timers.due_before(self.clock.time + 1):
                rank = self.rank(batch)
                retries += [((rank, member), batch) for member in batch.members]
        retries.sort(key=itemgetter(0))
        for cycle, (position, batch) in enumerate(retries, start=self.cycles_begun() + skipped_so_far + 1):
            if end is not None and position >= end:
                break
            _, (_, key) = position
            tree, cls = self.trees[key]
            if key in cls.new_outcomes():
                assert isinstance(cls, GangsWithoutSlots)
                self._report(cls, tree, batch, cycle)

    def _report(self, cls: GangsWithoutSlots, tree: Tree, batch: Batch[Outcome], cycle: int) -> None:
        before = tree.record
        cls.renew_record(tree)
        if tree.record == before:
            return
        key, (code, _, refusals) = tree.entity.key, tree.record
        skipped = cls.timers.skipped(key, batch) + 1
        attempt, pods = tree.entity.attempts + skipped, [pod.key for pod in tree.pods]
        self.listener(NewOutcome(key, cycle, attempt, self.clock.time, batch.last, skipped, code, pods, refusals))
