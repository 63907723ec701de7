"""Chooses the facts that a verdict adds to a run's result, and puts the most deciding ones first.

A reader takes in only the first sentence in one go, so that has few clauses. A later sentence has the rest.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.gains import gains_of
from gangsched.experiments.text.prices import Price, Prices
from gangsched.experiments.text.run_result import result_of
from gangsched.experiments.text.unserved import cutoff_clause
from gangsched.experiments.text.wording import joined
from gangsched.replay.results.cost import money

MOST_CLAUSES = 2
_COST = "cost_per_day"
_NOTABLE_COST = 1.1
"""A verdict names the cost if that of one run exceeds this multiple of the other's."""


class Clause(NamedTuple):
    """One fact about a run against the baseline, which is either a loss or a gain."""

    text: str
    is_loss: bool
    is_cost: bool = False


def clauses_beside_mean(prices: Prices, index: int, *, names_cost: bool) -> list[Clause]:
    """Return what the verdict says of a run besides its mean time, the most deciding fact first.

    Jobs that a run no longer starts lead, because they lighten its load, and so may be the reason for a lower mean.
    Then come the cost, the first gain, the other losses and the other gains. A fall in the number of waits that are cut
    off comes last. The cost counts if it rises, or if it falls beside a mean that does not.

    Bad news needs no further loss. It gets only the changed numbers of such waits and, if the run raises the mean,
    the cost and the gains.
    """
    outcome, result = prices.outcome, result_of(prices.outcome, index)
    counts = _changed_counts(outcome, index)
    cost = _changed_cost(outcome, index) if names_cost else []
    gains = gains_of(prices, index)
    if result.is_bad_news:
        return [*counts, *(cost if result.raises else ()), *(Clause(each.clause, is_loss=False) for each in gains)]

    more, fewer = ([each for each in counts if each.is_loss == is_loss] for is_loss in (True, False))
    unserved, others = _named_losses(prices, index)
    cost = [each for each in cost if each.is_loss or result.is_neutral]
    # "Its mean falls, but some of its jobs wait longer" would leave open whether the row gains.
    losing_rows = {each.value for each in prices.named(index) if each.value is not None}
    better = [Clause(each.clause, is_loss=False) for each in gains if each.value not in losing_rows]
    return list(dict.fromkeys([*more, *unserved, *cost, *better[:1], *others, *better[1:], *fewer]))


def clauses_beside_pass(prices: Prices, index: int) -> list[Clause]:
    """Return the losses of a run that meets its goals, as far as no goal limits them. The most deciding comes first."""
    outcome = prices.outcome
    unserved, others = _named_losses(prices, index)
    is_cost_limited = any(goal.metric == _COST for goal in outcome.goals)
    cost = [] if is_cost_limited else [each for each in _changed_cost(outcome, index) if each.is_loss]
    return [*unserved, *cost, *others]


def _named_losses(prices: Prices, index: int) -> tuple[list[Clause], list[Clause]]:
    """Return the prices that the verdict names: those that count unserved jobs, and the others."""
    unserved = list(prices.unserved(index))
    others = [each for each in prices.named(index) if each not in unserved]
    return _losses(unserved), _losses(others)


def _losses(prices: Sequence[Price]) -> list[Clause]:
    return [Clause(each.clause, is_loss=True) for each in prices]


def _changed_counts(outcome: Outcome, index: int) -> list[Clause]:
    """Return how many more or fewer waits are cut off. A job that a quota refuses for ever is among those."""
    pair = outcome.pair(index)
    if pair.has_other_jobs:
        return []
    changes = {cutoff: pair.more_cut_off(cutoff) for cutoff in outcome.coverage.cutoffs}
    return [Clause(cutoff_clause(pair, cutoff), is_loss=more > 0) for cutoff, more in changes.items() if more]


def _changed_cost(outcome: Outcome, index: int) -> list[Clause]:
    """Return a clause if the costs differ notably. The lower one must not leave out nodes, or it would be too low."""
    pair = outcome.pair(index)
    before, after = pair.values(_COST)
    if before is None or after is None:
        return []
    amounts = f"from {money(before)} to {money(after)}"
    if after > _NOTABLE_COST * before and not pair.reversed().understates(_COST):
        return [Clause(f"the cost per day grows {amounts}", is_loss=True, is_cost=True)]
    if before > _NOTABLE_COST * after and not pair.understates(_COST):
        return [Clause(f"the cost per day falls {amounts}", is_loss=False, is_cost=True)]
    return []


def texts_of(clauses: Sequence[Clause], *, is_loss: bool) -> str:
    """Return the losses or the gains among the clauses as an English list, or '' if there are none."""
    texts = [each.text for each in clauses if each.is_loss == is_loss]
    return joined(texts) if texts else ""


def further_sentence(runs: str, clauses: Sequence[Clause]) -> str:
    """Return a sentence with the clauses for which the first sentence on these ``runs`` has no room, or ''."""
    parts = filter(None, (texts_of(clauses, is_loss=True), texts_of(clauses, is_loss=False)))
    return f"Under {runs}, {', but '.join(parts)}." if clauses else ""
