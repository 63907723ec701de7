"""The objects of a recorded Volcano scenario. No admission ran on them, so they bypass the manifest reader."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from gangsched.engine.model.settings import SECOND
from gangsched_framework.objects import (
    PREEMPT_LOWER_PRIORITY,
    QUEUE_NAME,
    ClusterObject,
    Container,
    Node,
    Pod,
    PodGroup,
    PodSpec,
    PodStatus,
    PriorityClass,
    Queue,
    Taint,
)
from gangsched_framework.pod_spec import Toleration
from gangsched_framework.quantity import MILLI, parse_quantity
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, Resources
from gangsched_framework.volcano.tiers import VOLCANO

Raw = Mapping[str, Any]


def objects_of(scenario: Raw) -> Iterator[ClusterObject]:
    for raw in scenario.get("priorityClasses") or ():
        yield PriorityClass(raw["name"], raw["value"], raw.get("globalDefault", False))
    yield from map(_node, scenario.get("nodes") or ())
    yield from map(_queue, scenario.get("queues") or ())
    yield from map(group_of, scenario.get("podGroups") or ())
    yield from map(pod_of, scenario.get("pods") or ())


def _nano(raw: Raw | None) -> dict[str, int] | None:
    return None if raw is None else {name: parse_quantity(text).milli_value * MILLI for name, text in raw.items()}


def _node(raw: Raw) -> Node:
    read = {name: parse_quantity(text) for name, text in raw["allocatable"].items()}
    amounts = {name: each.milli_value if name == CPU else each.value for name, each in read.items()}
    cpu, memory, storage, pods = (amounts.pop(name, 0) for name in (CPU, MEMORY, EPHEMERAL_STORAGE, PODS))
    return Node(
        raw["name"],
        labels=raw.get("labels") or {},
        allocatable=Resources(cpu, memory, storage, pods, amounts),
        unschedulable=raw.get("unschedulable", False),
        taints=tuple(Taint(**_lower(taint)) for taint in raw.get("taints") or ()),
    )


def _lower(raw: Raw) -> dict[str, Any]:
    return {key.lower(): value for key, value in raw.items()}


def _annotations(raw: Raw, names: Mapping[str, str]) -> dict[str, str]:
    return {f"volcano.sh/{name}": str(raw[field]) for field, name in names.items() if raw.get(field) is not None}


def _queue(raw: Raw) -> Queue:
    return Queue(
        raw["name"],
        weight=raw.get("weight", 1),
        capability=_nano(raw.get("capability")),
        guarantee=_nano(raw.get("guarantee")),
        deserved=_nano(raw.get("deserved")),
        parent=raw.get("parent", ""),
        priority=raw.get("priority", 0),
        reclaimable=raw.get("reclaimable") is not False,
        state=raw.get("state", "Open"),
        annotations=_annotations(raw, {"hierarchy": "hierarchy", "hierarchyWeights": "hierarchy-weights"}),
        creation_timestamp=raw.get("created", 0) * SECOND,
    )


def group_of(raw: Raw) -> PodGroup:
    namespace = raw.get("namespace", "default")
    return PodGroup(
        namespace,
        raw["name"],
        f"{namespace}/{raw['name']}",
        minimum=raw.get("minMember") or None,
        priority_class_name=raw.get("priorityClassName", ""),
        annotations={**(raw.get("annotations") or {}), QUEUE_NAME: raw["queue"]},
        creation_timestamp=raw.get("created", 0) * SECOND,
        min_resources=_nano(raw.get("minResources")),
        min_task_member=raw.get("minTaskMember") or {},
        phase=raw.get("phase") or "Pending",
    )


def pod_of(raw: Raw) -> Pod:
    namespace = raw.get("namespace", "default")
    spec = PodSpec(
        (Container("main", requests=_nano(raw.get("requests")) or {}),),
        node_selector=raw.get("nodeSelector"),
        tolerations=tuple(Toleration(**_lower(each)) for each in raw.get("tolerations") or ()),
    )
    return Pod(
        namespace,
        raw["name"],
        f"{namespace}-{raw['name']}",
        spec,
        labels=raw.get("labels") or {},
        annotations=_annotations(raw, {"role": "task-spec", "preemptable": "preemptable"}),
        creation_timestamp=raw.get("created", 0) * SECOND,
        deletion_timestamp=0 if raw.get("deleting") else None,
        # A pod without a group got no PodGroup, so no session sees it.
        scheduler_name=VOLCANO if raw.get("group") else "",
        priority=raw.get("priority", 1),
        priority_class_name=raw.get("priorityClassName", ""),
        preemption_policy=raw.get("preemptionPolicy") or PREEMPT_LOWER_PRIORITY,
        group_name=raw.get("group", ""),
        node_name=raw.get("node", ""),
        status=PodStatus(raw.get("phase", "Pending")),
    )
