"""Where durations apply, ``dependsOn`` with ``status: Complete`` holds a step until the awaited one has ended."""

import pytest

from gangsched import Engine, replay_trace
from tests.kueue_manifests import configuration
from tests.scheduler.host.running import at, created, lasting, ran, started
from tests.scheduler.why.manifests import node, template
from tests.training_manifests import after, job_set, replicated, train_job

NODES = [node(f"n{index}") for index in range(4)]


def step(name, seconds, awaits=None, size=1, status="Complete", **job):
    order = {"dependsOn": after(awaits, status)} if awaits else {}
    return replicated(name, size, template(8, meta=lasting(seconds) if seconds else None), job, **order)


def replayed(*workload, **options):
    return replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": [*NODES, *workload]}], quiet=True, **options)


def times(replay, name):
    return {(pod["bound"], pod["finished"]) for pod in replay.pods if f"-{name}-" in pod["pod"]}


PIPELINE = job_set(step("prep", 100), step("train", 400, "prep", size=2), step("test", 50, "train"))


@pytest.mark.parametrize("workload", [[PIPELINE], train_job(PIPELINE)], ids=["JobSet", "TrainJob"])
def test_the_steps_run_one_after_the_other(workload):
    replay = replayed(*workload)
    assert [times(replay, name) for name in ("prep", "train", "test")] == [{(0, 100)}, {(100, 500)}, {(500, 550)}]
    assert [job["queued"] for job in replay.whole_jobs] == [0, 0, 0]
    assert "j-train" in [job["name"] for job in replay.whole_jobs]


def test_a_step_awaits_every_completion():
    replay = replayed(job_set(step("prep", 100, completions=3), step("train", 50, "prep")))
    assert times(replay, "train") == {(300, 350)}


def test_a_step_awaits_an_end_through_another_step():
    replay = replayed(job_set(step("prep", 100), step("a", 50, "prep"), step("b", 50, "a", status="Ready")))
    assert times(replay, "b") == {(100, 150)}


def test_a_step_without_a_duration_holds_nothing_and_a_warning_says_so():
    engine = started(NODES, job_set(step("prep", None), step("train", 50, "prep")))
    (warning,) = engine.warnings
    assert (len(engine.bindings), "the awaited pods have no gangsched.dev/duration" in warning) == (2, True)


def test_without_the_clock_all_steps_start_and_a_warning_says_so():
    engine = ran(*NODES, PIPELINE)
    (warning,) = engine.warnings
    assert (len(engine.bindings), "counts as Ready" in warning) == (4, True)


@pytest.mark.parametrize("has_groups", [False, True])
def test_the_steps_wait_if_the_clock_moves_before_the_first_cycle(has_groups):
    own_gangs = [{"targetReplicatedJobs": [name]} for name in ("prep", "train")]
    spec = {"scheduling": {"replicatedJobs": own_gangs}} if has_groups else {}
    engine = Engine()
    engine.apply(NODES, job_set(step("prep", 100), step("train", 50, "prep"), **spec))
    assert len(engine.cluster.groups) == (2 if has_groups else 0)
    for second, name in ((99, "prep"), (100, "train")):
        (key,) = at(engine, second).bindings
        assert f"-{name}-" in key
    assert engine.warnings == []


def test_the_warning_stays_if_a_step_has_started_before_the_clock_moves():
    engine = at(ran(*NODES, PIPELINE), 10)
    (warning,) = engine.warnings
    assert "finish_by_duration=True" in warning
    assert len(at(started(NODES, PIPELINE), 10).bindings) == 1


def test_trainers_in_the_gang_of_their_initializer_work_after_it():
    two_steps = job_set(step("prep", 100), step("train", 400, "prep", size=2))
    replay = replayed(*train_job(two_steps, podGroupPolicy={"coscheduling": {}}))
    assert times(replay, "train") == {(0, 500)}


def test_a_copy_goes_on_holding_the_step(tmp_path):
    engine = at(started(NODES, PIPELINE), 50)
    engine.save(tmp_path / "saved")
    for copy in (engine.fork(), Engine.load(tmp_path / "saved")):
        assert [len(created(at(copy, second))) for second in (99, 100, 500, 550)] == [1, 2, 1, 0]


def test_a_held_step_asks_for_no_share():
    two_steps = job_set(step("prep", 1000), step("train", 1000, "prep", size=3))
    shares = replayed(two_steps, policy="drf").shares
    deserved = {row["time"]: row["deserved"] for row in shares if row["resource"] == "nvidia.com/gpu"}
    assert deserved == {0: 8, 1000: 24}


def test_the_loop_of_kueue_names_the_held_step(tmp_path):
    slow = job_set(step("prep", 2400), step("train", 400, "prep", size=2))
    engine = ran(*NODES, slow, policy="kueue", finish_by_duration=True)
    engine.save(tmp_path / "saved")
    for each in (engine, engine.fork(), Engine.load(tmp_path / "saved")):
        (warning,) = (text for text in each.warnings if text.startswith("eviction loop"))
        assert "the step train waits until prep is complete" in warning
        assert "raise that timeout" in warning


def test_a_deleted_job_leaves_only_its_warning():
    slow = job_set(step("prep", 2400), step("train", 400, "prep", size=2))
    engine = ran(*NODES, slow, policy="kueue", finish_by_duration=True)
    engine.delete(slow)
    assert engine.lifecycle.loops.held_steps == {}
    assert any("the step train waits" in warning for warning in engine.fork().warnings)


def test_a_longer_timeout_ends_that_loop():
    slow = job_set(step("prep", 2400), step("train", 400, "prep", size=2))
    engine = ran(
        *NODES, slow, configuration(waitForPodsReady={"timeout": "1h"}), policy="kueue", finish_by_duration=True
    )
    assert (engine.job_state("jobset/j"), engine.eviction_loop) == ("complete", None)


def test_a_deleted_job_set_leaves_no_note_of_its_held_steps():
    engine = started(NODES, PIPELINE)
    held = list(engine.api_server.admission.held.values())
    order = engine.api_server.admission.start_order
    assert held
    assert all(map(order.awaits_an_end, held))
    engine.delete(PIPELINE)
    assert not any(map(order.awaits_an_end, held))
