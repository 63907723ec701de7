"""How a Job ends, and what is left of it. The recorded lives in the conformance tests cover the order of the rules."""

import pytest

from gangsched import GangschedError
from gangsched_framework.durations import SECOND
from tests.scheduler.host.running import at, lasting, places, ran, then
from tests.scheduler.replay.noted import columns, replayed
from tests.scheduler.why.manifests import dumped, job, loaded, node, obj, owned_by, pod, template
from tests.scheduler.why.situations import plain

LEADER = {"completionMode": "Indexed", "successPolicy": {"rules": [{"succeededIndexes": "0"}]}}
SMALL = template(1)


def failed(name, each, codes, conditions=()):
    containers = [{"name": name, "state": {"terminated": {"exitCode": code}}} for name, code in codes.items()]
    status = {"phase": "Failed", "containerStatuses": containers, "conditions": list(conditions)}
    return obj("v1", "Pod", name, spec=each["spec"], status=status)


@pytest.mark.parametrize(
    ("operator", "container", "codes", "state"),
    [
        ("In", "logs", {"main": 1, "logs": 42}, "failed"),
        ("In", "logs", {"main": 42, "logs": 0}, "active"),
        ("In", None, {"main": 1, "logs": 42}, "failed"),
        ("NotIn", None, {"main": 42, "logs": 0}, "active"),
        ("NotIn", None, {"main": 42, "logs": 1}, "failed"),
    ],
)
def test_a_failure_rule_sees_each_containers_exit_code(operator, container, codes, state):
    each = template()
    each["spec"]["containers"].append({"name": "logs", "image": "app"})
    rule = {"action": "FailJob", "onExitCodes": {"operator": operator, "values": [42], "containerName": container}}
    engine = ran(node("n"), plain(each=each, podFailurePolicy={"rules": [rule]}))
    assert then(engine, failed("j-00000", each, codes)).job_state("j") == state


@pytest.mark.parametrize(("status", "state"), [("True", "active"), ("False", "failed")])
def test_a_failure_rule_sees_every_condition(status, state):
    rule = {"action": "Ignore", "onPodConditions": [{"type": "BadGPU"}]}
    engine = ran(node("n"), plain(backoffLimit=0, podFailurePolicy={"rules": [rule]}))
    engine.apply(failed("j-00000", template(), {"main": 1}, [{"type": "BadGPU", "status": status}]))
    assert engine.job_state("j") == state


def indexes(engine):
    return sorted(int(name.split("-")[1]) for name in places(engine))


@pytest.mark.parametrize("end", ["finish", "fail"])
def test_a_lower_parallelism_keeps_the_oldest_pod_and_the_next_takes_the_lowest_index(end):
    wide = plain("j", 2, SMALL, completions=5, completionMode="Indexed")
    engine = at(ran(node("n"), wide), 10)
    engine.fail("j-0-00000")
    engine.run()
    engine = then(engine, wide | {"spec": wide["spec"] | {"parallelism": 1}}).fork()
    assert indexes(engine) == [1]
    getattr(engine, end)("j-1-00000")
    assert indexes(engine) == [0]


def test_indexes_beyond_lowered_completions_do_not_complete_a_job():
    engine = ran(node("n"), plain("j", 3, SMALL, completionMode="Indexed"))
    engine.finish("j-2-00000")
    assert then(engine, plain("j", 1, SMALL, completionMode="Indexed", suspend=True)).job_state("j") == "active"


def test_a_job_with_a_failed_index_is_active_and_fails_when_the_rest_is_finished():
    engine = ran(node("n"), plain("j", 2, SMALL, completionMode="Indexed", backoffLimitPerIndex=0))
    engine.fail("j-0-00000")
    assert (engine.job_state("j"), engine.why("j").state, engine.recent_failures()) == ("active", "running", [])
    engine.finish("j")
    assert engine.job_state("j") == engine.why("j").happened.outcome == "failed"


def test_a_dumped_job_meets_its_success_policy_with_the_indexes_of_its_status():
    policy = {"rules": [{"succeededIndexes": "0-1"}]}
    owner = plain("j", 3, SMALL, completionMode="Indexed", successPolicy=policy)
    pods = (pod(f"j-{index}-x7k2p", 1, meta=owned_by("batch/v1", "Job", "j"), nodeName="n") for index in (1, 2))
    engine = ran(node("n"), dumped(owner, active=2, succeeded=1, completedIndexes="0"), *map(dumped, pods))
    engine.finish("j-1-x7k2p")
    assert (engine.job_state("j"), places(engine)) == ("complete", {})


@pytest.mark.parametrize("condition", ["Complete", "Failed"])
def test_the_state_of_a_dumped_job_is_that_of_its_status(condition):
    engine = loaded(dumped(plain(), conditions=[{"type": condition, "status": "True"}]))
    assert engine.job_state("job/j") == condition.lower()
    assert then(engine, plain()).job_state("job/j") == condition.lower()


@pytest.mark.parametrize(
    ("name", "problem"), [("p", "expected a workload"), ("n", "is a Node"), ("x", "no pod or job")]
)
def test_only_a_workload_has_a_state(name, problem):
    with pytest.raises(GangschedError, match=problem):
        ran(node("n"), pod("p")).job_state(name)


def test_a_ttl_keeps_no_run_going_and_may_be_set_after_the_end():
    work = job("j", 1, template(meta=lasting(10)))
    engine = at(ran(node("n"), work, finish_by_duration=True), 20)
    assert then(engine, work | {"spec": work["spec"] | {"ttlSecondsAfterFinished": 60}}).now == 20 * SECOND
    assert at(engine, 69).cluster.groups
    assert (engine.why("job/j").summary, engine.why()) == ("It has succeeded.", [])
    assert not at(engine, 70).cluster.workloads
    assert not engine.cluster.groups


REMOVING = {
    "deadline": ({"activeDeadlineSeconds": 50}, "failed", "It has failed (activeDeadlineSeconds)"),
    "success rule": (LEADER, "complete", "It has succeeded. A rule of its successPolicy holds."),
}


@pytest.mark.parametrize("ttl", [None, 5])
@pytest.mark.parametrize("case", REMOVING)
def test_a_program_may_name_what_a_rule_has_removed(case, ttl):
    spec, state, summary = REMOVING[case]
    engine = ran(node("n"), job("j", 2, SMALL, **{"completionMode": "Indexed", **spec}, ttlSecondsAfterFinished=ttl))
    engine.finish("j-0-00000")
    engine = at(engine, 100).fork()
    assert not engine.cluster.pods
    assert not engine.cluster.groups
    for name in ("default/j-1-00000", "podgroup/j"):
        engine.finish(name)
        engine.delete(name)
    engine.finish("job/j")
    assert engine.job_state("j") == state
    assert engine.why("job/j").summary.startswith(summary)
    for unknown in ("job/j-1", "other/j-1-00000", "k-1-00000"):
        with pytest.raises(GangschedError):
            engine.finish(unknown)
    engine.delete("job/j")
    with pytest.raises(GangschedError):
        engine.job_state("j")


def test_a_trace_skips_the_lines_about_what_a_rule_has_removed(tmp_path):
    work = job("j", 1, SMALL, activeDeadlineSeconds=50, ttlSecondsAfterFinished=5)
    bare = pod("p", 1, activeDeadlineSeconds=50)
    events = [
        *({"t": 0, "add": each} for each in (node("n"), work, bare)),
        {"t": 60, "update": work},
        {"t": 60, "delete": work},
        {"t": 60, "delete": {"kind": "Pod", "name": "j-00000"}},
        {"t": 60, "delete": {"kind": "PodGroup", "name": "j"}},
        {"t": 60, "delete": bare},
        *({"t": 70, "add": each} for each in (work, bare)),
    ]
    replay = replayed(tmp_path, events)
    assert sum("it is gone already" in line and "skipped" in line for line in replay.warnings) == 5
    assert sorted(columns(replay.pods, "bound deleted")) == [(0, 50), (0, 50), (70, 120), (70, 120)]
    assert replay.summary["failed"] == 4


@pytest.mark.parametrize(("lost", "failures", "end"), [(1, 0, 100), (0, 1, 110)])
def test_a_replay_counts_a_failed_index_only_if_the_success_policy_is_missed(lost, failures, end, tmp_path):
    each = template(1, meta=lasting(100))
    work = plain("j", 2, each, completions=3, backoffLimitPerIndex=0, **LEADER)
    crash = failed(f"j-{lost}-00000", each, {"main": 1})
    replay = replayed(tmp_path, [{"t": 0, "add": node("n")}, {"t": 0, "add": work}, {"t": 10, "update": crash}])
    assert (replay.summary["failed"], dict(columns(replay.pods, "pod finished"))["j-2-00000"]) == (failures, end)


def test_a_job_with_no_completions_to_run_is_complete_at_once():
    assert loaded(plain(completions=0)).job_state("j") == "complete"
