"""Skips the backoff retries of trees that are known to fail again (docs/accelerators.md).

A tree that fails is suspended in the queue. While the memo holds its failure, its retries are only counted. When the
tree resumes, it gets the attempts, timestamps, backoff and conditions that those retries would have left.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Hashable, Sequence
from functools import partial

from attrs import define, evolve, field

from gangsched.engine.accel.retries.batches import NEVER, Batch, Batches, Member
from gangsched.engine.accel.retries.memo import Memo, MemoKey
from gangsched.engine.accel.retries.order import RetryOrder
from gangsched.engine.cluster.world import World
from gangsched.engine.model.conditions import group_condition, pod_condition
from gangsched.engine.model.decisions import SetCondition, SetGroupCondition
from gangsched.engine.model.outbox import Outbox
from gangsched.engine.model.report import GroupVerdict, Refused, SkippedRetries
from gangsched.engine.model.results import Refusal
from gangsched_framework.events import Action, ClusterEvent, Resource
from gangsched_framework.fair_order import Key
from gangsched_framework.framework import Framework
from gangsched_framework.objects import POD, EntityKey, Pod
from gangsched_queue.entities import Entity, QueuedPodGroupInfo
from gangsched_queue.scheduling_queue import SchedulingQueue
from gangsched_queue.settings import SECOND

Position = tuple[Key, Member]


@define(eq=False)
class _Class:
    """Suspended trees of one tenant that have the same memo key and were rejected by the same plugins.

    As of ``version``, the queue order would not pop them (``passed_over``), or they are known to fail (``fails``).
    """

    identity: Hashable
    framework: Framework
    key: MemoKey
    failure: Refusal
    timers: Batches[Refusal] = field(factory=Batches[Refusal])
    version: Hashable = None
    passed_over: bool = False
    fails: bool = False


@define(eq=False)
class _Tree:
    entity: QueuedPodGroupInfo
    pods: Sequence[Pod]
    member: Member
    cls: _Class


class RetrySkipper:
    """Runs the timers of suspended trees. ``skipped`` counts the attempts that were not run."""

    def __init__(self, world: World, queue: SchedulingQueue, memo: Memo, order: RetryOrder, outbox: Outbox) -> None:
        self.skipped = 0
        self._world = world
        self._queue = queue
        self._memo = memo
        self._order = order
        self._outbox = outbox
        self._classes: dict[Hashable, _Class] = {}
        self._trees: dict[EntityKey, _Tree] = {}
        self._unsettled: list[SkippedRetries] = []
        self._settled: list[SkippedRetries] = []
        # A group's new condition is an event. It wakes the plain pods that these plugins rejected, so it must not come
        # late while such a pod waits. A plugin that registers no events hears all of them.
        self._listeners = [
            plugin
            for kind in (Resource.POD_GROUP, Resource.COMPOSITE_POD_GROUP)
            for plugin in queue.registrations.of_any(ClusterEvent(kind, Action.UPDATE_OTHER)).everywhere
        ]
        queue.waiting.before_resume = self._catch_up

    def failed(self, framework: Framework, root: EntityKey, key: MemoKey, failure: Refusal) -> None:
        """A tree has failed and is back in the queue. Suspend it, if only its timer can bring it back."""
        if any(map(self._queue.waiting.parked.any_waits_for, self._listeners)):
            return
        entity = self._queue.suspend(root)
        if entity is None:
            return
        popped = entity.as_popped(self._world.forest)
        if self._memo.key(framework, popped.tree, popped.leaves) != key:  # it changed during its cycle
            self._queue.resume(root)
            return
        identity = evolve(key, judged=()) if key.judged else key, failure.record, self._order.tenant(entity)
        cls = self._classes.get(identity)
        if cls is None:
            cls = self._classes[identity] = _Class(identity, framework, key, failure)
        member = self._order.member(entity)
        self._trees[root] = _Tree(entity, [info.pod for info in popped.members()], member, cls)
        cls.timers.add(member, entity.timestamp, self._queue.waiting.backoff.durations(entity), failure)

    # --- time ---------------------------------------------------------------------------------------------------------

    def next_due(self) -> int | None:
        """The time of the first retry that may end differently, and so has to run."""
        due = [cls.timers.due for cls in self._due_before(NEVER) if not self._fails(cls)]
        return max(min(due), self._queue.clock.time) if due else None

    def next_expiry(self, earliest: int) -> int | None:
        """The first time from ``earliest`` on when a timer expires. That of a passed-over tree does not start again."""
        now, retried = self._queue.clock.time, self._due_before(earliest)
        times = [
            batch.due if batch.due >= earliest else batch.after_retries(now, earliest)[3]
            for cls in self._classes.values()
            for batch in cls.timers.batches
            if batch.due >= earliest or cls in retried
        ]
        return min(times, default=None)

    def pass_time(self, time: int) -> None:
        """Skip every retry before ``time``, which is at most ``next_due``. Call it before the clock moves."""
        now = self._queue.clock.time
        for cls in self._due_before(time):
            if now < time and self._fails(cls):
                self.skipped += cls.timers.skip(now, time, cls.failure, self.skipped + 1)

    def before_pop(self) -> None:
        """Skip the retries that are due and precede the next attempt that has to run; resume its tree if need be."""
        if not self._trees:
            return
        self._skip_to_head()
        if self._listeners and (head := self._queue.peek()) is not None and head.kind == POD:
            self._queue.resume_all()

    def _skip_to_head(self) -> None:
        now, order = self._queue.clock.time, self._order
        due = self._due_before(now + 1)
        if not due:
            return
        head = self._queue.waiting.active.head()
        positions = [] if head is None else [(order.rank(head[1], head[1].timestamp), order.member(head[1]))]
        for cls in due:
            if not self._fails(cls):
                positions += [(self._rank(each), each.members[0]) for each in cls.timers.due_before(now + 1)]
        first = min(positions, default=None)
        if first is not None and not order.known:  # let the queue sort all that are due
            for _, key in [m for cls in due for each in cls.timers.due_before(now + 1) for m in each.members]:
                self._queue.resume(key)
            return
        take = None if first is None else partial(self._ahead_of, first)
        for cls in due:
            if cls.fails:
                self.skipped += cls.timers.skip(now, now + 1, cls.failure, self.skipped + 1, take)
        if first is not None:
            self._queue.resume(first[1][1])

    def _first_tree(self, batch: Batch[Refusal]) -> _Tree:
        return self._trees[batch.members[0][1]]

    def _rank(self, batch: Batch[Refusal]) -> Key:
        return self._order.rank(self._first_tree(batch).entity, batch.last)

    def _ahead_of(self, position: Position, batch: Batch[Refusal]) -> int:
        """How many trees of the batch the queue would pop before ``position``."""
        rank = self._rank(batch)
        if rank == position[0]:
            return bisect_left(batch.members, position[1])
        return len(batch.members) if rank < position[0] else 0

    # --- what a retry would find --------------------------------------------------------------------------------------

    def version(self) -> Hashable:
        """Changes with the nodes and their pods, the tenants' amounts, and the start of the next node search."""
        accounts = self._world.accounts
        # Reading the tenants makes the accounts apply their batched changes, which may raise their version.
        shares = accounts.version if accounts is not None and accounts.tenants else 0
        return self._world.version, shares, self._memo.algorithm.next_start

    def _due_before(self, time: int) -> list[_Class]:
        """The classes with a retry before ``time``. A tree that is passed over stays due, and is not retried."""
        due = [cls for cls in self._classes.values() if cls.timers.due < time]
        if not due:
            return due
        version = self.version()
        for cls in due:
            if cls.version != version:
                self._refresh(cls, version)
        return [cls for cls in due if not cls.passed_over]

    def _refresh(self, cls: _Class, version: Hashable) -> None:
        judges = cls.framework.capabilities.pod_judges
        tree = self._first_tree(cls.timers.batches[0])
        cls.version, cls.fails = version, False
        cls.passed_over = bool(self._queue.waiting.active.why_not(tree.entity))
        if judges and not cls.passed_over:  # a tenant's quota is part of the memo key
            judged = tuple(judge.rests_on(tree.pods) for judge in judges)
            if judged != cls.key.judged:
                cls.key = evolve(cls.key, judged=judged)

    def _fails(self, cls: _Class) -> bool:
        """True if a retry now is known to fail with the same codes and plugins; its message may differ."""
        if not cls.fails:
            failure = self._memo.get(cls.key)
            if failure is not None and failure.record == cls.failure.record:
                cls.failure, cls.fails = failure, True
        return cls.fails

    # --- catching up --------------------------------------------------------------------------------------------------

    def _catch_up(self, entity: QueuedPodGroupInfo) -> None:
        """The queue's notice that a tree is about to resume: apply its skipped retries to its queue records."""
        tree = self._trees.pop(entity.key, None)
        if tree is None:
            return
        batch, count = tree.cls.timers.remove(tree.member)
        if not tree.cls.timers.batches:
            del self._classes[tree.cls.identity]
        if not count:
            return
        record_retries(entity, count, batch.last, batch.due)
        statuses = zip(self._world.forest.tree(entity.key).walk(), batch.failure.groups, strict=True)
        groups = {info.key: GroupVerdict(status) for info, status in statuses}
        pods = {}
        for pod, failure in zip(tree.pods, batch.failure.pods, strict=True):
            plugins = () if failure.fit_error is None else failure.fit_error.unschedulable_plugins
            pods[pod.key] = Refused(failure.status, "", tuple(sorted(plugins)))
        self._unsettled.append(SkippedRetries(entity.key, count, batch.last, batch.serial, groups, pods))

    def settle(self, popped: EntityKey | None = None) -> None:
        """Emit the conditions that the last skipped retry of each resumed tree would have written.

        The ``popped`` tree gets its conditions from the cycle that begins. Older ones would overwrite them.
        """
        for retries in self._unsettled:
            if retries.entity == popped:
                continue
            for name, refused in retries.pods.items():
                pod = self._world.pods.get(name)
                if pod is not None and (condition := pod_condition(pod, refused.status, retries.last)) is not None:
                    self._outbox.emit(SetCondition(name, condition))
            for key, verdict in retries.groups.items():
                group = self._world.forest.group(key)
                if group is not None and (changed := group_condition(group, verdict.status, retries.last)) is not None:
                    self._outbox.emit(SetGroupCondition(key, changed))
        self._settled += self._unsettled
        self._unsettled.clear()

    def count(self, retries: SkippedRetries) -> None:
        """Add skipped retries of an entity that is not suspended. They leave its conditions as they are."""
        self.skipped += retries.count
        self._settled.append(retries)

    def take_skipped(self) -> list[SkippedRetries]:
        """The retries that were settled since the last call."""
        taken, self._settled = self._settled, []
        return taken


def record_retries(entity: Entity, count: int, last: int, due: int) -> None:
    """Leave in the queue's records what ``count`` rejections would have, the latest at ``last``."""
    entity.unschedulable_count += count
    entity.attempts += count
    entity.timestamp = last
    if isinstance(entity, QueuedPodGroupInfo):
        entity.backoff_expiration = due - SECOND
        for member in entity.members():
            member.attempts += count
            member.timestamp = last
