"""Turns an update into events. Upstream: ``PodSchedulingPropertiesChange``, ``NodeSchedulingPropertiesChange``."""

from __future__ import annotations

from gangsched_framework.events import Action, ClusterEvent, Resource
from gangsched_framework.objects import Node, Pod
from gangsched_framework.pod_requests import amounts_of_pod
from gangsched_framework.quantity import round_up_to_milli

_TAINT = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_TAINT)
_ALLOCATABLE = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_ALLOCATABLE)
_LABEL = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_LABEL)
_CONDITION = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_CONDITION)
_ANNOTATION = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_ANNOTATION)
_FEATURE = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_DECLARED_FEATURE)

_ACTIONS = (
    Action.UPDATE_POD_LABEL,
    Action.UPDATE_POD_SCALE_DOWN,
    Action.UPDATE_POD_SCALE_UP,
    Action.UPDATE_POD_SCHEDULING_GATES_ELIMINATED,
    Action.UPDATE_POD_TOLERATION,
    Action.UPDATE_POD_GENERATED_RESOURCE_CLAIM,
    Action.UPDATE_OTHER,
)
_EVENTS = {
    resource: tuple(ClusterEvent(resource, action) for action in _ACTIONS)
    for resource in (Resource.TARGET_POD, Resource.ASSIGNED_POD)
}


def pod_update_events(old: Pod, new: Pod) -> tuple[ClusterEvent, ...]:
    """One event per kind of change, in order; the plain ``Update`` when nothing relevant changed."""
    resource = Resource.ASSIGNED_POD if new.node_name else Resource.TARGET_POD
    label, down, up, gates, toleration, claim, other = _EVENTS[resource]
    scaled_down, scaled_up = _scaled(old, new)
    changes = (
        (label, old.labels != new.labels),
        (down, scaled_down),
        (up, scaled_up),
        (gates, bool(old.scheduling_gates) and not new.scheduling_gates),
        (toleration, len(old.spec.tolerations) != len(new.spec.tolerations)),
        (claim, old.spec.resource_claim_templates != new.spec.resource_claim_templates),
    )
    return tuple(event for event, changed in changes if changed) or (other,)


def _scaled(old: Pod, new: Pod) -> tuple[bool, bool]:
    """Whether some request went down, and whether some went up. Removing or adding a resource counts too.

    During an in-place resize, the amounts include what the pod's status reports, as they do in the node's sums.
    """
    if old.spec is new.spec and not old.status.allocated and not new.status.allocated:
        return False, False
    before = {name: round_up_to_milli(amount) for name, amount in amounts_of_pod(old).items()}
    after = {name: round_up_to_milli(amount) for name, amount in amounts_of_pod(new).items()}
    down = any(name not in after or after[name] < amount for name, amount in before.items())
    up = any(name not in before or before[name] < amount for name, amount in after.items())
    return down, up


def node_update_events(old: Node, new: Node) -> tuple[ClusterEvent, ...]:
    """One event per kind of change, in the order they are sent; an irrelevant update gives none."""
    changes = (
        (_TAINT, old.unschedulable and not new.unschedulable),  # cordoning frees nothing, so it is no event
        (_ALLOCATABLE, _allocatable(old) != _allocatable(new)),
        (_LABEL, old.labels != new.labels),
        (_TAINT, old.taints != new.taints),
        (_CONDITION, old.conditions != new.conditions),
        (_ANNOTATION, old.annotations != new.annotations),
        (_FEATURE, old.declared_features != new.declared_features),
    )
    return tuple(event for event, changed in changes if changed)


def _allocatable(node: Node) -> tuple[object, ...]:
    return (node.allocatable, node.written_allocatable)  # a new resource with the amount 0 is a change too
