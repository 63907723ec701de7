"""Says why a training job without a gang has stopped with only some of its pods, and what would cure that.

The engine's warnings, a replay's summary and ``why`` all ask here. To a scheduler such pods are unrelated, so a share
or another such job can stop them halfway. That is the true cost of having no gang, and no decision hides it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gangsched.engine.scheduler import Scheduler
from gangsched_framework.accounting.vectors import Vector, above, plus, total_of
from gangsched_framework.fair_order import FairOrder
from gangsched_framework.objects import Pod

USE_GANGS = "submit such jobs as gangs, which start whole or not at all"
_CHANGE_QUEUE = "change that Queue, or delete the job"


class Obstacle(NamedTuple):
    """``cause`` is '' unless the job's queue holds its pods back. ``cure`` is '' if none is known."""

    cause: str = ""
    cure: str = ""


def missing_pods(core: Scheduler, keys: Iterable[str], *, count: int) -> list[Pod]:
    """Return up to ``count`` of these pods that wait for a node."""
    pods = filter(None, map(core.pod, keys))
    return [pod for pod in pods if not pod.node_name][:count]


def obstacle_of(core: Scheduler, missing: Sequence[Pod], *, has_rival: bool) -> Obstacle:
    """Judge a job that holds nodes, and lacks the pods ``missing``. With ``has_rival``, another job does the same."""
    if not missing:
        return Obstacle()
    group_key = missing[0].group_key
    group = None if group_key is None else core.world.forest.group(group_key)
    gang_cure = "" if group is not None and group.gang else USE_GANGS
    order = _built_in_order(core, missing[0])
    job = None if order is None else order.accounts.job_of(missing[0].key)
    if order is not None and job is not None:
        # On a full cluster a queue may be at its limit too, but no change of the Queue would help.
        request = total_of(map(order.accounts.vector, missing))
        if _is_free(order, request) and (limit := order.refuses_begun(job.tenant, request)):
            return Obstacle(f"its queue refuses its other pods ({limit})", _CHANGE_QUEUE)
        if _is_free(order, order.accounts.vector(missing[0])) and (share := queue_limit_on(core, missing[0])):
            return Obstacle(f"its queue's share holds its other pods back ({share})", gang_cure)
    return Obstacle(cure=gang_cure if has_rival else "")


def queue_limit_on(core: Scheduler, pod: Pod) -> str:
    """Return why the pod's queue keeps it from being tried, or ''."""
    order = _built_in_order(core, pod)
    job = None if order is None else order.accounts.job_of(pod.key)
    if order is None or job is None:
        return ""
    request = order.accounts.vector(pod)
    return order.holds_back(job.tenant, request, pod.priority, has_begun=order.has_begun(job.key))


def _built_in_order(core: Scheduler, pod: Pod) -> FairOrder | None:
    """Return None beside a user's limit, because a search for warnings must call no user's plugin."""
    profile = core.frameworks.get(pod.scheduler_name)
    order = None if profile is None else profile.fair_order
    return order if order is not None and order.is_built_in else None


def _is_free(order: FairOrder, request: Vector) -> bool:
    held = total_of(tenant.allocated for tenant in order.accounts.tenants.values())
    lacking = above(plus(held, request), order.accounts.total)
    return not any(short and wanted for short, wanted in zip(lacking, request, strict=False))
