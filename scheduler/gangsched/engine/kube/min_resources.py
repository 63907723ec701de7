"""Coscheduling's check of a PodGroup's ``minResources``. Upstream: ``CheckClusterResource`` in scheduler-plugins."""

from __future__ import annotations

from gangsched_framework.objects import Group
from gangsched_framework.quantity import MILLI, UNIT, Format, Quantity
from gangsched_framework.resources import CPU, PODS
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import Status, unresolvable
from gangsched_framework.words import COSCHEDULING_API

COSCHEDULING = "Coscheduling"


def states_min_resources(group: Group) -> bool:
    """Return whether the group is a Coscheduling PodGroup that sets ``minResources``.

    A Volcano PodGroup gives False, because its ``minResources`` is checked only in Volcano's scheduling sessions.
    """
    return group.min_resources is not None and group.api_group == COSCHEDULING_API


def min_resources_refusal(group: Group, snapshot: Snapshot) -> Status | None:
    """Return a rejection if the whole cluster lacks the free resources for a Coscheduling PodGroup's ``minResources``.

    The group is also rejected if the nodes cannot hold its minimum number of pods. Otherwise the result is None.

    Resources held by the group's own pods count as free. Taints and priorities are ignored. The rejection is
    UnschedulableAndUnresolvable, so a rejected group does not preempt.
    """
    if not states_min_resources(group):
        return None
    table = snapshot.table
    own = [pod for pod in snapshot.forest.scheduled_pods(group.key).values() if pod.node_name in table.row_of]
    gaps: list[str] = []
    for name, wanted in sorted({**(group.min_resources or {}), PODS: group.required * UNIT}.items()):
        held = len(own) if name == PODS else sum(pod.usage.requested.get(name) for pod in own)
        free = sum(table.allocatable.get(name, ())) - sum(table.used.get(name, ())) + held
        if (gap := wanted - max(free, 0) * (MILLI if name == CPU else UNIT)) > 0:
            in_bytes = name != CPU and name != PODS and "/" not in name
            gaps.append(f"{name} {Quantity(gap, Format.BINARY if in_bytes else Format.DECIMAL).canonical}")
    if not gaps:
        return None
    text = f"the group's minResources exceed what the cluster has free (resource gap: {', '.join(gaps)})"
    return unresolvable(text).with_plugin(COSCHEDULING)
