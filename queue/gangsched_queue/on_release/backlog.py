"""Holds new and rejected jobs in one order. A rejected job may be popped again after the next release.

Jobs stand in lanes by shape, so choosing the next job costs the number of lanes, not the number of jobs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from operator import itemgetter

from gangsched_framework.backfill import BackfillPlugin, JobShape
from gangsched_framework.fair_order import FairOrder, Key
from gangsched_framework.objects import EntityKey
from gangsched_framework.state.hierarchy import Forest
from gangsched_queue.entities import Entity, rejectors
from gangsched_queue.on_release.lanes import Entry, Lane, Traits
from gangsched_queue.wakeup.registrations import Frameworks

Position = tuple[Key, Entry]
"""The tenant's key, then the job's."""


class Backlog:
    """Implements ``ReadyEntities``.

    The engine may set ``no_space``: True for a shape promises that its jobs fail until the next release. The queue
    then leaves out their retries.
    """

    def __init__(self, forest: Forest, frameworks: Frameworks) -> None:
        sort = next(iter(frameworks.values()))  # one QueueSort serves all profiles
        self.no_space: Callable[[JobShape], bool] = lambda _: False
        self._forest = forest
        self._fair: FairOrder | None = getattr(sort, "fair_order", None)
        self._job_key: Callable[[Entity], Key] = sort.sort_key if self._fair is None else self._fair.job_key
        self.backfill: dict[str, BackfillPlugin] = {}
        """The Backfill plugin of each profile that has one; the engine fills it in."""
        self._entities: dict[EntityKey, Entity] = {}
        self._stale: dict[EntityKey, None] = {}
        """Jobs that came or changed. They get their lanes at the next read, once for all their pods."""
        self._lanes: dict[Traits, Lane] = {}
        self._places: dict[EntityKey, tuple[Lane, Entry]] = {}
        # Since the last release:
        self._rejected: dict[EntityKey, object] = {}
        """The rejected jobs, each with what it consisted of: a job that changes is retried at once."""
        self._rejected_by: dict[str, dict[EntityKey, None]] = {}
        self._without_space: set[Lane] = set()
        self._popped_since_release = False

    def __len__(self) -> int:
        return len(self._entities)

    def __iter__(self) -> Iterator[Entity]:
        self._settle()
        return iter(self._entities.values())

    def get(self, key: EntityKey) -> Entity | None:
        return self._entities.get(key)

    # --- changes ------------------------------------------------------------------------------------------------------

    def enter(self, entity: Entity) -> None:
        self._entities[entity.key] = entity
        self._stale[entity.key] = None
        if entity.awaits_release:  # restored from a checkpoint
            self._await_release(entity, Traits.of(entity, self._forest, None).shape)

    def restore(self, entity: Entity, sort_key: Key) -> None:
        """``enter`` a job of a fork under the static sort key that it had, without asking the plugin again."""
        self.enter(entity)
        del self._stale[entity.key]
        estimate = entity.time_limit if self.backfill else 0
        self._join(Traits.of(entity, self._forest, None), (sort_key, entity.sequence, entity), estimate)

    def static_key(self, key: EntityKey) -> Key | None:
        """The job's sort key; None under fair sharing, where keys follow the shares."""
        return self._places[key][1][0] if self._fair is None else None

    def refresh(self, entity: Entity) -> None:
        self._stale[entity.key] = None

    touch = refresh

    def remove(self, key: EntityKey) -> Entity | None:
        if key not in self._entities:
            return None
        if self.backfill:  # it may have held a reservation
            self.release()
        return self._take(key)

    def reject(self, entity: Entity) -> None:
        """The job that was popped last is back, rejected. It waits, unless there was a release during its cycle."""
        if not self._popped_since_release:
            return
        shape = Traits.of(entity, self._forest, None).shape
        self._await_release(entity, shape)
        plugin = self.backfill.get(shape.scheduler_name)
        if plugin is not None and plugin.never_fits(shape, True) and not plugin.never_fits(shape, False):
            entity.set_aside = True  # only this attempt showed it, so it has to be remembered

    def release(self) -> None:
        """Resources may have become free: every job may be tried again."""
        for key in list(self._rejected):
            self.retry(key)
        self._rejected_by.clear()
        self._without_space.clear()
        self._popped_since_release = False

    def retry_rejected_by(self, plugins: Iterable[str]) -> None:
        """An event that is no release may have changed the verdict of these plugins."""
        for plugin in plugins:
            for key in self._rejected_by.pop(plugin, ()):
                if key in self._rejected and any(plugin in rejectors(info) for info in self._entities[key].members()):
                    self.retry(key)

    def retry(self, key: EntityKey) -> None:
        """A job need not wait for a release."""
        if self._rejected.pop(key, None) is not None:
            self._entities[key].awaits_release = False
            if key in self._places:
                lane, entry = self._places[key]
                self._join(lane.traits._replace(awaits_release=False), entry, self._leave(key))

    def _await_release(self, entity: Entity, shape: JobShape) -> None:
        entity.awaits_release = True
        self._rejected[entity.key] = _content(entity, shape)
        for info in entity.members():
            for plugin in rejectors(info):
                self._rejected_by.setdefault(plugin, {})[entity.key] = None

    def _take(self, key: EntityKey) -> Entity:
        self.retry(key)
        self._stale.pop(key, None)
        if key in self._places:
            self._leave(key)
        return self._entities.pop(key)

    def _join(self, traits: Traits, entry: Entry, estimate: int) -> None:
        lane = self._lanes.get(traits)
        if lane is None:
            lane = self._lanes[traits] = Lane(traits)
        lane.add(entry, estimate)
        self._places[entry[2].key] = lane, entry

    def _leave(self, key: EntityKey) -> int:
        lane, entry = self._places.pop(key)
        if len(lane.entries) == 1:
            del self._lanes[lane.traits]
        return lane.remove(entry)

    def _settle(self) -> None:
        if self._fair is not None:
            for settle in self._fair.settling:
                settle()
            if (moved := self._fair.accounts.take_moved()) is not None:
                self._stale.update({key: None for key in moved.jobs if key in self._entities})
        for key in self._stale:
            entity = self._entities[key]
            if key in self._places:
                self._leave(key)
            traits = Traits.of(entity, self._forest, self._fair)
            estimate = entity.time_limit if self.backfill else 0
            self._join(traits, (self._job_key(entity), entity.sequence, entity), estimate)
            if entity.awaits_release and self._rejected[key] != _content(entity, traits.shape):
                self.retry(key)
        self._stale.clear()

    # --- who is next --------------------------------------------------------------------------------------------------

    def head(self) -> tuple[Key, Entity] | None:
        found = self._next()
        return None if found is None else (found[0][0], found[0][2])

    def pop(self) -> Entity | None:
        found = self._next()
        if found is None:
            return None
        (_, _, entity), ahead_of = found
        self._popped_since_release = True
        if plugin := self.backfill.get(self._places[entity.key][0].traits.shape.scheduler_name):
            plugin.popped(entity, ahead_of)
        return self._take(entity.key)

    def _next(self) -> tuple[Entry, JobShape | None] | None:
        """The job to pop, and the shape of the first waiting job if it passes that one."""
        self._settle()
        lanes = [e for e in self._lanes.values() if not e.traits.awaits_release and e not in self._without_space]
        if not lanes:
            return None
        first = self._first_waiting()
        best: tuple[Position, JobShape | None] | None = None
        for position, lane in self._sorted(lanes):
            if best is not None and best[0] < position:
                break
            shape = lane.traits.shape
            if self._lacks_space(lane) or self._over_quota(lane.traits):
                continue
            plugin = self.backfill.get(shape.scheduler_name)
            if plugin is None or first is None or position <= first[0]:
                return position[1], None
            entry = lane.first_within(plugin.backfill_limit(first[1], shape))
            if entry is not None and (best is None or (position[0], entry) < best[0]):
                best = (position[0], entry), first[1]
        return None if best is None else (best[0][1], best[1])

    def _first_waiting(self) -> tuple[Position, JobShape] | None:
        """The job that a Backfill plugin protects."""
        if self.backfill:
            for position, lane in self._sorted([each for each in self._lanes.values() if each.traits.may_block]):
                shape = lane.traits.shape
                plugin = self.backfill.get(shape.scheduler_name)
                if plugin is not None and not self._over_quota(lane.traits) and not plugin.never_fits(shape, False):
                    return position, shape
        return None

    def _sorted(self, lanes: list[Lane]) -> list[tuple[Position, Lane]]:
        """Lanes by the position of their first job."""
        keys = {name: self._tenant_key(name) for name in dict.fromkeys([lane.traits.tenant for lane in lanes])}
        return sorted([((keys[lane.traits.tenant], lane.entries[0]), lane) for lane in lanes], key=itemgetter(0))

    def _tenant_key(self, tenant: str) -> Key:
        """Without the queue's age and name: between equal shares, the order of the jobs decides."""
        return () if self._fair is None else self._fair.tenant_key(tenant)[:-2]

    def _lacks_space(self, lane: Lane) -> bool:
        if not lane.traits.must_try and self.no_space(lane.traits.shape):
            self._without_space.add(lane)
        return lane in self._without_space

    def _over_quota(self, traits: Traits) -> str:
        if self._fair is None:
            return ""
        account = self._fair.account(traits.tenant)
        return self._fair.holds_back(account, traits.minimum_request, traits.shape.priority)

    # --- views --------------------------------------------------------------------------------------------------------

    def in_order(self) -> list[Entity]:
        return sorted(self, key=self._position)

    def _position(self, entity: Entity) -> Position:
        lane, entry = self._places[entity.key]
        return self._tenant_key(lane.traits.tenant), entry

    def is_unschedulable(self, entity: Entity) -> bool:
        """Whether a job was rejected and has to wait for a release."""
        return entity.awaits_release or self._lacks_space(self._places[entity.key][0])

    def why_not(self, entity: Entity) -> str:
        self._settle()
        traits, first = self._places[entity.key][0].traits, self._first_waiting()
        plugin = self.backfill.get(traits.shape.scheduler_name)
        if plugin is not None and first is not None and first[0] < self._position(entity):
            if entity.time_limit > plugin.backfill_limit(first[1], traits.shape):
                return f"{plugin.name} keeps it behind {first[0][1][2].key}"
        return self._over_quota(traits)

    def _check(self) -> None:
        for entity in self:
            lane, entry = self._places[entity.key]
            assert self._lanes[lane.traits] is lane
            assert entry in lane.entries
            assert entity.awaits_release == lane.traits.awaits_release == (entity.key in self._rejected)
        assert sum(len(lane.entries) for lane in self._lanes.values()) == len(self._entities)


def _content(entity: Entity, shape: JobShape) -> object:
    return shape, [(pod.uid, pod.spec, pod.labels) for pod in entity.pods]
