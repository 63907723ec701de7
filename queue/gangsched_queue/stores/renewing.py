"""activeQ and backoffQ under a user's ``sort_key``. They ask for the keys again before they choose a job."""

from __future__ import annotations

from collections.abc import Callable

from gangsched_queue.entities import Entity
from gangsched_queue.key_renewal import KeyRenewal
from gangsched_queue.settings import QueueSettings
from gangsched_queue.stores.active_queue import ActiveQueue
from gangsched_queue.stores.backoff_queue import BackoffQueue
from gangsched_queue.stores.entity_heap import EntityHeap, SortKey


class RenewingActiveQueue(ActiveQueue):
    def __init__(self, sort_key: Callable[[Entity], SortKey], renewal: KeyRenewal) -> None:
        super().__init__(sort_key)
        self._renewal = renewal

    def head(self) -> tuple[SortKey, Entity] | None:
        _renew(self, self._renewal)
        return super().head()

    def pop(self) -> Entity | None:
        _renew(self, self._renewal)
        return super().pop()

    def in_order(self) -> list[Entity]:
        _renew(self, self._renewal)
        return super().in_order()


class RenewingBackoffQueue(BackoffQueue):
    def __init__(self, settings: QueueSettings, sort_key: Callable[[Entity], SortKey], renewal: KeyRenewal) -> None:
        super().__init__(settings, sort_key)
        self._renewal = renewal

    def early_head(self) -> tuple[SortKey, Entity] | None:
        self._renew_early_order()
        return super().early_head()

    def pop_early(self) -> Entity | None:
        self._renew_early_order()
        return super().pop_early()

    def _renew_early_order(self) -> None:
        if self._settings.pop_from_backoff:
            _renew(self.entity_heap, self._renewal)


def _renew(heap: EntityHeap, renewal: KeyRenewal) -> None:
    if renewal.is_due(heap, len(heap)):
        renewal.renew(heap.rekey, len(heap), whole_store=heap)
