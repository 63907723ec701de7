"""The first chart of the report: how each later run differs from the baseline, with the intervals.

It is HTML with a small drawing in each row, so that it fits a phone as well as a laptop.
"""

from __future__ import annotations

import html
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gangsched.documents.columns import shortened
from gangsched.experiments.judging.figures import Value
from gangsched.experiments.judging.metrics import EXCESS, LOST_WORK, WEIGHTED_DELAY
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.report.markup import side_by_side, tag
from gangsched.experiments.text.effect_text import signed_change
from gangsched.experiments.text.main_table import MainTable, title_of

_DRAWN = (*EXCESS, LOST_WORK, "never_placed", "failed", "completion_mean", WEIGHTED_DELAY)
_LIMITS = (0.1, 0.25, 0.5, 1)
"""The axis ends at the first of these changes that holds all marks. A mark beyond the last one is an arrow."""
_LONGEST_NAME = 25
_HALF_AXIS = 46
"""In per cent of the drawing's width. The rest is room for the marks at its ends."""
_TICKS = (50 - _HALF_AXIS, 50, 50 + _HALF_AXIS)


class Mark(NamedTuple):
    """One row of the chart. ``change`` and ``interval`` are parts of the baseline's value, so -0.5 is half as much."""

    title: str
    is_of_row: bool
    text: str
    verdict: str
    change: float
    interval: tuple[float, float] | None


def effect_chart(table: MainTable) -> Iterator[str]:
    """Yield the chart's legend, and a panel for each later run. Its rows are the main ones of ``table``."""
    outcome, lead = table.outcome, table.outcome.row_metric
    rows: list[tuple[str, Value | None]] = [(lead, None), *((lead, value) for value in table.values())]
    rows += [(metric, value) for metric, value in table.rows_of_prices() if metric == lead]
    drawn = (*map(outcome.headline.metric, ("mean", "p90", "max")), *_DRAWN)
    rows += [(metric, None) for metric in table.other_metrics() if metric in drawn]
    panels = {
        outcome.labels[index]: list(filter(None, (mark_of(outcome, index, *row) for row in rows)))
        for index in range(1, len(outcome.runs))
    }
    every = [mark for marks in panels.values() for mark in marks]
    if not every:
        return
    widest = max(abs(end) for mark in every for end in (mark.change, *(mark.interval or ())))
    limit = next((limit for limit in _LIMITS if widest <= limit), _LIMITS[-1])
    legend = "A dot is the change on this trace, and further left is less."
    if outcome.seed_count:
        legend += " A line is its 95% interval for other days. Green is clearly better, red is clearly worse, and a"
        legend += " hollow dot is no clear difference."
    yield tag("h2", f"Changes against {outcome.labels[0]}")
    yield tag("p", legend)
    yield side_by_side(_panel(label, marks, limit) for label, marks in panels.items())


def mark_of(outcome: Outcome, index: int, metric: str, value: Value | None) -> Mark | None:
    """Return how one figure of the run at ``index`` differs from the baseline's, or None if that is unknown."""
    before, after = (outcome.compared[at].metric(metric, value) for at in (0, index))
    if before is None or after is None or outcome.pair(index, value).has_other_jobs:
        return None
    effect, interval = outcome.effect(index, metric, value), None
    if before and effect is not None and effect["ci_low"] is not None and effect["ci_high"] is not None:
        low, high = effect["ci_low"], effect["ci_high"]
        interval = (low - 1, high - 1) if effect["kind"] == "ratio" else (low / before, high / before)
        interval = max(-1, interval[0]), interval[1]  # no figure falls below 0
    return Mark(
        title=title_of(metric, outcome) if value is None else shortened(outcome.row_name(value), _LONGEST_NAME),
        is_of_row=value is not None,
        text=signed_change(outcome, index, metric, value),
        verdict=outcome.clear_change(index, metric, value) or "unclear",
        change=after / before - 1 if before else float("inf") if after else 0,
        interval=interval,
    )


def _panel(label: str, marks: Sequence[Mark], limit: float) -> str:
    ticks = zip(_TICKS, (f"-{limit:.0%}", "0", f"+{limit:.0%}"), strict=True)
    axis = "".join(f'<text x="{place}%" y="50%">{text}</text>' for place, text in ticks)
    rows = [f'<tr>{tag("th", label)}<th class="axis"><svg>{axis}</svg></th><th></th></tr>']
    for mark in marks:
        kinds = f"{mark.verdict} of-row" if mark.is_of_row else mark.verdict
        rows.append(
            f'<tr class="{kinds}">{tag("td", mark.title)}<td>{_drawing(mark, limit)}</td>{tag("td", mark.text)}</tr>'
        )
    return f'<table class="effects" aria-label="{html.escape(label)}">{"".join(rows)}</table>'


def _drawing(mark: Mark, limit: float) -> str:
    def place(change: float) -> str:
        return f"{50 + _HALF_AXIS * max(-1, min(1, change / limit)):.1f}%"

    def arrow(change: float) -> str:
        return f'<text x="{place(change)}" y="50%">{"◀" if change < 0 else "▶"}</text>'

    parts = [f'<line class="{"zero" if at == 50 else "end"}" x1="{at}%" x2="{at}%" y1="0" y2="100%"/>' for at in _TICKS]
    if mark.interval is not None:
        low, high = mark.interval
        parts.append(f'<line x1="{place(low)}" x2="{place(high)}" y1="50%" y2="50%"/>')
        parts += [arrow(end) for end in mark.interval if abs(end) > limit]
    is_on_axis = abs(mark.change) <= limit
    parts.append(f'<circle cx="{place(mark.change)}" cy="50%" r="4.5"/>' if is_on_axis else arrow(mark.change))
    return f'<svg aria-hidden="true">{"".join(parts)}</svg>'
