"""Finds the rows of a comparison, such as queues, whose time queued grows.

A mean over all jobs can hide one team's loss.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from attrs import frozen

from gangsched.documents.columns import listed
from gangsched.experiments.judging.effects import NEGLIGIBLE_SECONDS
from gangsched.experiments.judging.figures import Value, value_text
from gangsched.experiments.judging.metrics import HEADLINE, shown
from gangsched.experiments.judging.outcome import Outcome

_STATISTICS = {"queued_mean": "mean", "queued_p90": "p90", "queued_max": "max"}
"""Each of these has a say, because a p90 does not move if only a few of a row's jobs suffer."""
_MOST_TESTED = 200
"""How many of the rows that lose most are tested for a clear loss."""


class Loser(NamedTuple):
    """A set of jobs, such as a queue's, that is queued longer in a later run than in the first.

    ``times`` maps each statistic that grows (mean, p90, maximum) to its seconds in those two runs.
    """

    value: Value
    times: Mapping[str, tuple[float, float]]

    def rise(self, metric: str) -> float:
        before, after = self.times[metric]
        return after - before

    @property
    def only_at_tail(self) -> bool:
        """Whether its p90 or maximum grows while its mean does not. The mean may even fall."""
        return HEADLINE not in self.times

    def listed_name(self) -> str:
        """Name it in a list of losers. A table that shows its mean would otherwise seem to contradict the list."""
        name = value_text(self.value)
        return f"{name} (only at the tail)" if self.only_at_tail else name


@frozen(slots=False)
class RowChanges:
    """Says which sets of jobs, such as queues, are queued longer than in the first run. ``index`` is that of a run."""

    _outcome: Outcome

    @cached_property
    def _losers(self) -> dict[int, list[Loser]]:
        """The losers of each later run. The one with the largest rise in any statistic comes first."""
        losers = {}
        for index in self._outcome.changed_runs:
            own = filter(None, (self._loser(index, value) for value in self._outcome.named_values))
            losers[index] = sorted(own, key=lambda each: -max(map(each.rise, each.times)))
        return losers

    def _loser(self, index: int, value: Value) -> Loser | None:
        pair, times = self._outcome.pair(index, value), {}
        if pair.newly_unserved:  # then the times of the two runs are not comparable
            return None
        for metric in _STATISTICS:
            before, after = pair.values(metric)
            if before is not None and after is not None and after - before > NEGLIGIBLE_SECONDS:
                times[metric] = before, after
        return Loser(value, times) if times else None

    def sure_losers(self, index: int) -> Sequence[Loser]:
        """Return the losers whose loss is statistically clear. Without resamples to test that, return them all."""
        losers = self._losers.get(index, [])
        if not self._outcome.seed_count:
            return losers
        return [each for each in losers[:_MOST_TESTED] if self._clear_metrics(index, each)]

    def loser_sentence(self, index: int) -> str:
        """Name the set of jobs that loses most, and then the other sure losers. Return '' if none loses."""
        if not self._losers[index]:
            return ""
        outcome, worst = self._outcome, self._losers[index][0]
        clear = self._clear_metrics(index, worst)
        how = "only at the tail" if worst.only_at_tail else "most"
        text = f"Under {outcome.labels[index]}, {outcome.row_name(worst.value)} loses {how}"
        if not worst.only_at_tail and any(outcome.pair(index, value).newly_unserved for value in outcome.named_values):
            text += " among those whose jobs are still served"  # the others may lose far more
        # The table has one statistic of each row, which needs no repeating.
        if unseen := [name for name in clear or worst.times if name != outcome.row_metric]:
            metric = max(unseen, key=worst.rise)
            before, after = (shown(time, "seconds") for time in worst.times[metric])
            whose = " of the jobs that run" if outcome.pair(index, worst.value).stuck_in_both else ""
            text += f" ({_STATISTICS[metric]}{whose}: {before} to {after})"
        if outcome.seed_count:
            text += ", and clearly so" if clear else ", but not clearly"
        if others := [each.listed_name() for each in self.sure_losers(index) if each is not worst]:
            text += f". Time queued also {'clearly ' * bool(outcome.seed_count)}grows for {listed(others)}"
        return f"{text}."

    def _clear_metrics(self, index: int, loser: Loser) -> list[str]:
        if self._outcome.pair(index, loser.value).stuck_in_both:
            return []  # an effect counts those jobs too, so it says nothing about these times
        return [metric for metric in loser.times if self._outcome.clear_change(index, metric, loser.value) == "worse"]
