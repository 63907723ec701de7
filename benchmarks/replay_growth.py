"""Whether replays with a Score plugin, priorities, preempt or a queue hierarchy grow linearly.

    python -m benchmarks.replay_growth [--rounds 3] [CASE ...]

The short table is 1,000 Philly jobs. The long one repeats them ten times, each time on an empty cluster, so both have
the same load. The mean waits show that. Each time is the median CPU time of a replay on 32 nodes of 8 GPUs, without
start-up.

Goals: ten times the jobs cost at most 15 times the CPU, and enableHierarchy at most 3 times flat DRF.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from statistics import median_high
from time import process_time
from typing import Any, NamedTuple

from benchmarks import job_tables
from benchmarks.job_tables import Job
from gangsched import replay_trace
from gangsched.gc_tuning import calm_collector

NODES = 32
GAP = 86_400
"""Seconds for the jobs that had to wait, or were preempted, to end before the next copy of the table starts."""


class Cost(NamedTuple):
    seconds: float
    mean_wait: float

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s (mean wait {self.mean_wait:,.0f} s)"


def repeated(jobs: Sequence[Job], times: int) -> list[Job]:
    period = max(job["submit"] + job["duration"] for job in jobs) + GAP
    return [{**job, "submit": job["submit"] + copy * period} for copy in range(times) for job in jobs]


def cost(jobs: Sequence[Job], options: dict[str, Any], rounds: int) -> Cost:
    costs = []
    for _ in range(rounds):
        with calm_collector(collect=True):
            start = process_time()
            summary = replay_trace(jobs, quiet=True, **{"nodes": f"{NODES}x8gpu", **options}).summary
            costs.append(Cost(process_time() - start, summary["waiting_seconds"]["mean"]))
    return median_high(costs)


def arguments(about: str, cases: Sequence[str]) -> argparse.Namespace:
    """The command line of a benchmark that takes ``--rounds``, ``--jobs`` and some of its ``cases``."""
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(cases))
    asked = parser.parse_args()
    if unknown := [name for name in asked.cases if name not in cases]:
        parser.error(f"unknown case {unknown[0]}")
    return asked


def main() -> None:
    plain = job_tables.philly(1000)
    ranked = job_tables.with_priorities(plain)
    queues = job_tables.departments(plain)
    cases: dict[str, tuple[list[Job], dict[str, Any]]] = {
        "score": (plain, {"plugins": [job_tables.Pack]}),
        "priorities": (ranked, {}),
        "preempt": (ranked, {"config": job_tables.PREEMPT}),
        "hierarchy": (plain, {"config": job_tables.HIERARCHICAL_DRF, "queues": queues}),
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(cases))
    asked = parser.parse_args()
    if unknown := [name for name in asked.cases if name not in cases]:
        parser.error(f"unknown case {unknown[0]}")
    for name in asked.cases or cases:
        jobs, options = cases[name]
        cost(jobs[:20], options, 1)  # imports the modules
        short = cost(jobs, options, asked.rounds)
        if name == "hierarchy":
            flat = cost(jobs, {**options, "config": job_tables.FLAT_DRF}, asked.rounds)
            verdict = f"flat DRF {flat}: {short.seconds / flat.seconds:.1f} times (goal 3)"
        else:
            long = cost(repeated(jobs, 10), options, asked.rounds)
            verdict = f"10,000 jobs {long}: {long.seconds / short.seconds:.1f} times (goal 15)"
        print(f"{name:11} 1,000 jobs {short}, {verdict}", flush=True)


if __name__ == "__main__":
    main()
