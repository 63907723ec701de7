"""Decides for which plain pods a lack of room predicts the retries, and gives each such pod its ``Room``."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from itertools import dropwhile
from typing import cast

from gangsched.engine.accel.retries.no_space import NoSpace
from gangsched.engine.accel.retries.room import FIT, VARYING_REJECTORS, PodNeed, Room
from gangsched.engine.cluster.world import World
from gangsched_framework.backfill import need_of
from gangsched_framework.framework import Framework
from gangsched_framework.objects import Pod
from gangsched_framework.preemption.base import rights_of
from gangsched_framework.runtime.in_tree import is_in_tree
from gangsched_framework.runtime.volume_rules import IDLE, HasRules, Rule

HINTS_BY_SPEC = frozenset({"NodeAffinity", "NodeName", "NodePorts", FIT, "NodeUnschedulable", "TaintToleration"})
"""The plugins whose queueing hints read only the spec of a waiting pod, and that no new condition makes requeue it."""
_PRE_FILTERS_BY_POD = HINTS_BY_SPEC | VARYING_REJECTORS | {"NodeVolumeLimits", "VolumeRestrictions"}
_PRE_FILTERS_BY_POD |= {"DynamicResources", "InterPodAffinity", "NodeDeclaredFeatures", "PodTopologySpread"}
"""The plugins whose PreFilter passes a pod again, unless that pod or one of its claims has changed."""


class Rooms:
    """The rooms since the last change of a Node. Without ``no_space``, no pod gets one."""

    def __init__(self, world: World, frameworks: Mapping[str, Framework], no_space: NoSpace | None) -> None:
        self._world = world
        self._no_space = no_space
        self._frameworks = {name: each for name, each in frameworks.items() if _checks_room_first(each)}
        self._rooms: dict[Hashable, Room] = {}

    def __bool__(self) -> bool:
        return bool(self._rooms)

    @property
    def size(self) -> int:
        """How many rooms and needs are kept."""
        return sum(1 + len(room.needs) for room in self._rooms.values())

    def of(self, pod: Pod) -> Room | None:
        """Return the present room for a waiting pod. None if no room would predict its retries."""
        if self._no_space is None or not self._waits_plainly(pod):
            return None
        evicts = pod.preemption_policy != "Never"
        key = pod.scheduler_name, pod.priority, evicts
        room = self._rooms.get(key)
        if room is None or not room.is_valid:
            room = Room(self._no_space, self._world.table, pod.scheduler_name, pod.priority, evicts=evicts)
            self._rooms[key] = room
        return room if room.refresh() else None

    def _waits_plainly(self, pod: Pod) -> bool:
        framework = self._frameworks.get(pod.scheduler_name)
        if framework is None or pod.spec.resource_claims or pod.spec.resource_claim_templates:
            return False
        if pod.spec.host_ports:  # NodePorts runs before NodeResourcesFit, so the rejecting plugins would vary
            return False
        if pod.status.nominated_node_name or pod.status.allocated or self._world.nominator.nominated_node(pod):
            return False
        return rights_of(framework, self._world.forest, pod) is None

    def need_of(self, pod: Pod, *, with_volumes: bool) -> PodNeed:
        """Return the need of a pod that has a room. With its volumes, its retries may have other rejecting plugins."""
        volumes = _leading_volume_rules(self._frameworks[pod.scheduler_name], pod) if with_volumes else ()
        return PodNeed(need_of(pod.spec), volumes)

    def end_all(self) -> None:
        for room in self._rooms.values():
            room.end()
        self._rooms.clear()


def _leading_volume_rules(framework: Framework, pod: Pod) -> tuple[tuple[HasRules, Rule], ...]:
    """Return the rules of the filters after NodeResourcesFit, up to the first filter that has none.

    That filter might refuse a node before a later rule does.
    """
    rules = framework.capabilities.for_spec.volume_rules(pod)
    _, *after_fit = dropwhile(lambda plugin: plugin.name != FIT, framework.filter_plugins)
    leading = []
    for plugin in after_fit:
        rule = rules.get(plugin.name)
        if rule is None:
            break
        if rule != IDLE:
            leading.append((cast(HasRules, plugin), rule))
    return tuple(leading)


def _checks_room_first(framework: Framework) -> bool:
    """Whether the filters before NodeResourcesFit are exactly those that read only the pod and the Node."""
    names = [plugin.name for plugin in framework.filter_plugins]
    if FIT not in names:
        return False
    up_to_fit = names[: names.index(FIT) + 1]
    preparing = [ref.name for ref in framework.profile.points.get("preFilter", ())]
    evicting = [ref.name for ref in framework.profile.points.get("postFilter", ())]
    are_in_tree = all(is_in_tree(framework.plugins[name]) for name in (*up_to_fit, *preparing, *evicting))
    is_in_order = HINTS_BY_SPEC.intersection(names) == set(up_to_fit)
    return are_in_tree and is_in_order and _PRE_FILTERS_BY_POD.issuperset(preparing)
