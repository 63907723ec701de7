"""The job tables, configurations and plugin that the replay benchmarks share."""

from __future__ import annotations

import csv
import gzip
from collections.abc import Mapping, Sequence
from itertools import islice
from pathlib import Path
from random import Random
from statistics import mean
from typing import Any

from gangsched_framework.api import GPU
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Pod, Queue
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.testing import make_queue

EXAMPLES = Path(__file__).resolve().parents[1] / "examples"
PRIORITIES = (0, 0, 0, 100, 100, 1000)
BACKLOG = 5400
"""The jobs of a table in which over 5,000 wait at once."""
GAP = 86_400
"""Seconds for the jobs that had to wait, or were preempted, to end before the next copy of the table starts."""
_FIRST_JOB = 4000
"""The example starts on an empty cluster. From this job on, it is busy."""

Job = dict[str, Any]


class Pack:
    """The Score plugin of docs/guides/plugins.md, without its declaration."""

    def score(self, state: CycleState, pod: Pod, node: NodeInfo) -> int:
        return 100 // (1 + max(node.free(GPU) - pod.incoming.requested.get(GPU), 0))


class StatelessPack(Pack):
    stateless = True


def philly(count: int, first: int = _FIRST_JOB) -> list[Job]:
    """Consecutive jobs of the Philly example, the first at time 0."""
    with gzip.open(EXAMPLES / "philly-10-days.csv.gz", "rt", encoding="utf-8") as table:
        rows = list(islice(csv.DictReader(table), first, first + count))
    start = int(rows[0]["submit_s"])
    return [
        {
            "submit": int(row["submit_s"]) - start,
            "duration": int(row["duration_s"]),
            "gpus": int(row["num_gpus"]),
            "queue": f"vc-{row['vc']}",
        }
        for row in rows
    ]


def with_priorities(jobs: Sequence[Job]) -> list[Job]:
    draw = Random(1)
    return [{**job, "priority": draw.choice(PRIORITIES)} for job in jobs]


def backlog(count: int, gpus: Sequence[int], demand: int, queues: int = 8, *, cpus: bool = False) -> list[Job]:
    """Poisson arrivals of half-hour jobs that would keep ``demand`` GPUs busy. With ``cpus``, nearly all differ."""
    draw = Random(1)
    now = 0.0
    jobs = []
    for _ in range(count):
        now += draw.expovariate(demand / mean(gpus) / 1800)
        job: Job = {
            "submit": round(now),
            "duration": round(1 + draw.expovariate(1 / 1800)),
            "gpus": draw.choice(gpus),
            "queue": f"q{draw.randrange(queues)}",
        }
        jobs.append({**job, "cpus": round(draw.uniform(1, 12), 3)} if cpus else job)
    return jobs


def repeated(jobs: Sequence[Job], times: int) -> list[Job]:
    period = max(job["submit"] + job["duration"] for job in jobs) + GAP
    return [{**job, "submit": job["submit"] + copy * period} for copy in range(times) for job in jobs]


def all_at_once(count: int, queues: int) -> list[Job]:
    """Nearly all of them wait."""
    return [
        {
            "submit": 0,
            "duration": 600 + number % 97,
            "gpus": 2 ** (number // queues % 4),
            "queue": f"q{number % queues}",
        }
        for number in range(count)
    ]


def write_csv(path: Path, jobs: Sequence[Job]) -> None:
    with path.open("w", encoding="utf-8", newline="") as stream:
        writer = csv.DictWriter(stream, list(jobs[0]))
        writer.writeheader()
        writer.writerows(jobs)


def volcano(actions: str, *second_tier: Mapping[str, Any]) -> dict[str, Any]:
    """A configuration in which priority, not gang, decides about preempt's victims."""
    first = [{"name": "priority"}, {"name": "gang", "enablePreemptable": False}, {"name": "conformance"}]
    second = [*second_tier, {"name": "predicates"}, {"name": "nodeorder"}, {"name": "binpack"}]
    return {"actions": f"enqueue, allocate, {actions}", "tiers": [{"plugins": first}, {"plugins": second}]}


PREEMPT = volcano("preempt, backfill", {"name": "drf", "enablePreemptable": False}, {"name": "proportion"})
RECLAIM = EXAMPLES / "volcano" / "philly.conf"
FLAT_DRF = volcano("backfill", {"name": "drf"})
HIERARCHICAL_DRF = volcano("backfill", {"name": "drf", "enableHierarchy": True})
FAIR_SHARING = {"apiVersion": "config.kueue.x-k8s.io/v1beta2", "kind": "Configuration", "fairSharing": {}}


def departments(jobs: Sequence[Job]) -> list[dict[str, Any]]:
    """The jobs' queues as manifests, dealt out to three departments of different weights."""
    queues = []
    for number, name in enumerate(sorted({job["queue"] for job in jobs})):
        department = 1 + number % 3
        annotations = {
            "volcano.sh/hierarchy": f"root/department-{department}/{name}",
            "volcano.sh/hierarchy-weights": f"1/{department}/1",
        }
        metadata = {"name": name, "annotations": annotations}
        queues.append({"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": metadata})
    return queues


def quota_tree(*, guaranteed: bool) -> list[Queue]:
    """The queues q0 to q99 in ten departments, for Capacity. With ``guaranteed``, half of each quota is a guarantee."""
    levels = [(f"department-{number}", "root", 20) for number in range(10)]
    levels += [(f"q{number}", f"department-{number // 10}", 2) for number in range(100)]
    queues = []
    for name, parent, gpus in levels:
        queue = make_queue(name).parent(parent).deserved(gpu=gpus)
        queues.append((queue.guarantee(gpu=gpus // 2) if guaranteed else queue).obj())
    return queues
