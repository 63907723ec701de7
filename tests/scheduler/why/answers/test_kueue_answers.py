"""What ``why`` adds to Kueue's own reason: the nodes' verdict, the forecast, and the domain for new nodes."""

import pytest

from gangsched import GangschedError
from gangsched.manifests.dumps.snapshots import Unread
from tests.kueue_manifests import API, RACK, asking, flavor, host, job, node, placing_flavor, queue, topology
from tests.scheduler.why.manifests import dumped, loaded, obj, owned_by
from tests.scheduler.why.readings import only_answer, snapshot


def held(is_reserved=False):
    reserved = {"type": "QuotaReserved", "status": str(is_reserved)}
    workload = obj(API, "Workload", "w", owned_by("batch/v1", "Job", "j"), spec={"queueName": "x"})
    return dumped(job("j", "x", gpus=12, suspend=True)), dumped(workload, conditions=[reserved])


SMALL = dumped(node(gpus=8))


@pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")
@pytest.mark.parametrize(
    ("manifests", "is_named"),
    [
        ([SMALL, *held()], True),
        ([SMALL, *held(is_reserved=True)], False),
        (snapshot(SMALL, *held(), unread=[Unread("Pod", "pods")]), False),
        ([SMALL, flavor(), *queue("x", 8), job("j", "x", gpus=12)], False),
    ],
)
def test_nodes_that_are_too_small_are_named_for_a_dumped_job_without_quota(manifests, is_named):
    line = "On the present nodes, the next cause is pod-too-large: pod j-00000 needs 12 GPUs; the largest node has 8."
    assert (line in only_answer(*manifests).details) == is_named


@pytest.mark.parametrize(("gpus", "seconds"), [(8, 60), (9, None)])
def test_a_job_that_its_quota_can_hold_starts_when_that_is_free(gpus, seconds):
    jobs = job("first", "x", gpus=8, seconds=60), job("j", "x", gpus=gpus)
    answer = loaded(node(), flavor(), *queue("x", 8), *jobs).why("j")
    assert (answer.cause, answer.forecast.starts_in_seconds) == ("queue", seconds)
    assert answer.preemption.endswith("withinClusterQueue is Never.") if seconds else not answer.preemption


def test_a_workload_is_found_by_its_own_name_alone():
    engine = loaded(SMALL, *held())
    assert engine.why("workload/w").job == "job/default/j"
    with pytest.raises(GangschedError):
        engine.why("workload/other")


def test_new_nodes_go_to_the_best_rack_and_make_up_for_what_it_lacks():
    hall = host("b-r1-1"), host("b-r2-1"), host("b-r2-2"), topology(), placing_flavor(), *queue("x", 100)
    answer = loaded(*hall, asking(job("j", "x", 4, 4), required_topology=RACK)).why("j")
    (remedy,) = (each for each in answer.remedies if each.kind == "add-nodes")
    assert [each.labels[RACK] for each in remedy.change.add] == ["r2", "r2"]
