"""CPU time of a replay of one Job with many completions, half of them in parallel, on four slots.

    python -m benchmarks.replays.job_completions [--policy kube] [--indexed] [--plain] [--small 800] [--rounds 3]

Goal: ten times the completions cost at most 12 times as much. ``--plain`` expands the whole Job after each end.
"""

from __future__ import annotations

import argparse
import gc
import json
import tempfile
import time
from pathlib import Path
from statistics import median

from gangsched import replay_trace
from gangsched.host.jobs.completions import Completions


def measure(folder: str, completions: int, policy: str, mode: str) -> float:
    container = {"name": "main", "image": "app", "resources": {"limits": {"nvidia.com/gpu": 2}}}
    template = {
        "metadata": {"annotations": {"gangsched.dev/duration": "100s"}},
        "spec": {"containers": [container], "restartPolicy": "Never"},
    }
    spec = {"completions": completions, "parallelism": completions // 2, "completionMode": mode, "template": template}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "batch"}, "spec": spec}
    trace = Path(folder, "trace.jsonl")
    trace.write_text(f"{json.dumps({'gangsched_trace': 1})}\n{json.dumps({'t': 0, 'add': job})}\n")
    gc.collect()
    start = time.process_time()
    finished = replay_trace(trace, "1x8gpu", policy=policy, quiet=True).summary["pods"]["finished"]
    assert finished == completions, finished
    return time.process_time() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--policy", default="kube")
    parser.add_argument("--indexed", action="store_true")
    parser.add_argument("--plain", action="store_true")
    parser.add_argument("--small", type=int, default=800)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    Completions.takes_samples = not asked.plain
    mode, ratios = "Indexed" if asked.indexed else "NonIndexed", []
    with tempfile.TemporaryDirectory() as folder:
        measure(folder, 20, asked.policy, mode)  # the first replay pays for the imports
        for _ in range(asked.rounds):
            small, large = (measure(folder, size, asked.policy, mode) for size in (asked.small, 10 * asked.small))
            ratios.append(large / small)
            print(f"{asked.small:,}: {small:5.2f} CPU s  {10 * asked.small:,}: {large:5.2f} CPU s", flush=True)
    print(f"ten times the completions cost {median(ratios):.1f} x (median; the goal is 12)")


if __name__ == "__main__":
    main()
