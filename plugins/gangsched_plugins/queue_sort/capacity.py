"""Capacity: tenants have written quotas, alone or in a hierarchy."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from gangsched_framework.accounting.account import TenantAccount
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.fair_order import Key
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.status import Status
from gangsched_plugins import names
from gangsched_plugins.fairshare.capacity_book import CapacityBook
from gangsched_plugins.fairshare.gate import TenantGate


class Capacity:
    """QueueSort of tenants by the used share of their quota. The queue and PreFilter enforce their capability.

    With the argument ``hierarchical`` (default false), the quotas form a tree by ``spec.parent``.
    """

    name = names.CAPACITY
    refusal_category = "share"
    judges_pod_alone = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self.book = CapacityBook(handle.accounts, hierarchical=bool(args.get("hierarchical", False)))
        self._gate = TenantGate(handle.accounts, self.book, self.book.refusal, handle.nominations)
        self.settle = self.book.settle
        """Updates the quotas, and marks the affected tenants as moved."""
        self.refuses = self.book.beyond
        """Says why a request would exceed the real capability of the tenant or an ancestor, by committed amounts."""
        self.beyond_guarantees = self.book.beyond_guarantees
        """Says how much preemption may take from a tenant."""
        self.clears = self._gate.clears
        self.rests_on = self._gate.rests_on
        self.events_to_register = self._gate.events

    # --- QueueSort --------------------------------------------------------------------------------------------------

    def tenant_key(self, tenant: TenantAccount) -> Key:
        """Priority, then the share of the quota."""
        return self.book.key(tenant.name)

    def overused(self, tenant: TenantAccount) -> str:
        """Why the tenant is not served. Only its place in the hierarchy can cause that, never its share."""
        return self.book.refusal(tenant.name)

    # --- PreFilter --------------------------------------------------------------------------------------------------

    def pre_filter(
        self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]
    ) -> tuple[frozenset[str] | None, Status | None]:
        """Reject a pod that would exceed a real capability, counting committed and tentative amounts."""
        return None, self._gate.status(pod)
