"""CPU time and peak memory of one very large job, as it is placed, preempts, is evicted and grows.

    python -m benchmarks.large_job [--pods 16384] [--write]

Each case runs once in a process of its own, and once more with a quarter of the pods and nodes. That takes a few CPU
minutes in all. --write puts the table into docs/reference/performance.md.
Goal: each case needs under 1 GB, and at most 8 times the CPU that it needs at a quarter of the size.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from time import process_time
from typing import Any, NamedTuple

from gangsched import Engine
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods

MARKER = "large job"
HOST = "kubernetes.io/hostname"
RACK = 16
"""Nodes in a rack."""
OWN_PODS = {"job": "train"}


class Case(NamedTuple):
    """A filled cluster, the batches of objects that then arrive, and how many pods run and were evicted in the end."""

    engine: Engine
    arrivals: Sequence[Any]
    running: int
    evicted: int

    def run(self) -> None:
        for objects in self.arrivals:
            self.engine.apply(objects)
            self.engine.run()

    def check(self) -> None:
        """Raise an error unless the case has done the work that it is meant to time."""
        found, expected = (len(self.engine.bindings), len(self.engine.evicted)), (self.running, self.evicted)
        if found != expected:
            raise RuntimeError(f"the numbers of running and evicted pods are {found} instead of {expected}")


def gang(
    builder: Any, size: int, priority: int = 0, minimum: int = 0, rule: Callable[[Any], Any] = lambda pods: pods
) -> list[Any]:
    """Return a PodGroup and its pods, each of which takes a whole node."""
    group = builder.min_count(minimum or size).priority(priority).obj()
    pods = make_pods(size, group.name).requests(gpu=8).priority(priority).label("job", group.name).in_group(group)
    return [group, *rule(pods).obj()]


def cluster(size: int, *running: Any, **options: Any) -> Engine:
    engine = Engine(**options)
    nodes = (make_node(f"n{at:05}").label(HOST, f"n{at:05}").label("rack", f"r{at // RACK:04}") for at in range(size))
    engine.apply([node.capacity(cpu=96, gpu=8, pods=110).obj() for node in nodes], *running)
    engine.run_ready()
    return engine


def preempts(size: int, job: Sequence[Any]) -> Case:
    """The job takes the whole cluster from gangs of four pods."""
    small = (gang(make_pod_group(f"small-{at}"), 4) for at in range(size // 4))
    return Case(cluster(size, *small), [job], running=size, evicted=size)


def placed(size: int) -> Case:
    return Case(cluster(size), [gang(make_pod_group("train"), size)], running=size, evicted=0)


def gang_preempts(size: int) -> Case:
    return preempts(size, gang(make_pod_group("train"), size, 9))


def anti_affinity_preempts(size: int) -> Case:
    return preempts(size, gang(make_pod_group("train"), size, 9, rule=lambda pods: pods.anti_affinity(HOST, OWN_PODS)))


def tree_preempts(size: int) -> Case:
    groups = [make_pod_group(f"train-{at}").parent("train").topology("rack") for at in range(size // RACK)]
    root = make_composite_pod_group("train").min_group_count(len(groups)).priority(9).obj()
    return preempts(size, [root, *(each for group in groups for each in gang(group, RACK, 9))])


def evicted(size: int, **options: Any) -> Case:
    engine = cluster(size, gang(make_pod_group("train").disruption("all"), size), **options)
    return Case(engine, [make_pod("urgent").requests(gpu=8).priority(9).obj()], running=1, evicted=size)


def grows(size: int) -> Case:
    group, *pods = gang(make_pod_group("train"), size, minimum=8)
    return Case(cluster(size, group, pods[:8]), pods[8:], running=size, evicted=0)


CASES: dict[str, Callable[[int], Case]] = {
    "a gang is placed on empty nodes": placed,
    "a gang preempts": gang_preempts,
    "a gang with anti-affinity by hostname preempts": anti_affinity_preempts,
    "a tree preempts, and each child needs a rack": tree_preempts,
    "a pod without a group evicts a gang whose `disruptionMode` is `all`": evicted,
    "a running gang grows from 8 pods, by one pod in each cycle": grows,
}


def measure(name: str, size: int) -> tuple[float, float]:
    """Return the CPU seconds of a case without the filling of its cluster, and the peak MB of this process."""
    import resource  # Windows lacks it, and the tests use the cases there too

    case = CASES[name](size)
    start = process_time()
    case.run()
    seconds = process_time() - start
    case.check()
    return seconds, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024) / 1e6


def _measure_in_new_process(name: str, size: int) -> list[float]:
    code = f"from benchmarks.large_job import measure; print(*measure({name!r}, {size}))"
    printed = subprocess.check_output([sys.executable, "-c", code], cwd=Path(__file__).resolve().parents[1], text=True)
    return [float(each) for each in printed.split()]


def rows(size: int) -> Iterator[Sequence[str]]:
    yield f"With {size:,} pods", "CPU s", "Peak MB", f"Times the CPU of {size // 4:,} pods"
    for name in CASES:
        of_quarter, _ = _measure_in_new_process(name, size // 4)
        seconds, peak = _measure_in_new_process(name, size)
        print(f"{name}: {of_quarter:.2f} s, then {seconds:.2f} s", file=sys.stderr, flush=True)
        yield name, f"{seconds:.1f}", f"{peak:,.0f}", f"{seconds / of_quarter:.1f}"


def main() -> None:
    from benchmarks.performance_page import PAGE, markdown, rewritten  # its imports must not count in a case's memory

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--pods", type=int, default=16_384, help="the size of the job, and the number of nodes")
    parser.add_argument("--write", action="store_true", help="rewrite that table of docs/reference/performance.md")
    asked = parser.parse_args()
    if asked.pods <= 0 or asked.pods % (4 * RACK):
        parser.error(f"--pods must be a positive multiple of {4 * RACK}, so that a quarter of it fills whole racks")
    text = markdown(rows(asked.pods))
    print(text)
    if asked.write:
        PAGE.write_text(rewritten(PAGE.read_text(encoding="utf-8"), {MARKER: text}), encoding="utf-8")


if __name__ == "__main__":
    main()
