"""Says why a training job without a gang has stopped with only some of its pods, and what would cure that.

The engine's warnings, a replay's summary and ``why`` all ask here. To a scheduler such pods are unrelated, so a share
or another such job can stop them halfway. That is the true cost of having no gang, and no decision hides it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gangsched.engine.scheduler import Scheduler
from gangsched_framework.accounting.account import TenantAccount
from gangsched_framework.accounting.vectors import Vector, above, plus, total_of
from gangsched_framework.fair_order import FairOrder
from gangsched_framework.objects import Pod

_USE_GANGS = "submit such jobs as gangs, which start whole or not at all"
_CHANGE_QUEUE = "change that Queue, or delete the job"
_NEEDS_CAPABILITY = "this job also needs a higher capability of its Queue, or lower guarantees of the others"


class Obstacle(NamedTuple):
    """``cause`` is '' unless a limit of the job's queue holds its pods back."""

    cause: str = ""
    needs_gang: bool = False
    change_of_queue: str = ""

    @property
    def cure(self) -> str:
        """What the user can do, or '' if nothing is known to help."""
        return "; ".join(filter(None, (_USE_GANGS if self.needs_gang else "", self.change_of_queue)))


class PartialStart(NamedTuple):
    """The pods of a job that hold nodes, and the waiting ones without which those cannot work."""

    bound: Sequence[Pod]
    missing: Sequence[Pod]

    @classmethod
    def of(cls, core: Scheduler, keys: Iterable[str], *, lacks: int) -> PartialStart:
        pods = list(filter(None, map(core.pod, keys)))
        waiting = [pod for pod in pods if not pod.node_name]
        return cls(bound=[pod for pod in pods if pod.node_name], missing=waiting[:lacks])

    def lacks_a_gang(self, core: Scheduler) -> bool:
        if not self.missing:
            return False
        key = self.missing[0].group_key
        group = None if key is None else core.world.forest.group(key)
        return group is None or not group.gang


def obstacle_of(core: Scheduler, start: PartialStart, *, has_rival: bool) -> Obstacle:
    """With ``has_rival``, another job has started in part too."""
    missing = start.missing
    if not missing:
        return Obstacle()
    lacks_gang = start.lacks_a_gang(core)
    order = _built_in_order(core, missing[0])
    job = None if order is None else order.accounts.job_of(missing[0].key)
    without_limit = Obstacle(needs_gang=lacks_gang and has_rival)
    if order is None or job is None:
        return without_limit
    tenant = job.tenant
    next_request = order.accounts.vector(missing[0])
    whole_request = total_of(map(order.accounts.vector, missing))
    if limit := _capability_limit(order, tenant, next_request):
        return Obstacle(f"its queue refuses its other pods ({limit})", change_of_queue=_CHANGE_QUEUE)
    share = order.passes_over(tenant) or order.refuses(tenant, next_request)
    if not share:
        return without_limit
    held = total_of(map(order.accounts.vector, start.bound))
    if _is_beyond_cluster(order, plus(held, whole_request)):  # as a gang, it would at least hold no nodes
        return Obstacle("it needs more than the whole cluster has", needs_gang=lacks_gang)
    return Obstacle(
        cause=f"its queue's share holds its other pods back ({share})",
        needs_gang=lacks_gang,
        change_of_queue=_NEEDS_CAPABILITY if _capability_limit(order, tenant, whole_request) else "",
    )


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


def _capability_limit(order: FairOrder, tenant: TenantAccount, request: Vector) -> str:
    """Under Proportion, the cluster's size is a limit too. It is left out, since no change of a Queue lifts it."""
    return "" if _is_beyond_cluster(order, plus(tenant.allocated, request)) else order.refuses_begun(tenant, request)


def _is_beyond_cluster(order: FairOrder, amounts: Vector) -> bool:
    return any(above(amounts, order.accounts.total))
