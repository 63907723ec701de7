"""Kueue's fair sharing: the share of a queue or cohort, and the victims that shares allow."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Sequence
from fractions import Fraction

from gangsched.documents.kueue_configuration import FINAL_SHARE, INITIAL_SHARE
from gangsched.host.kueue.preemption import Preemptor, Victim, restore
from gangsched.host.kueue.quota import Queue, QuotaNode

Share = tuple[bool, Fraction]
"""(borrows with weight 0, weighted share). A borrower with weight 0 ranks above every other share."""

_NO_SHARE: Share = False, Fraction(0)


def share_of(node: QuotaNode) -> Share:
    """The dominant resource share: the highest ratio of borrowed to lendable amount, divided by the weight."""
    if node.parent is None or node not in node.parent.borrowers:
        return _NO_SHARE
    borrowed: Counter[str] = Counter()
    for key, used in node.used.items():
        borrowed[key[1]] += max(0, used - node.total[key])
    lendable = node.parent.lendable()
    parts = [Fraction(amount, lendable[name]) for name, amount in borrowed.items() if amount and lendable[name] > 0]
    if not parts:
        return _NO_SHARE
    return (False, max(parts) / node.weight) if node.weight else (True, max(parts))


def fair_victims(preemptor: Preemptor, strategies: Sequence[str]) -> list[Victim]:
    """The victims under fair sharing (fairPreemptions). Empty if evicting all allowed ones would not make room."""
    own = preemptor.queue
    queues = (queue for queue in own.root.queues() if queue is own or queue.borrows(preemptor.short))
    candidates = [victim for queue in queues for victim in preemptor.candidates_in(queue)]
    if not candidates:
        return []
    search = _Search(preemptor)
    with own.charged(preemptor.usage):  # shares are compared as they would be after the admission
        fits = search.first_pass(sorted(candidates, key=preemptor.order), strategies[0])
        if not fits and len(strategies) > 1:
            fits = search.second_pass()
    if fits:
        return preemptor.fewest_of(search.released, may_borrow=True)
    restore(search.released)
    return []


class _Search:
    """Takes candidates from the highest share downwards. Each pass returns whether the preemptor fits."""

    def __init__(self, preemptor: Preemptor) -> None:
        self._preemptor = preemptor
        self._above = list(preemptor.queue.path())
        self._left: dict[QuotaNode, deque[Victim]] = {}
        self._refused: list[Victim] = []
        self.released: list[Victim] = []

    def first_pass(self, candidates: Iterable[Victim], strategy: str) -> bool:
        own = self._preemptor.queue
        is_within_nominal = not own.borrows(self._preemptor.short)
        self._begin(candidates)
        while (queue := self._highest(own.root)) is not None:
            victim = self._left[queue].popleft()
            if queue is own or is_within_nominal or self._allows(strategy, victim):
                if self._release(victim):
                    return True
            else:
                self._refused.append(victim)
        return False

    def second_pass(self) -> bool:
        """Retry the candidates that the first pass refused, with LessThanInitialShare. Takes at most one per queue."""
        self._begin(self._refused)
        while (queue := self._highest(self._preemptor.queue.root)) is not None:
            victim = self._left.pop(queue)[0]
            if self._allows(INITIAL_SHARE, victim) and self._release(victim):
                return True
        return False

    def _begin(self, candidates: Iterable[Victim]) -> None:
        self._left = {}
        for victim in candidates:
            self._left.setdefault(victim.queue, deque()).append(victim)

    def _highest(self, node: QuotaNode) -> QuotaNode | None:
        """The next queue to take a victim from.

        At each level, descend to the highest-share child that has a candidate.
        """
        if isinstance(node, Queue):
            return node if self._left.get(node) else None
        children = (child for child in node.children if child in node.borrowers or child in self._above)
        open_children = {child: queue for child in children if (queue := self._highest(child)) is not None}
        if not open_children:
            return None
        shares = {child: share_of(child) for child in open_children}
        highest = max(shares.values())
        tied = [child for child, share in shares.items() if share == highest]
        if cohorts := [child for child in tied if not isinstance(child, Queue)]:
            return open_children[cohorts[-1]]
        return min(tied, key=lambda queue: self._preemptor.order(self._left[queue][0]))

    def _allows(self, strategy: str, victim: Victim) -> bool:
        """Whether the strategy allows the eviction.

        It compares the shares of two children of the lowest common Cohort: the preemptor's side and the victim's.
        """
        theirs = next(node for node in victim.queue.path() if node.parent in self._above)
        ours = next(node for node in self._above if node.parent is theirs.parent)
        new_share = share_of(ours)
        if strategy != FINAL_SHARE:
            return new_share < share_of(theirs)
        with victim.queue.charged(victim.workload.usage, -1):
            return new_share <= share_of(theirs)

    def _release(self, victim: Victim) -> bool:
        victim.release()
        self.released.append(victim)
        with self._preemptor.queue.charged(self._preemptor.usage, -1):
            return self._preemptor.fits(may_borrow=True)
