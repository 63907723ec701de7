"""With ``--evicted lost``, a job that can never finish has failed, so no goal is met by losing it."""

import pytest

from gangsched import compare, replay_trace
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, write
from tests.scheduler.why.manifests import job, owned_by, template


def members(name, *durations):
    return [pod(f"{name}-{at}", "1", name, duration) for at, duration in enumerate(durations)]


def replica(duration):
    written = pod("replica", duration=duration)
    return written | {"metadata": written["metadata"] | owned_by("apps/v1", "ReplicaSet", "web")}


def trace_with_preemptor(tmp_path, objects, cpus):
    """At 4 s, a pod of a higher priority takes ``cpus`` of the node's four."""
    high = pod("high", str(cpus), duration="5s", priority=9)
    return write(tmp_path / "t.jsonl", [add(0, node("n")), *(add(0, each) for each in objects), add(4, high)])


JOB = job("j", 2, template(0, meta={"annotations": {"gangsched.dev/duration": "90s"}}), scheduling=None)
TREE = [composite("t", 2), group("a", 1, "t"), group("b", 1, "t"), *members("a", "90s"), *members("b", "90s")]
CASES = {
    "the last running pod of a gang": ([group("g", 2), *members("g", "1s", "90s")], 4, 1),
    "both pods of a gang": ([group("g", 2), *members("g", "90s", "90s")], 4, 1),
    "both groups of a tree": (TREE, 4, 1),
    "a pod each of two gangs": ([group("a", 1), group("b", 1), *members("a", "90s"), *members("b", "90s")], 4, 2),
    "a pod beyond the minimum, with work of its own": ([group("g", 1), *members("g", "90s", "90s")], 3, 1),
    "a pod beyond the minimum, of a service": ([group("g", 1), *members("g", "", "")], 3, 0),
    "a pod of a service's minimum": ([group("g", 2), *members("g", "", "")], 3, 1),
    "a workload's pod with work of its own": ([replica("90s")], 4, 1),
    "both pods of a Job without a gang": ([JOB], 4, 1),
    "a replica of a service": ([replica("")], 4, 0),
}


@pytest.mark.parametrize("objects, cpus, failed", CASES.values(), ids=CASES)
def test_how_many_jobs_fail_if_they_lose(tmp_path, objects, cpus, failed):
    replay = replay_trace(trace_with_preemptor(tmp_path, objects, cpus), evicted="lost", quiet=True)
    assert replay.summary["preemption"]["victims"] > 0
    assert replay.summary["failed"] == failed


def test_a_job_that_is_submitted_again_fails_again(tmp_path):
    first, second = (pod(name, "4", duration="5s", priority=9) for name in ("first", "second"))
    events = [add(0, node("n")), add(0, JOB), add(4, first), delete(20, "Job", "j"), add(30, JOB), add(34, second)]
    assert replay_trace(write(tmp_path / "t.jsonl", events), evicted="lost", quiet=True).summary["failed"] == 2


@pytest.mark.parametrize("minimum, failed", [(2, 0), (3, 1)])
def test_a_job_of_a_table_fails_below_its_minimum_even_without_a_gang(tmp_path, minimum, failed):
    table = tmp_path / "jobs.csv"
    table.write_text(f"submit,duration,gpus,pods,minimum,priority\n0,90,4,4,{minimum},0\n4,5,2,1,1,9\n")
    replay = replay_trace(table, nodes="1x4gpu", gangs="none", evicted="lost", quiet=True)
    assert (replay.summary["failed"], replay.summary["gangs"]["finished"]) == (failed, 2 - failed)


def test_a_job_goes_on_with_its_later_completions_but_not_with_the_lost_one(tmp_path):
    indexed = JOB | {"spec": JOB["spec"] | {"parallelism": 1, "completions": 3, "completionMode": "Indexed"}}
    replay = replay_trace(trace_with_preemptor(tmp_path, [indexed], 4), evicted="lost", quiet=True)
    runs = [(each["pod"][:11], each["bound"], each["finished"]) for each in replay.pods if "high" not in each["pod"]]
    assert runs == [("default/j-0", 0, None), ("default/j-1", 9, 99), ("default/j-2", 99, 189)]
    assert replay.summary["failed"] == 1


def test_a_lost_gang_meets_no_goal(tmp_path):
    trace = trace_with_preemptor(tmp_path, [group("g", 2), *members("g", "90s", "90s")], 4)
    result = compare(trace, policies=["kube", "kube+evicted=lost"], require="queued_max<=1h", quiet=True)
    (verdict,) = result.goals
    assert (verdict["met"], verdict["stopped"]) == (False, 1)
