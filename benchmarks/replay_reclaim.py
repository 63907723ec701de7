"""What the plugin Reclaim costs and gains on ten days of Philly.

    python benchmarks/replay_reclaim.py [--rounds 3] [POLICY ...]
    python benchmarks/replay_reclaim.py --effects [POLICY ...]

Goals: with Reclaim, a replay takes at most 2 times the CPU time of the full engine without it under proportion, and at
most 2.7 times under drf. With --effects, it prints the table of docs/reference/reclaim.md instead.
"""

from __future__ import annotations

import argparse
import json
import resource
import subprocess
import sys
from pathlib import Path
from statistics import median
from typing import Any

EXAMPLES = Path(__file__).resolve().parents[1] / "examples"
PHILLY = [str(EXAMPLES / "philly-10-days.csv.gz"), "--nodes=64x8gpu", f"--queues={EXAMPLES / 'philly-queues.yaml'}"]
GOALS = {"proportion": 2.0, "drf": 2.7}
EFFECTS = {
    "": [],
    "+Reclaim, victims restart": ["--plugin=Reclaim"],
    "+Reclaim, victims resume": ["--plugin=Reclaim", "--evicted=resume"],
    "+Reclaim, spareAfter=8h": ["--plugin=Reclaim", "--plugin-arg=Reclaim.spareAfter=8h"],
    "+Reclaim, minRuntime=10m": ["--plugin=Reclaim", "--plugin-arg=Reclaim.minRuntime=10m"],
}


def replay(policy: str, *options: str) -> tuple[float, dict[str, Any]]:
    """The CPU seconds of one whole command, and its summary."""
    command = [sys.executable, "-m", "gangsched", "replay", *PHILLY, "--policy", policy, "-o", "json", *options]
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, json.loads(done.stdout)


def print_cost(policy: str, rounds: int) -> None:
    ratios = []
    for _ in range(rounds):
        plain, without = replay(policy, "--full-engine")
        cpu, summary = replay(policy, "--plugin=Reclaim")
        ratios.append(cpu / plain)
        cycles = f"{summary['cycles']:,} cycles against {without['cycles']:,}"
        print(f"{policy:11} {cpu:5.1f} CPU s against {plain:5.1f}  {cycles}", flush=True)
    print(f"{policy:11} {median(ratios):5.2f} times, goal {GOALS[policy]}", flush=True)


def effects(summary: dict[str, Any]) -> list[str]:
    """The mean and the longest delay, the worst queue's mean delay, the time queued, the excess and the lost work."""
    delay = summary["delay_seconds"]
    worst_queue = max(queue["delay_seconds"]["mean"] or 0 for queue in summary["queues"].values())
    return [
        f"{delay['mean']:,.0f} s",
        f"{delay['max'] / 3600:,.0f} h",
        f"{worst_queue / 3600:.1f} h",
        f"{summary['queued_seconds']['mean']:,.0f} s",
        f"{summary['excess_gpu_seconds'] / 3600:,.0f}",
        f"{summary['gpu_seconds']['lost'] / 3600:,.0f}",
    ]


def print_effects(policy: str) -> None:
    for name, options in EFFECTS.items():
        _, summary = replay(policy, *options)
        print(f"| {policy}{name} | {' | '.join(effects(summary))} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--effects", action="store_true")
    parser.add_argument("policies", nargs="*", metavar="POLICY", help=", ".join(GOALS))
    asked = parser.parse_args()
    if unknown := [policy for policy in asked.policies if policy not in GOALS]:
        parser.error(f"unknown policy {unknown[0]}")
    for policy in asked.policies or GOALS:
        if asked.effects:
            print_effects(policy)
        else:
            print_cost(policy, asked.rounds)


if __name__ == "__main__":
    main()
