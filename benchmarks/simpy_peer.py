"""Compares a replay under strict FIFO with the SimPy model in simpy_model.py, on one table.

    python -m benchmarks.simpy_peer [--jobs N] [--rounds N]

Every job takes whole nodes, so nodes behave as one flat pool and both must find the same mean wait. Both run as whole
commands, start-up included, and at the same time, so that a busy machine slows them alike.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random
from statistics import mean, median

NODES = 64
LOAD = 0.8
MEAN_DURATION = 3600
GPUS = (8,) * 12 + (16,) * 4 + (32,) * 3 + (64,)
MODEL = Path(__file__).with_name("simpy_model.py")


def write_table(path: Path, jobs: int) -> None:
    """Write Poisson arrivals that keep ``LOAD`` of the GPUs busy."""
    draw, now = Random(1), 0.0
    rate = LOAD * NODES * 8 / (mean(GPUS) * MEAN_DURATION)
    lines = ["submit,duration,gpus"]
    for _ in range(jobs):
        now += draw.expovariate(rate)
        lines.append(f"{now:.0f},{1 + draw.expovariate(1 / MEAN_DURATION):.0f},{draw.choice(GPUS)}")
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")


def _finish(process: subprocess.Popen[bytes]) -> tuple[float, bytes]:
    """Wait for a command. Return its CPU seconds and its output."""
    assert process.stdout is not None
    with process:
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{process.args} failed")
    return usage.ru_utime + usage.ru_stime, output


def measure(table: Path) -> tuple[float, float, float]:
    """Return the CPU seconds of gangsched and of the model, and their mean wait. Exits if the waits differ."""
    replay = ["-m", "gangsched", "replay", table, "--nodes", f"{NODES}x8gpu", "--policy", "strict-fifo", "-o", "json"]
    commands = ([sys.executable, *replay], [sys.executable, MODEL, table, str(8 * NODES)])
    processes = [subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) for command in commands]
    (ours, summary), (theirs, printed) = map(_finish, processes)
    our_wait, their_wait = json.loads(summary)["waiting_seconds"]["mean"], float(printed)
    if not math.isclose(our_wait, their_wait, abs_tol=0.001):
        sys.exit(f"the mean waits differ: {our_wait} s in gangsched, {their_wait} s in the model")
    return ours, theirs, our_wait


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        table = Path(folder, "jobs.csv")
        write_table(table, asked.jobs)
        ours, theirs, waits = zip(*[measure(table) for _ in range(asked.rounds)], strict=True)
    ratio = median(one / other for one, other in zip(ours, theirs, strict=True))
    print(f"{asked.jobs:,} jobs wait {waits[0]:.1f} s on average in both")
    print(f"gangsched {median(ours):.1f} CPU s, SimPy {median(theirs):.1f} CPU s: {ratio:.1f} times as much")


if __name__ == "__main__":
    main()
