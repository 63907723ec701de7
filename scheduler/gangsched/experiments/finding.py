"""The one or two sentences that open the report."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.experiments.metrics import shown
from gangsched.replay.result_tables import Row


def finding(table: Sequence[Row], recorded: Row | None) -> str:
    """Say which run has the shortest mean wait, and add the most important caveat."""
    ranked = sorted((row for row in table if row["wait_mean"] is not None), key=lambda row: row["wait_mean"])
    if not ranked:
        return "No job was placed."
    best, worst = ranked[0], ranked[-1]
    if len(ranked) == 1:
        first = f"Under {best['run']}, jobs wait {_time(best)} on average and at most {_time(best, 'wait_max')}"
    elif _time(best) == _time(worst):
        first = f"The mean wait is {_time(best)} under {_names(ranked)}"
    else:
        winners = _names([row for row in ranked if _time(row) == _time(best)])
        first = f"The mean wait is shortest under {winners}: {_time(best)}, against {_time(worst)} under {worst['run']}"
    if recorded is not None:
        first += f"; the trace recorded a mean of {_time(recorded)}"
    return f"{first}. {_caveat(table, ranked)}".strip()


def _caveat(table: Sequence[Row], ranked: Sequence[Row]) -> str:
    if starving := [row for row in table if row["never_placed"]]:
        counts = ", ".join(f"{row['never_placed']:,} of {row['jobs']:,} under {row['run']}" for row in starving)
        return f"That leaves out the jobs that were never placed: {counts}."
    if ranked[0]["evictions"]:
        times = ", ".join(f"{_time(row, 'completion_mean')} under {row['run']}" for row in ranked)
        return f"That leaves out the waits after an eviction; the mean time to completion is {times}."
    best, safest = ranked[0], min(ranked, key=lambda row: row["wait_max"])
    longest, shortest = _time(best, "wait_max"), _time(safest, "wait_max")
    if longest == shortest:
        return ""
    return f"But the longest wait is {longest} under {best['run']}, against {shortest} under {safest['run']}."


def _time(row: Row, metric: str = "wait_mean") -> str:
    return shown(row[metric], "seconds")


def _names(rows: Sequence[Row]) -> str:
    *others, last = (str(row["run"]) for row in rows)
    return f"{', '.join(others)} and {last}" if others else last
