"""Bindings a second on a real API server: ``gangsched schedule`` against its own rate limit.

    GANGSCHED_KUBE_BIN=DIR python -m benchmarks.live_cluster

The scheduler starts with all pods waiting, its default QPS and burst, and the ServiceAccount of deploy/. The burst
would flatter it, so the clock runs from the binding that ends the burst to the last one. The result is the median
rate and its ratio to the QPS. A ratio above 1 means that the bucket of the rate limit was not empty yet.
"""

import argparse
import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import islice

from gangsched.cli.live import schedule
from tests.scheduler.live.control_plane import ABSENT, INSTALLED, LEASES, PODS, ControlPlane
from tests.scheduler.live.objects import nodes, pod

DEFAULTS = {option.name: option.default for option in schedule.params}
QPS, BURST = float(str(DEFAULTS["qps"])), int(str(DEFAULTS["burst"]))
PODS_A_NODE = 110


def binding_times(plane: ControlPlane, version: str) -> Iterator[float]:
    """The time at which a watch shows each binding."""
    deadline = time.monotonic() + 600
    while time.monotonic() < deadline:
        for event, seen in plane.admin.watch(PODS, version, fieldSelector="spec.nodeName!="):
            version = seen["metadata"]["resourceVersion"]
            if event == "ADDED":
                yield time.monotonic()
    raise TimeoutError("not every pod was bound")


def measure(plane: ControlPlane, pods: int, prefix: str) -> float:
    """Bindings a second, after the burst. The pods stay, since deleting them takes as long as binding them."""
    plane.delete(LEASES)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(plane.create, (pod(f"{prefix}-{index}", cpu="10m") for index in range(pods))))
    version = plane.admin.get(PODS, limit=1)["metadata"]["resourceVersion"]
    scheduler = plane.gangsched("schedule")
    times = list(islice(binding_times(plane, version), pods))[BURST:]
    scheduler.crash()
    return (len(times) - 1) / (times[-1] - times[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=200)
    parser.add_argument("--pods", type=int, default=1200)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    if not INSTALLED:
        parser.error(ABSENT)
    if args.pods < 2 * BURST or not 0 < args.rounds * args.pods <= PODS_A_NODE * args.nodes:
        parser.error(f"--pods must be at least {2 * BURST}, and all rounds may have at most {PODS_A_NODE} a node")
    with tempfile.TemporaryDirectory() as folder, closing(ControlPlane(folder)) as plane:
        plane.start()
        plane.create(*nodes(args.nodes))
        rates = []
        for number in range(1, args.rounds + 1):
            rates.append(measure(plane, args.pods, prefix=f"round{number}"))
            print(f"round {number}: {rates[-1]:.0f} bindings/s", flush=True)
        median = statistics.median(rates)
        print(f"median of {len(rates)}: {median:.0f} bindings/s at a limit of {QPS:.0f}; ratio {median / QPS:.2f}")


if __name__ == "__main__":
    main()
