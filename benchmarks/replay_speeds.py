"""What ``--speed`` adds to a replay, and what a replay without it costs beside another installation.

    python -m benchmarks.replay_speeds [--baseline COMMAND] [--policy fifo] [--jobs 3000] [--rounds 3]

Goals: two models cost at most 1.2 times the same replay on the engine without speeds. A replay without speeds and
prices costs at most 1.05 times that of the baseline, which is an earlier release's ``gangsched`` command.
"""

from __future__ import annotations

import argparse
import gzip
import os
import subprocess
import sys
import tempfile
from itertools import islice
from pathlib import Path
from statistics import median

from benchmarks.replay_policies import EXAMPLE

NODES = ("--nodes", "32x8gpu,model=A100", "--nodes", "32x8gpu,model=H100")
SPEEDS = ("--speed", "A100=0.8", "--speed", "H100=1.3")
"""These keep the load about the same. Faster nodes would shorten the queue, and so hide the cost."""


def cpu_seconds(words: list[str]) -> float:
    process = subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{' '.join(words)} failed")
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline")
    parser.add_argument("--policy", default="fifo")
    parser.add_argument("--jobs", type=int, default=3000)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    own = str(Path(sys.executable).with_name("gangsched"))
    with tempfile.TemporaryDirectory() as folder, gzip.open(EXAMPLE) as table:
        (jobs := Path(folder, "jobs.csv")).write_bytes(b"".join(islice(table, asked.jobs + 1)))
        plain = ["replay", str(jobs), *NODES, "--policy", asked.policy]
        on_engine = [*plain, "--full-engine"]
        pairs = {"--speed, against the engine without it": ([own, *on_engine], [own, *on_engine, *SPEEDS])}
        if asked.baseline:
            pairs["the engine, against the baseline"] = [asked.baseline, *on_engine], [own, *on_engine]
            pairs["the default path, against the baseline"] = [asked.baseline, *plain], [own, *plain]
        for name, (before, after) in pairs.items():
            ratios = [cpu_seconds(after) / cpu_seconds(before) for _ in range(asked.rounds)]
            print(f"{name}: {median(ratios):.2f} x (median of {', '.join(f'{each:.2f}' for each in ratios)})")


if __name__ == "__main__":
    main()
