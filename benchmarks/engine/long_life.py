"""Shows how a scheduler's CPU time and memory develop while jobs come and go.

    python -m benchmarks.engine.long_life CASE [--jobs 20000]

The jobs are gangs under ``drf`` on 16 nodes, and at most four exist at a time. Each has its own name, labels and
requests, so that it fills every cache. The memory is the peak of the process, which Windows does not report.

    scheduler   built objects on a bare Scheduler
    engine      built objects on an Engine
    manifests   batch Jobs on an Engine
    service     examples/service.py, with gangs of 16 tasks that differ only in their names

In single runs with Python 3.15 on Linux, each process started at about 74 MB, and its memory levelled off:

    case        plateau   nearly reached after   jobs in the run
    scheduler   139 MB    24,000 jobs            32,000
    engine      140 MB    24,000 jobs            48,000
    manifests   260 MB    72,000 jobs            96,000
    service     182 MB    15,000 jobs            20,000

No case has the few records that still grow. Among those, a deleted Queue keeps its past use under ``fairshare``, and
forks and checkpoints copy the notes on the Jobs that a TTL has deleted. ``why`` keeps every lost pod that had no group,
or whose group ``finish`` has ended. The groups of a job that ends by its pods' durations stay until they are deleted.
"""

from __future__ import annotations

import argparse
import runpy
import sqlite3
import sys
from collections import deque
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from time import process_time
from typing import Any

from gangsched import Bind, Engine, Scheduler, make_node, make_pod, make_pod_group

LIVE_JOBS = 4
PARTS = 4
NODES = [make_node(f"n{number}").capacity(gpu=8, cpu=64, memory="2Ti", pods=110).obj() for number in range(16)]

Life = Iterator[None]
"""Each step submits one job, schedules it, and ends an older one."""


def built_gang(number: int) -> list[Any]:
    name = f"job{number}"
    pods = (make_pod(f"{name}-{at}").in_group(name).label("job", name) for at in range(2))
    group = make_pod_group(name).min_count(2).obj()
    return [group, *(pod.requests(gpu=1, memory=f"{100 + number}Mi").obj() for pod in pods)]


def batch_job(number: int) -> list[Any]:
    name = f"job{number}"
    limits = {"nvidia.com/gpu": 1, "memory": f"{100 + number}Mi"}
    container = {"name": "main", "image": f"train:{number}", "resources": {"limits": limits}}
    template = {"metadata": {"labels": {"job": name}}, "spec": {"restartPolicy": "Never", "containers": [container]}}
    spec = {"parallelism": 2, "template": template}
    return [{"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}]


def on_an_engine(objects_of: Callable[[int], list[Any]]) -> Life:
    engine = Engine(policy="drf")
    engine.apply(NODES)
    live: deque[list[Any]] = deque()
    for number in count():
        if len(live) == LIVE_JOBS:
            engine.delete(live.popleft()[::-1])
        live.append(objects_of(number))
        engine.apply(live[-1])
        engine.advance(10)
        engine.run_ready()
        assert len(engine.bindings) == 2 * len(live)
        yield


def on_a_scheduler() -> Life:
    core = Scheduler.from_config(Engine(policy="drf").config)
    for node in NODES:
        core.add(node)
    live: deque[list[Any]] = deque()
    for number in count():
        if len(live) == LIVE_JOBS:
            for each in reversed(live.popleft()):
                core.delete(each)
        live.append(built_gang(number))
        for each in live[-1]:
            core.add(each)
        core.advance(10**10)
        while report := core.step():
            for decision in report.decisions:
                if isinstance(decision, Bind):
                    core.bound(decision.pod, decision.uid)
                    core.update(core.pod(decision.pod).bound_to(decision.node))
        assert all(pod.node_name for pod in core.world.pods.values())
        yield


def in_the_service() -> Life:
    example = runpy.run_path(str(Path(__file__).parents[2] / "examples" / "service.py"))
    db = sqlite3.connect(":memory:")
    db.executescript(example["TABLES"])
    db.executemany("insert into machines (name, gpus) values (?, 8)", [(node.name,) for node in NODES])
    agents = example["Agents"](refusals={})
    agents.say = lambda _text: None
    service = example["Service"](db, "drf", agents)
    for number in count():
        service.submit(f"job{number}", size=16, gpus=1, priority=0, seconds=100)
        while len(service.names("select name from jobs")) == LIVE_JOBS:
            service.run_once()
        yield


CASES: dict[str, Callable[[], Life]] = {
    "scheduler": on_a_scheduler,
    "engine": lambda: on_an_engine(built_gang),
    "manifests": lambda: on_an_engine(batch_job),
    "service": in_the_service,
}


def peak_megabytes() -> float:
    import resource

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024) / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("case", choices=CASES)
    parser.add_argument("--jobs", type=int, default=20_000)
    options = parser.parse_args()
    life = CASES[options.case]()
    next(life)
    print(f"{'JOBS':>8}{'CPU MS A JOB':>15}{'PEAK MB':>10}")
    print(f"{1:8,}{'':15}{peak_megabytes():10.1f}", flush=True)
    jobs_of_part = max(1, options.jobs // PARTS)
    for part in range(1, PARTS + 1):
        start = process_time()
        for _ in range(jobs_of_part):
            next(life)
        milliseconds = 1000 * (process_time() - start) / jobs_of_part
        print(f"{part * jobs_of_part:8,}{milliseconds:15.2f}{peak_megabytes():10.1f}", flush=True)


if __name__ == "__main__":
    main()
