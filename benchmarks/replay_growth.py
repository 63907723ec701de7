"""Whether replays with a Score plugin, priorities, preempt or a queue hierarchy grow linearly.

    python -m benchmarks.replay_growth [--rounds 3] [CASE ...]

The short table is 1,000 Philly jobs. The long one repeats them ten times, so both have the same load. Each figure is
the median CPU time of a replay on 32 nodes of 8 GPUs, without start-up.

Goals: ten times the jobs cost at most 15 times the CPU, and enableHierarchy at most 3 times flat DRF.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from statistics import median
from time import process_time
from typing import Any

from benchmarks import job_tables
from benchmarks.job_tables import Job
from gangsched import replay_trace
from gangsched.gc_tuning import calm_collector

NODES = 32
LOAD = 0.9
"""The part of the GPUs that the long table keeps busy on average. Above 1, its backlog would grow without end."""


def repeated(jobs: Sequence[Job], times: int) -> list[Job]:
    gpu_seconds = sum(job["gpus"] * job["duration"] for job in jobs)
    period = max(jobs[-1]["submit"] + 1, round(gpu_seconds / (LOAD * NODES * 8)))
    return [{**job, "submit": job["submit"] + copy * period} for copy in range(times) for job in jobs]


def seconds(jobs: Sequence[Job], options: dict[str, Any], rounds: int) -> float:
    times = []
    for _ in range(rounds):
        with calm_collector(collect=True):
            start = process_time()
            replay_trace(jobs, f"{NODES}x8gpu", quiet=True, **options)
            times.append(process_time() - start)
    return median(times)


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
        seconds(jobs[:20], options, 1)  # imports the modules
        short = seconds(jobs, options, asked.rounds)
        if name == "hierarchy":
            flat = seconds(jobs, {**options, "config": job_tables.FLAT_DRF}, asked.rounds)
            print(f"{name:11} 1,000 jobs {short:.1f} s, flat DRF {flat:.1f} s: {short / flat:.1f} times (goal 3)")
        else:
            long = seconds(repeated(jobs, 10), options, asked.rounds)
            print(f"{name:11} 1,000 jobs {short:.1f} s, 10,000 jobs {long:.1f} s: {long / short:.1f} times (goal 15)")


if __name__ == "__main__":
    main()
