"""The tables of a comparison for people, as rows of text. The terminal and the report show the same cells."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gangsched.documents.columns import columns, counted, listed, shortened
from gangsched.documents.narrow import blocks
from gangsched.experiments.judging.effects import Effect
from gangsched.experiments.judging.figures import Value, value_text
from gangsched.experiments.judging.goals import Verdict
from gangsched.experiments.judging.metrics import LOST_WORK, METRICS, has_rows, metric_named, shown
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.judging.sizes import SIZE_UNITS
from gangsched.experiments.text.effect_text import change_text
from gangsched.experiments.text.lost_work import rows_that_differ
from gangsched.replay.results.causes.text import SplitDocument, cell, hours, present, total_of
from gangsched.replay.results.tables import Row

Cells = list[list[str]]

_MOST_ROWS = 10
"""How many values of ``by`` the short table shows."""
_SHORTEST_NAME = 15

_SHORT = ("jobs", "queued_mean", "queued_p90", "queued_max", "node_hours", "wait_mean", "completion_mean", "goodput")
_SHORT_UNLESS_ZERO = ("cost_per_day", "never_placed", "failed", "evictions", "jobs_stopped", LOST_WORK)
_GPU_TIME = ("goodput", "gpu_idle", "gpu_held", "gpu_lost", LOST_WORK)
_UTILISATIONS = [f"{resource}_utilisation_until_last_arrival" for resource in ("cpu", "gpu", "memory")]


class Best(str):
    """The text of a cell whose run is clearly the best in its row."""

    __slots__ = ()


class Missed(str):
    """The text of a cell that misses a goal."""

    __slots__ = ()


class ByTable(NamedTuple):
    """The table with a row for each value of ``by``. ``footnote`` says what it leaves out."""

    title: str
    cells: Cells
    footnote: str


def metric_cells(outcome: Outcome, recorded: Row | None, by_size: Sequence[Row], *, wide: bool) -> Cells:
    """A column for each run, and one for the recorded times. Only a ``wide`` table has a row for every metric."""
    records = [*(run.whole.metrics for run in outcome.runs), *([recorded] if recorded else [])]
    lines = [["", *outcome.labels, *(["recorded"] if recorded else [])]]
    for name in _shown_metrics(outcome, records, wide):
        metric = metric_named(name)
        cells = [shown(row.get(name), metric.unit) for row in records]
        cells = _marked(cells, outcome.best(name))
        if any(each["metric"] == name and each["value"] is None and not each["met"] for each in outcome.verdicts):
            cells[len(outcome.runs) - 1] = Missed(cells[len(outcome.runs) - 1])
        lines.append([metric.title, *cells])
    for unit, size in dict.fromkeys((row["unit"], row["size"]) for row in by_size) if wide else ():
        counts = {row["jobs"] for row in by_size if row["size"] == size}
        title = f"mean wait, {size} {SIZE_UNITS[unit]}{'s' * (size != '1')}"
        title += f" (n={min(counts):,})" if len(counts) == 1 else ""
        wait, never = f"wait_mean_{size}_{unit}", f"never_placed_{size}_{unit}"
        cells = [
            shown(row.get(wait), "seconds") + (f" ({row[never]:,} never)" if row.get(never) else "") for row in records
        ]
        lines.append([title, *cells])
    return lines


def _shown_metrics(outcome: Outcome, records: Sequence[Row], wide: bool) -> list[str]:
    def is_nonzero(name: str) -> bool:
        return any(row.get(name) for row in records)

    measured = [name for name in METRICS if any(row.get(name) is not None for row in records)]
    measured = [name for name in measured if METRICS[name].unit != "part" or is_nonzero(name)]
    of_goals = {goal.metric for goal in outcome.goals}
    if not any(map(is_nonzero, ("gpu_held", "gpu_lost", LOST_WORK))):  # without waste, these repeat the utilisation
        measured = [name for name in measured if name not in _GPU_TIME or name in of_goals]
    measured.sort(key=_rank)
    if wide:
        return measured
    utilisation = [name for name in _UTILISATIONS if name in measured][:1]
    chosen = {*_SHORT, *filter(is_nonzero, _SHORT_UNLESS_ZERO), *utilisation, *of_goals}
    return [name for name in measured if name in chosen]


def _rank(name: str) -> int:
    """Counts come first. Then comes time queued, with the lost work and the node hours that it costs."""
    return (
        0
        if METRICS[name].unit == "count"
        else 1
        if name.startswith("queued_")
        else 2
        if name in ("node_hours", "cost_per_day", LOST_WORK)
        else 3
    )


def _marked(cells: list[str], best: int | None) -> list[str]:
    return [Best(cell) if index == best else cell for index, cell in enumerate(cells)]


def cause_cells(labels: Sequence[str], splits: Sequence[SplitDocument | None]) -> Cells:
    """A column for each run, and a row for each cause that took any time. A split is None if it was not recorded."""
    known = [split for split in splits if split is not None]
    lines = [[cause, *("-" if each is None else cell(each, cause) for each in splits)] for cause in present(known)]
    evicted = [None if split is None else total_of(split, "after_eviction_seconds") for split in splits]
    if any(evicted):
        lines.append(["of all, after evictions", *("-" if time is None else hours(time) for time in evicted)])
    return [["", *labels], *lines] if lines else []


def short_by_table(outcome: Outcome, width: int) -> ByTable:
    """A few rows. To fit ``width``, it shortens the names, and then keeps only the first and the last run."""

    def room_for_names(table: ByTable) -> int:
        return width - max(map(len, columns([["", *row[1:]] for row in table.cells]).splitlines()))

    table = by_table(outcome, _MOST_ROWS)
    if room_for_names(table) < min(_SHORTEST_NAME, max(len(row[0]) for row in table.cells)):
        table = by_table(outcome, _MOST_ROWS, ends_only=True)
    longest = max(room_for_names(table), _SHORTEST_NAME)
    return table._replace(cells=[[shortened(name, longest), *cells] for name, *cells in table.cells])


def by_table(outcome: Outcome, most: int | None, *, ends_only: bool = False) -> ByTable:
    """Each run's value of the first goal's metric, or else of the p90 time queued, for at most ``most`` rows."""
    every_run = range(len(outcome.runs))
    runs = sorted({0, every_run[-1]}) if ends_only else every_run
    goals, name = [goal for goal in outcome.goals if has_rows(goal.metric)], outcome.row_metric
    verdicts = {(each["goal"], each["value"]): each for each in outcome.verdicts}
    has_effects = outcome.seed_count > 0 and len(outcome.runs) > 1
    header = [outcome.column.upper(), "JOBS", *(outcome.labels[index] for index in runs), *["EFFECT"] * has_effects]
    lines = [[*header, *("GOAL" if len(goals) == 1 else goal.text for goal in goals)]]
    values = _most_telling(outcome, name, most)
    for value in values:
        jobs = next(run.by[value].metrics["jobs"] for run in reversed(outcome.runs) if value in run.by)
        cells = [value_text(value), f"{jobs:,}"]
        cells += [shown(outcome.runs[index].metric(name, value), METRICS[name].unit) for index in runs]
        if has_effects:
            cells.append(_effect_text(outcome.effect(runs[-1], name, value)))
        lines.append([*cells, *(_verdict_text(verdicts.get((goal.text, value))) for goal in goals)])
    title = f"{METRICS[name].title}, by {outcome.column}"
    title += (
        f" (EFFECT: {outcome.labels[-1]} against {outcome.labels[0]}, if other days would agree):"
        if has_effects
        else ":"
    )
    return ByTable(title, lines, _not_shown(row=len(outcome.values) - len(values), run=len(every_run) - len(runs)))


def lost_work_table(outcome: Outcome, most: int | None = _MOST_ROWS) -> ByTable | None:
    """Each run's lost GPU hours in the rows in which they differ. None if none do, or if ``by_table`` shows them."""
    values = rows_that_differ(outcome)
    if not values or outcome.by is None or outcome.row_metric == LOST_WORK:
        return None
    has_effects = outcome.seed_count > 0
    lines = [[outcome.column.upper(), *outcome.labels, *["EFFECT"] * has_effects]]
    for value in values[:most]:
        hours = (shown(run.metric(LOST_WORK, value), "hours") for run in outcome.runs)
        effect = [_effect_text(outcome.effect(len(outcome.runs) - 1, LOST_WORK, value))] if has_effects else []
        lines.append([value_text(value), *hours, *effect])
    title = f"{METRICS[LOST_WORK].title}, by {outcome.column}, where the runs differ:"
    return ByTable(title, lines, _not_shown(row=len(values) - len(lines[1:])))


def _not_shown(**counts: int) -> str:
    hidden = [f"{count:,} {what}{'s' * (count > 1)}" for what, count in counts.items() if count]
    return f"not shown: {', '.join(hidden)}" if hidden else ""


def _effect_text(effect: Effect | None) -> str:
    if effect is None:
        return "-"
    return change_text(effect) if effect["direction"] else "unclear"


def _most_telling(outcome: Outcome, metric: str, most: int | None) -> list[Value]:
    """All values if they are few. Else those that miss a goal, and then those that change most."""
    if most is None or len(outcome.values) <= most:
        return outcome.values
    missed = {each["value"] for each in outcome.verdicts if not each["met"]}

    def rank(value: Value) -> tuple[bool, float, float]:
        before, after = (outcome.runs[index].metric(metric, value) or 0 for index in (0, -1))
        return value not in missed, -abs(after - before), -after

    return sorted(outcome.values, key=rank)[:most]


def _verdict_text(verdict: Verdict | None) -> str:
    if verdict is None:
        return "-"
    count = f"in {verdict['met_in']:,} of {verdict['resamples']:,}"
    if verdict["met"]:
        stuck = f" ({verdict['stuck_in_both']:,} stuck)" if verdict["stuck_in_both"] else ""
        return f"met{stuck}; {count}" if verdict["resamples"] else f"met{stuck}"
    return Missed(f"MISSED; met {count}" if verdict["resamples"] else "MISSED")


def goal_lines(outcome: Outcome) -> Iterator[str]:
    """A sentence for each goal, which says who misses it and why. That of a missed goal is ``Missed``."""
    for goal in outcome.goals:
        verdicts = [each for each in outcome.verdicts if each["goal"] == goal.text]
        missed, first = [each for each in verdicts if not each["met"]], verdicts[0]
        opening = f"Goal {goal.text} is {'MISSED' if missed else 'met'} under {outcome.labels[-1]}"
        if first["value"] is None:
            resamples = f"; met in {first['met_in']:,} of {first['resamples']:,} resamples"
            line = f"{opening}: {verdict_evidence(first)}{resamples if first['resamples'] else ''}."
        elif missed:
            rows = (f"{value_text(each['value'])} ({verdict_evidence(each)})" for each in missed)
            line = f"{opening} in {len(missed):,} of {len(verdicts):,} rows: {listed(rows)}."
        else:
            line = f"{opening} for every {outcome.by}."
        yield Missed(line) if missed else line


def verdict_evidence(verdict: Verdict) -> str:
    if verdict["never_placed"]:
        return f"{counted(verdict['never_placed'], 'job')} never started"
    if verdict["stopped"]:
        return f"{counted(verdict['stopped'], 'job')} failed or got stuck"
    if verdict["measured"] is None:
        return f"there is no {verdict['metric']} to measure"
    if verdict["limit"] is None:
        return f"the first run has no {verdict['metric']} to compare with"
    unit = metric_named(verdict["metric"]).unit
    limit = "" if verdict["baseline"] is None else f", against a limit of {shown(max(0, verdict['limit']), unit)}"
    whose = " for the jobs that run" if verdict["stuck_in_both"] else ""
    return shown(verdict["measured"], unit) + whose + limit


def queue_lines(outcome: Outcome, most: int = _MOST_ROWS) -> list[str]:
    """A sentence for each problem of the last run's queues. Empty if the finding has named them all."""
    check = outcome.queue_check
    return check.lines(most) if max(len(check.failures), len(check.doubts)) > 1 else []


def in_blocks(cells: Cells, width: int) -> str:
    """The table as text. Columns that do not fit in ``width`` continue in another block, beside the first column."""
    longest = max(width // 2 - 3, 10)
    rows = [[shortened(cell, longest) for cell in row] for row in cells]
    return blocks(rows, width, right=range(1, len(rows[0])))
