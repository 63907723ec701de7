"""The verdict in words, which opens a finding: that of the check if there are goals, and else that of the times."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.documents.columns import counted, listed
from gangsched.experiments.judging.effects import NEGLIGIBLE_SECONDS
from gangsched.experiments.judging.figures import value_text
from gangsched.experiments.judging.goals import Verdict, may_be_luck, may_be_noise
from gangsched.experiments.judging.losers import RowChanges
from gangsched.experiments.judging.metrics import HEADLINE, LOST_WORK, has_rows
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.lost_work import hours_text, more_lost
from gangsched.experiments.text.tables import verdict_evidence
from gangsched.experiments.text.wording import joined
from gangsched.queue_check import Problem

_LOSS_METRICS = (LOST_WORK, "gpu_lost")

# --- with goals -------------------------------------------------------------------------------------------------------


def check_sentences(outcome: Outcome, rows: RowChanges) -> Iterator[str]:
    """Yield sentences that say whether the last run of a comparison passes the user's check, and why.

    The run passes if it meets all the user's goals, such as ``queued_p90<=2h``, and its Kueue or Volcano queue
    configuration has no errors. If that configuration causes warnings, a final sentence gives the first of them.
    """
    label, check = outcome.labels[-1], outcome.queue_check
    missed = [verdict for verdict in outcome.verdicts if not verdict["met"]]
    if check.failures:
        yield f"The check FAILS for {label}: {_first_of(check.failures, 'failure')}"
        if missed:
            yield f"It also misses {_what_is_missed(outcome, missed)}."
    elif missed:
        yield f"The check FAILS: {label} misses {_what_is_missed(outcome, missed)}{_noise(missed)}."
    else:
        yield f"The check passes: {label} meets {_what_is_met(outcome)}{_reservations(outcome, rows)}."
    if check.doubts:
        yield f"Doubt: {_first_of(check.doubts, 'doubt')}"


def _first_of(problems: Sequence[Problem], noun: str) -> str:
    """Return the message of the first problem, worded to end a sentence, with a count of the remaining problems.

    The remaining problems are printed further down in the output, below the tables.
    """
    more = len(problems) - 1
    text = problems[0].message + f" (and {counted(more, f'more {noun}')} below)" * bool(more)
    return text if text.endswith("?") else f"{text}."


def _what_is_missed(outcome: Outcome, missed: Sequence[Verdict]) -> str:
    """Return a phrase that lists the goals that a run misses.

    The most important miss comes first, with its measured value and the set of jobs, such as a queue, in which it
    occurs. The other sets of jobs and the other missed goals follow by name only.
    """
    goals = [goal.text for goal in outcome.goals]

    def rank(verdict: Verdict) -> tuple[bool, int, int, float]:
        gap = abs((verdict["measured"] or 0) - (verdict["limit"] or 0))
        return may_be_noise(verdict), goals.index(verdict["goal"]), -verdict["never_placed"] - verdict["stopped"], -gap

    worst, *others = sorted(missed, key=rank)
    where = "" if worst["value"] is None else f" in {outcome.row_name(worst['value'])}"
    text = f"the goal {worst['goal']}{where} ({verdict_evidence(worst)})"
    if rows := [value_text(each["value"]) for each in others if each["goal"] == worst["goal"]]:
        text += f" and in {listed(rows)}"
    if other_goals := dict.fromkeys(each["goal"] for each in others if each["goal"] != worst["goal"]):
        text += f", and also {listed(other_goals)}"
    return text


def _noise(missed: Sequence[Verdict]) -> str:
    if not all(map(may_be_noise, missed)):
        return ""
    least = min(missed, key=lambda verdict: verdict["met_in"] / verdict["resamples"])
    met = "the goal is met in" if len(missed) == 1 else "each of these is met in at least"
    return f"; this may be noise, because {met} {least['met_in']:,} of {least['resamples']:,} resamples"


def _what_is_met(outcome: Outcome) -> str:
    goals = outcome.goals
    text = f"the goal {goals[0].text}" if len(goals) == 1 else "both goals" if len(goals) == 2 else "all goals"
    has_verdicts_of_rows = any(verdict["value"] is not None for verdict in outcome.verdicts)
    return text + f" in every {outcome.column}" * has_verdicts_of_rows


def _reservations(outcome: Outcome, rows: RowChanges) -> str:
    """Return caveats to a passing check, such as "this may be luck", or '' if there are none.

    The check tests only the user's goals, such as ``queued_p90<=2h``. So one caveat reports harm that the goals do not
    cover, such as more lost GPU time. Another warns that the pass may be luck, if a goal is met on only a few of the
    random variations of the trace (``--seeds``).
    """
    goals, harms = outcome.goals, []
    if not any(goal.needs_served_jobs for goal in goals):
        harms += _unserved_harm(outcome)
    if not any(goal.metric in _LOSS_METRICS for goal in goals):
        harms += _lost_work_harm(outcome)
    if outcome.by is None or not any(has_rows(goal.metric) and goal.needs_served_jobs for goal in goals):
        harms += _row_harm(outcome, rows)
    text = f", but {joined(harms)}, which no goal limits" if harms else ""
    if lucky := list(filter(may_be_luck, outcome.verdicts)):
        least = min(lucky, key=lambda verdict: verdict["met_in"] / verdict["resamples"])
        where = "" if least["value"] is None else f" in {outcome.row_name(least['value'])}"
        count = f"{least['met_in']:,} of {least['resamples']:,}"
        goal = "the goal" if len(goals) == 1 else least["goal"]
        text += f"; this may be luck, because {goal} is met{where} in only {count} resamples"
    return text


# --- without goals ----------------------------------------------------------------------------------------------------


def ranking_sentence(outcome: Outcome, rows: RowChanges) -> str:
    """Return a sentence that says in which of the compared runs jobs spend the least time queued, and how certain that
    is.
    """
    if len(outcome.runs) > 2:
        return _of_many_runs(outcome)
    first, label = outcome.labels
    more_unserved = outcome.runs[1].whole.unserved - outcome.runs[0].whole.unserved
    if more_unserved > 0:
        return f"Under {label}, fewer jobs are served than under {first}."
    harms = [*_unserved_harm(outcome), *_lost_work_harm(outcome), *_row_harm(outcome, rows)]
    but = f", but under {label} {joined(harms)}" if harms else ""
    if more_unserved < 0:
        return f"Under {label}, more jobs are served than under {first}{but}."
    if (direction := _direction(outcome)) is None:
        return f"{_no_direction(outcome)}{but}."
    opening, how = ("Jobs", "clearly spend") if outcome.seed_count else ("In this one run, jobs", "spend")
    text = f"{opening} {how} {direction} time queued under {label} than under {first}"
    return f"{text}{f', but {joined(harms)}' if harms and direction == 'less' else ''}."


def _direction(outcome: Outcome) -> str | None:
    """Return ``less`` or ``more`` if the mean time queued is lower or higher in the second run than in the first.

    Returns None if the difference is negligible or unknown or, with ``--seeds``, is not statistically clear.
    """
    if outcome.seed_count:
        return {None: None, 0: "more", 1: "less"}[outcome.best(HEADLINE)]
    before, after = outcome.pair(1).values(HEADLINE)
    if before is None or after is None or abs(after - before) <= NEGLIGIBLE_SECONDS:
        return None
    return "less" if after < before else "more"


def _no_direction(outcome: Outcome) -> str:
    runs = f"{outcome.labels[1]} and {outcome.labels[0]}"
    if None in outcome.pair(1).values(HEADLINE):
        return f"The time queued cannot be compared between {runs}"
    if not outcome.seed_count:
        return f"In this one run, the mean time queued is about the same under {runs}"
    effect = outcome.effect(1, HEADLINE)
    if effect is not None and effect["direction"]:
        return f"There is no winner between {runs}, because the one with less time queued serves fewer jobs"
    return f"There is no clear difference in time queued between {runs}"


def _of_many_runs(outcome: Outcome) -> str:
    """Return a sentence that names the run with the least time queued, for a comparison of three or more runs.

    Only the runs with the fewest unserved jobs can win. A job is unserved if it fails, gets stuck or never starts.
    """
    if outcome.seed_count:
        if (best := outcome.best(HEADLINE)) is None:
            return f"None of these {len(outcome.runs):,} runs clearly has the least time queued."
        return f"Jobs clearly spend the least time queued under {outcome.labels[best]}."
    fewest_unserved = min(run.whole.unserved for run in outcome.runs)
    means = {
        label: mean
        for label, run in zip(outcome.labels, outcome.runs, strict=True)
        if run.whole.unserved == fewest_unserved and (mean := run.metric(HEADLINE)) is not None
    }
    least = [label for label, mean in means.items() if mean - min(means.values()) <= NEGLIGIBLE_SECONDS]
    if len(least) in (0, len(outcome.runs)):
        return f"In this one run, none of these {len(outcome.runs):,} has less time queued than the others."
    among = ", among the runs that serve most jobs" * any(run.whole.unserved > fewest_unserved for run in outcome.runs)
    return f"In this one run, jobs spend the least time queued under {listed(least)}{among}."


# --- the harm that the last run does, as a list of at most one clause -------------------------------------------------


def _unserved_harm(outcome: Outcome) -> list[str]:
    count = outcome.pair(-1).newly_unserved
    return [f"{counted(count, 'job')} {'is' if count == 1 else 'are'} no longer served"] if count else []


def _lost_work_harm(outcome: Outcome) -> list[str]:
    hours = more_lost(outcome, -1)
    return [f"jobs lose {hours_text(hours)} more GPU hours of work"] if hours > 0 else []


def _row_harm(outcome: Outcome, rows: RowChanges) -> list[str]:
    return [f"some jobs of {outcome.row_name(each.value)} are queued longer" for each in rows.sure_losers[:1]]
