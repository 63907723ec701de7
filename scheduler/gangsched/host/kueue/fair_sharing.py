"""Kueue's fair sharing: the victims that the shares of queues and cohorts allow."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, pairwise

from gangsched.documents.kueue_configuration import FINAL_SHARE, INITIAL_SHARE
from gangsched.host.kueue.preemption import Preemptor, Victim, restore
from gangsched.host.kueue.quota import Queue, QuotaNode
from gangsched.host.kueue.workload import Workload


def fair_victims(preemptor: Preemptor, strategies: Sequence[str], *, oracle: bool) -> list[Victim]:
    """The victims under fair sharing (fairPreemptions). Empty if evicting all allowed ones would not make room.

    With ``oracle``, the search runs even if it is sure to find none.
    """
    search = _Search(preemptor)
    with preemptor.queue.charged(preemptor.usage):  # shares are compared as they would be after the admission
        if not oracle and search.is_hopeless():
            return []
        fits = search.first_pass(strategies[0])
        if not fits and len(strategies) > 1:
            fits = search.second_pass()
    if fits:
        return preemptor.fewest_of(search.released, may_borrow=True)
    restore(search.released)
    return []


def spared_by_shares(preemptor: Preemptor, strategies: Sequence[str]) -> list[Workload]:
    """The candidates that ``fair_victims`` spares because no strategy allows their eviction."""
    search = _Search(preemptor)
    with preemptor.queue.charged(preemptor.usage):
        fits = search.first_pass(strategies[0])
        refused = search.refused()
        if not fits and len(strategies) > 1:
            search.second_pass()
    restore(search.released)
    return [victim.workload for victim in refused if victim not in search.released]


class _Search:
    """Takes candidates from the highest share downwards. Each pass returns whether the preemptor fits."""

    def __init__(self, preemptor: Preemptor) -> None:
        self._preemptor = preemptor
        self._above = list(preemptor.queue.path())
        self._left: dict[Queue, deque[Victim]] = {}
        self._refused: dict[Queue, deque[Victim]] = {}
        self.released: list[Victim] = []

    def refused(self) -> list[Victim]:
        return [victim for victims in self._refused.values() for victim in victims]

    def is_hopeless(self) -> bool:
        """True only if no strategy allows a first victim. Behind a backlog, most searches end that way."""
        own = self._preemptor.queue
        if not own.borrows(self._preemptor.short) or self._preemptor.candidates_in(own):
            return False
        for ours, cohort in pairwise(self._above):
            new_share = ours.share()
            # An eviction never raises a share, so both strategies refuse every victim below a lower one.
            rivals = [theirs for theirs in cohort.borrowers if theirs is not ours and theirs.share() >= new_share]
            if any(theirs.share() > new_share for theirs in rivals):
                return False
            if any(self._has_victim_at_equal_share(queue) for theirs in rivals for queue in theirs.queues()):
                return False
        return True

    def _has_victim_at_equal_share(self, queue: Queue) -> bool:
        """At an equal share, only a victim whose eviction leaves that share as it is can be allowed."""
        by_usage = {tuple(victim.workload.usage.items()): victim for victim in self._preemptor.candidates_in(queue)}
        return any(self._allows(FINAL_SHARE, victim) for victim in by_usage.values())

    def first_pass(self, strategy: str) -> bool:
        own = self._preemptor.queue
        is_within_nominal = not own.borrows(self._preemptor.short)
        while (victim := self._first_allowed(strategy, is_within_nominal=is_within_nominal)) is not None:
            if self._release(victim):
                return True
        return False

    def _first_allowed(self, strategy: str, *, is_within_nominal: bool) -> Victim | None:
        """The next victim of the first pass. The search stays with a queue until it finds one there or none is left."""
        own = self._preemptor.queue
        for queue in self._by_share(own.root, self._candidates):
            candidates = self._candidates(queue)
            while candidates:
                victim = candidates.popleft()
                if queue is own or is_within_nominal or self._allows(strategy, victim):
                    return victim
                self._refused.setdefault(queue, deque()).append(victim)
        return None

    def second_pass(self) -> bool:
        """Retry the candidates that the first pass refused, with LessThanInitialShare. Takes at most one per queue."""
        while (victim := self._first_allowed_on_retry()) is not None:
            if self._release(victim):
                return True
        return False

    def _first_allowed_on_retry(self) -> Victim | None:
        for queue in self._by_share(self._preemptor.queue.root, lambda queue: self._refused.get(queue, ())):
            victim = self._refused.pop(queue)[0]
            if self._allows(INITIAL_SHARE, victim):
                return victim
        return None

    def _candidates(self, queue: Queue) -> deque[Victim]:
        """The queue's candidates that the first pass has not tried, in order. They are listed on first use."""
        if queue not in self._left:
            preemptor = self._preemptor
            takes_part = queue is preemptor.queue or queue.borrows(preemptor.short)
            self._left[queue] = deque(sorted(preemptor.candidates_in(queue), key=preemptor.order) if takes_part else ())
        return self._left[queue]

    def _by_share(self, node: QuotaNode, candidates: Callable[[Queue], Sequence[Victim]]) -> Iterator[Queue]:
        """The queues with candidates, by the highest share at each level. The order holds until a victim is released.

        At equal shares, Cohorts come first, from the last one. Queues follow in the order of their first candidates.
        """
        if isinstance(node, Queue):
            if candidates(node):
                yield node
            return
        children = [child for child in node.children if child in node.borrowers or child in self._above]
        for _, equals in groupby(sorted(children, key=QuotaNode.share, reverse=True), QuotaNode.share):
            tied = list(equals)
            for cohort in reversed([child for child in tied if not isinstance(child, Queue)]):
                yield from self._by_share(cohort, candidates)
            queues = [child for child in tied if isinstance(child, Queue) and candidates(child)]
            yield from sorted(queues, key=lambda queue: self._preemptor.order(candidates(queue)[0]))

    def _allows(self, strategy: str, victim: Victim) -> bool:
        """Whether the strategy allows the eviction.

        It compares the shares of two children of the lowest common Cohort: the preemptor's side and the victim's.
        """
        theirs = next(node for node in victim.queue.path() if node.parent in self._above)
        ours = next(node for node in self._above if node.parent is theirs.parent)
        new_share = ours.share()
        if strategy != FINAL_SHARE:
            return new_share < theirs.share()
        with victim.queue.charged(victim.workload.usage, -1):
            return new_share <= theirs.share()

    def _release(self, victim: Victim) -> bool:
        victim.release()
        self.released.append(victim)
        with self._preemptor.queue.charged(self._preemptor.usage, -1):
            return self._preemptor.fits(may_borrow=True)
