"""Formats a comparison as text for a terminal, and as Markdown for a pull request."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from textwrap import TextWrapper

from attrs import frozen

from gangsched.documents import markdown
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text.not_judged import HEADING
from gangsched.experiments.text.tables import (
    Cells,
    Missed,
    by_table,
    cause_cells,
    goal_lines,
    in_blocks,
    lost_work_table,
    metric_cells,
    queue_lines,
    short_by_table,
)
from gangsched.replay.results.causes.text import LEGEND, SplitDocument
from gangsched.replay.results.tables import Row
from gangsched_framework.errors import on_one_line

_SCREEN_LINES = 40
_MOST_GAPS = 10
_MOST_ROWS_OF_COMMENT = 25
"""A host refuses a comment above about 65,000 characters."""
_LONGEST_GAP = 1000


@frozen(kw_only=True)
class Shown:
    """Holds everything that the text output and the Markdown output show about a comparison of replays.

    ``causes`` has one item for each replay. The item splits the jobs' time queued by cause, and is None if the replay
    did not record the causes.
    """

    outcome: Outcome
    finding: Sequence[str]
    details: Sequence[str] = ()
    recorded: Row | None
    by_size: Sequence[Row]
    causes: Sequence[SplitDocument | None]
    matches: Sequence[str]
    difference: Sequence[str]
    not_judged: Sequence[str]


def as_text(shown: Shown, width: int, *, wide: bool) -> str:
    outcome = shown.outcome
    parts = [_wrapped(shown.finding, width)]
    parts.append(in_blocks(metric_cells(outcome, shown.recorded, shown.by_size, wide=wide), width))
    if causes := cause_cells(outcome.labels, shown.causes):
        parts.append(f"{_wrapped([f'{LEGEND}, by cause:'], width)}\n{in_blocks(causes, width)}")
    hides_rows = False
    if outcome.by is not None and outcome.values:
        rows = by_table(outcome, None) if wide else short_by_table(outcome, width)
        hides_rows = bool(rows.footnote) and not wide
        for table in filter(None, [rows, lost_work_table(outcome, None) if wide else lost_work_table(outcome)]):
            footnote = f"\n{table.footnote}; -o wide shows all" if table.footnote else ""
            parts.append(f"{_wrapped([table.title], width)}\n{in_blocks(table.cells, width)}{footnote}")

    def ending_with(goals: Iterable[str], facts: Iterable[str]) -> str:
        ending = _wrapped([*goals, *queue_lines(outcome)], width), _wrapped(facts, width)
        return "\n\n".join(filter(None, [*parts, *ending, not_judged_text(shown.not_judged, width, every=wide)]))

    goals = list(goal_lines(outcome))
    text = ending_with(goals, [*shown.details, *shown.matches, *shown.difference])
    if not hides_rows or text.count("\n") < _SCREEN_LINES:
        return text
    # The table points to -o wide already, so the details wait there too. The verdict has stated a single goal.
    return ending_with(goals if len(goals) > 1 else (), shown.matches)


def _wrapped(lines: Iterable[str], width: int, indent: str = "  ") -> str:
    wrapper = TextWrapper(width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
    return "\n".join(wrapper.fill(on_one_line(line)) for line in lines)


def not_judged_text(texts: Sequence[str], width: int | None, *, every: bool = False) -> str:
    items = (f"  - {text}" for text in (texts if every else _first(texts)))
    return f"{HEADING}:\n{_wrapped(items, width or 10_000, '    ')}" if texts else ""


def _first(texts: Sequence[str]) -> list[str]:
    more = [f"and {len(texts) - _MOST_GAPS:,} more, which -o json lists"] if len(texts) > _MOST_GAPS else []
    return [*texts[:_MOST_GAPS], *more]


def as_markdown(shown: Shown) -> str:
    """Return a comparison of replays as Markdown.

    The conclusion comes first, with its first sentence in bold. The table of results by queue comes next, because that
    table shows whose jobs are affected. The overall metrics and the details follow.
    """
    outcome = shown.outcome
    parts = [*map(markdown.bold, shown.finding[:1]), markdown.bullets(shown.finding[1:])]
    if outcome.by is not None and outcome.values:
        tables = by_table(outcome, _MOST_ROWS_OF_COMMENT), lost_work_table(outcome, _MOST_ROWS_OF_COMMENT)
        for table in filter(None, tables):
            parts += [_sentence(table.title), markdown_table(table.cells), _sentence(table.footnote)]
    parts.append(markdown_table(metric_cells(outcome, shown.recorded, shown.by_size, wide=False)))
    if causes := cause_cells(outcome.labels, shown.causes):
        parts += [_sentence(f"{LEGEND}, by cause:"), markdown_table(causes)]
    goals = sorted(goal_lines(outcome), key=lambda line: not isinstance(line, Missed))
    problems = (line[:_LONGEST_GAP] for line in queue_lines(outcome))
    match = shown.matches[:1]  # only the setting of today should match the history
    parts.append(markdown.bullets([*goals, *problems, *shown.details, *match]))
    return "\n\n".join(filter(None, [*parts, not_judged_markdown(shown.not_judged)]))


def _sentence(text: str) -> str:
    return markdown.text(text[:1].upper() + text[1:])


def markdown_table(cells: Cells, names: int = 1) -> str:
    """Format a table as Markdown. The first ``names`` columns are aligned left, and the figures after them right."""
    return markdown.table(cells, right=range(names, len(cells[0])))


def not_judged_markdown(texts: Sequence[str]) -> str:
    items = (text[:_LONGEST_GAP] for text in _first(texts))
    return f"{markdown.bold(HEADING)}\n\n{markdown.bullets(items)}" if texts else ""
