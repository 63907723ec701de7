"""Finds the prices of a sweep's winner, and gives the sweep's table a column for each price that a sentence names."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from gangsched.experiments.judging.cheapest import Candidate, Choice
from gangsched.experiments.judging.coverage import Coverage
from gangsched.experiments.judging.figures import Value
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.main_table import title_of_price
from gangsched.experiments.text.prices import COMPLETION, Price, Prices
from gangsched.experiments.text.run_result import result_of

Columns = dict[tuple[str, Value | None], str]
"""The title of the column for each metric and set of jobs. None stands for all jobs."""


class Priced(NamedTuple):
    """The ``prices`` that a winner has ``against`` another setting, and the titles of the columns that back them.

    ``coverage`` says which jobs the prices' times cover.
    """

    against: Candidate
    prices: Sequence[Price]
    columns: Columns
    coverage: Coverage


def prices_of_winner(winner: Candidate, choice: Choice) -> Priced | None:
    """Return a winner's prices against the first setting, or None if it has none.

    If the first setting itself wins, it is compared with the others that meet the goals, or else with all, from the
    cheapest on. A dearer setting is expected to delay jobs less, so against such a one only slower runs are a price.
    """
    first = choice.first_like(winner)
    others = [first]
    if winner is first:
        rivals = next(each for each in choice.rivals if each[0].candidate.demand == winner.demand)
        rivals = [each for each in rivals if each.candidate is not winner]
        others = [each.candidate for each in [each for each in rivals if each.is_met] or rivals]
    for other in others:
        if (outcome := choice.compared(other, winner)) is None:
            continue
        if winner is first and result_of(outcome, 1).is_bad_news:
            prices = [each for each in Prices(outcome).times(1) if each.metric == COMPLETION]
        else:
            prices = Prices(outcome).named(1)
        if prices:
            return Priced(other, prices, columns_of(prices, outcome), outcome.coverage)
    return None


def columns_of(prices: Sequence[Price], outcome: Outcome) -> Columns:
    return {(metric, value): title_of_price(metric, value, outcome, upper=True) for _, metric, value in prices}
