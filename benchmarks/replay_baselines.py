"""CPU time of the presets conservative, srtf and fairshare beside easy, all on the engine.

    python benchmarks/replay_baselines.py KTH-SP2.swf.gz [--rounds 3]

Goal: none costs more than 3 times easy on KTH-SP2. That log has no queues, so under fairshare each user is one.
"""

from __future__ import annotations

import argparse
import time
from pathlib import Path
from statistics import median

from gangsched import replay_trace

PRESETS = ("easy", "conservative", "srtf", "fairshare")


def cpu_seconds(log: Path, policy: str) -> float:
    start = time.process_time()
    columns = "queue=user" if policy == "fairshare" else None
    replay_trace(log, policy=policy, columns=columns, full_engine=True, quiet=True)
    return time.process_time() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("log", type=Path, help="a log in the Standard Workload Format")
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    rounds = [{policy: cpu_seconds(asked.log, policy) for policy in PRESETS} for _ in range(asked.rounds)]
    for policy in PRESETS:
        cpu, ratio = median(each[policy] for each in rounds), median(each[policy] / each["easy"] for each in rounds)
        print(f"{policy:13} {cpu:6.1f} CPU s  {ratio:5.2f} x easy")


if __name__ == "__main__":
    main()
