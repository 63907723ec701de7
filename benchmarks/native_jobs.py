"""CPU time and memory of a native trace of batch Jobs, beside another installation of gangsched.

python benchmarks/native_jobs.py BASELINE [--jobs 10000] [--rounds 3]

BASELINE is the other installation's ``gangsched`` command.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random
from statistics import median

NODES = "64x8gpu"


def write_trace(path: Path, jobs: int) -> None:
    """Jobs of one to four pods, a third of them gangs, which keep the nodes about two thirds full."""
    draw = Random(1)
    lines: list[dict[str, object]] = [{"gangsched_trace": 1}]
    for number in range(jobs):
        pods = draw.choice((1, 1, 2, 4))
        container = {"name": "main", "image": "app", "resources": {"limits": {"nvidia.com/gpu": draw.choice((1, 4))}}}
        template = {
            "metadata": {"annotations": {"gangsched.dev/duration": f"{draw.randrange(60, 4000)}s"}},
            "spec": {"containers": [container], "restartPolicy": "Never"},
        }
        gang = {"scheduling": {"schedulingPolicy": {"gang": {}}}} if number % 3 == 0 else {}
        spec = {"parallelism": pods, "completions": pods, "template": template, **gang}
        job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": f"job-{number}"}, "spec": spec}
        lines.append({"t": 30 * number, "add": job})
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))


def measure(command: str, trace: Path) -> tuple[float, float]:
    """CPU seconds and peak megabytes of one replay."""
    process = subprocess.Popen([command, "replay", trace, "--nodes", NODES, "-o", "json"], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{command} failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("baseline")
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    commands = options.baseline, str(Path(sys.executable).with_name("gangsched"))
    with tempfile.TemporaryDirectory() as folder:
        write_trace(trace := Path(folder, "jobs.jsonl"), options.jobs)
        rounds = [[measure(command, trace) for command in commands] for _ in range(options.rounds)]
    for index, (name, unit) in enumerate((("CPU", "s"), ("memory", "MB"))):
        old, new = (median(each[side][index] for each in rounds) for side in (0, 1))
        ratio = median(each[1][index] / each[0][index] for each in rounds)
        print(f"{name}: {old:.1f} {unit} -> {new:.1f} {unit}, {ratio:.2f} times")


if __name__ == "__main__":
    main()
