"""CPU time of a long job table under each fair sort, on 128 nodes of 8 GPUs.

    python -m benchmarks.fair_sorts TABLE [--write]

The performance page uses all 82,247 jobs of the Philly trace; examples/README.md says where they come from. --write
puts the rows into that page. Goal: no sort takes more than five times as long as drf.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable
from pathlib import Path

from benchmarks.performance_page import PAGE, Rows, command, markdown, rewritten

MARKER = "fair sorts"
POLICIES = ("drf", "fairshare", "hdrf", "proportion", "drf --plugin Capacity")


def rows(table: Path) -> Rows:
    """One whole command for each policy. The first, drf, is the measure of the others."""
    yield "Policy", "CPU s", "Peak MB", "Times `drf`"
    replay = "replay", table.name, "--nodes", "128x8gpu", "-o", "json", "--policy"
    command(table.parent, *replay, "proportion", "--until", "1s")  # compiles the modules
    of_drf = 0.0
    for policy in POLICIES:
        seconds, peak = command(table.parent, *replay, *policy.split())
        of_drf = of_drf or float(seconds)
        yield f"`{policy}`", seconds, peak, f"{float(seconds) / of_drf:.1f}"


def main(description: str | None, marker: str, rows_of: Callable[[Path], Rows]) -> None:
    """Measure one table of the performance page on the job table that the command line names."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("table", type=Path)
    parser.add_argument("--write", action="store_true", help="rewrite that table of docs/reference/performance.md")
    asked = parser.parse_args()
    if not asked.table.is_file():
        parser.error(f"{asked.table} is not a file")
    text = markdown(rows_of(asked.table.resolve()))
    print(text)
    if asked.write:
        PAGE.write_text(rewritten(PAGE.read_text(encoding="utf-8"), {marker: text}), encoding="utf-8")


if __name__ == "__main__":
    main(__doc__, MARKER, rows)
