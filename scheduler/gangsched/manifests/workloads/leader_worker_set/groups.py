"""Builds the PodGroups that a LeaderWorkerSet's ``spec.scheduling`` asks for, as LeaderWorkerSet 0.11 does.

Upstream: ``phaseOneLeafItems``.

The block acts at one level: it gives one group for the whole set, one for each replica, or one for each role of a
replica. A real controller adds hashes to their names.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, NamedTuple

from gangsched.documents.errors import Step, describe, found, invalid
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.scheduling import MIN_COUNT, is_gang, sets_group, with_pod_group
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject, Pod

_PATH = ("spec", "scheduling")
_TEMPLATES = ("spec", "leaderWorkerTemplate")
_ROLES = ("leader", "worker")
_EXCLUSIVE = "leaderworkerset.sigs.k8s.io/exclusive-topology"


class _Level(NamedTuple):
    """Describes one scheduling block in a LeaderWorkerSet's ``spec.scheduling``, and which pods the block groups.

    ``covers`` is ``set`` for all pods, ``replica`` for the pods of each replica, or the role ``leader`` or ``worker``.
    ``default`` is the scheduling policy to use if the block names no policy.
    """

    covers: str
    block: Raw
    path: tuple[Step, ...]
    default: Literal["basic", "gang"]


def with_native_groups(workload: Workload, replicas: Sequence[list[Pod]]) -> list[ClusterObject]:
    """Return a LeaderWorkerSet's pods together with the PodGroups that its ``spec.scheduling`` asks for.

    ``replicas`` holds one list of pods for each replica, with the leader pod first.
    """
    levels = _levels(workload.spec["scheduling"])
    if workload.context.strict:
        _validate(workload, levels)
    template = dig(workload.manifest, *_TEMPLATES, "workerTemplate")

    def grouped(pods: list[Pod], name: str, level: _Level) -> list[ClusterObject]:
        if not pods:
            return []
        return with_pod_group(
            workload, pods, name, level.block, level.path, default=level.default, size=len(pods), template=template
        )

    if levels[0].covers == "set":
        return grouped([pod for pods in replicas for pod in pods], workload.name, levels[0])
    objects: list[ClusterObject] = []
    for pods in replicas:
        name = pods[0].name
        if levels[0].covers == "replica":
            objects += grouped(pods, name, levels[0])
        else:
            objects += grouped(pods[:1], f"{name}-leader", levels[0]) + grouped(pods[1:], f"{name}-worker", levels[1])
    return objects


def _levels(scheduling: Raw) -> list[_Level]:
    """Return the parts of a LeaderWorkerSet's ``spec.scheduling`` that define PodGroups.

    The settings may stand at one of three levels. Directly in ``spec.scheduling``, they apply to the whole set. In its
    ``replica`` field, they apply to each replica. In ``replica.leader`` and ``replica.worker``, they apply to each
    role. The list has two entries in the last case, and one entry in the other cases.

    Upstream: ``SchedulingModeFor``.
    """
    replica, path = scheduling.get("replica"), (*_PATH, "replica")
    if sets_group(scheduling):
        if replica is not None:
            raise invalid(
                "a LeaderWorkerSet takes one level of scheduling settings; set them either for the whole set, "
                "directly in spec.scheduling, or for each replica, in spec.scheduling.replica",
                *_PATH,
            )
        return [_Level("set", scheduling, _PATH, "basic")]
    if replica is None or all(replica.get(role) is None for role in _ROLES):
        return [_Level("replica", replica or {}, path, "gang")]
    if sets_group(replica):
        raise invalid(
            "a LeaderWorkerSet takes one level of scheduling settings; set them either for the whole replica, "
            "directly in spec.scheduling.replica, or for its roles, in replica.leader and replica.worker",
            *path,
        )
    return [_Level(role, replica.get(role) or {}, (*path, role), "basic") for role in _ROLES]


def _validate(workload: Workload, levels: Sequence[_Level]) -> None:
    """Raise InputError if LeaderWorkerSet's admission webhook would refuse the workload's ``spec.scheduling``.

    Upstream: ``validatePhaseOneSemantics``.
    """
    templates = workload.spec["leaderWorkerTemplate"]
    size = workload.count(templates, "size", 1)
    for level in levels:
        has_gang = is_gang(level.block, level.default)
        if level.covers in _ROLES:
            _validate_role(level, size)
        elif dig(level.block, "schedulingPolicy", "gang", "minGroupCount") is not None:
            raise invalid(
                "the field is not supported in a LeaderWorkerSet; remove it",
                *level.path,
                "schedulingPolicy",
                "gang",
                "minGroupCount",
            )
        elif has_gang and workload.spec.get("startupPolicy") == "LeaderReady":
            raise found("LeaderReady", "LeaderCreated, as leader and workers are one gang", "spec", "startupPolicy")
        has_topology = dig(level.block, "schedulingConstraints", "topology")
        if (has_gang or has_topology) and workload.meta.annotations.get(_EXCLUSIVE):
            raise invalid(f"a gang or a topology constraint cannot be combined with {_EXCLUSIVE}", *level.path)
    specs = [dig(templates[name], "spec") for name in ("leaderTemplate", "workerTemplate") if templates.get(name)]
    if len({dig(spec, "priorityClassName") or "" for spec in specs}) > 1:
        raise invalid("the leader and workers need the same priorityClassName, as spec.scheduling is set", *_TEMPLATES)
    if any(dig(spec, "schedulingGroup") for spec in specs):
        raise invalid(
            "the pod templates must not name a group; remove schedulingGroup from the templates, as spec.scheduling "
            "makes the groups",
            *_TEMPLATES,
        )


def _validate_role(level: _Level, size: int) -> None:
    if size < 2:
        raise found(describe(size), "at least 2, as the roles have groups of their own", *_TEMPLATES, "size")
    pods, minimum = 1 if level.covers == "leader" else size - 1, dig(level.block, *MIN_COUNT)
    if minimum not in (None, pods):
        raise found(describe(minimum), f"{pods}, all pods of the role", *level.path, *MIN_COUNT)
