"""backoffQ under a fair-share QueueSort."""

from __future__ import annotations

from collections.abc import Callable

from gangsched_framework.objects import EntityKey
from gangsched_framework.state.hierarchy import Forest
from gangsched_queue.entities import Entity
from gangsched_queue.fair.fair_tenants import FairTenants, ShareUpdates
from gangsched_queue.settings import QueueSettings
from gangsched_queue.stores.backoff_queue import BackoffQueue, expires
from gangsched_queue.stores.entity_heap import SortKey


class FairBackoffQueue(BackoffQueue):
    """A backoffQ that pops early by share: from the first tenant, the pod whose backoff ends first."""

    def __init__(
        self, settings: QueueSettings, sort_key: Callable[[Entity], SortKey], shares: ShareUpdates, forest: Forest
    ) -> None:
        super().__init__(settings, sort_key)
        self._early = FairTenants(shares, forest, expires)

    def add(self, entity: Entity) -> None:
        super().add(entity)
        if entity.key in self.entity_heap:
            self._early.enter(entity)

    def remove(self, key: EntityKey) -> Entity | None:
        self._early.remove(key)
        return super().remove(key)

    def early_head(self) -> tuple[SortKey, Entity] | None:
        if not self._settings.pop_from_backoff:
            return None
        return self._early.head()

    def pop_early(self) -> Entity | None:
        head = self.early_head()
        return self.remove(head[1].key) if head is not None else None

    def pop_expired(self, now: int) -> Entity | None:
        entity = super().pop_expired(now)
        if entity is not None:
            self._early.remove(entity.key)
        return entity

    def _check(self) -> None:
        super()._check()
        assert sorted(e.key for e in self._early) == sorted(e.key for e in self.entity_heap)
        self._early._check()
