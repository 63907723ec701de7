"""What ``causes=True`` adds to the CPU time of a replay.

    python -m benchmarks.replay_causes [--rounds 3] [CASE ...]

Each figure is the median of the ratios of pairs of replays, without start-up. In a backlog, over 5,000 jobs wait.

Goals: at most 70 % on the job-level path and 15 % on the engine.
"""

from __future__ import annotations

import argparse
from statistics import median_high
from time import process_time
from typing import Any

from benchmarks import job_tables
from gangsched import replay_trace
from gangsched.gc_tuning import calm_collector

GOALS = {"job-level": 0.7, "engine": 0.15}
BACKLOG = 5400


def cost(trace: Any, nodes: str, options: dict[str, Any], *, causes: bool) -> tuple[float, str]:
    with calm_collector(collect=True):
        start = process_time()
        summary = replay_trace(trace, nodes, quiet=True, causes=causes, **options).summary
        return process_time() - start, summary["path"]


def main() -> int:
    philly, slice_ = job_tables.EXAMPLES / "philly-10-days.csv.gz", job_tables.philly(2000)
    backlog = job_tables.backlog(BACKLOG, (1, 2, 4, 8, 16), demand=20_000)
    all_differ = job_tables.backlog(BACKLOG, (1, 2, 4, 8, 16), demand=20_000, cpus=True)
    cases: dict[str, tuple[Any, str, dict[str, Any]]] = {
        **{policy: (philly, "56x8gpu", {"policy": policy}) for policy in ("fifo", "easy")},
        **{policy: (slice_, "32x8gpu", {"policy": policy}) for policy in ("kube", "volcano", "kueue", "proportion")},
        "backlog-fifo": (backlog, "32x8gpu", {"policy": "fifo"}),
        "backlog-all-differ": (all_differ, "32x8gpu", {"policy": "fifo"}),
        "backlog-engine": (backlog, "32x8gpu", {"policy": "fifo", "full_engine": True}),
        "backlog-kueue": (backlog, "32x8gpu", {"policy": "kueue"}),
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(cases))
    asked = parser.parse_args()
    if unknown := [name for name in asked.cases if name not in cases]:
        parser.error(f"unknown case {unknown[0]}")
    missed = False
    for name in asked.cases or cases:
        pairs = [[cost(*cases[name], causes=causes) for causes in (False, True)] for _ in range(asked.rounds)]
        added, plain, path = median_high([(more / plain - 1, plain, path) for (plain, path), (more, _) in pairs])
        print(f"{name}: {path}, {plain:.2f} s; causes add {added:.0%} (goal {GOALS[path]:.0%})", flush=True)
        missed |= added > GOALS[path]
    return int(missed)


if __name__ == "__main__":
    raise SystemExit(main())
