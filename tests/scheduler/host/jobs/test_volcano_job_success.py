"""A Volcano Job completes by ``minSuccess`` or by ``TaskCompleted: CompleteJob``, and stops its other pods."""

import pytest

from gangsched import Engine
from tests.scheduler.host.running import at, lasting, places, ran, started, then
from tests.scheduler.replay.noted import replayed
from tests.scheduler.why.manifests import dumped, node, owned_by, pod, template, vcjob

COMPLETES = {"event": "TaskCompleted", "action": "CompleteJob"}


def task(name, replicas, *policies, meta=None):
    return {"name": name, "replicas": replicas, "policies": list(policies), "template": template(2, meta=meta)}


def led(*policies, name="j", meta=None, of_job=(), **spec):
    """Two masters with these policies and two workers, which fill a node together."""
    tasks = [task("master", 2, *policies, meta=meta), task("worker", 2)]
    return vcjob(name, tasks=tasks, policies=list(of_job), **spec)


def state_after(engine, *pods):
    for name in pods:
        engine.finish(f"j-{name}")
    engine.run()
    return engine.job_state("vcjob/j")


@pytest.mark.parametrize(
    ("first", "text"),
    [
        (led(COMPLETES), "Its task master has completed."),
        (led(of_job=[COMPLETES]), "Its task master has completed."),
        (led({"events": ["*"], "action": "CompleteJob"}), "Its task master has completed."),
        (led(minSuccess=2), "It has reached its minSuccess."),
    ],
)
def test_the_job_completes_and_makes_room_for_the_next(first, text, tmp_path):
    engine = then(ran(node("a"), first), vcjob("next", 1))
    assert state_after(engine, "master-1") == "active"
    engine.fork().save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    assert state_after(engine, "master-0") == "complete"
    assert places(then(engine, first)) == {"next-worker-0": "a"}
    assert text in " ".join(str(engine.why("vcjob/j")).split())


@pytest.mark.quick(only=["job2"])
@pytest.mark.parametrize(
    "job",
    [
        led(),
        led(minSuccess=3),
        led(COMPLETES | {"timeout": "10m"}),
        led(COMPLETES | {"event": "PodFailed"}),
        led({"event": "*", "action": "RestartTask"}, of_job=[COMPLETES]),
        vcjob("j", tasks=[task("master", 2), task("worker", 2, COMPLETES), task("empty", 0, COMPLETES)]),
    ],
)
def test_the_workers_run_on_while_no_rule_holds(job):
    engine = ran(node("a"), job)
    assert state_after(engine, "master-0", "master-1") == "active"
    assert places(engine) == {"j-worker-0": "a", "j-worker-1": "a"}


def test_a_task_without_a_name_completes_the_job():
    engine = ran(node("a"), vcjob("j", tasks=[task("worker", 2), task("", 1, COMPLETES)]))
    assert state_after(engine, "default1-0") == "complete"


@pytest.mark.parametrize("job", [led(COMPLETES, minAvailable=1), led(minAvailable=1, minSuccess=3)])
def test_a_failed_pod_is_no_success(job):
    engine = ran(node("a"), job)
    engine.fail("j-master-0")
    assert state_after(engine, "master-1", "worker-0") == "active"


@pytest.mark.parametrize("job", [led(COMPLETES, minAvailable=1), led(minAvailable=1, minSuccess=2)])
@pytest.mark.parametrize(("phase", "state"), [("Succeeded", "complete"), ("Failed", "active"), ("Running", "active")])
def test_the_pods_that_succeeded_before_a_dump_count(job, phase, state):
    phases = {"master-0": phase, "master-1": "Running", "worker-0": "Running", "worker-1": "Running"}
    meta = owned_by(job["apiVersion"], "Job", "j") | {"labels": {"volcano.sh/job-name": "j"}}
    pods = [dumped(pod(f"j-{name}", 2, meta=meta, nodeName="a"), phase=each) for name, each in phases.items()]
    engine = ran(node("a"), dumped(job, state={"phase": "Running"}), *pods)
    assert state_after(engine, "master-1") == state
    assert ("j-worker-0" in places(engine)) == (state == "active")


@pytest.mark.parametrize(("policies", "warns"), [([], True), ([COMPLETES], False)])
def test_the_warning_of_endless_workers_names_the_policy_that_ends_them(policies, warns):
    engine = at(started(node("a"), led(*policies, meta=lasting(60))), 61)
    assert any("TaskCompleted: CompleteJob" in line for line in engine.warnings) == warns
    assert bool(places(engine)) == warns


@pytest.mark.parametrize("rule", [{"of_job": [COMPLETES]}, {"minSuccess": 2}])
def test_a_replay_ends_each_job_with_its_masters_unless_its_run_times_are_recorded(rule, tmp_path):
    jobs = [led(name=name, meta=lasting(60), **rule) for name in "xyz"]
    events = [{"t": 0, "add": each} for each in (node("a"), *jobs)]
    run = replayed(tmp_path, events)
    assert [each["finished"] - each["wait"] for each in run.jobs] == [60] * 3
    recorded = replayed(tmp_path, events, {"recorded": True})
    assert [each["finished"] for each in recorded.jobs] == [None] * 3
    assert any("stops no pod" in line for line in recorded.warnings)
