"""Looks up which plugins registered a cluster event (``EventsToRegister`` upstream)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from gangsched_framework.events import Action, ClusterEvent, ClusterEventWithHint, Resource
from gangsched_framework.interface import PreEnqueuePlugin, Sortable
from gangsched_framework.runtime.in_tree import is_in_tree


class QueueFramework(Protocol):
    """What the queue uses of ``gangsched_framework.framework.Framework``: one profile's plugins."""

    @property
    def registrations(self) -> Mapping[str, tuple[ClusterEventWithHint, ...]]:
        """The events that each plugin registered, by plugin name."""
        ...

    @property
    def pre_enqueue_plugins(self) -> Sequence[PreEnqueuePlugin]: ...

    def sort_key(self, entity: Sortable, /) -> tuple[int, ...]: ...


Frameworks = Mapping[str, QueueFramework]
"""Each profile's framework, by scheduler name."""

Interested = Mapping[str, tuple[ClusterEventWithHint, ...]]
"""The registrations that match one event, by plugin name."""


MEMBER_ADD = ClusterEvent(Resource.UNSCHEDULED_POD, Action.ADD)
"""The event of a new pod that has no node."""


class Audience:
    """The plugins that registered one event."""

    def __init__(self, plugins: Mapping[str, bool]) -> None:
        self.plugins = plugins
        """For each plugin, whether all its registrations of the event are ``within_tree``."""
        self.within_tree = tuple(name for name, within_tree in plugins.items() if within_tree)
        """The plugins for which the event can only help the tree of the event's object."""
        self.everywhere = tuple(name for name, within_tree in plugins.items() if not within_tree)
        """The plugins for which it can help any entity."""
        self.gates = ("", *plugins)
        """The keys of ``ignore_hints`` that this event wakes: each plugin, and ``''`` for the ungated entities."""


class Registrations:
    """Finds the plugins that registered an event, and caches the result for each kind of event."""

    def __init__(self, frameworks: Frameworks) -> None:
        self._frameworks = frameworks
        self._by_profile: dict[tuple[str, ClusterEvent], Interested] = {}
        self._by_event: dict[ClusterEvent, Audience] = {}
        self.of_arrival = self.of_any(MEMBER_ADD)
        """The plugins that registered ``MEMBER_ADD``."""
        self.arrival_is_global = bool(self.of_arrival.everywhere)
        """Whether the arrival of a member may help pods of other trees."""
        gates = [gate for framework in frameworks.values() for gate in framework.pre_enqueue_plugins]
        users_gates = {gate.name for gate in gates if not is_in_tree(gate)}
        self.arrival_gates = frozenset(() if self.arrival_is_global else self.of_arrival.plugins) - users_gates
        """The gates whose hint answers Queue to each arrival in their tree. A user's hint may answer Skip.

        It is empty if the event may also help pods of other trees.
        """

    def of_profile(self, scheduler_name: str, event: ClusterEvent) -> Interested | None:
        """Plugins of one profile that registered the event; None when there is no such profile."""
        question = (scheduler_name, event)
        found = self._by_profile.get(question)
        if found is None:
            framework = self._frameworks.get(scheduler_name)
            if framework is None:
                return None
            found = self._by_profile[question] = _covering(framework, event)
        return found

    def of_any(self, event: ClusterEvent) -> Audience:
        """Plugins of any profile that registered the event."""
        found = self._by_event.get(event)
        if found is None:
            merged: dict[str, bool] = {}
            for framework in self._frameworks.values():
                for plugin, registered in _covering(framework, event).items():
                    merged[plugin] = merged.get(plugin, True) and all(each.within_tree for each in registered)
            found = self._by_event[event] = Audience(merged)
        return found


def _covering(framework: QueueFramework, event: ClusterEvent) -> dict[str, tuple[ClusterEventWithHint, ...]]:
    found: dict[str, tuple[ClusterEventWithHint, ...]] = {}
    for plugin, registrations in framework.registrations.items():
        covering = tuple(each for each in registrations if each.event.matches(event))
        if covering:
            found[plugin] = covering
    return found
