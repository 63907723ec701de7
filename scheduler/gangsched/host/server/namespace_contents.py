"""Finds what is in a namespace, without reading the objects of the others."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain

from attrs import Factory, define

from gangsched.engine.scheduler import Scheduler
from gangsched.host.admission import Admission
from gangsched.host.jobs.owners import owner_keys
from gangsched.host.jobs.workloads import Workloads
from gangsched.host.observer import Observer
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.expansion import Expansion, identity_of
from gangsched.manifests.reading.marks import KUEUE_OBJECTS
from gangsched_framework.objects import ClusterObject, Group, Pod, PodDisruptionBudget, ResourceQuota, SelectorOwner

_Namespaced = Pod | Group | ResourceQuota | PodDisruptionBudget | SelectorOwner
_FEW_ENTRIES = 64


@define
class _Listing:
    """What has come into one namespace. Some of it may be gone."""

    objects: dict[object, ClusterObject] = Factory(dict)
    keys: set[str] = Factory(set)
    """Those of workloads and of Kueue's objects."""


@define
class Contents:
    """What one namespace has, in an order that a fork or a checkpoint does not change."""

    objects: list[ClusterObject]
    """Its pods, and then its groups, quotas and budgets."""
    workloads: list[Expansion]
    of_kueue: list[str]
    """The keys of Kueue's objects."""


class NamespaceContents(Observer):
    """Lists every namespace at the first question, and from then on notes what comes.

    Objects go in too many ways to follow. So it drops its listings once they have doubled, and lists all again.
    """

    def __init__(self, core: Scheduler, workloads: Workloads, admission: Admission, context: Context) -> None:
        self._core, self._workloads, self._admission, self._context = core, workloads, admission, context
        self._listings: dict[str, _Listing] | None = None
        self._room = 0
        """How many more entries the listings take before they are dropped."""

    def of(self, namespace: str) -> Contents:
        if self._listings is None:
            self._listings = self._list_all()
        listing = self._listings.get(namespace, _Listing())
        existing = filter(None, map(self._admission.known, listing.objects.values()))
        objects = sorted(existing, key=lambda obj: (not isinstance(obj, Pod), identity_of(obj)))
        keys = sorted(listing.keys)
        applied, of_kueue = self._workloads.applied, self._context.facts.get(KUEUE_OBJECTS, ())
        contents = Contents(
            objects=[obj for obj in objects if not isinstance(obj, SelectorOwner)],  # one goes with its workload
            workloads=[*self._workloads.adopted_among(objects, keys).values(), *filter(None, map(applied.get, keys))],
            of_kueue=[key for key in keys if key in of_kueue],
        )
        # A namespace that is deleted and added again and again must not keep the entries of all its lives.
        listing.objects = {identity_of(obj): obj for obj in objects}
        listing.keys = {*(workload.key for workload in contents.workloads), *contents.of_kueue}
        return contents

    def applied(self, obj: ClusterObject) -> None:
        if self._listings is not None and isinstance(obj, _Namespaced):
            _add_object(self._listings, obj)
            self._count_entry()

    def replaced(self, old: Pod, new: Pod) -> None:
        self.applied(new)

    def workload_applied(self, key: str) -> None:
        self._note_key(key)

    def kueue_objects_changed(self, keys: Sequence[str]) -> None:
        for key in keys:
            self._note_key(key)

    def _note_key(self, key: str) -> None:
        if self._listings is not None:
            _add_key(self._listings, key)
            self._count_entry()

    def _count_entry(self) -> None:
        self._room -= 1
        if self._room < 0:
            self._listings = None

    def _list_all(self) -> dict[str, _Listing]:
        world = self._core.world
        tables = (world.pods, self._admission.held, world.resource_quotas, world.disruption_budgets)
        objects: list[_Namespaced] = [*world.forest.groups(), *world.selector_owners.values()]
        objects += chain.from_iterable(table.values() for table in tables)
        keys = [*self._workloads.applied, *self._workloads.with_progress, *self._context.facts.get(KUEUE_OBJECTS, ())]
        listings: dict[str, _Listing] = {}
        for obj in objects:
            _add_object(listings, obj)
        for key in keys:
            _add_key(listings, key)
        self._room = len(objects) + len(keys) + _FEW_ENTRIES
        return listings


def _add_object(listings: dict[str, _Listing], obj: _Namespaced) -> None:
    listing = listings.setdefault(obj.namespace, _Listing())
    listing.objects[identity_of(obj)] = obj
    listing.keys.update(owner_keys(obj))


def _add_key(listings: dict[str, _Listing], key: str) -> None:
    listings.setdefault(key.split("/")[1], _Listing()).keys.add(key)
