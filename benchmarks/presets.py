"""CPU time of the Philly example under every preset, at its own load and overloaded.

    python -m benchmarks.presets [--write]

Each figure is one run of a whole command. --write puts the rows into the performance page.
"""

from __future__ import annotations

from pathlib import Path

from benchmarks.job_tables import EXAMPLES
from benchmarks.performance_page import Rows, command, report_table
from gangsched.config.policies import POLICIES

MARKER = "presets"
EXAMPLE = EXAMPLES / "philly-10-days.csv.gz"
ENOUGH_NODES = 64
TOO_FEW_NODES = 37


def rows(table: Path = EXAMPLE) -> Rows:
    """Yield a row for each preset, with its CPU seconds on both clusters."""
    yield "Policy", f"CPU s on {ENOUGH_NODES} nodes", f"CPU s on {TOO_FEW_NODES} nodes"
    _cpu_seconds(table, "kube", ENOUGH_NODES, "--until", "1s")  # compiles the modules
    for policy in POLICIES:
        at_own_load = _cpu_seconds(table, policy, ENOUGH_NODES)
        overloaded = _cpu_seconds(table, policy, TOO_FEW_NODES)
        yield f"`{policy}`", at_own_load, overloaded


def _cpu_seconds(table: Path, policy: str, nodes: int, *options: str) -> str:
    replay = "replay", table.name, "--nodes", f"{nodes}x8gpu", "--policy", policy, "-o", "json"
    seconds, _ = command(table.parent, *replay, *options)
    return seconds


if __name__ == "__main__":
    report_table(rows, marker=MARKER, description=__doc__)
