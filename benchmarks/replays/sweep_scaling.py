"""The wall time of one sweep in one process and in two. Needs two idle cores."""

import time
from pathlib import Path

from gangsched import sweep

TRACE = Path(__file__).parents[2] / "examples" / "philly-10-days.csv.gz"


def timed(processes):
    start = time.perf_counter()
    result = sweep(TRACE, "32x8gpu", policies=["fifo", "sjf"], seeds=3, until="3d", processes=processes, quiet=True)
    assert not result.failures, result.failures
    return time.perf_counter() - start, result.runs


if __name__ == "__main__":
    (two, parallel), (one, serial) = timed(2), timed(1)  # the parallel sweep pays for any warm-up
    assert parallel == serial
    print(f"{len(serial)} runs: {one:.1f} s in one process, {two:.1f} s in two: {one / two:.2f}x (goal: at least 1.7)")
