"""``evaluation: turns``: while another job waits, a cycle places only a job's minimum, or else a little more.

The queue reads the shares only between cycles. So a cycle that took every optional pod would give a job more than its
share. Volcano's ``allocate`` also puts a job back into its queue once it has its minimum.

A cycle first walks the whole tree. That decides whether the job fails and why, so a cached failure holds whoever else
waits. It also chooses each group's topology domain for the group's full size. If that walk has placed more than a turn,
it is reverted, and a second walk places one turn in the same domains.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property, reduce
from math import inf

from attrs import evolve

from gangsched.engine.kube.extent import Extent
from gangsched.engine.kube.optional import has_optional
from gangsched.engine.kube.podgroup_algorithm import PodGroupAlgorithm
from gangsched.engine.model.results import GroupResult, Leaves
from gangsched.engine.placing.seam import Simulation
from gangsched_framework.accounting.account import JobAccount, TenantAccount
from gangsched_framework.accounting.vectors import Vector, minus, plus
from gangsched_framework.cycle_state import PodGroupCycleState
from gangsched_framework.fair_order import FairOrder
from gangsched_framework.infos import PodGroupInfo
from gangsched_framework.objects import EntityKey
from gangsched_framework.placement import Placement
from gangsched_framework.reclaim import EntitlingSortPlugin
from gangsched_framework.resources import PODS
from gangsched_framework.state.snapshot import Snapshot

_MOST_GROWTH = 1 / 8
"""A turn adds at most this part of a job's running pods. Each cycle visits all waiting pods, so turns must be few."""
_TIE = 1e-9
"""Two parts of the cluster that differ by less are equal."""


def take_turn(
    algorithm: PodGroupAlgorithm, whole: GroupResult, leaves: Leaves, mark: int, *, for_victims: bool = False
) -> GroupResult:
    """Cut a successful walk down to one turn. ``whole`` is its result, and its pods are assumed since ``mark``.

    A job without a rival keeps all of them. With ``for_victims``, the job is about to evict pods for this turn. It then
    gets only one turn, whether or not another job waits.
    """
    transaction = algorithm.transaction
    snapshot, order, tree = transaction.snapshot, transaction.framework.fair_order, whole.info
    if order is None or not whole.ok or not has_optional(tree, leaves, snapshot.forest):
        return whole
    job = order.accounts.jobs.get(tree.key)
    if job is None:
        return whole
    contest = Contest(job, order, for_victims)
    if not (for_victims or contest.has_rival()) or snapshot.mark() - mark <= contest.turn_size:
        return whole

    steps = snapshot.steps_since(mark)
    transaction.revert(mark)
    transaction.trace.add("again", tree.key, "for one turn, which is the minimum or else the next pods")
    may_open = {} if for_victims else _without_domain(tree, snapshot)
    turn = Turn(snapshot, contest, _rows_by_group(whole, snapshot), may_open)
    result = algorithm.walk(_running_first(tree, snapshot), leaves, PodGroupCycleState(), turn)
    if result.ok:
        return result

    # In another order, the pods can miss the nodes that they found before. The job must start all the same.
    transaction.trace.add("note", tree.key, "the turn does not fit, so the first walk holds")
    if (refusal := transaction.reapply(Simulation(whole, steps))) is None:
        return whole
    transaction.revert(mark)
    return GroupResult(tree, refusal)


class Contest:
    """A job among the other jobs that have waiting pods, by the amounts from before its cycle."""

    def __init__(self, job: JobAccount, order: FairOrder, for_victims: bool = False) -> None:
        self._job = job
        self._for_victims = for_victims
        self._order = order
        self._accounts = accounts = order.accounts
        self._pods_at = accounts.names.index(PODS)
        self._contending = [tenant for tenant in accounts.tenants.values() if self._waiting(tenant)]

    def has_rival(self) -> bool:
        """Return whether another job has a waiting pod."""
        return sum(map(self._waiting, self._contending)) > self._waiting(self._job)

    @cached_property
    def turn_size(self) -> int:
        """The number of pods after which the turn is over, if the job has its minimum by then.

        The job was popped, so it has the best claim. In turns of one pod, the contending queues would now grow in
        proportion, until a resource that the job waits for runs out. So the job may grow by that ratio at once.
        """
        job, accounts = self._job, self._accounts
        free = reduce(minus, (tenant.allocated for tenant in accounts.tenants.values()), accounts.total)
        contended: Vector = reduce(plus, (tenant.allocated for tenant in self._contending), ())
        wanted = minus(job.request, job.allocated)
        ratios = [spare / held for spare, held, asked in zip(free, contended, wanted, strict=False) if asked and held]
        if self._for_victims:  # nothing is free yet, and the plugin's own rules keep the job within its share
            ratios = []
        running = job.pods - self._waiting(job)
        return max(1, int(running * min([_MOST_GROWTH, *ratios])))

    def is_below_part(self) -> bool:
        """Return whether the job's queue, and the job within it, hold less than their parts of every resource.

        The queues divide the cluster by weight, and a queue's waiting jobs divide its part evenly. The pods that this
        cycle has assumed count.
        """
        job, total = self._job, self._accounts.total
        assumed = self._accounts.tentative.of(job.tenant.name)
        of_queue, of_job = self._parts
        queue_holds, job_holds = plus(job.tenant.allocated, assumed), plus(job.allocated, assumed)
        return _dominant(queue_holds, total) < of_queue - _TIE and _dominant(job_holds, total) < of_job - _TIE

    @cached_property
    def _parts(self) -> tuple[float, float]:
        tenant, accounts = self._job.tenant, self._accounts
        sort = next((plugin for plugin in self._order.plugins if isinstance(plugin, EntitlingSortPlugin)), None)
        weights = {each.name: _weight(each, sort, accounts.total) for each in accounts.tenants.values() if each.pods}
        of_queue = weights[tenant.name] and weights[tenant.name] / sum(weights.values())
        waiting_jobs = sum(1 for job in accounts.jobs.values() if job.tenant is tenant and self._waiting(job))
        return of_queue, of_queue / max(1, waiting_jobs)

    def _waiting(self, account: TenantAccount | JobAccount) -> int:
        placed = account.allocated[self._pods_at] if self._pods_at < len(account.allocated) else 0
        return account.pods - placed


class Turn(Extent):
    """The extent of one turn, which starts at the snapshot's present mark.

    ``rows`` holds the nodes that each group got at its full size. The groups in ``may_open`` get their topology domain
    in this turn. One that chooses among several goes on up to its part of the cluster, with the groups below it,
    because other jobs would be packed into its domain although they could use another.
    """

    asks_where_to_end = True

    def __init__(
        self,
        snapshot: Snapshot,
        contest: Contest,
        rows: dict[EntityKey, set[int]],
        may_open: dict[EntityKey, PodGroupInfo],
    ) -> None:
        super().__init__(stops_at_minimum=True)
        self._snapshot = snapshot
        self._contest = contest
        self._rows = rows
        self._may_open = may_open
        self._opening: set[EntityKey] = set()
        self._last_mark = snapshot.mark() + contest.turn_size

    def second_pass(self) -> Extent:
        return self

    def is_over(self, group: EntityKey) -> bool:
        if self._snapshot.mark() < self._last_mark:
            return False
        return not (group in self._opening and self._contest.is_below_part())

    def among(self, group: EntityKey, placements: tuple[Placement, ...]) -> tuple[Placement, ...]:
        if group in self._may_open:  # the walk asks only if there are several placements
            self._opening.update(each.key for each in self._may_open[group].walk())
        rows = self._rows.get(group)
        if not rows:
            return placements
        return tuple(each for each in placements if each.rows is None or rows.issubset(each.rows)) or placements


def _rows_by_group(whole: GroupResult, snapshot: Snapshot) -> dict[EntityKey, set[int]]:
    """Return the rows of the nodes that each group's pods got. An accelerator may leave ``placement`` unset."""
    row_of = snapshot.table.row_of
    return {key: {row_of[pod.node] for pod in result.placed()} for key, result in whole.by_key().items()}


def _without_domain(tree: PodGroupInfo, snapshot: Snapshot) -> dict[EntityKey, PodGroupInfo]:
    """Return the groups that have a topology constraint and no running pod."""
    constrained = (group for group in tree.walk() if group.group.topology_key)
    return {group.key: group for group in constrained if not _has_running_pod(group, snapshot)}


def _running_first(group: PodGroupInfo, snapshot: Snapshot) -> PodGroupInfo:
    """Put the children that run first, so that they, and no new ones, make up their parent's minimum."""
    if not group.children:
        return group
    children = sorted(group.children, key=lambda child: not _has_running_pod(child, snapshot))
    return evolve(group, children=tuple(_running_first(child, snapshot) for child in children))


def _has_running_pod(group: PodGroupInfo, snapshot: Snapshot) -> bool:
    return any(snapshot.scheduled(leaf.key) for leaf in group.leaves())


def _weight(tenant: TenantAccount, sort: EntitlingSortPlugin | None, total: Sequence[int]) -> float:
    """Return the queue's weight as the sort sees it. HDRF reads it from a hierarchy, and Capacity from a quota."""
    if sort is None:
        return 1 if tenant.queue is None else max(1, tenant.queue.weight)
    entitlements = sort.entitlements(tenant)
    return _dominant(entitlements[0].amounts, total) if entitlements else 0


def _dominant(amounts: Sequence[float], total: Sequence[int]) -> float:
    """Return the largest part of the cluster that an amount makes up. One without a bound does not count."""
    return max((own / whole for own, whole in zip(amounts, total, strict=False) if whole and own < inf), default=0)
