"""CPU time and peak memory of reading a list of Kueue's Workloads, up to its jobs. Each size has its own process.

    python -m benchmarks.inputs.workload_lists [--jobs 100000] [--yaml] [--beside PYTHON]

The goals: ten times the Workloads take about ten times as long, and 100,000 take less than 2 GB.
With --beside, a third of the Workloads run or wait, and that Python's gangsched reads the list in which all have
finished. The goal is at most 1.2 times its CPU time, as a median of three rounds.
"""

from __future__ import annotations

import argparse
import runpy
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Any

import yaml

WEEK = runpy.run_path(str(Path(__file__).resolve().parents[2] / "examples" / "quota-change" / "week.py"))
READ = """
import resource, sys, time
from gangsched.traces.complaints import Complaints
from gangsched.traces.formats import open_trace
start = time.process_time()
jobs = open_trace(Complaints(sys.argv[1])).jobs()
print(len(jobs), time.process_time() - start, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss)
"""


def full_size(count: int) -> Iterator[dict[str, Any]]:
    """The example's Workloads, with variables that make each as long as a real one, and no two templates equal."""
    for workload in WEEK["workloads"](count):
        (container,) = workload["spec"]["podSets"][0]["template"]["spec"]["containers"]
        container["env"] = [{"name": f"VARIABLE_{at}", "value": workload["metadata"]["name"]} for at in range(10)]
        yield workload


def with_unfinished(workloads: Iterator[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """Of every six Workloads, one still runs and one still waits."""
    for number, workload in enumerate(workloads):
        absent = {0: ("Finished",), 1: ("Finished", "Admitted", "QuotaReserved")}.get(number % 6, ())
        status = workload["status"]
        status["conditions"] = [each for each in status["conditions"] if each["type"] not in absent]
        yield workload


def read(python: str, file: str) -> tuple[float, ...]:
    """The jobs, the CPU seconds and the peak kilobytes."""
    return tuple(map(float, subprocess.run([python, "-c", READ, file], capture_output=True, check=True).stdout.split()))


def compare_with(python: str, count: int) -> None:
    with tempfile.NamedTemporaryFile("w") as finished, tempfile.NamedTemporaryFile("w") as busy:
        for file, workloads in ((finished, full_size(count)), (busy, with_unfinished(full_size(count)))):
            file.writelines(WEEK["as_kubectl_prints"](workloads))
            file.flush()
        rounds = [(read(python, finished.name)[1], read(sys.executable, busy.name)[1]) for _ in range(3)]
    for theirs, ours in rounds:
        print(f"finished, beside: {theirs:.1f} s; a third unfinished: {ours:.1f} s")
    print(f"median ratio: {median(ours / theirs for theirs, ours in rounds):.2f}")


def as_yaml(items: Iterator[dict[str, Any]]) -> Iterator[str]:
    yield "apiVersion: v1\nitems:\n"
    yield from (yaml.dump([item], Dumper=getattr(yaml, "CSafeDumper", yaml.SafeDumper)) for item in items)
    yield "kind: List\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, default=100_000)
    parser.add_argument("--yaml", action="store_true")
    parser.add_argument("--beside", metavar="PYTHON")
    arguments = parser.parse_args()
    if arguments.beside:
        compare_with(arguments.beside, arguments.jobs)
        return
    as_text, seconds = as_yaml if arguments.yaml else WEEK["as_kubectl_prints"], []
    for count in (arguments.jobs // 10, arguments.jobs):
        with tempfile.NamedTemporaryFile("w") as file:
            file.writelines(as_text(full_size(count)))
            file.flush()
            jobs, took, kilobytes = read(sys.executable, file.name)
            size = Path(file.name).stat().st_size
        seconds.append(took)
        print(
            f"{jobs:9,.0f} Workloads, {size / 1e6:5,.0f} MB of text: {took:6.1f} s, {kilobytes * 1024 / 1e6:6,.0f} MB"
        )
    print(f"ten times the Workloads: {seconds[1] / seconds[0]:.1f} times the time")


if __name__ == "__main__":
    main()
