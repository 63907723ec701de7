"""Skips the retries of plain pods that are sure to fail (docs/contribute/accelerators.md).

An event wakes every waiting pod, and each is then tried in turn. A pod is sure to fail while no node could hold it
(``room.py``), or while an equal pod has just failed (``equal_pods.py``). Such pods form a ``PodBatch``, so that waking
and retrying them costs as much as for one.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping

import numpy as np

from gangsched.engine.accel.retries.equal_pods import EqualPods
from gangsched.engine.accel.retries.memo import Memo
from gangsched.engine.accel.retries.no_space import NoSpace
from gangsched.engine.accel.retries.order import RANK_ITEMS, RetryOrder
from gangsched.engine.accel.retries.past import PastNodes
from gangsched.engine.accel.retries.pod_batch import PodBatch, PodFailure, stamp_anew
from gangsched.engine.accel.retries.room import VARYING_REJECTORS, NoRoom, PodNeed, Room
from gangsched.engine.accel.retries.rooms import HINTS_BY_SPEC, Rooms
from gangsched.engine.accel.retries.skipper import RetrySkipper
from gangsched.engine.model.report import CycleReport, Refused
from gangsched_framework.claims.devices import DeviceClass
from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.claims.volumes import CSINode, PersistentVolume, PersistentVolumeClaim, StorageClass
from gangsched_framework.framework import Framework
from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.objects import ClusterObject, EntityKey, Group, Node, Pod
from gangsched_queue.scheduling_queue import SchedulingQueue
from gangsched_queue.stores.backoff import backoff_duration
from gangsched_queue.stores.entity_heap import SortKey
from gangsched_queue.waiting import ACTIVE, BACKOFF, Place

_POST_FILTERS_BY_SPEC = frozenset({"DefaultPreemption", "DynamicResources"})
"""The PostFilter plugins that treat pods with the same spec alike."""
_SPARE_NEEDS = 1024
"""The rooms start anew when they have this many more needs than pods wait."""

_Turn = tuple[Place, SortKey]
"""Where the queue pops an entity from, and its sort key there without the items that only break ties."""


class PlainPodRetries:
    """Holds a batch for each plain pod that a filter has rejected.

    While ``is_on`` is False, no retry is skipped and no batch is begun.
    ``rehearse`` returns how a pod's cycle would now fail.
    """

    def __init__(
        self,
        queue: SchedulingQueue,
        frameworks: Mapping[str, Framework],
        memo: Memo,
        skipper: RetrySkipper,
        no_space: NoSpace | None,
        rehearse: Callable[[QueuedPodInfo], Refused | None],
    ) -> None:
        self.is_on = False
        self._queue, self._waiting, self._ties = queue, queue.waiting, queue.forest.ties
        self._frameworks = {name: each for name, each in frameworks.items() if _treats_equal_pods_alike(each)}
        self._world = memo.world
        self._skipper = skipper
        self._rehearse = rehearse
        self._equal_pods = EqualPods(memo)
        self._rooms = Rooms(memo.world, self._frameworks, no_space)
        self._past: PastNodes | None = None
        self._users: dict[str, dict[EntityKey, None]] = {}  # by claim, the pods in batches that name it
        self._failures: dict[Hashable, PodFailure | NoRoom] = {}  # by kind, since the last change
        self._batches: dict[EntityKey, PodBatch] = {}  # by the key of the first pod
        self._behind: dict[EntityKey, PodBatch] = {}  # those with several pods, or with unreported retries
        self._members: dict[EntityKey, tuple[QueuedPodInfo, Refused]] = {}  # each pod, with its last real verdict
        self._infos: dict[int, QueuedPodInfo] = {}
        self._just_failed: dict[EntityKey, None] = {}
        queue.before_pod_change, queue.before_read = self.release, self.catch_up

    def _failure_of(self, pod: Pod, verdict: Refused) -> PodFailure | None:
        """Describe a real failure. None if neither rule would predict the retries that follow it."""
        rejectors = frozenset(verdict.plugins)
        varying = rejectors & VARYING_REJECTORS
        if not rejectors or not HINTS_BY_SPEC.issuperset(rejectors - varying):
            return None
        if (room := self._rooms.of(pod)) is not None:
            need = self._rooms.need_of(pod, with_volumes=not self._skipper.space.keeps_rejectors)
            # A volume plugin without a rule may have refused the pod at PreFilter, whatever room there is.
            if varying <= need.varying_rejectors and (number := room.number_if_lacking(need)) is not None:
                return PodFailure(_kind_by_need(pod, need), verdict, varying, room=room, need=number)
        kind = self._kind(pod) if HINTS_BY_SPEC.issuperset(rejectors) else None
        return None if kind is None else PodFailure(kind, verdict, varying)

    def _kind(self, pod: Pod) -> Hashable:
        framework = self._frameworks.get(pod.scheduler_name)
        return None if framework is None else self._equal_pods.kind(framework, pod)

    def _sort_key(self, info: QueuedPodInfo) -> SortKey:
        return self._frameworks[info.pod.scheduler_name].sort_key(info)

    # --- real attempts ------------------------------------------------------------------------------------------------

    def changed(self) -> None:
        """Forget the failures, because something has changed that may affect a retry."""
        self._failures.clear()

    def before_pop(self) -> None:
        """The pod that is about to be tried leaves its batch."""
        if self._batches and (key := self._queue.peek()) is not None and key in self._batches:
            self.release(key, is_popped=True)

    def attempted(self, report: CycleReport) -> None:
        """Note the failure of a plain pod whose cycle has changed nothing."""
        info = self._waiting.parked.get(report.entity) if self.is_on else None
        if not isinstance(info, QueuedPodInfo) or info.gating_plugin or info.pending_plugins:
            return
        verdict = report.pods.get(info.pod.key)
        if not isinstance(verdict, Refused) or (failure := self._failure_of(info.pod, verdict)) is None:
            return
        known = self._failures.setdefault(failure.kind, failure)
        assert isinstance(known, PodFailure)
        self._members[info.key] = info, verdict
        self._batches[info.key] = PodBatch.of(info, known, self._infos)
        self._just_failed[info.key] = None
        for claim in volume_claims(info.pod) if info.pod.spec.has_claims else ():
            self._users.setdefault(claim, {})[info.key] = None

    # --- skipped retries ----------------------------------------------------------------------------------------------

    @property
    def may_skip(self) -> bool:
        return self.is_on and bool(self._failures or (self._rooms and self._batches))

    def skip_turn(self) -> bool:
        """Skip the known failures at the head of the queue that share one turn. False if there is none."""
        head = self._head() if self.may_skip else None
        if head is None:
            return False
        turn = head[0]
        due: list[tuple[PodBatch, PodFailure | NoRoom | Room]] = []
        end = None  # the stamp of the first pod that has to be tried
        while head is not None and head[0] == turn:
            _, key, stamp = head
            if stamp is None or (end is not None and stamp > end):
                break
            if (known := self._known_failure(key)) is None:
                end = stamp
                break
            batch, failure, count = known
            if count < len(batch) and (end is None or batch.stamp_at(count) < end):
                end = batch.stamp_at(count)
            self._waiting.take(key)
            due.append((batch, failure))
            head = self._head()
        if not due:
            return False
        if end is not None:  # that pod may change the cluster, so the pods behind it keep their place
            due = [(self._split(batch, batch.count_before(end), turn[0]), failure) for batch, failure in due]
        stamp_anew([batch for batch, _ in due], self._ties)
        for batch, failure in due:
            for part, its_failure in self._by_failure(batch, failure):
                self._fail(part, its_failure, 1, self._queue.clock.time)
                self._waiting.parked.add(part.first)
        return True

    def _head(self) -> tuple[_Turn, EntityKey, int | None] | None:
        """Return the next entity's turn, its key, and its stamp if it is a pod. Failed trees follow all pods."""
        place, items, head = ACTIVE, RANK_ITEMS, self._waiting.active.head()
        if head is None:  # backoffQ puts the end of the backoff before the sort key
            place, items, head = BACKOFF, 1 + RANK_ITEMS, self._waiting.backoff.early_head()
        if head is None:
            return None
        sort_key, entity = head
        return (place, sort_key[:items]), entity.key, entity.stamp if isinstance(entity, QueuedPodInfo) else None

    def _known_failure(self, key: EntityKey) -> tuple[PodBatch, PodFailure | NoRoom | Room, int] | None:
        """The batch that this pod is the first of, how it would fail now, and how many of its leading pods would.

        A ``Room`` stands for the failures of the pods that lack it. None if the pod has to be tried.
        """
        batch = self._batches.get(key)
        if batch is None:
            return None
        last = batch.failure
        failure = self._failures.get(last.kind)
        if failure is last:
            return (batch, last, len(batch)) if self.has_failed(key) else None
        if last.room is not None and last.room.refresh():
            count = last.room.count_lacking(batch.needs)
            return (batch, last.room, count) if count else None
        if not (isinstance(last, PodFailure) and isinstance(failure, PodFailure) and failure.has_outcome_of(last)):
            return None
        # After a change, a pod with room may be of another kind than when it joined the batch.
        is_same_kind = failure.room is not None or self._kind(batch.first.pod) == failure.kind
        return (batch, failure, len(batch)) if is_same_kind else None

    def _by_failure(
        self, batch: PodBatch, failure: PodFailure | NoRoom | Room
    ) -> list[tuple[PodBatch, PodFailure | NoRoom]]:
        """Divide the pods that lack a room by their rejecting plugins, since the same events must wake a batch."""
        if not isinstance(failure, Room):
            return [(batch, failure)]
        groups = list(failure.by_rejectors(batch.needs))
        parts = [batch] if len(groups) == 1 else [batch.part(pods) for _, pods in groups]
        return [(part, self._no_room(failure, plugins)) for part, (plugins, _) in zip(parts, groups, strict=True)]

    def _no_room(self, room: Room, varying_rejectors: frozenset[str]) -> PodFailure | NoRoom:
        if self._past is None or self._past.version != self._world.version:
            self._past = PastNodes(self._world, self._past)
        failure = NoRoom(room, varying_rejectors, self._past)
        return self._failures.setdefault(failure.kind, failure)

    def has_failed(self, key: EntityKey) -> bool:
        """Whether this pod is the first of a batch that has failed since the last change.

        A pod without equals is left to ``RepeatedFailures``, which reports its skipped retries at once.
        """
        batch = self._batches.get(key)
        return (
            batch is not None and not batch.is_lone_attempt and self._failures.get(batch.failure.kind) is batch.failure
        )

    def repeat(self, key: EntityKey, count: int, last: int) -> None:
        """Skip ``count`` more retries of a batch that ``has_failed``, the latest at ``last``."""
        batch = self._batches[key]
        self._fail(batch, batch.failure, count, last)

    def _fail(self, batch: PodBatch, failure: PodFailure | NoRoom, count: int, last: int) -> None:
        batch.fail(failure, count, last, self._skipper.skipped + 1)
        self._skipper.add_skipped(count * len(batch))
        self._keep(batch)
        self._just_failed[batch.first.key] = None

    # --- batches ------------------------------------------------------------------------------------------------------

    def merge(self) -> None:
        """Join the batches that have come to wait in the same way.

        Call it before the clock moves, when the host has delivered the conditions of the real attempts.
        """
        alike: dict[tuple[PodFailure | NoRoom, SortKey, int], list[PodBatch]] = {}
        for key in self._just_failed:
            if (batch := self._batches.get(key)) is not None and self._waiting.parked.get(key) is not None:
                backoff = backoff_duration(batch.first.unschedulable_count, 1, self._queue.settings)
                rank = self._sort_key(batch.first)[:RANK_ITEMS]
                alike.setdefault((batch.failure, rank, backoff), []).append(batch)
        self._just_failed.clear()
        for batches in alike.values():
            if len(batches) == 1:
                continue
            merged = PodBatch.merged(batches)
            for batch in batches:
                if batch.first is not merged.first:
                    self._waiting.parked.remove(batch.first.key)
                    self._forget(batch.first.key)
            self._keep(merged)
        if self._rooms.size > len(self._members) + _SPARE_NEEDS:
            self._end_rooms()

    def _split(self, batch: PodBatch, count: int, place: Place) -> PodBatch:
        """Return the first ``count`` pods as a batch. Any others form a second one, which is queued at ``place``."""
        if count == len(batch):
            return batch
        ahead, rest = batch.part(slice(count)), batch.part(slice(count, None))
        self._waiting.put(rest.first, place)
        self._keep(ahead)
        self._keep(rest)
        return ahead

    def _keep(self, batch: PodBatch) -> None:
        key = batch.first.key
        self._batches[key] = self._behind[key] = batch

    def _forget(self, key: EntityKey) -> None:
        del self._batches[key]
        self._behind.pop(key, None)
        self._just_failed.pop(key, None)

    def _place(self, batch: PodBatch) -> Place:
        found = self._waiting.find_pod(batch.first.key)
        assert found is not None, "the first pod of a batch is queued"
        return found[1]

    # --- catching up --------------------------------------------------------------------------------------------------

    def before_change(self, obj: ClusterObject, *, is_deleted: bool) -> None:
        """Prepare the pods without room for a change that their ``past`` cannot hide, or that may tell them apart."""
        if isinstance(obj, Pod):
            self._before_pod_change(obj)
        elif isinstance(obj, Group):
            if self._rooms:
                self._describe_above(self._skipper.lowest_priority_below(obj))
        elif isinstance(obj, Node):
            if self._rooms and (is_deleted or not self._world.is_heartbeat(obj)):
                self._end_rooms()
        elif isinstance(obj, DeviceClass):  # its hint reads the waiting pod's requests
            self._end_rooms()
        elif isinstance(obj, PersistentVolumeClaim):
            self._release_users([obj.key])
        elif isinstance(obj, PersistentVolume):
            claims = self._world.store.lister(PersistentVolumeClaim).indexed(("volume", obj.name))
            self._release_users([claim.key for claim in claims])
        elif isinstance(obj, StorageClass | CSINode):
            self._release_users(list(self._users))

    def _before_pod_change(self, pod: Pod) -> None:
        known = self._world.pods.get(pod.key)
        if known is None or not known.node_name:
            self.release(pod.entity_key)
        elif not self._rooms:
            return
        elif known is not pod and known.usage.requested != pod.usage.requested:
            self._end_rooms()  # the hint for a resized pod reads the waiting pod's requests
        elif known.group_key is not None:
            self._describe_above(self._skipper.lowest_priority([known]))

    def _release_users(self, claims: Iterable[str]) -> None:
        for key in [key for claim in claims for key in self._users.get(claim, ())]:
            self.release(key)

    def _end_rooms(self) -> None:
        """Divide each batch of unlike pods by need. The next real attempt of each need lets its pods join again."""
        for batch in [each for each in self._batches.values() if isinstance(each.failure, NoRoom)]:
            place, failure = self._place(batch), batch.failure
            assert isinstance(failure, NoRoom)
            self._describe(batch)
            for need in np.unique(batch.needs).tolist():
                part = batch.part(batch.needs == need)
                kind = _kind_by_need(part.first.pod, failure.room.needs[need])
                part.failure = PodFailure(kind, self._verdict(part), failure.varying_rejectors)
                if part.first is not batch.first:
                    self._waiting.put(part.first, place)
                self._keep(part)
        self._rooms.end_all()
        self._failures.clear()

    def _describe_above(self, priority: float) -> None:
        """The ``past`` holds no groups, so describe each failure that could have had a changing one as a victim."""
        for batch in self._behind.values():
            if isinstance(batch.failure, NoRoom) and batch.failure.room.priority > priority:
                self._describe(batch)

    def _describe(self, batch: PodBatch) -> None:
        """Work out the verdicts of the batch's last retries, by one attempt for each need on the nodes of that time."""
        failure = batch.failure
        if not isinstance(failure, NoRoom) or failure.past.node_classes is not self._world.table.classes:
            return
        if self._skipper.is_in_cycle:  # only with ``idle`` can a program read or edit the queue then
            return
        needs, firsts = np.unique(batch.needs, return_index=True)
        first_of_need = dict(zip(needs.tolist(), firsts.tolist(), strict=True))
        wanted = [need for need in first_of_need if need not in failure.verdicts]
        if not wanted:
            return
        with failure.past.put_back():
            for need in wanted:
                if (verdict := self._rehearse(batch.info_at(first_of_need[need]))) is not None:
                    failure.verdicts[need] = verdict

    def _verdict(self, batch: PodBatch) -> Refused:
        """The first pod's last verdict. If that was not described, its last real one stands in for it."""
        if isinstance(batch.failure, PodFailure):
            return batch.failure.verdict
        return batch.failure.verdicts.get(int(batch.needs[0])) or self._members[batch.first.key][1]

    def release(self, key: EntityKey, status_only: bool = False, *, is_popped: bool = False) -> None:
        """Give a pod its own, current entry in the queue, because it is about to be tried or changed.

        After a change of its status alone, its next retry may still be skipped.
        """
        if key not in self._members:
            return
        info, _ = self._members[key]
        if key not in self._batches:
            batch, ahead = next((each, at) for each in self._behind.values() if (at := each.index(info)) is not None)
            self._split(batch, ahead, self._place(batch))
        if len(batch := self._batches[key]) > 1:
            batch = self._split(batch, 1, self._place(batch))
        if not is_popped and batch.has_unreported:  # a popped pod gets its message from the cycle that begins
            self._describe(batch)
        self._report(batch)
        if status_only:
            return
        self._forget(key)
        del self._members[key], self._infos[info.sequence]
        for claim in volume_claims(info.pod) if info.pod.spec.has_claims else ():
            del self._users[claim][key]
            if not self._users[claim]:
                del self._users[claim]

    def catch_up(self) -> None:
        """Give every pod its own, current entry in the queue. Their next retries may still be skipped."""
        for batch in list(self._behind.values()):
            place = self._place(batch)
            self._describe(batch)
            for at in range(len(batch)):
                single = batch.part(slice(at, at + 1))
                if at:
                    self._waiting.put(single.first, place)
                self._batches[single.first.key] = single
                self._report(single)

    def _report(self, single: PodBatch) -> None:
        self._behind.pop(single.first.key, None)
        if single.has_unreported:
            self._skipper.settle_later(single.take_skipped(self._verdict(single)))


def _kind_by_need(pod: Pod, need: PodNeed) -> Hashable:
    """Equal for pods that get the same verdict while they lack room."""
    return pod.scheduler_name, pod.priority, pod.preemption_policy, need


def _treats_equal_pods_alike(framework: Framework) -> bool:
    post_filters = {ref.name for ref in framework.profile.points.get("postFilter", ())}
    has_queue_quotas = bool(framework.capabilities.pod_judges)
    return post_filters <= _POST_FILTERS_BY_SPEC and not has_queue_quotas and RetryOrder(framework).by_priority_and_time
