"""The scheduling queue: kube-scheduler's PriorityQueue, with a whole tree of groups as one entry."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_framework.entity_key import key_of_pod
from gangsched_framework.errors import InvariantError
from gangsched_framework.events import WILDCARD_EVENT
from gangsched_framework.handle import Clock
from gangsched_framework.infos import PoppedPodGroupInfo, QueuedPodInfo
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.queue_state import QueueState
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.status import Code, Status
from gangsched_queue import views
from gangsched_queue.entities import Entity, QueuedPodGroupInfo
from gangsched_queue.member_gates import Kind
from gangsched_queue.nominations import PodNominator
from gangsched_queue.settings import QueueSettings
from gangsched_queue.stores.in_flight import InFlight
from gangsched_queue.stores.incomplete_pods import IncompletePods
from gangsched_queue.stores.pending_pods import PendingPods
from gangsched_queue.waiting import ACTIVE, BACKOFF, PARKED, Place, WaitingEntities
from gangsched_queue.wakeup.changes import pod_update_events
from gangsched_queue.wakeup.registrations import Frameworks, Registrations
from gangsched_queue.wakeup.requeue import (
    AFTER_BACKOFF,
    IMMEDIATELY,
    strategy_of_missed,
)
from gangsched_queue.wakeup.wake import Waker


class SchedulingQueue:
    """Waiting pods and trees, from their arrival to the end of their attempts.

    ``frameworks``: scheduler name -> framework; at least one, and pods of other schedulers are not to be handed in.
    Costs are O(log n + depth) per pod operation, pop and requeue (a popped tree costs its members, once); an event
    costs what the entities cost whose rejectors registered it.
    """

    def __init__(
        self, forest: Forest, frameworks: Frameworks, clock: Clock, nominator: PodNominator, settings: QueueSettings
    ) -> None:
        self.forest = forest
        self.clock = clock
        self.settings = settings
        self.nominator = nominator
        self.registrations = Registrations(frameworks)
        self.waiting = WaitingEntities(forest, frameworks, clock, settings)
        self.incomplete = IncompletePods()
        self.pending = PendingPods()
        self.in_flight = InFlight()
        self._waker = Waker(forest, clock, settings, self.registrations, self.waiting, self.in_flight)
        self.move_all = self._waker.move_all
        """Requeue the parked entities that an event may help."""
        self.arrivals = 0
        """How many pods have entered the queue."""
        self.last_popped: EntityKey | None = None
        """The tree whose cycle is open. Its members wait in ``pending`` until the cycle ends."""
        self.popped_alike: Kind | None = None
        """Set if one PreEnqueue answer holds for all members of that tree while they do not change."""
        self.popped_at = 0
        """The position of their in-flight marks."""

    # --- pods: the forest is updated before add and update, and after delete ------------------------------------------

    def add(self, pod: Pod, announce: bool = True) -> None:
        """A waiting pod appears. A member's arrival is also an event, unless an update brought it (``announce``)."""
        self.nominator.add(pod)  # even a gated pod's nomination counts for others
        leaf = pod.group_key
        self.arrivals += 1
        info = QueuedPodInfo(pod, self.clock.time, self.arrivals)
        if leaf is None:
            self.waiting.enter(info)
            return
        tree = self._place_member(leaf, info, announce)
        # Only its own tree, a pod in flight, or a parked entity that listens to arrivals can use the event.
        if announce and (tree or self.in_flight.marks or self.waiting.parked.open or self.registrations.all_hear):
            self._waker.member_added(pod, tree)

    def update(self, old: Pod, new: Pod, status_only: bool = False) -> None:
        """A waiting pod changes, ``status_only``: in nothing else; one that is nowhere is added."""
        uid, leaf = new.uid, new.group_key
        if old.uid != uid or old.group_name != new.group_name:
            self.delete(old)
            self.add(new, announce=False)
        elif uid in self.in_flight.marks:
            for event in pod_update_events(old, new):
                self.in_flight.record(event, old, new, only=uid)
            self.nominator.update(old, new)
        elif leaf is None:
            self._update_plain(old, new)
        else:
            found = self._find_member(leaf, new.key, status_only)
            if found is None:
                self.add(new, announce=False)
                return
            self.nominator.update(old, new)
            info, entity, place = found
            if status_only:
                info.pod = new  # which PreEnqueue does not look at, and no order
            elif entity is not None:
                entity.replace(info, new)
            else:
                info.renew(new)
                self.pending.changed(leaf, new.key)
            if entity is None or place is BACKOFF:
                return
            if place is PARKED:
                self._waker.pod_updated(entity, info, old, new)
            else:
                self.waiting.active.touch(entity)

    def _update_plain(self, old: Pod, new: Pod) -> None:
        found = self.waiting.find_pod(key_of_pod(new.key))
        if found is None:
            self.add(new, announce=False)
            return
        self.nominator.update(old, new)
        entity, place = found
        if place is PARKED:
            entity.renew(new)
            self._waker.pod_updated(entity, entity, old, new)
        else:
            self.waiting.reorder(entity, place, new)

    def delete(self, pod: Pod) -> None:
        """A waiting pod goes away or is assigned. A mark of its attempt stays until ``done``."""
        self.nominator.delete(pod)
        leaf = pod.group_key
        if leaf is None:
            self.waiting.take(key_of_pod(pod.key))
            return
        if self.incomplete.remove(leaf, pod.key) or self.pending.remove(leaf, pod.key):
            return
        found = self._find_member(leaf, pod.key)
        if found is None:
            return
        _, entity, place = found
        assert entity is not None
        assert place is not None
        entity.remove(leaf, pod.key)
        if entity.size:
            self.waiting.requeue(entity, place.way_back, place)
        else:
            self.waiting.take(entity.key)

    def activate(self, pods: Iterable[Pod]) -> None:
        """Call the entities of some pods into the active queue, whatever they wait for; gates still hold."""
        for pod in pods:
            if pod.uid in self.in_flight:
                self.in_flight.record(WILDCARD_EVENT, None, pod, only=pod.uid)
                continue
            leaf = pod.group_key
            entity: Entity | None = None
            place: Place | None = None
            if leaf is None:
                entity, place = self.waiting.find_pod(key_of_pod(pod.key)) or (None, None)
            else:
                _, entity, place = self._find_member(leaf, pod.key) or (None, None, None)
            if entity is not None:
                self.waiting.activate(entity, place)

    def _place_member(self, leaf: EntityKey, info: QueuedPodInfo, arrives: bool = False) -> EntityKey | None:
        """Put a member that is nowhere to where its root is.

        ``arrives``: the event of its arrival follows; a gated tree that was never tried and hears it is woken here.
        Returns the tree that is still to be woken, None when there is none.
        """
        root = self.forest.roots.get(leaf)
        if root is None:
            self.incomplete.add(leaf, info)
            return None
        found = self.waiting.trees.get(root)
        if found is None:
            if root == self.last_popped:
                self.pending.add(leaf, info, False, False)
                return None
            found = self.waiting.find_tree(root)
        if found is None:
            group = self.forest.group(root)
            assert group is not None
            entity = QueuedPodGroupInfo(root, group, info.timestamp, info.sequence)
            if arrives:
                self.waiting.join(entity, None, leaf, info)
            else:
                entity.insert_alike(leaf, info)
                self.waiting.requeue(entity, IMMEDIATELY)
            return None
        entity, place = found
        if arrives:
            if place is ACTIVE:
                self.waiting.join(entity, place, leaf, info)
                return root
            heard = entity.gating_plugin in self.registrations.arrival_gates
            if place is PARKED and heard and not entity.attempts:
                self.waiting.join(entity, place, leaf, info)
                return None
        entity.insert(leaf, info)
        self.waiting.requeue(entity, place.way_back, place)
        return root

    def _find_member(
        self, leaf: EntityKey, pod_key: str, status_only: bool = False
    ) -> tuple[QueuedPodInfo, QueuedPodGroupInfo | None, Place | None] | None:
        """A member that waits, the tree that holds it and where that is (None, None: incomplete or pending)."""
        root = self.forest.roots.get(leaf)
        if root is None or root == self.last_popped:
            info = (self.incomplete if root is None else self.pending).get(leaf, pod_key)
            return (info, None, None) if info is not None else None
        found = self.waiting.find_tree(root, status_only)
        if found is None:
            return None
        entity, place = found
        members = entity.by_leaf.get(leaf)
        info = members.get(pod_key) if members is not None else None
        return (info, entity, place) if info is not None else None

    # --- groups: the forest is updated before all three ---------------------------------------------------------------

    def add_group(self, group: Group) -> None:
        """A group appears: members that waited for it join the entity of their root, oldest first."""
        root = self.forest.root(group.key)
        if root is None:
            return
        self.resume(root)
        pods = [(leaf, info) for leaf in self.forest.leaves_below(group.key) for info in self.incomplete.take(leaf)]
        pods.sort(key=lambda each: (each[1].timestamp, each[1].pod.key))
        for leaf, info in pods:
            self._place_member(leaf, info)

    def update_group(self, group: Group, status_only: bool = False) -> None:
        """A group changes. One whose parent changed is to be deleted and added instead."""
        root = self.forest.root(group.key) if group.parent_name else group.key
        found = self.waiting.find_tree(root, status_only) if root is not None else None
        if found is None:
            return
        entity, place = found
        if root == group.key:
            entity.renew(group)
        if place is ACTIVE:
            self.waiting.active.touch(entity)  # whoever counts what is ready looks at every group of the tree

    def delete_group(self, key: EntityKey, root: EntityKey | None) -> None:
        """A group goes away; ``root`` is what ``forest.root(key)`` said before."""
        if root is None:  # the chain was broken before: the pods are incomplete already
            return
        leaves = list(self.forest.leaves_below(key)) or [key]
        if root == self.last_popped:
            for leaf in leaves:
                for info in self.pending.take(leaf):
                    self.incomplete.add(leaf, info)
        found = self.waiting.find_tree(root)
        if found is None:
            return
        entity, place = found
        for leaf in leaves:
            for info in entity.members_of(leaf):
                entity.remove(leaf, info.pod.key)
                self.incomplete.add(leaf, info)
        if not entity.size:
            self.waiting.take(root)
            return
        self.waiting.requeue(entity, place.value, place)  # a waiting tree may become gated

    # --- events and time ----------------------------------------------------------------------------------------------

    def flush_backoff(self) -> None:
        """Activate every entity whose backoff has expired; due every whole second."""
        self.waiting.flush_backoff()

    def flush_leftovers(self) -> None:
        """Requeue every entity that has been parked for longer than the timeout; due every 30 s."""
        self._waker.flush_leftovers()

    def next_due(self) -> int | None:
        """The first time at which a flush would move an entity; None when no timer runs."""
        return self._waker.next_due()

    # --- cycle --------------------------------------------------------------------------------------------------------

    def pop(self) -> QueuedPodInfo | PoppedPodGroupInfo | None:
        """The next entity, its pods marked as in flight; None when nothing may be popped now."""
        waiting, in_flight = self.waiting, self.in_flight
        while (entity := waiting.active.pop() or waiting.backoff.pop_early()) is not None:
            if isinstance(entity, QueuedPodInfo):
                if in_flight.mark(entity.pod):  # else it is dropped, and the next is popped
                    entity.attempts += 1
                    return entity
                continue
            waiting.popped(entity.key)
            if (popped := self._begin(entity)) is not None:
                return popped
        return None

    def pop_tree(self, root: EntityKey) -> PoppedPodGroupInfo | None:
        """Pop a tree out of turn, wherever it waits. None if it does not wait, or is gated."""
        found = self.waiting.find_tree(root)
        if found is None or found[0].gating_plugin:
            return None
        self.waiting.take(root)
        return self._begin(found[0])

    def _begin(self, entity: QueuedPodGroupInfo) -> PoppedPodGroupInfo | None:
        key, position = entity.key, self.in_flight.position
        tree = self.forest.tree(key)
        leaves = self.in_flight.begin(entity.ordered(tree))
        if not leaves:
            return None
        self.last_popped, self.popped_alike, self.popped_at = key, entity.alike, position
        entity.attempts += 1
        return PoppedPodGroupInfo(key, tree, leaves, entity.attempts, entity)

    def add_unschedulable(self, info: QueuedPodInfo) -> None:
        """Give back a pod whose attempt or binding failed, its rejector sets filled anew. Ends its attempt.

        Raises InvariantError when the pod is queued already.
        """
        pod, in_flight = info.pod, self.in_flight
        leaf = pod.group_key
        if leaf is None:
            self._give_plain_back(info)
            return
        # a member is pending until the cycle of its tree ends; what it has missed is not replayed
        mark = in_flight.done(pod.uid)
        root = self.forest.roots.get(leaf)
        if root is None or root != self.last_popped:
            if self._find_member(leaf, pod.key) is not None:
                raise _queued_already(info)
            info.timestamp = self.clock.time
            self._place_member(leaf, info)
            return
        unchanged = mark is not None and mark[1] is pod and mark[0] == self.popped_at
        if not self.pending.add(leaf, info, True, unchanged):
            raise _queued_already(info)
        info.timestamp = self.clock.time

    def _give_plain_back(self, info: QueuedPodInfo) -> None:
        uid = info.pod.uid
        try:
            if self.waiting.find_pod(info.key) is not None:
                raise _queued_already(info)
            info.backoff_expiration = None
            info.was_flushed = False
            info.flush_timestamp = 0
            error = not info.unschedulable_plugins and not info.pending_plugins
            missed = self.in_flight.missed(uid)
            self.waiting.requeue_failed(info, strategy_of_missed(info, missed, self.registrations), error)
        finally:
            self.in_flight.done(uid)

    def add_attempted(self, popped: PoppedPodGroupInfo, root_status: Status) -> None:
        """End the cycle of a tree; ``root_status`` decides its penalty. Every popped tree must come back through here.

        Raises InvariantError when the tree is queued already.
        """
        if self.waiting.find_tree(popped.key) is not None:
            raise InvariantError(f"{popped.key} ends its cycle, but is queued already")
        self.last_popped = None
        if not self.pending:
            return  # the entity leaves for good
        leaves, unasked = self.pending.drain()
        group = self.forest.group(popped.key)
        assert group is not None, "pending pods of a root that is gone"
        entity = popped.params
        assert isinstance(entity, QueuedPodGroupInfo), "a rehearsed tree ends no cycle"
        entity.come_back(group, leaves)
        if unasked:
            entity.fresh = {i.pod.key: i for i in entity.members() if i.initial_attempt_timestamp is None}
        elif self.popped_alike is not None:
            depth, depth_of = self.popped_alike.depth, self.forest.depth
            if all(depth_of(leaf) == depth for leaf in leaves):
                entity.alike = self.popped_alike
        if root_status.ok:  # decided by the root alone
            entity.unschedulable_count = entity.consecutive_errors = 0
            if entity.size == sum(not attempted for attempted in unasked.values()):
                entity.timestamp = self.clock.time
            self.waiting.requeue(entity, IMMEDIATELY)
            return
        self.waiting.requeue_failed(entity, AFTER_BACKOFF, root_status.code is Code.ERROR)

    def done(self, uid: str) -> None:
        """The attempt of one pod is over; unknown UIDs do nothing."""
        self.in_flight.done(uid)

    # --- suspended trees ----------------------------------------------------------------------------------------------

    def suspend(self, root: EntityKey) -> QueuedPodGroupInfo | None:
        """Hand the backoff timer of a rejected tree to the caller. Returns its record, or None if it has to stay.

        Any operation on the tree resumes it, and calls ``waiting.before_resume`` first.
        """
        return self.waiting.suspend(root)

    def resume(self, root: EntityKey) -> None:
        """Take a tree's timer back; does nothing if the tree is not suspended."""
        self.waiting.resume(root)

    def resume_all(self) -> None:
        for root in list(self.waiting.suspended):
            self.resume(root)

    # --- views --------------------------------------------------------------------------------------------------------

    def rehearsed(self, key: EntityKey) -> QueuedPodInfo | PoppedPodGroupInfo | None:
        """A waiting entity as a pop would give it, left where it is; None when it is not waiting, or gated."""
        found = self.waiting.find_tree(key) or self.waiting.find_pod(key)
        if found is None or found[0].gating_plugin:
            return None
        entity = found[0]
        return entity if isinstance(entity, QueuedPodInfo) else entity.as_popped(self.forest)

    def has_ready(self) -> bool:
        """Whether the active queue has anybody to pop; under a dynamic QueueSort all may be passed over."""
        return self.waiting.active.head() is not None

    def peek(self) -> EntityKey | None:
        """Key of the entity ``pop`` would try first; None when nothing may be popped now."""
        head = self.waiting.active.head() or self.waiting.backoff.early_head()
        return head[1].key if head is not None else None

    def in_order(self) -> list[EntityKey]:
        """The active entities in the order of their turns, with those that wait for a release of resources."""
        self.resume_all()
        return [entity.key for entity in self.waiting.active.in_order()]

    def state(self) -> QueueState:
        """Every container as frozen values; resumes all suspended trees. O(everything in the queue)."""
        self.resume_all()
        return views.queue_state(self.forest, self.waiting, self.incomplete, self.pending, self.in_flight)

    def _check(self) -> None:
        """Assert the invariants of every store, and that no pod is in two of them (tests only)."""
        self.waiting._check()
        self.incomplete._check(self.forest)
        self.pending._check()
        self.in_flight._check()
        for leaf, _ in self.pending.leaves():
            assert self.forest.root(leaf) == (self.last_popped or ""), f"{leaf}: not popped"
        assert self.last_popped not in self.waiting.trees
        keys = [info.pod.key for entity, _ in self.waiting.entities() for info in entity.members()]
        keys += [key for _, pods in (*self.incomplete.leaves(), *self.pending.leaves()) for key in pods]
        assert len(keys) == len(set(keys)), "a pod is in two stores"


def _queued_already(info: QueuedPodInfo) -> InvariantError:
    return InvariantError(f"pod {info.pod.key} failed, but is queued already")
