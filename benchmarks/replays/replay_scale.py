"""How the CPU time and memory of a replay grow with the number of jobs.

    python -m benchmarks.replays.replay_scale [--jobs N] [options of gangsched replay]

It replays a tenth of N generated jobs and then all N, at the same load, each with a run folder and JSON output.
Goals under --policy fifo, the default: ten times the jobs cost at most 11 times the CPU, and a million fit in 800 MB.
On the engine, as with -c examples/philly.yaml: 12 times, and 2 GB.
"""

from __future__ import annotations

import argparse
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import mean

NODES = 64
LOAD = 0.7
MEAN_DURATION = 3600
GPUS = (1,) * 80 + (2,) * 6 + (4,) * 6 + (8,) * 7 + (16,)


def write_table(path: Path, jobs: int) -> None:
    """Poisson arrivals that keep ``LOAD`` of the GPUs busy. A shorter table is the beginning of a longer one."""
    draw, now = random.Random(1), 0.0
    rate = LOAD * NODES * 8 / (mean(GPUS) * MEAN_DURATION)
    with path.open("w", encoding="utf-8") as stream:
        stream.write("name,submit,duration,gpus,queue\n")
        for number in range(jobs):
            now += draw.expovariate(rate)
            duration = 1 + draw.expovariate(1 / MEAN_DURATION)
            stream.write(f"train-{number},{now:.0f},{duration:.0f},{draw.choice(GPUS)},team-{draw.randrange(15)}\n")


def measure(jobs: int, options: list[str]) -> tuple[float, float]:
    """CPU seconds and peak MB of one whole command."""
    with tempfile.TemporaryDirectory() as folder:
        table = Path(folder, "jobs.csv")
        write_table(table, jobs)
        command = [sys.executable, "-m", "gangsched", "replay", str(table), "--nodes", f"{NODES}x8gpu", *options]
        with subprocess.Popen([*command, "--out", f"{folder}/run", "-o", "json"], stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit("the replay failed")
    cpu, peak = usage.ru_utime + usage.ru_stime, usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024) / 1e6
    print(f"{jobs:>9,} jobs  {cpu:7.1f} CPU s  {peak:6.0f} MB", flush=True)
    return cpu, peak


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    asked, options = parser.parse_known_args()
    options = options or ["--policy", "fifo"]
    (few_cpu, few_peak), (cpu, peak) = (measure(jobs, options) for jobs in (asked.jobs // 10, asked.jobs))
    print(f"ten times the jobs cost {cpu / few_cpu:.1f} times the CPU")
    print(f"each further job takes {(peak - few_peak) * 1e6 / (asked.jobs * 0.9):,.0f} bytes")


if __name__ == "__main__":
    main()
