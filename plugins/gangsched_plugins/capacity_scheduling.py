"""CapacityScheduling of scheduler-plugins: a namespace is guaranteed a minimum, and may borrow up to a maximum."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import reduce
from itertools import chain, compress
from typing import Any, NamedTuple

from gangsched_framework.api import (
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    CustomKind,
    CustomObject,
    CycleState,
    Handle,
    NodeInfo,
    Pod,
    PodGroupCycleState,
    PodGroupInfo,
    PodGroupPostFilterResult,
    PoppedPodGroupInfo,
    Preemption,
    PreemptionUnit,
    Resource,
    Resources,
    RootAttempt,
    SchedulingFunction,
    Status,
    parse_resources,
    unschedulable,
)


class Quota(NamedTuple):
    """The parsed ``min`` and ``max`` of one ElasticQuota. ``max`` is None if the quota sets no upper limit."""

    source: CustomObject
    min: Resources
    max: Resources | None


class Excess(NamedTuple):
    """Records that the amount ``wanted`` of one resource is above the amount ``allowed`` by ElasticQuotas.

    ``limit`` names the ElasticQuota field from which ``allowed`` comes: ``"max"`` or ``"min"``. A ``min`` acts as an
    upper bound in two checks. A namespace that uses more than its own ``min`` is borrowing. And all namespaces with a
    quota may together use no more than the sum of their ``min`` values.
    """

    limit: str
    resource: str
    wanted: int
    allowed: int


def read_quota(obj: CustomObject) -> Quota:
    low, high = obj.spec.get("min"), obj.spec.get("max")
    unknown = [field for field in obj.spec if field not in ("min", "max")]
    if unknown and None in (low, high):  # a misspelt max would silently mean no limit
        raise ValueError(f"spec has the unknown field {unknown[0]!r}; an ElasticQuota has min and max")
    return Quota(obj, parse_resources(low, "spec.min"), None if high is None else parse_resources(high, "spec.max"))


ELASTIC_QUOTA = CustomKind("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", validate=read_quota)


class CapacityScheduling(Preemption):
    """A plugin that enforces ElasticQuotas, which give each namespace a guaranteed minimum and a maximum.

    The plugin rejects a pod that would exceed the quotas. When a namespace needs its guaranteed minimum, the plugin
    evicts pods of namespaces that use more than their own minimum.
    """

    name = "CapacityScheduling"
    refusal_category = "quota"
    custom_kinds = (ELASTIC_QUOTA,)
    judges_pod_alone = True  # so preemption runs pre_filter again whenever it removes a victim or puts one back
    inert = ("reserve",)

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        super().__init__({"minCandidateNodesPercentage": 100}, handle)
        self._lister = handle.lister(ELASTIC_QUOTA)
        self._read_at = -1
        self._quotas: dict[str, Quota] = {}
        self._namespaces: frozenset[str] = frozenset()
        self._total_min = Resources()
        self._reclaims_part = False
        """True while the plugin preempts for only those pods of a job that stay within their quota's ``min``."""

    @property
    def quotas(self) -> Mapping[str, Quota]:
        """Maps each namespace to its ElasticQuota. If a namespace has several, the first in name order is used."""
        if self._read_at != self._lister.version:
            last_first = sorted(self._lister.all(), key=lambda obj: obj.key, reverse=True)
            self._read_at, self._quotas = self._lister.version, {obj.namespace: read_quota(obj) for obj in last_first}
            self._namespaces = frozenset(self._quotas)
            self._total_min = _sum(quota.min for quota in self._quotas.values())
        return self._quotas

    def events_to_register(self) -> Iterator[ClusterEventWithHint]:
        yield ClusterEventWithHint(ClusterEvent(Resource.ASSIGNED_POD, Action.DELETE))
        yield ClusterEventWithHint(ClusterEvent(Resource.UNSCHEDULED_POD, Action.DELETE))  # it may have been nominated
        yield ClusterEventWithHint(ClusterEvent(ELASTIC_QUOTA, Action.ALL))

    # --- the limits ---------------------------------------------------------------------------------------------------

    def pre_filter(self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]) -> tuple[None, Status | None]:
        if self._reclaims_part and not self._stay_within_min([pod]):
            return None, unschedulable(f"Pod {pod.key} would exceed the min of ElasticQuota {pod.namespace}")
        excess = next(self.excesses([pod]), None)
        if excess is None:
            return None, None
        why = f"ElasticQuota {pod.namespace} is more than Max"
        if excess.limit == "min":
            why = "total ElasticQuota used is more than min"
        return None, unschedulable(f"Pod {pod.key} is rejected in PreFilter because {why}")

    def excesses(self, pods: Sequence[Pod]) -> Iterator[Excess]:
        """Yield each ElasticQuota limit that would be exceeded if all these waiting pods of one job were scheduled."""
        quota = self.quotas.get(pods[0].namespace)
        if quota is None:
            return
        own, of_others = self._requests_with_nominated(pods)
        if quota.max is not None:
            limited = [name for name in own.scalars if name in quota.max.scalars]  # the others have no limit
            yield from _above("max", own.plus(self._used(pods[0].namespace)), quota.max, limited)
        total = _sum([own, of_others, self._used(self._namespaces)])
        yield from _above("min", total, self._total_min, total.scalars)

    def _requests_with_nominated(self, pods: Sequence[Pod]) -> tuple[Resources, Resources]:
        """Return two sums of resource requests that count against the ElasticQuotas when these pods are scheduled.

        The first sum is for the namespace of ``pods``. It covers ``pods`` and the nominated pods of other jobs there. A
        nominated pod counts only if its priority is at least that of ``pods``.

        The second sum covers the nominated pods of the other namespaces. A namespace counts only if it has a quota and
        its usage is within the quota's minimum.
        """
        own, of_others = [pod.incoming.requested for pod in pods], list[Resources]()
        pod, nominations = pods[0], self.handle.nominations
        for other in (each for node in nominations.nodes() for each in nominations.nominated_pods(node)):
            if other.namespace == pod.namespace:
                if other.priority >= pod.priority and self._job_of(other) != self._job_of(pod):
                    own.append(other.incoming.requested)
            elif other.namespace in self.quotas and not self._borrows(other.namespace, self._used(other.namespace)):
                of_others.append(other.incoming.requested)
        return _sum(own), _sum(of_others)

    def _job_of(self, pod: Pod) -> str:
        return (pod.group_key and self.handle.forest.root(pod.group_key)) or pod.key

    def _used(self, namespace: str | frozenset[str]) -> Resources:
        return self.handle.snapshot.requested_by(namespace)

    def _borrows(self, namespace: str, used: Resources) -> bool:
        return bool(_above("min", used, self.quotas[namespace].min, used.scalars))

    # --- the victims --------------------------------------------------------------------------------------------------

    def pod_group_post_filter(
        self, state: PodGroupCycleState, root: PoppedPodGroupInfo, schedule: SchedulingFunction
    ) -> tuple[PodGroupPostFilterResult | None, Status | None]:
        """Preempt for a tree. If it would exceed its quota's ``min``, first try to reclaim for the part that does not.

        Upstream judges each pod alone, so the optional pods of a job never cost its namespace the guarantee.
        """
        if self._may_reclaim_part(root):
            self._reclaims_part = True
            try:
                result, status = super().pod_group_post_filter(
                    state, root, lambda: self._without_failed_groups(schedule(), root.tree)
                )
            finally:
                self._reclaims_part = False
            if status is None or not status.rejected:
                return result, status
        return super().pod_group_post_filter(state, root, schedule)

    def _may_reclaim_part(self, root: PoppedPodGroupInfo) -> bool:
        """Return whether the tree has optional members, and only some of its waiting pods stay within the ``min``."""
        pods, forest = [info.pod for info in root.members()], self.handle.forest
        if self.clears(pods[0]) or self._stay_within_min(pods):
            return False
        is_elastic = any(len(each.children or forest.pods(each.key)) > each.group.required for each in root.tree.walk())
        one_of_each_spec = {pod.spec: pod for pod in pods}.values()
        return is_elastic and any(self._stay_within_min([pod]) for pod in one_of_each_spec)

    def _stay_within_min(self, pods: Sequence[Pod]) -> bool:
        namespace = pods[0].namespace
        own, _ = self._requests_with_nominated(pods)
        return not _above("min", own.plus(self._used(namespace)), self.quotas[namespace].min, own.scalars)

    def _without_failed_groups(self, attempt: RootAttempt, tree: PodGroupInfo) -> RootAttempt:
        """Drop the pods of the groups that have missed their minimum, so that nothing is evicted for them."""
        placed = Counter(each.pod.group_key for each in attempt.assignments)

        def started_leaves(info: PodGroupInfo) -> list[str]:
            if info.is_leaf:
                count = placed[info.key] + self.handle.snapshot.scheduled(info.key)
                return [info.key] if count >= info.group.required else []
            started = list(filter(None, map(started_leaves, info.children)))
            return list(chain(*started)) if len(started) >= info.group.required else []

        leaves = set(started_leaves(tree))
        is_kept = [each.pod.group_key in leaves for each in attempt.assignments]
        assignments, states = compress(attempt.assignments, is_kept), compress(attempt.states, is_kept)
        return RootAttempt(attempt.status, tuple(assignments), tuple(states))

    def victims(self, preemptor: PreemptionUnit, running: Sequence[PreemptionUnit]) -> Iterable[PreemptionUnit]:
        namespace, lower = preemptor.namespace, super().victims(preemptor, running)
        if namespace not in self.quotas:
            return [unit for unit in lower if unit.namespace not in self.quotas]
        if not self._reclaims_part and not self._stay_within_min(preemptor.pods):
            return [unit for unit in lower if unit.namespace == namespace]
        return self._borrowed(unit for unit in running if unit.namespace != namespace and unit.namespace in self.quotas)

    def _borrowed(self, units: Iterable[PreemptionUnit]) -> Iterator[PreemptionUnit]:
        """Yield the victims that may be evicted because their namespace uses more than its ElasticQuota's minimum.

        ``units`` are taken in order. Each victim's requests are subtracted from its namespace's usage, and a namespace
        gives no more victims once its remaining usage is within the minimum.
        """
        left: dict[str, Resources] = {}
        for unit in units:
            used = left.get(unit.namespace) or self._used(unit.namespace)
            if self._borrows(unit.namespace, used):
                left[unit.namespace] = used.plus(_sum(pod.usage.requested for pod in unit.pods), -1)
                yield unit

    # --- declarations -------------------------------------------------------------------------------------------------

    def reserve(self, state: CycleState, pod: Pod, node_name: str) -> None:
        """Do nothing at Reserve, because the snapshot already counts reserved pods in their namespace's usage.

        The method exists because upstream's configurations enable this plugin at Reserve.
        """

    def unreserve(self, state: CycleState, pod: Pod, node_name: str) -> None: ...

    def export_state(self) -> None:
        """Export no state, because a forked or restored engine can read the ElasticQuota objects again."""

    def restore_state(self, state: None) -> None: ...

    def clears(self, pod: Pod) -> bool:
        return pod.namespace not in self.quotas

    def rests_on(self, pods: Sequence[Pod]) -> Hashable:
        """Return a cache key that changes whenever the plugin's quota decision for these pods could change.

        If the pods' namespace has a quota, the key includes the pods' names, because a rejection message names the pod.
        """
        if self.clears(pods[0]):
            return pods[0].namespace, self._lister.version
        amounts = (*self._requests_with_nominated(pods), self._used(pods[0].namespace), self._used(self._namespaces))
        exact = (
            (each.milli_cpu, each.memory, each.ephemeral_storage, each.pods, *each.scalars.items()) for each in amounts
        )
        return tuple(pod.key for pod in pods), self._lister.version, *exact

    def powerless(self, priority: int) -> bool:
        """Return False, which tells the engine that this plugin may find victims for a preemptor of any priority.

        The method exists to speed up trace replays. The engine assumes that a preemption plugin with this method is
        repeatable: it preempts in the same way until the cluster changes. A replay can then skip the retries in
        between.
        """
        return False


def _sum(amounts: Iterable[Resources]) -> Resources:
    return reduce(Resources.plus, amounts, Resources())


def _above(limit: str, wanted: Resources, allowed: Resources, extended: Iterable[str]) -> list[Excess]:
    """Return an ``Excess``, labelled with ``limit``, for each resource of which more is ``wanted`` than ``allowed``.

    The resources compared are CPU, memory, ephemeral storage and the names in ``extended``. A resource that is missing
    from ``allowed`` has a limit of 0.
    """
    names = ("cpu", "memory", "ephemeral-storage", *sorted(extended))
    return [Excess(limit, n, wanted.get(n), allowed.get(n)) for n in names if wanted.get(n) > allowed.get(n)]
