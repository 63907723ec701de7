"""CPU time of ``gangsched replay`` under each policy preset, and with fair sharing under the default backoff.

    python benchmarks/replay_policies.py [--table CSV] [--jobs 20000] [--nodes 64x8gpu] [CASE ...]

Goals, on the first 20,000 jobs of the full Philly table: fifo costs no more than kube, the default, and no preset more
than 3 times fifo. Without --table it replays the ten days in examples/.
"""

from __future__ import annotations

import argparse
import gzip
import json
import resource
import subprocess
import sys
import tempfile
from itertools import islice
from pathlib import Path

from gangsched.config.policies import POLICIES

EXAMPLE = Path(__file__).resolve().parents[1] / "examples" / "philly-10-days.csv.gz"
FAIR = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"queueSort": {"enabled": [{"name": "DRF"}, {"name": "Proportion"}]}}}],
}
CASES = {**{name: ["--policy", name] for name in POLICIES}, "fair-backoff": ["-c", "fair.json"]}


def measure(folder: str, options: list[str]) -> tuple[float, str]:
    """CPU seconds of one whole command, and what it found."""
    command = [sys.executable, "-m", "gangsched", "replay", "jobs.csv", "-o", "json", *options]
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    summary = json.loads(done.stdout)
    found = f"{summary['cycles']:>12,} cycles  mean wait {summary['waiting_seconds']['mean']:>8,.0f} s"
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--table", type=Path, default=EXAMPLE)
    parser.add_argument("--jobs", type=int, default=20_000)
    parser.add_argument("--nodes", default="64x8gpu")
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(CASES))
    asked = parser.parse_args()
    if unknown := [case for case in asked.cases if case not in CASES]:
        parser.error(f"unknown case {unknown[0]}")
    opener = gzip.open if asked.table.suffix == ".gz" else open
    with tempfile.TemporaryDirectory() as folder, opener(asked.table, "rb") as table:
        Path(folder, "jobs.csv").write_bytes(b"".join(islice(table, asked.jobs + 1)))
        Path(folder, "fair.json").write_text(json.dumps(FAIR), encoding="utf-8")
        fifo = 0.0
        for case in dict.fromkeys(("fifo", *(asked.cases or CASES))):
            cpu, found = measure(folder, ["--nodes", asked.nodes, *CASES[case]])
            fifo = fifo or cpu
            print(f"{case:13} {cpu:6.1f} CPU s  {cpu / fifo:5.2f} x fifo  {found}", flush=True)


if __name__ == "__main__":
    main()
