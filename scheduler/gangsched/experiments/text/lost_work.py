"""Says how the runs differ in the GPU time that jobs lose."""

from __future__ import annotations

from gangsched.experiments.judging.figures import Value
from gangsched.experiments.judging.metrics import LOST_WORK
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.wording import MOST_RUNS_NAMED, joined


def more_lost(outcome: Outcome, index: int, value: Value | None = None) -> float:
    """Return how many more GPU hours of work the jobs lose in the run at ``index`` than in the comparison's first run.

    ``value`` restricts the count to one set of jobs, such as a queue. The result is 0 if either run has not recorded
    its lost work.
    """
    before, after = outcome.pair(index, value).values(LOST_WORK)
    return 0 if before is None or after is None else round(after - before, 6)


def rows_that_differ(outcome: Outcome) -> list[Value]:
    """Return the names of the sets of jobs, such as queues, whose lost GPU time differs between the compared runs.

    The set with the largest increase over the first run comes first.
    """
    later = range(1, len(outcome.runs))
    changes = {value: [more_lost(outcome, index, value) for index in later] for value in outcome.named_values}
    return sorted((value for value in changes if any(changes[value])), key=lambda value: -max(changes[value]))


def lost_work_sentence(outcome: Outcome) -> str:
    """Return a sentence that gives the GPU hours of work lost in each compared run, or '' if the runs do not differ.

    The sentence also names the set of jobs, such as a queue, whose loss grows most.
    """
    totals = zip(outcome.labels, (run.metric(LOST_WORK) for run in outcome.runs), strict=True)
    known = [(label, hours) for label, hours in totals if hours is not None]
    if len({hours for _, hours in known}) < 2 and not rows_that_differ(outcome):
        return ""
    if len(known) > MOST_RUNS_NAMED:
        by_amount = sorted(known, key=lambda each: each[1])
        known = [by_amount[0], by_amount[-1]]
    parts = [f"{hours_text(hours)}{' GPU hours' * (not at)} under {label}" for at, (label, hours) in enumerate(known)]
    is_change = len(parts) == 2 and hours_text(known[0][1]) != hours_text(known[1][1])
    amounts = f"goes from {parts[0]} to {parts[1]}" if is_change else f"is {joined(parts)}"
    return f"Lost work {amounts}{_where_it_grows(outcome)}."


def _where_it_grows(outcome: Outcome) -> str:
    rows = [(index, value) for index in outcome.changed_runs for value in outcome.named_values]
    worst = max(rows, key=lambda row: more_lost(outcome, *row), default=None)
    if worst is None or (growth := more_lost(outcome, *worst)) <= 0:
        return ""
    index, value = worst
    under = f" under {outcome.labels[index]}" if len(outcome.runs) > 2 else ""
    return f"; it grows most in {outcome.row_name(value)}{under}, by {hours_text(growth)} GPU hours"


def hours_text(hours: float) -> str:
    """Format a number of hours as a whole number if it is at least 10, and otherwise with two significant digits.

    The extra digits keep a small amount from being shown as 0.
    """
    return f"{hours:,.0f}" if hours >= 10 else f"{float(f'{hours:.2g}'):f}".rstrip("0").rstrip(".")
