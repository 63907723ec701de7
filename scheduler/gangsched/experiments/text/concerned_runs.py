"""Says which runs of a comparison a warning concerns."""

from __future__ import annotations

from collections.abc import Collection, Mapping


def with_its_runs(text: str, warnings_by_run: Mapping[str, Collection[str]]) -> str:
    """Return the warning with the names of the runs that gave it, unless all of them did."""
    names = [name for name, warnings in warnings_by_run.items() if text in warnings]
    return f"{text} (under {', '.join(names)})" if 0 < len(names) < len(warnings_by_run) else text
