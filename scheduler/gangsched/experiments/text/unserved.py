"""The sentences about jobs that fail, get stuck or never start.

Such jobs skew a run's times either way: they lighten its load, but one that waits is queued until the replay ends.
"""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.documents.columns import counted, listed
from gangsched.experiments.judging.figures import Unserved, value_text
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.judging.pairing import Pair


def newly_unserved_sentence(outcome: Outcome, index: int) -> str:
    """Return a sentence that counts the jobs served in a comparison's first run but not in the run at ``index``.

    A job is not served if it fails, gets stuck or never starts. Return '' if there is no such job. If the results are
    grouped, for example by queue, the sentence also gives the count for each group.
    """
    pair = outcome.pair(index)
    if not pair.newly_unserved:
        return ""
    counts = {value: count for value in outcome.named_values if (count := outcome.pair(index, value).newly_unserved)}
    rows = [f"{value_text(value)} ({counts[value]:,})" for value in sorted(counts, key=lambda value: -counts[value])]
    where = f", in {outcome.column} {listed(rows)}" if rows else ""
    return f"Under {outcome.labels[index]} but not under {outcome.labels[0]}, {_newly(pair)}{where}."


def newly_served_sentence(outcome: Outcome) -> str:
    """Return a sentence that counts the jobs served in the last run of a comparison but not in the first run.

    Return '' if the count is zero. A job is served unless it fails, gets stuck or never starts.
    """
    pair = outcome.pair(-1).reversed()
    if len(outcome.runs) < 2 or not pair.newly_unserved:
        return ""
    return f"Under {outcome.labels[0]} but not under {outcome.labels[-1]}, {_newly(pair)}, which skews the times."


def always_unserved_sentence(outcome: Outcome) -> str:
    """Return a sentence that names the jobs served in neither the first nor the last run of a comparison.

    A job is not served if it fails, gets stuck or never starts. Return '' if there is no such job.
    """
    jobs = outcome.pair(-1).stuck_in_both
    if not jobs:
        return ""
    runs = outcome.labels[0] if len(outcome.runs) == 1 else f"both {outcome.labels[0]} and {outcome.labels[-1]}"
    is_left_out = any(verdict["stuck_in_both"] for verdict in outcome.verdicts)
    result = "which does not count against a relative goal" if is_left_out else "which skews the times"
    return f"Under {runs}, {named_jobs(jobs)}, {result}."


def resamples_sentence(outcome: Outcome) -> str:
    """Return a warning that the compared runs leave different numbers of jobs unserved in the resamples, or ''.

    A job is unserved if it fails, gets stuck or never starts. Resamples are random variations of the original trace.
    There is no warning if the runs already differ in that number on the original trace.
    """
    in_resamples = {outcome.unserved(index) for index in range(len(outcome.runs))}
    if len(in_resamples) > 1 and len({run.whole.unserved for run in outcome.runs}) == 1:
        return "In the resamples, the runs differ in how many jobs never start, fail or get stuck."
    return ""


def named_jobs(jobs: Sequence[Unserved]) -> str:
    """Return a clause that counts and names the jobs, such as ``2 jobs never start (a, b)``."""
    stopped = sum(job.is_stopped for job in jobs)
    return f"{_what_happens(len(jobs) - stopped, stopped)} ({listed(job.name for job in jobs)})"


def _newly(pair: Pair) -> str:
    return _what_happens(pair.newly_unplaced, pair.newly_stopped)


def _what_happens(never_placed: int, stopped: int) -> str:
    count = never_placed + stopped
    if count == 1:
        return "1 job never starts" if never_placed else "1 job fails or gets stuck"
    verbs = "never start" if not stopped else "never start, fail or get stuck" if never_placed else "fail or get stuck"
    return f"{counted(count, 'job')} {verbs}"
