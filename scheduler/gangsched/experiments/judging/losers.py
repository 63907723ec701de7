"""Finds the rows of a comparison, such as queues, whose time queued grows and falls most.

A mean over all jobs can hide one team's loss.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from attrs import frozen

from gangsched.documents.columns import listed
from gangsched.experiments.judging.effects import NEGLIGIBLE_SECONDS
from gangsched.experiments.judging.figures import Value, value_text
from gangsched.experiments.judging.metrics import HEADLINE, LOST_WORK, shown
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.lost_work import more_lost
from gangsched.experiments.text.wording import as_sentence, joined

_STATISTICS = {"queued_mean": "mean", "queued_p90": "p90", "queued_max": "maximum"}
"""Each of these has a say, because a p90 does not move if only a few of a row's jobs suffer."""
_MOST_TESTED = 200
"""How many of the rows that lose most are tested for a clear loss."""


class RowChange(NamedTuple):
    """How the time queued of one set of jobs, such as one queue's jobs, differs between two runs of a comparison.

    ``value`` names the set of jobs. ``run`` is the index of the run that is compared with the first run. ``times`` maps
    each statistic (mean, p90, maximum) to its seconds in the first run and in the later run.
    """

    run: int
    value: Value
    times: Mapping[str, tuple[float, float]]

    @property
    def loss(self) -> float:
        """The largest rise in mean, p90 or maximum time queued from the first run to the later run, in seconds."""
        return max(after - before for before, after in self.times.values())

    @property
    def gain(self) -> float:
        """The decrease in the mean time queued from the first run to the later run, in seconds."""
        before, after = self.times.get(HEADLINE, (0, 0))
        return before - after

    def moved(self, direction: str) -> list[str]:
        """Return the names of the queue-time statistics, such as the mean, that differ noticeably between the two runs.

        ``direction`` is ``"more"`` to select those that are higher in the later run, or ``"less"`` for those that are
        lower.
        """
        sign = 1 if direction == "more" else -1
        return [name for name, (before, after) in self.times.items() if sign * (after - before) > NEGLIGIBLE_SECONDS]


@frozen(slots=False)
class RowChanges:
    """Writes sentences about which set of jobs, such as a queue, is queued longer or shorter than in the first run.

    Each method that writes a sentence returns '' if there is no such set of jobs.
    """

    _outcome: Outcome

    @cached_property
    def _changes(self) -> list[RowChange]:
        """The change in time queued from the first run to each later run, for each set of jobs, such as each queue.

        A set is skipped if one of its jobs runs normally in the first run, but fails, gets stuck or never starts in the
        later run. The times of the two runs are then not comparable.
        """
        changes = []
        for index in self._outcome.changed_runs:
            for value in self._outcome.named_values:
                pair = self._outcome.pair(index, value)
                values = {metric: pair.values(metric) for metric in _STATISTICS}
                times = {name: (old, new) for name, (old, new) in values.items() if old is not None and new is not None}
                if times and not pair.newly_unserved:
                    changes.append(RowChange(index, value, times))
        return changes

    @cached_property
    def losers(self) -> Sequence[RowChange]:
        """The sets of jobs, such as queues, whose mean, p90 or maximum time queued is higher than in the first run.

        The set with the largest increase comes first.
        """
        return sorted((each for each in self._changes if each.moved("more")), key=lambda each: -each.loss)

    @cached_property
    def sure_losers(self) -> Sequence[RowChange]:
        """The sets of jobs, such as queues, that wait longer than in the first run by a statistically clear margin.

        The test needs replays of random variations of the trace, which ``--seeds`` adds. Without them, every set that
        waits longer is returned.
        """
        if not self._outcome.seed_count:
            return self.losers
        return [each for each in self.losers[:_MOST_TESTED] if any(self._clear_metrics(each, "more"))]

    def loser_sentence(self) -> str:
        if not self.losers:
            return ""
        worst = self.losers[0]
        facts = self._facts(worst, "loses", "more")
        if HEADLINE in worst.moved("less"):
            before, after = (shown(time, "seconds") for time in worst.times[HEADLINE])
            facts += f", although its mean falls from {before} to {after}"
        return as_sentence(facts + self._on_other_days(worst, "more"))

    def gainer_sentence(self) -> str:
        """Return a sentence that names the set of jobs, such as a queue, whose mean time queued falls most, or ''.

        A set that is worse off in another statistic or in lost GPU time is skipped, so that the same set is never named
        as both a winner and a loser.
        """
        gainers = sorted(
            (each for each in self._changes if HEADLINE in each.moved("less")), key=lambda each: -each.gain
        )
        named_as_loser = {each.value for each in self.losers[:1]}
        best = next((each for each in gainers if each.value not in named_as_loser and not self._is_hurt(each)), None)
        if best is None:
            return ""
        among = "" if best is gainers[0] else "among those that lose nothing, "
        best = best._replace(times={HEADLINE: best.times[HEADLINE]})  # one figure is enough for good news
        return as_sentence(among + self._facts(best, "gains", "less") + self._on_other_days(best, "less"))

    def other_losers_sentence(self) -> str:
        """Return a sentence such as "Time queued also grows for queue ads.", or '' if there is no queue to name.

        A comparison has already named the queue whose waiting grows most, and the run in which that happens. This
        sentence names the other queues that wait longer in that run. With ``--seeds``, it names only those whose
        increase is statistically clear. The same applies if the jobs are grouped by another column, such as the user.
        """
        others = [each for each in self.sure_losers if each is not self.losers[0] and each.run == self.losers[0].run]
        has_seeds = self._outcome.seed_count > 0
        if not others:
            return ""
        names = listed(value_text(each.value) for each in others)
        return f"Time queued also {'clearly ' * has_seeds}grows for {self._outcome.column} {names}."

    def _is_hurt(self, change: RowChange) -> bool:
        """Return whether a set of jobs, such as a queue, is queued longer or loses more GPU time than in the first run.

        Results saved by older versions record lost GPU time only for the whole run. An increase in that total then
        counts against every set of jobs.
        """
        is_recorded = None not in self._outcome.pair(change.run, change.value).values(LOST_WORK)
        lost = more_lost(self._outcome, change.run, change.value if is_recorded else None)
        return bool(change.moved("more")) or lost > 0

    def _facts(self, change: RowChange, verb: str, direction: str) -> str:
        outcome, parts = self._outcome, list[str]()
        for metric in change.moved(direction):
            before, after = (shown(time, "seconds") for time in change.times[metric])
            parts.append(f"its {_STATISTICS[metric]}{'' if parts else ' time queued goes'} from {before} to {after}")
        whose = "among the jobs that run, " * bool(outcome.pair(change.run, change.value).stuck_in_both)
        return (
            f"{outcome.row_name(change.value)} {verb} most under {outcome.labels[change.run]}: {whose}{joined(parts)}"
        )

    def _clear_metrics(self, change: RowChange, direction: str) -> Iterator[str]:
        if self._outcome.pair(change.run, change.value).stuck_in_both:
            return  # an effect counts those jobs too, so it says nothing about these times
        for metric in change.moved(direction):
            effect = self._outcome.effect(change.run, metric, change.value)
            if effect is not None and effect["direction"] == direction:
                yield metric

    def _on_other_days(self, change: RowChange, direction: str) -> str:
        if not self._outcome.seed_count:
            return ""
        clear = list(self._clear_metrics(change, direction))
        if not clear:
            return " (other days may differ)"
        if clear == change.moved(direction):
            return " (other days would agree)"
        return f" (other days would agree on the {joined([_STATISTICS[metric] for metric in clear])})"
