"""The lane tree under a hierarchy of queues, which sorts the tenants only when their order decides something.

Each time that a resource runs out or becomes free, HDRF changes the key of every tenant. In a full cluster that happens
twice for each job, and the keys have mostly changed back before jobs of two tenants compete.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable

from gangsched_framework.accounting.account import Branch, Moved
from gangsched_framework.fair_order import FairOrder, Key
from gangsched_queue.fair.lane_tree import Family, LaneTree, Position


class LazyLaneTree(LaneTree):
    """Until ``sort_tenants``, a tenant that has moved keeps its old key, and a new tenant has an empty one.

    The order within each tenant is always right. So a search needs no sort if it can yield only one tenant's lanes.
    """

    def __init__(self, fair: FairOrder, tenant_key: Callable[[str], Key]) -> None:
        super().__init__(tenant_key)
        self._fair = fair
        self._unsorted: dict[str, None] = {}
        self._branch_of: dict[str, Branch] = {}
        """Each tenant's branch when it was last sorted."""
        self._tenants_of: dict[Branch, dict[str, None]] = {}

    def note_moved(self, moved: Moved) -> None:
        """Note which tenants the next sort must move."""
        for tenant in moved.tenants:
            if tenant in self.tenant_keys:
                self._unsorted[tenant] = None
        for branch in moved.branches:
            self._unsorted.update(self._tenants_of.get(branch, {}))

    def sort_tenants(self) -> None:
        """Move the tenants that are new or have moved. The sort's plugins must have settled."""
        self.move_tenants(self._unsorted)
        for tenant in self._unsorted:
            branch = self._fair.branch(tenant)
            if branch != self._branch_of.get(tenant):
                self._leave_branch(tenant)
                self._branch_of[tenant] = branch
                self._tenants_of.setdefault(branch, {})[tenant] = None
        self._unsorted.clear()

    def has_rivals(self, wanted: Callable[[Position, Family], bool]) -> bool:
        """Return whether ``search`` may yield lanes of two tenants. ``wanted`` must not read the position."""
        if len(self.tenant_keys) < 2:
            return False
        first: Hashable = None
        for key, entry, family in self._top:
            tenants = family.by_name
            if len(tenants) == 1 and first in tenants:
                continue  # only a refusal of ``wanted`` is cached, so each pop would test all this tenant's families
            if not wanted((key, entry), family.narrowest()):
                continue
            if first is not None or len(tenants) > 1:
                return True
            (first,) = tenants
        return False

    def _enter_tenant(self, tenant: str) -> Key:
        self._unsorted[tenant] = None
        return ()

    def _drop_tenant(self, tenant: str) -> None:
        super()._drop_tenant(tenant)
        self._unsorted.pop(tenant, None)
        self._leave_branch(tenant)

    def _leave_branch(self, tenant: str) -> None:
        branch = self._branch_of.pop(tenant, None)
        if branch is None:
            return
        del self._tenants_of[branch][tenant]
        if not self._tenants_of[branch]:
            del self._tenants_of[branch]
