"""CPU time of a step that then reads ``cluster.nodes`` and ``cluster.jobs``, compared with the step alone.

A step ends one job, submits another and runs its cycle, on a cluster that is nearly full. The goal is 4 times.
"""

import argparse
import statistics
import time

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod_group, make_pods


def submit(engine, number):
    name = f"job-{number}"
    engine.apply(make_pod_group(name).min_count(2).obj(), make_pods(2, name).requests(gpu=2).in_group(name).obj())


def milliseconds_a_step(nodes, steps, *, reads):
    engine = Engine()
    engine.apply([make_node(f"n{number}").capacity(cpu=64, pods=110, gpu=8).obj() for number in range(nodes)])
    running = 2 * nodes - 8
    for number in range(running):
        submit(engine, number)
    engine.run_ready()
    start = time.process_time()
    for number in range(steps):
        engine.finish(f"podgroup/job-{number}")
        submit(engine, running + number)
        engine.run_ready()
        if reads:
            assert len(engine.cluster.nodes) == nodes
            assert len(engine.cluster.jobs) == running
    return 1000 * (time.process_time() - start) / steps


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=640)
    parser.add_argument("--steps", type=int, default=300)
    parser.add_argument("--rounds", type=int, default=3, help="the median counts")
    options = parser.parse_args()
    rounds = [
        [milliseconds_a_step(options.nodes, options.steps, reads=reads) for reads in (False, True)]
        for _ in range(options.rounds)
    ]
    alone, reading = map(statistics.median, zip(*rounds, strict=True))
    print(f"step {alone:.2f} ms   with both views {reading:.2f} ms   ratio {reading / alone:.1f}")


if __name__ == "__main__":
    main()
