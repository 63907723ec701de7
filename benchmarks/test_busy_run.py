"""A whole busy run. Unlike pods and gangs arrive faster than the nodes can run them, and many have zonal volumes."""

from random import Random

import pytest

from benchmarks.test_varied import ZONE, ZONES, manifest, pod, zonal_volumes
from gangsched import replay_trace

NODES, JOBS = 12, 300
CPUS_OF_NODE = 32
MEAN_CPUS_OF_JOB, MEAN_SECONDS = 12, 600
LOAD = 1.5


def node(number):
    allocatable = {"cpu": str(CPUS_OF_NODE), "memory": "256Gi", "pods": "110"}
    made = manifest("Node", f"node-{number}", status={"allocatable": allocatable})
    made["metadata"]["labels"] = {ZONE: ZONES[number % len(ZONES)]}
    return made


def job(number, dice, volume_and_claim):
    """Return the objects of a gang of two pods, of a pod with this volume, or of a pod without one."""
    priority = dice.choice((0, 0, 0, 100, 1000))
    cpu, memory = f"{dice.randrange(2000, 20_000)}m", f"{dice.randrange(8, 64)}Gi"
    duration = {"gangsched.dev/duration": f"{dice.randrange(MEAN_SECONDS // 2, 3 * MEAN_SECONDS // 2)}s"}
    kind = dice.random()
    if kind < 0.1:
        name = f"gang-{number}"
        group = manifest("PodGroup", name, spec={"schedulingPolicy": {"gang": {"minCount": 2}}, "priority": priority})
        others = [group | {"apiVersion": "scheduling.k8s.io/v1beta1"}]
        in_group = {"podGroupName": name}
        pods = [pod(f"{number}-{at}", cpu, memory, priority=priority, schedulingGroup=in_group) for at in range(2)]
    elif kind < 0.7:
        others = volume_and_claim
        mount = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{number}"}}
        pods = [pod(number, cpu, memory, priority=priority, volumes=[mount])]
    else:
        others = []
        pods = [pod(number, cpu, memory, priority=priority)]
    for each in pods:
        each["metadata"]["annotations"] = duration
    return [*others, *pods]


def arrivals(jobs, nodes):
    """Return each job's second of arrival, and its objects."""
    dice, stored = Random(0), zonal_volumes(jobs)
    gap = MEAN_CPUS_OF_JOB * MEAN_SECONDS / (LOAD * nodes * CPUS_OF_NODE)
    return [(1 + int(gap * at), job(at, dice, stored[2 * at : 2 * at + 2])) for at in range(jobs)]


def busy_trace(jobs=JOBS, nodes=NODES):
    """Return the run as the lines of an event trace."""
    events = [(0, [node(at) for at in range(nodes)]), *arrivals(jobs, nodes)]
    return [{"gangsched_trace": 1}, *({"t": second, "add": objects} for second, objects in events)]


@pytest.mark.benchmark(group="trace")
def test_a_whole_busy_run(benchmark):
    """It uses the plain fixture, because a replay skips retries that ``gangsched_benchmark`` would run."""
    trace = busy_trace()

    result = benchmark.pedantic(replay_trace, args=(trace,), kwargs={"quiet": True}, rounds=3)

    waits = [each["wait"] for each in result.whole_jobs]
    assert len(waits) == JOBS
    assert sum(wait > 0 for wait in waits) > JOBS / 4
    assert result.evictions
