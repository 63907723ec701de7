"""The rules of the victims: which pods are spared, and which must go together.

A group keeps its minimum or goes whole. ``Preemption`` cannot express that, because it puts single pods back.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from functools import reduce

from attrs import field, frozen

from gangsched_framework.accounting.account import JobAccount
from gangsched_framework.accounting.vectors import Vector, plus
from gangsched_framework.handle import Handle
from gangsched_framework.job_rules import count_with_tasks, has_minimum
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.state.hierarchy import MAX_PARENT_LINKS
from gangsched_plugins.reclaim.budgets import Allowances
from gangsched_plugins.reclaim.claims import Claim, Losses

_SYSTEM_PRIORITY = 2_000_000_000
"""The value of the class system-cluster-critical."""
_BOUND_TO_NODE = ("DaemonSet", "Node")
"""The owners whose pods would return to the same node at once."""
_MOST_PODS_TO_CACHE = 16


@frozen(eq=False)
class Running:
    """A placed pod that is not terminating. Its ``node`` may have been deleted."""

    pod: Pod
    node: str
    job: JobAccount
    request: Vector
    budgets: tuple[str, ...]
    is_spared: bool


@frozen(eq=False)
class Victims:
    """Pods that may be evicted together.

    Attributes:
        chosen: The pods that were picked, in order.
        pods: Those, and the pods that must go with them, in order.
        gone: The same as a set.
        freed: What they hold on each node.
        losses: What their queues lose.
        disruptions: How many of them each disruption budget covers.
        broken: How many jobs lose all their pods.
    """

    chosen: tuple[Running, ...] = ()
    pods: tuple[Running, ...] = ()
    gone: frozenset[Running] = frozenset()
    freed: Mapping[str, Vector] = field(factory=dict)
    losses: Losses = field(factory=dict)
    disruptions: Mapping[str, int] = field(factory=dict)
    broken: int = 0


NO_VICTIMS = Victims()


class Candidates:
    """The running pods of the givers, during one attempt."""

    def __init__(self, handle: Handle, claim: Claim, allowances: Allowances) -> None:
        """``claim`` must allow every eviction that a claim passed to ``add`` does."""
        self._handle = handle
        self._allowances = allowances
        self._disruptions_left = allowances.left()
        self._by_leaf: dict[EntityKey, dict[Running, None]] = {}
        self._known: dict[str, Running] = {}
        self._added: dict[tuple[Victims, Running, Claim], Victims | None] = {}
        """The results of ``add``. A search passes over the same nodes several times."""
        self.alone: dict[Running, Victims] = {}
        """Each pod that may be the first victim, with the pods that would go with it."""
        self.on_node: dict[str, list[Running]] = {}
        """The same pods by node."""
        for node in handle.snapshot.all_nodes:
            for pod in node.pods.values():
                job = handle.accounts.job_of(pod.key)
                if job is not None and job.tenant.name in claim.givers:
                    self._consider(self._running(pod, node.name, job), claim)

    def _consider(self, running: Running, claim: Claim) -> None:
        if running not in self.alone:
            victims = self.add(NO_VICTIMS, running, claim)
            if victims is None:
                return
            self.alone[running] = victims
            if victims.broken and self._is_in_plain_gang(running):  # each of its pods takes the same ones along
                self.alone.update(dict.fromkeys(victims.pods, victims))
        self.on_node.setdefault(running.node, []).append(running)

    def _is_in_plain_gang(self, running: Running) -> bool:
        """Whether the pod's job is one PodGroup, in which any pod counts towards the minimum as any other does."""
        group = self._handle.forest.group(running.job.key) if running.pod.group_key == running.job.key else None
        return group is not None and not group.min_task_member

    def add(self, victims: Victims, running: Running, claim: Claim) -> Victims | None:
        """Add a pod and those that must go with it. Returns None if a rule forbids that."""
        if running in victims.gone:
            return victims
        if len(victims.pods) > _MOST_PODS_TO_CACHE:
            return self._add(victims, running, claim)
        key = victims, running, claim
        if key not in self._added:
            self._added[key] = self._add(*key)
        return self._added[key]

    def _add(self, victims: Victims, running: Running, claim: Claim) -> Victims | None:
        going, breaks_job = self._going_with(running, victims.gone)
        losses = claim.with_loss(victims.losses, running.job.tenant.name, total_of(each.request for each in going))
        if losses is None or any(each.is_spared for each in going):
            return None
        disruptions = victims.disruptions
        if self._disruptions_left:
            disruptions = Counter(disruptions) + Counter(key for each in going for key in each.budgets)
            if any(count > self._disruptions_left[key] for key, count in disruptions.items()):
                return None
        freed = dict(victims.freed)
        for each in going:
            freed[each.node] = plus(freed.get(each.node, ()), each.request)
        return Victims(
            chosen=(*victims.chosen, running),
            pods=(*victims.pods, *going),
            gone=victims.gone.union(going),
            freed=freed,
            losses=losses,
            disruptions=disruptions,
            broken=victims.broken + breaks_job,
        )

    def add_all(self, victims: Victims, pods: Iterable[Running], claim: Claim, *, may_break: bool) -> Victims:
        """Add as many of the pods as the rules allow, in their order."""
        for running in pods:
            more = self.add(victims, running, claim)
            if more is not None and (may_break or not more.broken):
                victims = more
        return victims

    # --- groups -------------------------------------------------------------------------------------------------------

    def _going_with(self, running: Running, gone: frozenset[Running]) -> tuple[list[Running], bool]:
        """Return the pod with the others that must go if it does, and whether its job then has no pod left."""
        leaf, going = running.pod.group_key, [running]
        chain = [] if leaf is None else self._handle.forest.climb(leaf, MAX_PARENT_LINKS + 1)
        for level, group in enumerate(chain):
            is_in_whole_group = any(each.disruption_mode == "all" for each in chain[level:])
            if not is_in_whole_group and self._keeps_minimum(group, gone.union(going), running.job):
                return going, False
            others = (each for each in self._below(group.key, running.job) if each is not running)
            going = [running, *(each for each in others if each not in gone)]
        return going, True

    def _keeps_minimum(self, group: Group, gone: frozenset[Running], job: JobAccount) -> bool:
        def staying(leaf: Group) -> int:
            members = self._members(leaf.key, job)
            if leaf.min_task_member:
                return count_with_tasks(leaf, [each.pod for each in members if each not in gone])
            return len(members) - sum(map(members.__contains__, gone))

        return has_minimum(group, self._handle.forest.child_groups, staying)

    def _below(self, key: EntityKey, job: JobAccount) -> list[Running]:
        return [each for leaf in self._handle.forest.leaves_below(key) for each in self._members(leaf, job)]

    def _members(self, leaf: EntityKey, job: JobAccount) -> dict[Running, None]:
        """The running pods of a PodGroup. The forest has those on deleted nodes too, which the snapshot lacks."""
        if leaf not in self._by_leaf:
            pods = sorted(self._handle.forest.scheduled_pods(leaf).values(), key=lambda pod: pod.name)
            self._by_leaf[leaf] = {self._running(pod, pod.node_name, job): None for pod in pods if not pod.deleting}
        return self._by_leaf[leaf]

    def _running(self, pod: Pod, node: str, job: JobAccount) -> Running:
        if pod.uid not in self._known:
            budgets = self._allowances.budgets_of(pod) if self._disruptions_left else ()
            request = self._handle.accounts.vector(pod)
            self._known[pod.uid] = Running(pod, node, job, request, budgets, self._is_spared(pod, job))
        return self._known[pod.uid]

    def _is_spared(self, pod: Pod, job: JobAccount) -> bool:
        """System pods and the pods of other schedulers are never victims."""
        if self._handle.framework_for(pod.scheduler_name) is None or pod.namespace == "kube-system":
            return True
        return job.priority >= _SYSTEM_PRIORITY or (pod.owner is not None and pod.owner[0] in _BOUND_TO_NODE)


def total_of(requests: Iterable[Vector]) -> Vector:
    return reduce(plus, requests, ())


def size_of(request: Vector, cluster: Vector) -> float:
    """Return the request's dominant share of the cluster."""
    return max((own / whole for own, whole in zip(request, cluster, strict=False) if whole), default=0)
