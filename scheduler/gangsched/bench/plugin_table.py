"""Prints the CPU time by plugin as a table, for ``gangsched bench`` and for pytest's summary."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from gangsched.bench.clock import CALL_CLOCK, with_clock_note
from gangsched_framework.text import columns

Row = Mapping[str, Any]
"""A ``PluginTime.document``."""


def plugin_table(rows: Sequence[Row], saved: Sequence[Row] | None = None) -> str:
    """Return a text table of the CPU time of each plugin at each extension point.

    If ``saved`` holds the rows of an earlier benchmark run, the table also shows the earlier time and the change. The
    rows are then sorted so that the largest increase in CPU time comes first.
    """
    if not rows:
        return "No plugin was called while the clock ran."
    header = ("PLUGIN", "EXTENSION POINT", "CALLS", "CPU MS")
    if saved is None:
        return with_clock_note(columns([header, *map(_cells, rows)], right=(2, 3)), CALL_CLOCK)
    before = {_place(row): row["cpu_seconds"] for row in saved}

    def growth(row: Row) -> float:
        return float(row["cpu_seconds"] - before.get(_place(row), 0))

    lines: list[tuple[str, ...]] = [(*header, "SAVED MS", "CHANGE MS")]
    for row in sorted(rows, key=growth, reverse=True):
        saved_time = f"{before[_place(row)] * 1000:,.2f}" if _place(row) in before else "-"
        lines.append((*_cells(row), saved_time, f"{growth(row) * 1000:+,.2f}"))
    return with_clock_note(columns(lines, right=range(2, 6)), CALL_CLOCK)


def _place(row: Row) -> tuple[str, str]:
    return row["plugin"], row["extension_point"]


def _cells(row: Row) -> tuple[str, str, str, str]:
    return *_place(row), f"{row['calls']:,}", f"{row['cpu_seconds'] * 1000:,.2f}"
