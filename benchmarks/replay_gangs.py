"""What a replay without gangs costs, on the slice of the README's comparison. Each figure is a median of CPU times.

    python benchmarks/replay_gangs.py [--rounds 3] [--chart docs/waiting.svg]

The goals: ``--gangs none`` costs at most 4 times the replay with gangs, and the README's four runs at most twice
what kube, volcano, drf and easy cost.
"""

from __future__ import annotations

import argparse
import time
from pathlib import Path
from statistics import median

from gangsched import compare
from gangsched.experiments import charts
from gangsched.experiments.run import Run

TRACE = Path(__file__).resolve().parents[1] / "examples" / "philly-10-days.csv.gz"
OF_README = ("kube", "kube+gangs=none", "volcano", "kueue")
PRESETS = ("kube", "volcano", "drf", "easy")


def timed_run(policy: str) -> tuple[float, Run]:
    start = time.process_time()
    (run,) = compare(TRACE, "32x8gpu", policies=policy, until="3d", pod_per_gpu=True, quiet=True).runs
    return time.process_time() - start, run


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--chart", type=Path, help="write the README's chart here")
    arguments = parser.parse_args()

    cost, runs = {}, {}
    for policy in dict.fromkeys((*OF_README, *PRESETS)):
        rounds = [timed_run(policy) for _ in range(arguments.rounds)]
        cost[policy] = median(seconds for seconds, _ in rounds)
        runs[policy] = rounds[0][1]
        wait = runs[policy].summary["waiting_seconds"]["mean"]
        print(f"{policy:16} {cost[policy]:6.2f} s   mean wait {wait / 60:.1f} min", flush=True)
    print(f"without gangs / with gangs: {cost['kube+gangs=none'] / cost['kube']:.2f}")
    print(f"the README's runs / four presets: {sum(map(cost.get, OF_README)) / sum(map(cost.get, PRESETS)):.2f}")
    if arguments.chart:
        chart = charts.svg(charts.waiting_cdf, [runs[policy] for policy in OF_README])
        arguments.chart.write_text(chart, encoding="utf-8")


if __name__ == "__main__":
    main()
