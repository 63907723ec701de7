"""Cluster-wide policies that the scheduler reads: priority classes, budgets and namespaces."""

from __future__ import annotations

import math
from collections.abc import Mapping

from attrs import field, frozen

from gangsched_framework.errors import GangschedError
from gangsched_framework.pod_spec import LabelSelector, Requirement
from gangsched_framework.values import UNSET

PREEMPT_LOWER_PRIORITY = "PreemptLowerPriority"
QUEUE_NAME = "scheduling.volcano.sh/queue-name"
"""Annotation of a pod or of the root of its tree: the Queue it belongs to."""
ROOT_QUEUE = "root"
DEFAULT_QUEUE = "default"
QUEUE_AMOUNTS = ("guarantee", "deserved", "capability")
"""The fields of a Queue that hold amounts, from the lowest to the highest."""
HIERARCHY = "volcano.sh/hierarchy"
HIERARCHY_WEIGHTS = "volcano.sh/hierarchy-weights"
NODE_GROUP = "volcano.sh/nodegroup-name"
"""Label of a node: the group that a Queue's affinity names."""
TASK_NAME = "volcano.sh/task-spec"
"""Annotation or label of a pod: its task, which ``PodGroup.min_task_member`` counts by."""


@frozen
class PriorityClass:
    """A named priority and its preemption policy."""

    name: str
    value: int
    global_default: bool = False
    preemption_policy: str = PREEMPT_LOWER_PRIORITY
    annotations: Mapping[str, str] = field(default={}, hash=False)


@frozen
class PodDisruptionBudget:
    """A PodDisruptionBudget.

    ``disruptions_allowed`` is from its status; ``disrupted`` has the pods already deducted.
    """

    namespace: str
    name: str
    selector: LabelSelector | None
    disruptions_allowed: int = 0
    disrupted: frozenset[str] = frozenset()


@frozen
class ResourceQuota:
    """A ResourceQuota. Amounts are in nano-units, under the quota's own names such as ``requests.cpu``.

    ``used`` is None if the quota has no status. ``scopes`` holds ``spec.scopes`` and the scope selector.
    ``used_elsewhere`` is the part of ``used`` that the pods in the same input do not account for. It is None if the
    quota was read alone.
    """

    namespace: str
    name: str
    hard: Mapping[str, int] = {}
    used: Mapping[str, int] | None = None
    scopes: tuple[Requirement, ...] = ()
    used_elsewhere: Mapping[str, int] | None = None


@frozen
class Namespace:
    """A Namespace, with the labels that namespace selectors match."""

    name: str
    labels: Mapping[str, str] = {}


@frozen
class NodeGroupAffinity:
    """A Queue's ``affinity``: names of node groups. ``forbidden`` and ``avoided`` are its two anti-affinities."""

    required: tuple[str, ...] = ()
    preferred: tuple[str, ...] = ()
    forbidden: tuple[str, ...] = ()
    avoided: tuple[str, ...] = ()


@frozen(eq=False)
class Queue:
    """A Queue (scheduling.volcano.sh/v1beta1): a tenant, and the rules for its share of the cluster.

    Amounts map resource names to nano-units, as written; None means unset. An empty ``parent`` is the root queue.
    ``annotations`` may hold ``volcano.sh/hierarchy`` and ``volcano.sh/hierarchy-weights``.

    ``gangsched_framework.testing.make_queue`` builds a Queue from ordinary amounts, such as ``gpu=4``.
    """

    name: str
    uid: str = ""
    weight: int = 1
    capability: Mapping[str, int] | None = None
    guarantee: Mapping[str, int] | None = None
    deserved: Mapping[str, int] | None = None
    parent: str = ""
    priority: int = 0
    reclaimable: bool = True
    state: str = "Open"
    annotations: Mapping[str, str] = {}
    creation_timestamp: int = UNSET
    affinity: NodeGroupAffinity | None = None


def require_nano_units(amounts: Mapping[str, object] | None) -> None:
    """Raise GangschedError if one of a Queue's amounts is text.

    The code that reads the amounts calls this. ``Queue`` itself must not, because programs and checkpoints of earlier
    releases may have text in a field that their policy never reads.
    """
    for resource, amount in (amounts or {}).items():
        if isinstance(amount, str):
            raise GangschedError(
                f"{resource}: found the text {amount!r}, but Queue(...) takes numbers of nano-units; use make_queue "
                'from gangsched_framework.testing, as in make_queue("team").capability(gpu=4, memory="8Gi").obj()'
            )


def rooted_hierarchy(path: str, weights: str) -> tuple[str, str]:
    """Put ``root`` and a weight of 1 in front of a hierarchy that starts elsewhere, as Volcano's webhook does."""
    return (path, weights) if path.split("/")[0] == ROOT_QUEUE else (f"{ROOT_QUEUE}/{path}", f"1/{weights}")


def is_hierarchy_weight(text: str) -> bool:
    """Whether the text is a valid weight for one level of a hierarchy."""
    try:
        weight = float(text)
    except ValueError:
        return False
    return weight > 0 and math.isfinite(weight)
