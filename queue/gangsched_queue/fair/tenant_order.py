"""Keeps the tenants sorted by share, for a flat list of queues or for a hierarchy."""

from __future__ import annotations

from bisect import bisect_left, insort
from typing import Any, Generic, Protocol, TypeVar

from gangsched_framework.accounting.account import Branch
from gangsched_framework.fair_order import FairOrder, Key

Name = TypeVar("Name", str, Branch)


class SortedNames(Generic[Name]):
    """Names sorted by key, then by name. All keys must have the same length."""

    def __init__(self) -> None:
        self._entries: dict[Name, tuple[Any, ...]] = {}
        """Each key with its name appended. A flat tuple compares faster than a nested one."""
        self._order: list[tuple[Any, ...]] = []

    def __len__(self) -> int:
        return len(self._entries)

    def __contains__(self, name: Name) -> bool:
        return name in self._entries

    @property
    def first(self) -> Name | None:
        return self._order[0][-1] if self._order else None

    def place(self, name: Name, key: Key) -> None:
        """Add the name, or move it to a new key."""
        entry = (*key, name)
        old = self._entries.get(name)
        if old == entry:
            return
        order = self._order
        if old is not None:
            del order[0 if order[0] is old else bisect_left(order, old)]
        self._entries[name] = entry
        insort(order, entry)

    def take(self, name: Name) -> None:
        """Remove the name if it is here."""
        old = self._entries.pop(name, None)
        if old is not None:
            del self._order[bisect_left(self._order, old)]

    def names(self) -> list[Name]:
        """In sorted order."""
        return [entry[-1] for entry in self._order]

    def _check(self) -> None:
        assert self._order == sorted(self._entries.values())
        assert all(entry[-1] == name for name, entry in self._entries.items())


class TenantOrder(Protocol):
    """The tenants that have an entity to pop, in the order of their shares."""

    @property
    def first(self) -> str | None:
        """The tenant that comes before all others."""
        ...

    def __len__(self) -> int: ...
    def __contains__(self, tenant: str, /) -> bool: ...
    def put(self, tenant: str, /) -> None:
        """Add the tenant, or move it if its key has changed."""
        ...

    def take(self, tenant: str, /) -> None:
        """Remove the tenant if it is here."""
        ...

    def shift(self, branch: Branch) -> None:
        """Move a branch, because the shares of its tenants' common ancestors may have changed."""
        ...

    def _check(self) -> None: ...


def tenant_order_for(order: FairOrder) -> TenantOrder:
    """An empty order of the kind that the QueueSort plugin needs."""
    return BranchedTenantOrder(order) if order.branches else FlatTenantOrder(order)


class FlatTenantOrder(SortedNames[str]):
    """Sorts the tenants by their whole keys."""

    def __init__(self, order: FairOrder) -> None:
        super().__init__()
        self._fair_order = order

    def put(self, tenant: str) -> None:
        self.place(tenant, self._fair_order.tenant_key(tenant))

    def shift(self, branch: Branch) -> None:
        """A flat order has no branches."""

    def _check(self) -> None:
        """Assert that every cached position is up to date (tests only)."""
        super()._check()
        assert all(entry[:-1] == self._fair_order.tenant_key(tenant) for tenant, entry in self._entries.items())


class BranchedTenantOrder:
    """Sorts the tenants of a queue hierarchy. A *branch* is a set of tenants whose keys share their ancestors' part.

    Tenants sort within their branch by their own part of the key, and branches sort by their first tenant. So when an
    ancestor's share changes, one branch moves instead of all its tenants.
    """

    def __init__(self, order: FairOrder) -> None:
        self._order = order
        self._branch_of: dict[str, Branch] = {}
        self._members: dict[Branch, SortedNames[str]] = {}
        self._branches: SortedNames[Branch] = SortedNames()

    def __len__(self) -> int:
        return len(self._branch_of)

    def __contains__(self, tenant: str) -> bool:
        return tenant in self._branch_of

    @property
    def first(self) -> str | None:
        branch = self._branches.first
        return None if branch is None else self._members[branch].first

    def put(self, tenant: str) -> None:
        branch = self._order.branch(tenant)
        old = self._branch_of.get(tenant)
        if old is not None and old != branch:
            self.take(tenant)
        self._branch_of[tenant] = branch
        members = self._members.get(branch)
        if members is None:
            members = self._members[branch] = SortedNames()
        members.place(tenant, self._order.tenant_key(tenant, True))
        self.shift(branch)

    def take(self, tenant: str) -> None:
        branch = self._branch_of.pop(tenant, None)
        if branch is not None:
            self._members[branch].take(tenant)
            if not self._members[branch]:
                del self._members[branch]
            self.shift(branch)

    def shift(self, branch: Branch) -> None:
        """Move the branch to the current key of its first tenant."""
        members = self._members.get(branch)
        first = members.first if members is not None else None
        if first is None:
            self._branches.take(branch)
        else:
            self._branches.place(branch, self._order.tenant_key(first))

    def _check(self) -> None:
        """Assert that every cached position is up to date (tests only)."""
        assert self._branches.names() == sorted(
            self._members, key=lambda branch: self._order.tenant_key(self._members[branch].names()[0])
        )
        self._branches._check()
        for branch, members in self._members.items():
            names = members.names()
            members._check()
            assert all(self._order.branch(tenant) == self._branch_of[tenant] == branch for tenant in names)
            assert names == sorted(names, key=lambda tenant: self._order.tenant_key(tenant, in_branch=True))
            assert names == sorted(names, key=self._order.tenant_key), "keys in a branch order as whole keys do"
        assert sum(map(len, self._members.values())) == len(self._branch_of)
