"""CPU time of a replay on a pool, against the same replay on fixed nodes.

    python -m benchmarks.replay_pools [--table CSV] [--jobs 10000] [--nodes 312] [--rounds 3]

Goal: 10,000 Philly jobs on a pool of 0 to 312 nodes cost at most 3 times the same on 312 fixed nodes under kube.
"""

from __future__ import annotations

import argparse
import gzip
import tempfile
from itertools import islice
from pathlib import Path
from statistics import median

from benchmarks.replay_policies import EXAMPLE, measure


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--table", type=Path, default=EXAMPLE)
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("--nodes", type=int, default=312)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    opener = gzip.open if asked.table.suffix == ".gz" else open
    ratios = []
    with tempfile.TemporaryDirectory() as folder, opener(asked.table, "rb") as table:
        lines = list(islice(table, asked.jobs + 1))
        Path(folder, "jobs.csv").write_bytes(b"".join(lines))
        for _ in range(asked.rounds):
            fixed, _found = measure(folder, ["--nodes", f"{asked.nodes}x8gpu"])
            pool, found = measure(folder, ["--pool", f"0..{asked.nodes}x8gpu"])
            ratios.append(pool / fixed)
            print(f"fixed {fixed:5.1f} CPU s  pool {pool:5.1f} CPU s  {found}", flush=True)
    print(f"{len(lines) - 1:,} jobs: the pool costs {median(ratios):.2f} x the fixed nodes (median; the goal is 3)")


if __name__ == "__main__":
    main()
