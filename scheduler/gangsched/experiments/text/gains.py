"""The gains that a verdict must name if a run does not cut the mean time, since a change is often made for them.

Preemption raises the mean to help one queue, and faster nodes shorten jobs that never waited.
"""

from __future__ import annotations

from gangsched.experiments.judging.figures import Value
from gangsched.experiments.judging.losers import from_to
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.prices import COMPLETION, Price, Prices, finishes_fewer, growth
from gangsched.experiments.text.run_result import result_of

_LEAST_FACTOR = 2
"""A row's mean must fall by this factor. Some queue gains a little under almost any change."""


def gains_of(prices: Prices, index: int) -> list[Price]:
    """Return the gains that the verdict names for a run. They are prices that the baseline pays.

    Only a verdict without goals names gains, and only for a run that raises the mean or is neutral. A row whose mean
    at least halves comes first, and the mean completion may follow it. If no row halves, a neutral run can gain only in
    the mean completion, and a run that raises the mean gets the first of its ``Prices.times``.

    Each gain must pass the test of ``growth``, with the two runs swapped. With resamples, it must also be clear.
    """
    outcome = prices.outcome
    if outcome.goals:
        return []
    result = result_of(outcome, index)
    if result.is_neutral:
        return [*_halved_row(outcome, index), *_faster_completion(outcome, index)]
    if not result.raises:
        return []
    times = prices.times(index)
    if row := _halved_row(outcome, index):  # a size class would mostly name that row's jobs again
        return [*row, *(each for each in times if each.metric == COMPLETION)]
    return times[:1]


def unclear_gain_sentence(outcome: Outcome, index: int) -> str:
    """Return a sentence on a row whose mean halves in the trace, if the verdict omits it because it is not clear."""
    if outcome.goals or not outcome.seed_count or _halved_row(outcome, index):
        return ""
    result = result_of(outcome, index)
    in_this_trace = _halved_row(outcome.without_resamples(), index) if result.raises or result.is_neutral else []
    if not in_this_trace:
        return ""
    (gain,) = in_this_trace
    before, after = outcome.pair(index, gain.value).values(gain.metric)
    return (
        f"Under {outcome.labels[index]}, {gain.clause} {from_to(before or 0, after or 0)}, but other days may differ."
    )


def _halved_row(outcome: Outcome, index: int) -> list[Price]:
    """Return the gain of the row whose jobs save most time in all, of those whose mean at least halves.

    The largest factor would favour a row of a few jobs, which can halve by chance.
    """
    headline = outcome.headline
    saved: dict[Value, float] = {}
    for value in outcome.named_values:
        factor = _fall(outcome, index, headline.mean, value)
        if factor >= _LEAST_FACTOR and outcome.has_comparable_times(index, value):
            pair = outcome.pair(index, value)
            before, after = pair.values(headline.mean)
            saved[value] = ((before or 0) - (after or 0)) * pair.after.metrics.get("jobs", 1)
    if not saved:
        return []
    best = max(saved, key=saved.__getitem__)
    subject = f"the mean {headline.noun} of {outcome.quoted_row_name(best)}"
    return [Price(_falls(subject, outcome), headline.mean, best)]


def _faster_completion(outcome: Outcome, index: int) -> list[Price]:
    """Return the gain in the mean completion. That mean also falls if a run is too slow to finish a long job."""
    if not _fall(outcome, index, COMPLETION, None) or finishes_fewer(outcome.pair(index)):
        return []
    return [Price(_falls("the mean completion", outcome), COMPLETION)]


def _fall(outcome: Outcome, index: int, metric: str, value: Value | None) -> float:
    """Return the factor by which a time falls, or 0 if it falls too little, or with resamples not clearly."""
    size = growth(outcome.pair(index, value).reversed(), metric, allowed=0)
    if size is None or (outcome.seed_count and outcome.clear_change(index, metric, value) != "better"):
        return 0
    factor, _ = size
    return factor


def _falls(subject: str, outcome: Outcome) -> str:
    return f"{subject} {'clearly ' * bool(outcome.seed_count)}falls"
