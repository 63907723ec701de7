"""preempt and reclaim find the victims that the plugins allow in some order, whatever the pods are called."""

from itertools import permutations

import pytest

from gangsched import Engine
from gangsched_framework.api import GPU
from gangsched_framework.objects import PriorityClass, Queue
from gangsched_framework.testing import make_node, make_pod
from tests.scheduler.engine.volcano.cluster import amounts, conf, job

PREEMPT = conf("allocate, preempt", "priority gang conformance", "drf predicates proportion")
RECLAIM = conf("allocate, reclaim", "priority gang drf predicates proportion")


def member(group, at, gpus):
    return make_pod(f"{group}-w-{at}").scheduler("volcano").in_group(group).requests(cpu=1, gpu=gpus)


def running(name, minimum, sizes):
    pods = [member(name, at, gpus).node("n").phase("Running").obj() for at, gpus in enumerate(sizes)]
    return [job(name, minimum=minimum)[0], *pods]


@pytest.fixture(params=[True, False], ids=["accelerated", "plain"])
def victims(request):
    def play(config, *jobs, gpus, wants, queue="a", capability=None):
        """The job and the GPUs of each victim of an urgent pod."""
        engine = Engine(config, accelerators=request.param)
        engine.apply(make_node("n").capacity(cpu=64, gpu=gpus, pods=99).obj(), PriorityClass("urgent", 100))
        engine.apply(Queue("a", capability=capability), Queue("b"), *jobs)
        engine.apply(job("late", queue=queue, priority_class_name="urgent")[0], member("late", 0, wants).obj())
        engine.run()
        assert ("default/late-w-0" in engine.bindings) == bool(engine.evicted)
        evicted = (pod for _, *pods in jobs for pod in pods if pod.key in engine.evicted)
        return sorted((pod.group_key.name, pod.incoming.requested.get(GPU)) for pod in evicted)

    return play


@pytest.mark.parametrize("sizes", [(0, 2, 2), (2, 0, 2), (2, 2, 0)])
@pytest.mark.parametrize("gpus", [4, 16], ids=["full node", "full queue"])
def test_preempt_takes_the_spare_worker_and_not_the_master(victims, sizes, gpus):
    found = victims(PREEMPT, running("train", 2, sizes), gpus=gpus, wants=2, capability=amounts(**{GPU: 4}))
    assert found == [("train", 2)]


def test_preempt_takes_a_spare_worker_from_each_of_two_jobs(victims):
    jobs = [running(name, 2, (0, 2, 2)) for name in "xy"]
    assert victims(PREEMPT, *jobs, gpus=8, wants=4) == [("x", 2), ("y", 2)]


def test_no_order_takes_more_pods_than_a_gang_can_spare(victims):
    assert victims(PREEMPT, running("train", 2, (0, 2, 2)), gpus=4, wants=4) == []


@pytest.mark.parametrize("sizes", list(permutations((0, 4, 5))))
def test_preempt_finds_the_one_size_that_drf_allows_and_that_is_enough(victims, sizes):
    config = conf("allocate, preempt", "gang drf")
    assert victims(config, running("train", 2, sizes), gpus=10, wants=5) == [("train", 4)]


@pytest.mark.parametrize("elastic", "xyz")
def test_reclaim_finds_the_elastic_job_among_rigid_ones(victims, elastic):
    jobs = [running(name, 1 if name == elastic else 2, (1, 1)) for name in "xyz"]
    assert victims(RECLAIM, *jobs, gpus=6, wants=1, queue="b") == [(elastic, 1)]


def test_reclaim_finds_a_large_victim_between_small_ones_that_would_settle_the_share(victims):
    """Queue a is one GPU above its share. The other free GPU is on a node of its own."""
    other = [make_node("other").capacity(cpu=64, gpu=1, pods=99).obj()]
    assert victims(RECLAIM, running("x", 1, (1, 2, 1)), other, gpus=4, wants=2, queue="b") == [("x", 2)]
