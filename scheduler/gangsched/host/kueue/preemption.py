"""Finds the victims of a preemption: the classic algorithm, and the code that it shares with fair sharing."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from enum import Enum, auto
from typing import NamedTuple

from attrs import define

from gangsched.host.kueue.quota import Queue, QuotaNode
from gangsched.host.kueue.workload import Usage, Workload
from gangsched.manifests.kueue.objects import ANY, LOWER_OR_NEWER, NEVER, FlavorResource


class Victim(NamedTuple):
    workload: Workload
    queue: Queue

    def release(self) -> None:
        self.queue.charge(self.workload.usage, -1)
        if self.queue.ledger is not None:
            self.queue.ledger.release(self.workload)

    def restore(self) -> None:
        self.queue.charge(self.workload.usage)
        if self.queue.ledger is not None:
            self.queue.ledger.hold(self.workload, self.workload.placements.values())


class Protection(Enum):
    """The rule that keeps a preemptor from evicting a Workload."""

    ABOVE_NOMINAL = auto()
    """The preemptor asks for more than its queue's nominal quota, so Kueue does not search for victims at all."""
    WITHIN_QUEUE = auto()
    RECLAIM = auto()
    WHILE_BORROWING = auto()
    FAIR_SHARE = auto()
    NOT_BORROWING = auto()
    """The Workload's own queue, or a Cohort above it, stays within its nominal quota."""
    NONE = auto()


@define(eq=False)
class Preemptor:
    """A Workload that needs ``usage`` in its queue.

    ``short`` lists the (flavor, resource) pairs that need preemption. If the Workload also needs a place in a
    Topology, ``can_place`` says whether it has one now.
    """

    workload: Workload
    queue: Queue
    usage: Usage
    short: Collection[FlavorResource]
    can_place: Callable[[], bool] | None = None

    def candidates_in(self, queue: Queue) -> list[Victim]:
        """The Workloads in ``queue`` that use a pair in ``short`` and that the policy allows to be evicted."""
        policy = self.queue.spec.within_queue if queue is self.queue else self.queue.spec.reclaim
        if policy == NEVER:
            return []
        allowed = (other for other in queue.admitted if may_evict(policy, self.workload, other))
        return [Victim(other, queue) for other in allowed if not other.usage.keys().isdisjoint(self.short)]

    def protections(self) -> dict[Workload, Protection]:
        """Each Workload of the tree that uses a pair in ``short``, with what protects it under either algorithm."""
        own = self.queue
        borrowing = {
            queue for node in own.path() if node.parent for queue in _borrowing_below(node.parent, self.short, but=node)
        }
        found: dict[Workload, Protection] = {}
        for queue in own.root.queues():
            users = (other for other in queue.admitted if not other.usage.keys().isdisjoint(self.short))
            if queue is own or queue in borrowing:
                found |= dict.fromkeys(users, Protection.WITHIN_QUEUE if queue is own else Protection.RECLAIM)
                found |= {victim.workload: Protection.NONE for victim in self.candidates_in(queue)}
            else:
                found |= dict.fromkeys(users, Protection.NOT_BORROWING)
        return found

    def order(self, victim: Victim) -> tuple[bool, bool, int, int, str]:
        """Victim order: already evicted first, then other queues, lower priority, later admission and lower UID."""
        workload, is_own = victim.workload, victim.queue is self.queue
        return not workload.is_evicted, is_own, workload.priority, -workload.admission, workload.uid

    def fits(self, *, may_borrow: bool) -> bool:
        has_quota = (may_borrow or self.queue.holds(self.usage)) and self.queue.fits(self.usage)
        return has_quota and (self.can_place is None or self.can_place())

    def fewest_of(self, released: list[Victim], *, may_borrow: bool) -> list[Victim]:
        """Reduce ``released`` to the victims that are needed, trying to spare the later ones first.

        On return, every victim's quota is charged again.
        """
        needed = released[-1:]
        for victim in reversed(released[:-1]):
            victim.restore()
            if not self.fits(may_borrow=may_borrow):
                victim.release()
                needed.append(victim)
        restore(needed)
        return needed[::-1]


def may_evict(policy: str, preemptor: Workload, other: Workload) -> bool:
    if policy == LOWER_OR_NEWER:
        if preemptor.uid and other.uid:  # of two dumped Workloads with one timestamp, neither is the newer
            return (-preemptor.priority, preemptor.timestamp) < (-other.priority, other.timestamp)
        return preemptor.rank < other.rank
    return policy == ANY or (policy != NEVER and preemptor.priority > other.priority)


def safe_priority(policy: str, preemptor: Workload) -> int | None:
    """The lowest priority at which ``may_evict`` is false whatever a Workload's age. None if no priority is safe."""
    return None if policy == ANY else preemptor.priority + (policy == LOWER_OR_NEWER)


def restore(victims: Iterable[Victim]) -> None:
    for victim in victims:
        victim.restore()


@contextmanager
def without(victims: Sequence[Victim]) -> Iterator[None]:
    for victim in victims:
        victim.release()
    try:
        yield
    finally:
        restore(victims)


class _Candidate(NamedTuple):
    victim: Victim
    common: QuotaNode
    """The lowest node above both the victim and the preemptor."""
    is_outside: bool
    """True if the request fits the quota of a subtree that contains the preemptor but not this victim."""
    yields_to_borrower: bool


def classic_victims(preemptor: Preemptor) -> list[Victim]:
    """The victims without fair sharing (classicalPreemptions). Empty if evicting all allowed ones makes no room."""
    queue = preemptor.queue
    own = [_Candidate(victim, queue, False, True) for victim in preemptor.candidates_in(queue)]
    others = list(_in_other_queues(preemptor, has_own=bool(own)))
    if not own and not others:
        return []

    def order(candidate: _Candidate) -> tuple[bool, bool, tuple[object, ...]]:
        return not candidate.victim.workload.is_evicted, not candidate.is_outside, preemptor.order(candidate.victim)

    candidates = sorted((*others, *own), key=order)
    for may_borrow in _attempts(preemptor, others):
        released = []
        for candidate in candidates:
            if _is_still_candidate(preemptor, candidate, may_borrow=may_borrow):
                candidate.victim.release()
                released.append(candidate.victim)
                if preemptor.fits(may_borrow=may_borrow):
                    return preemptor.fewest_of(released, may_borrow=may_borrow)
        restore(released)
    return []


def spared_by_borrower(preemptor: Preemptor) -> tuple[list[Workload], tuple[FlavorResource, ...]]:
    """The candidates that ``classic_victims`` spares because the preemptor borrows, and the pairs that it borrows."""
    queue, usage = preemptor.queue, preemptor.usage
    others = list(_in_other_queues(preemptor, has_own=True))
    with without(preemptor.candidates_in(queue)):
        borrowed = tuple(key for key, amount in usage.items() if not queue.holds({key: amount}))
    if not borrowed and others and all(_attempts(preemptor, others)):
        borrowed = tuple(key for key in preemptor.short if queue.used[key] >= queue.total[key])
    return [each.victim.workload for each in others if borrowed and not each.yields_to_borrower], borrowed


def _attempts(preemptor: Preemptor, others: list[_Candidate]) -> tuple[bool, ...]:
    """The ``may_borrow`` value of each search for victims, in the order in which the searches are tried."""
    queue = preemptor.queue
    if not others:
        return (True,)
    if queue.spec.preempts_while_borrowing:
        return True, False
    if any(queue.used[key] >= queue.total[key] for key in preemptor.short):
        return (True,)
    return (True, False) if any(each.is_outside for each in others) else (False, True)


def _in_other_queues(preemptor: Preemptor, *, has_own: bool) -> Iterator[_Candidate]:
    spec = preemptor.queue.spec
    if spec.reclaim == NEVER:
        return
    request = preemptor.usage
    is_outside = False
    node: QuotaNode = preemptor.queue
    while (cohort := node.parent) is not None:
        is_outside = is_outside or node.holds(request)
        # If the preemptor would still borrow, it may not evict at this level.
        if is_outside or has_own or spec.preempts_while_borrowing:
            for queue in _borrowing_below(cohort, preemptor.short, but=node):
                for victim in preemptor.candidates_in(queue):
                    yields = is_outside or _yields_to_borrower(preemptor, victim.workload)
                    yield _Candidate(victim, cohort, is_outside, yields)
        if cohort.parent is not None:
            request = {key: max(0, amount - node.unused_kept(key)) for key, amount in request.items()}
        node = cohort


def _borrowing_below(cohort: QuotaNode, short: Collection[FlavorResource], but: QuotaNode) -> Iterator[Queue]:
    for child in cohort.borrowers:
        if child is not but and child.borrows(short):
            yield from [child] if isinstance(child, Queue) else _borrowing_below(child, short, but)


def _yields_to_borrower(preemptor: Preemptor, other: Workload) -> bool:
    spec = preemptor.queue.spec
    if not spec.preempts_while_borrowing or other.priority >= preemptor.workload.priority:
        return False
    return spec.max_priority_threshold is None or other.priority <= spec.max_priority_threshold


def _is_still_candidate(preemptor: Preemptor, candidate: _Candidate, *, may_borrow: bool) -> bool:
    """True if the candidate may still be evicted. A queue that is back within its quota loses no more Workloads."""
    if may_borrow and not candidate.yields_to_borrower:
        return False
    for node in candidate.victim.queue.path():
        if node is candidate.common:
            break
        if not node.borrows(preemptor.short):
            return False
    return True
