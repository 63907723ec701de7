"""The one list of prices, which are the losses that a verdict must name beside a gain, a winner or a passed check.

A mean time over all jobs cannot show that a queue loses, that jobs are no longer served, that work is lost, that
large jobs starve, or that all jobs run more slowly.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from attrs import frozen

from gangsched.documents.columns import counted
from gangsched.experiments.judging.effects import NEGLIGIBLE_PART
from gangsched.experiments.judging.figures import Value
from gangsched.experiments.judging.headline import DELAY
from gangsched.experiments.judging.losers import RowChanges, from_to
from gangsched.experiments.judging.metrics import LOST_WORK, WEIGHTED_DELAY, has_rows
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.judging.pairing import Pair
from gangsched.experiments.judging.sizes import SIZE_UNITS, SizeClass
from gangsched.experiments.text.lost_work import hours_text, more_lost
from gangsched.experiments.text.run_result import Result, result_of
from gangsched.experiments.text.wording import joined
from gangsched.replay.results.tables import Row

COMPLETION = "completion_mean"
_LEAST_PART, _LEAST_SECONDS = 0.1, 60
"""A time is a price only if it grows by more than both, so that a "but" keeps its meaning."""


class Price(NamedTuple):
    """One loss, as a ``clause`` of the verdict. The table's line for ``metric`` and the row ``value`` backs it.

    ``is_time`` marks the mean completion, the delay weighted by GPUs and a size class's mean, which compete by ratio.
    """

    clause: str
    metric: str
    value: Value | None = None
    is_time: bool = False


@frozen(slots=False)
class Prices:
    """Lists the prices of each later run of a comparison. ``index`` is that of a run.

    A sweep's table has no line for each price, so its sentences are made ``with_figures``.
    """

    _outcome: Outcome
    _with_figures: bool = False

    @cached_property
    def rows(self) -> RowChanges:
        return RowChanges(self._outcome)

    def of(self, index: int) -> list[Price]:
        """Return every price of a run that no goal limits. The times come last, and the largest ratio first.

        Bad news has no price, unless it makes the baseline the winner. Then the prices are the baseline's.
        """
        outcome = self._outcome
        if index == 0:
            return []
        if not outcome.goals and (result := result_of(outcome, index)).is_bad_news:
            baseline_wins = result is Result.RAISES and outcome.best(outcome.headline.mean) == 0
            return self._times(index, of_baseline=True) if baseline_wins else []
        return [*self._unserved(index), *self._lost_work(index), *self._losing_row(index), *self._times(index)]

    def text(self, index: int) -> str:
        """Return what follows "but" in the verdict, or '' if the run has no price. It names only the largest time."""
        prices = self.of(index)
        named = [each for each in prices if not each.is_time] + [each for each in prices if each.is_time][:1]
        clauses = [self.measured(index, each) if self._with_figures else each.clause for each in named]
        return joined(clauses) if clauses else ""

    def sentence(self, index: int) -> str:
        """Return a sentence with the figures of the times that are prices, or '' if there are none."""
        clauses = [self.measured(index, price) for price in self.of(index) if price.is_time]
        return f"Under {self._outcome.labels[index]}, {joined(clauses)}." if clauses else ""

    def measured(self, index: int, price: Price) -> str:
        """Return the price's clause, with the figures of both runs if it is about a mean time."""
        before, after = self._outcome.pair(index, price.value).values(price.metric)
        is_mean = price.is_time or price.metric == self._outcome.headline.mean
        return (
            f"{price.clause} {from_to(before, after)}"
            if is_mean and before is not None and after is not None
            else price.clause
        )

    def _unserved(self, index: int) -> Iterator[Price]:
        pair = self._outcome.pair(index)
        if (count := pair.newly_unserved) and not any(goal.needs_served_jobs for goal in self._outcome.goals):
            clause = f"{counted(count, 'job')} {'is' if count == 1 else 'are'} no longer served"
            failed_before, failed_after = (each or 0 for each in pair.values("failed"))
            of_stopped = "failed" if failed_after > failed_before else "unfinished"
            yield Price(clause, "never_placed" if pair.newly_unplaced else of_stopped)

    def _lost_work(self, index: int) -> Iterator[Price]:
        outcome, hours = self._outcome, more_lost(self._outcome, index)
        is_limited = any(goal.metric in (LOST_WORK, "gpu_lost") for goal in outcome.goals)
        if hours > NEGLIGIBLE_PART * (outcome.runs[0].metric(LOST_WORK) or 0) and not is_limited:
            yield Price(f"jobs lose {hours_text(hours)} more GPU hours of work", LOST_WORK)

    def _losing_row(self, index: int) -> Iterator[Price]:
        if not self._goal_limits_each_row and (loss := self.rows.worst_loss(index)):
            yield Price(*loss)

    @property
    def _goal_limits_each_row(self) -> bool:
        """Whether a goal limits the time that each row loses. A wait or the time queued is only a part of a delay."""
        outcome = self._outcome
        parts = ("queued_", "wait_") if outcome.headline is DELAY else ()
        metrics = (goal.metric for goal in outcome.goals if goal.needs_served_jobs)
        return outcome.by is not None and any(has_rows(each) and not each.startswith(parts) for each in metrics)

    def _times(self, index: int, *, of_baseline: bool = False) -> list[Price]:
        """Return the times that grow, by their ratio. With ``of_baseline``, return those that fall instead."""
        outcome, prices = self._outcome, []
        change = f"{'clearly ' * bool(outcome.seed_count)}{'falls' if of_baseline else 'grows'}"

        def pair_of(value: Value | None) -> Pair:
            return outcome.pair(index, value).reversed() if of_baseline else outcome.pair(index, value)

        for subject, metric, value in self._candidates():
            times = _growth(pair_of(value), metric, pair_of(None).values(outcome.headline.mean))
            if times is None or self._is_limited(metric, value):
                continue
            if outcome.seed_count and outcome.clear_change(index, metric, value) != ("worse", "better")[of_baseline]:
                continue
            before, after = times
            price = Price(f"{subject} {change}", metric, value, is_time=True)
            prices.append(((after / before if before else math.inf, after), price))
        return [price for _, price in sorted(prices, key=lambda each: each[0], reverse=True)]

    def _candidates(self) -> Iterator[tuple[str, str, SizeClass | None]]:
        """Yield the words, the metric and the row of each time that may be a price."""
        outcome, headline = self._outcome, self._outcome.headline
        yield "the mean completion", COMPLETION, None
        yield f"the {headline.noun} weighted by GPUs", WEIGHTED_DELAY, None
        for size in outcome.runs[0].sizes:
            yield f"the mean {headline.noun} of {outcome.row_name(size)}", headline.mean, size

    def _is_limited(self, metric: str, size: SizeClass | None) -> bool:
        """Return whether a goal limits this time, so that the user has already said how far it may grow."""
        outcome = self._outcome
        limited = {goal.metric for goal in outcome.goals if goal.is_upper_bound}
        if metric == COMPLETION:
            return not limited.isdisjoint((COMPLETION, "completion_p99"))
        if outcome.headline.metric("max") in limited or (outcome.by in SIZE_UNITS and self._goal_limits_each_row):
            return True
        if size is None:
            return metric in limited
        return outcome.headline is not DELAY and size.wait_mean in limited


def _growth(pair: Pair, metric: str, headline: Sequence[float | None]) -> tuple[float, float] | None:
    """Return a time's seconds in both runs if it grows enough to be a price, and otherwise None.

    ``headline`` has the verdict's mean in both runs. If that grows too, it hides only what grows beyond it.
    """
    (before, after), (old_mean, new_mean) = pair.values(metric), headline
    if before is None or after is None or old_mean is None or new_mean is None:
        return None
    expected, least_after = before, after
    if metric == COMPLETION:
        expected += max(0, new_mean - old_mean)
        least_after = _completion_of_as_many(pair, after)
    elif new_mean > old_mean:
        expected = max(before + new_mean - old_mean, before * new_mean / old_mean if old_mean else after)
    return (before, after) if least_after - expected > max(_LEAST_PART * expected, _LEAST_SECONDS) else None


def _completion_of_as_many(pair: Pair, mean: float) -> float:
    """Return the later run's mean completion, without its longest jobs if it finishes more than the first run.

    The mean leaves out unfinished jobs. So a run that finishes a long job before ``--until`` would seem to be slower.
    """
    before, after = _finished(pair.before.metrics), _finished(pair.after.metrics)
    if not 0 < before < after:
        return mean
    return float((mean * after - (after - before) * (pair.after.metrics.get("completion_p99") or mean)) / before)


def _finished(metrics: Row) -> int:
    return int(metrics.get("jobs", 0) - metrics["never_placed"] - metrics.get("unfinished", 0))
