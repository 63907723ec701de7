"""The verdict in words, which opens a finding: that of the check if there are goals, and else that of the times."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import Enum

from gangsched.documents.columns import counted, listed
from gangsched.experiments.judging.effects import NEGLIGIBLE_PART, is_about_equal
from gangsched.experiments.judging.figures import value_text
from gangsched.experiments.judging.goals import Goal, Verdict, may_be_luck, may_be_noise
from gangsched.experiments.judging.headline import DELAY
from gangsched.experiments.judging.losers import RowChanges
from gangsched.experiments.judging.metrics import LOST_WORK, has_rows
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.lost_work import hours_text, more_lost
from gangsched.experiments.text.tables import verdict_evidence
from gangsched.experiments.text.wording import MOST_RUNS_NAMED, joined, named_runs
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
    goals, last, harms = outcome.goals, len(outcome.runs) - 1, []
    if not any(goal.needs_served_jobs for goal in goals):
        harms += _unserved_harm(outcome, last)
    if not any(goal.metric in _LOSS_METRICS for goal in goals):
        harms += _lost_work_harm(outcome, last)
    if outcome.by is None or not any(_limits_headline(outcome, goal) for goal in goals):
        harms += _row_harm(rows, last)
    text = f", but {joined(harms)}, which no goal limits" if harms else ""
    if lucky := list(filter(may_be_luck, outcome.verdicts)):
        least = min(lucky, key=lambda verdict: verdict["met_in"] / verdict["resamples"])
        where = "" if least["value"] is None else f" in {outcome.row_name(least['value'])}"
        count = f"{least['met_in']:,} of {least['resamples']:,}"
        goal = "the goal" if len(goals) == 1 else least["goal"]
        text += f"; this may be luck, because {goal} is met{where} in only {count} resamples"
    return text


def _limits_headline(outcome: Outcome, goal: Goal) -> bool:
    """Whether the goal limits the time that each row loses. A wait or the time queued is only a part of a delay."""
    is_only_part = outcome.headline is DELAY and goal.metric.startswith(("queued_", "wait_"))
    return has_rows(goal.metric) and goal.needs_served_jobs and not is_only_part


# --- without goals ----------------------------------------------------------------------------------------------------


class _Result(Enum):
    """What a run does against the baseline, in the order of the verdict. Each has a full and a short wording."""

    CUTS_MOST = ("{clearly}cut{s} the mean {time} against {first}, more than the others",)
    CUTS = "{clearly}cut{s} the mean {time} against {first}", "also {clearly}cut{s} it"
    RAISES = "{clearly}raise{s} the mean {time} against {first}", "{clearly}raise{s} it"
    UNCLEAR = "make{s} no clear difference to the mean {time} against {first}", "make{s} no clear difference to it"
    SAME = "leave{s} the mean {time} about the same as under {first}", "leave{s} it about the same"
    CUTS_BY_SERVING_FEWER = ("cut{s} the mean {time} against {first}, but serve{s} fewer jobs in the resamples",)
    SERVES_MORE = ("serve{s} more jobs than {first}",)
    SERVES_FEWER = ("serve{s} fewer jobs than {first}",)
    UNKNOWN = ("cannot be compared with {first}",)


def verdict_on_times(outcome: Outcome, rows: RowChanges) -> str:
    """Say what each later run does to the mean delay or time queued, against the first run.

    Runs with the same result share a sentence. The sizes are left to the table.
    """
    results = {index: _result(outcome, index) for index in outcome.changed_runs}
    cutting = [index for index, result in results.items() if result is _Result.CUTS]
    if len(cutting) > 1 and (best := _best_of(outcome, cutting)) is not None:
        results[best] = _Result.CUTS_MOST
    alike: dict[tuple[_Result, str], list[str]] = {}
    for index in sorted(results, key=lambda index: list(_Result).index(results[index])):
        is_bad_news = results[index] in (_Result.RAISES, _Result.SERVES_FEWER, _Result.CUTS_BY_SERVING_FEWER)
        but = "" if is_bad_news else _but(outcome, rows, index)
        alike.setdefault((results[index], but), []).append(outcome.labels[index])
    sentences = list[str]()
    for (result, but), labels in alike.items():
        wording = result.value[-1 if sentences else 0]
        words = wording.format(
            s="s" * (len(labels) == 1),
            clearly="clearly " * bool(outcome.seed_count),
            first=outcome.labels[0],
            time=outcome.headline.noun,
        )
        sentences.append(f"{named_runs(labels)} {words}{but}.")
    return ("" if outcome.seed_count else "In this one replay, ") + " ".join(sentences)


def _best_of(outcome: Outcome, cutting: Sequence[int]) -> int | None:
    """Return the index of the run that cuts the time most, if one stands out."""
    metric = outcome.headline.mean
    if outcome.seed_count:
        return best if (best := outcome.best(metric)) in cutting else None
    (least, best), (second, _), *_ = sorted((outcome.runs[index].metric(metric) or 0, index) for index in cutting)
    return None if is_about_equal(second, least) else best


def _result(outcome: Outcome, index: int) -> _Result:
    """Judge one run. Unserved jobs come first, because they skew the times."""
    if more_unserved := outcome.runs[index].whole.unserved - outcome.runs[0].whole.unserved:
        return _Result.SERVES_FEWER if more_unserved > 0 else _Result.SERVES_MORE
    before, after = outcome.pair(index).values(outcome.headline.mean)
    if before is None or after is None:
        return _Result.UNKNOWN
    if outcome.seed_count:
        results = {"better": _Result.CUTS, "worse": _Result.RAISES, "other": _Result.CUTS_BY_SERVING_FEWER}
        return results.get(outcome.clear_change(index, outcome.headline.mean) or "", _Result.UNCLEAR)
    if is_about_equal(before, after):
        return _Result.SAME
    return _Result.CUTS if after < before else _Result.RAISES


def _but(outcome: Outcome, rows: RowChanges, index: int) -> str:
    """Return the end of a sentence that names the harm which a run does, or ''."""
    harms = [*_unserved_harm(outcome, index), *_lost_work_harm(outcome, index), *_row_harm(rows, index)]
    if harms and len(outcome.changed_runs) > MOST_RUNS_NAMED:  # or each run would need a sentence of its own
        return ", but some jobs are worse off"
    return f", but {joined(harms)}" if harms else ""


# --- the harm that a run does, as a list of at most one clause --------------------------------------------------------


def _unserved_harm(outcome: Outcome, index: int) -> list[str]:
    count = outcome.pair(index).newly_unserved
    return [f"{counted(count, 'job')} {'is' if count == 1 else 'are'} no longer served"] if count else []


def _lost_work_harm(outcome: Outcome, index: int) -> list[str]:
    hours = more_lost(outcome, index)
    is_notable = hours > NEGLIGIBLE_PART * (outcome.runs[0].metric(LOST_WORK) or 0)
    return [f"jobs lose {hours_text(hours)} more GPU hours of work"] if is_notable else []


def _row_harm(rows: RowChanges, index: int) -> list[str]:
    return [loss] if (loss := rows.worst_loss(index)) else []
