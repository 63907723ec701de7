"""When work ends: its own timer or its job's, its rate, and what an interruption costs it."""

import pytest
from attrs import evolve

from gangsched_framework.durations import DURATION, FOREVER, SECOND, TIME_LIMIT
from gangsched_framework.speeds import SpeedRule, Speeds
from gangsched_framework.testing import make_composite_pod_group, make_pod, make_pod_group
from tests.scheduler.host.running import at, evict, lasting, places, started
from tests.scheduler.why.manifests import job, loaded, node, template

NODES = [node(name, labels={"rack": rack}) for name, rack in zip("abcd", "1122", strict=True)]


def group(name="g", minimum=2, seconds=100, parent=""):
    made = evolve(make_pod_group(name).min_count(minimum).obj(), parent_name=parent)
    return evolve(made, annotations=lasting(seconds)["annotations"]) if seconds else made


def tree(name="top", minimum=1, seconds=100, parent=""):
    made = evolve(make_composite_pod_group(name).obj(), minimum=minimum, parent_name=parent)
    return evolve(made, annotations=lasting(seconds)["annotations"]) if seconds else made


def member(name, of="g", seconds=0):
    made = make_pod(name).requests(gpu=8).owner("Run", "r")
    made = made.annotation(DURATION, f"{seconds}s") if seconds else made
    return (made.in_group(of) if of else made).obj()


def alone(seconds=100):
    return member("p", "", seconds)


def ends(engine):
    """The second at which each pod ends if nothing changes, or None."""
    times = {pod.name: engine.api_server.progress.end_of(key) for key, pod in engine.cluster.pods.items()}
    return {name: None if time == FOREVER else time / SECOND for name, time in times.items()}


@pytest.mark.parametrize(("own", "end"), [(0, 100), (100, 100), (30, 30), (300, 300)])
def test_a_pod_with_another_duration_than_its_jobs_has_its_own_timer(own, end):
    engine = started(NODES, group(), member("p"), member("q", seconds=own))
    assert ends(engine) == {"p": 100, "q": end}


def test_a_job_waits_for_a_member_with_its_own_timer_to_make_its_minimum():
    engine = started(NODES, group(), member("p").bound_to("a"))
    assert ends(at(engine, 10)) == {"p": None}
    engine.apply(member("q", seconds=30).bound_to("b"))
    assert ends(engine) == {"p": 110, "q": 40}


@pytest.mark.parametrize(("how", "end"), [("time", 100), ("finish", 100), ("delete", None), ("fail", None)])
def test_a_member_that_has_succeeded_still_counts_towards_the_minimum(how, end):
    engine = at(started(NODES, group(), member("p"), member("q", seconds=30)), 10)
    running = engine.cluster.pods["default/q"]
    failed = running.with_status(evolve(running.status, phase="Failed"))
    change = {"finish": engine.finish, "delete": engine.delete, "fail": lambda _: engine.apply(failed)}
    change.get(how, lambda _: None)(running)
    assert ends(at(engine, 50)) == {"p": end}
    engine.apply(evolve(engine.cluster.pods["default/p"], labels={"updated": "yes"}))
    assert ends(engine) == ends(engine.fork()) == {"p": end}


def test_a_succeeded_pod_counts_only_for_its_own_group():
    leaves = group("g", 2, 0, "top"), group("h", 1, 0, "top")
    engine = started(NODES, tree(minimum=2), leaves, member("p"), member("q", seconds=30), member("r", "h"))
    assert ends(at(engine, 50)) == {"p": 100, "r": 100}
    engine.delete("pod/r")
    assert ends(engine) == {"p": None}


@pytest.mark.parametrize("last", range(4))
def test_a_tree_runs_as_a_whole_in_whatever_order_its_objects_come(last):
    objects = [tree(), tree("mid", seconds=0, parent="top"), group("g", 1, 0, "mid"), member("p")]
    objects.append(objects.pop(last))
    engine = started(NODES, objects)
    assert ends(engine) == {"p": 100}
    assert (places(at(engine, 100)), dict(engine.cluster.groups)) == ({}, {})


def test_the_groups_of_a_job_stay_while_a_pod_with_its_own_timer_runs_on():
    leaves = group("g", 1, 0, "top"), group("h", 1, 0, "top")
    engine = at(started(NODES, tree(), leaves, member("p"), member("q", "h", 300)), 100)
    assert (ends(engine), sorted(each.name for each in engine.cluster.groups.values())) == ({"q": 300}, ["h", "top"])


@pytest.mark.parametrize("deleted", [0, 1], ids=["root", "leaf"])
def test_the_pods_of_a_deleted_group_run_on(deleted):
    groups = tree(), group("g", 1, 0, "top"), group("h", 1, 0, "top")
    engine = at(started(NODES, groups, member("p"), member("q", "h"), member("r", "h")), 10)
    engine.delete(groups[deleted])
    engine.delete("pod/r")
    assert ends(engine) == {"p": 100, "q": 100}


def test_a_member_that_arrives_without_a_node_slows_its_job():
    engine = at(started(NODES[0], group(minimum=1), member("p")), 40)
    engine.apply(member("q"))
    assert ends(engine) == {"p": 160, "q": 160}
    at(engine, 100).delete("pod/q")
    assert ends(engine) == {"p": 130}


def test_an_end_is_rounded_up_to_a_nanosecond():
    engine = started(NODES[:3], group(minimum=1, seconds=1), map(member, "pqrs"))
    assert engine.api_server.progress.next_due() == 1_333_333_334


def test_a_waiting_pod_takes_a_new_duration_and_a_running_one_keeps_its_end():
    engine = at(started(NODES[0], alone(), member("q", "", 50)), 10)
    for key in list(engine.cluster.pods):
        engine.apply(evolve(engine.cluster.pods[key], **lasting(5)))
    assert ends(engine) == {"p": 100, "q": None}
    assert ends(at(engine, 100)) == {"q": 105}


def test_a_waiting_pod_that_loses_its_duration_never_ends():
    engine = started(alone())
    engine.apply(evolve(alone(), annotations={}), NODES[0])
    assert (ends(at(engine, 200)), places(engine)) == ({"p": None}, {"p": "a"})


def test_a_pod_starts_when_somebody_else_binds_it():
    engine = at(started(alone()), 10)
    engine.apply(engine.cluster.pods["default/p"].bound_to("elsewhere"))
    assert ends(engine) == {"p": 110}


@pytest.mark.parametrize("resumes", [False, True])
def test_a_new_pod_of_the_same_name_starts_from_the_beginning(resumes):
    engine = at(started(NODES, alone(), resumes=resumes), 40)
    engine.apply(evolve(alone(), uid="another").bound_to("b"))
    assert ends(engine) == {"p": 140}


@pytest.mark.parametrize("phase", ["Succeeded", "Failed", ""])
def test_a_pod_that_has_gone_leaves_no_timer(phase):
    engine = started(NODES, alone())
    running = engine.cluster.pods["default/p"]
    engine.apply(running.with_status(evolve(running.status, phase=phase))) if phase else engine.delete(running)
    assert (engine.next_due(), engine.api_server.progress.work_of("default/p")) == (None, None)


@pytest.mark.parametrize(
    ("options", "left", "lost"),
    [
        ({}, 100, 40),
        ({"resumes": True}, 60, 0),
        ({"resumes": True, "restart_cost": 5 * SECOND}, 65, 0),
        ({"resumes": True, "checkpoint": 15 * SECOND}, 70, 10),
        ({"resumes": True, "checkpoint": 50 * SECOND, "restart_cost": 5 * SECOND}, 105, 40),
    ],
)
@pytest.mark.parametrize("copied", [False, True])
def test_what_an_eviction_costs_and_the_scheduler_sees_the_time_left(options, left, lost, copied):
    limited = evolve(alone(), annotations={DURATION: "100s", TIME_LIMIT: "200s"})
    engine, losses = at(started(NODES, limited, **options), 40), []
    engine = engine.fork() if copied else engine
    engine.api_server.progress.on_settled.append(lambda work, nanoseconds: losses.append(nanoseconds))
    evict(engine, "p")
    assert (ends(at(engine, 40)), sum(losses)) == ({"p": 40 + left}, lost * SECOND)
    shown = {DURATION: f"{left * SECOND}ns", TIME_LIMIT: f"{(100 + left) * SECOND}ns"}
    assert engine.cluster.pods["default/p"].annotations == (shown if options else limited.annotations)


def test_a_restart_makes_no_progress_and_is_paid_again_in_full():
    engine = at(started(NODES, alone(), resumes=True, restart_cost=10 * SECOND), 40)
    for second, end in ((40, 110), (44, 114), (60, 124)):
        evict(at(engine, second), "p")
        assert ends(at(engine, second)) == {"p": end}


@pytest.mark.parametrize(
    ("nodes", "slowdowns", "end"),
    [
        ("ab", {"rack": (3, 2)}, 100),
        ("ac", {"rack": (3, 2)}, 150),
        ("ac", {"rack": (3, 2), "kubernetes.io/hostname": (2, 1)}, 300),
        ("ax", {"rack": (3, 2)}, 100),
    ],
)
def test_a_job_is_slowed_by_each_label_in_which_its_nodes_differ(nodes, slowdowns, end):
    engine = started(NODES, group(), slowdowns=slowdowns).fork()
    engine.apply(member(name).bound_to(on) for name, on in zip("pq", nodes, strict=True))
    assert ends(engine) == {"p": end, "q": end}


@pytest.mark.quick(only=["100-30-30"])
@pytest.mark.parametrize(
    ("own", "time", "end"), [(100, 30, 30), (0, 30, 30), (20, 30, 30), (100, 5, 10), (9, None, None)]
)
def test_a_given_end_overrides_the_duration(own, time, end):
    engine = at(started(NODES), 10)
    engine.apply(alone(own).bound_to("a"))
    engine.api_server.end_at(engine.cluster.pods["default/p"], FOREVER if time is None else time * SECOND)
    assert ends(engine) == {"p": end}


def test_a_late_clock_counts_a_job_from_the_start_of_its_last_pod_and_never_from_the_future():
    engine = loaded(*NODES)
    engine.apply(group(), member("q").bound_to("a"), member("r").bound_to("b"), alone().bound_to("c"))
    engine.advance(50)
    starts = {"p": 70, "q": 20, "r": 10}
    for _ in range(2):
        engine.api_server.start_clock(engine.cluster.pods.values(), lambda pod: starts.pop(pod.name) * SECOND)
    assert ends(engine) == {"p": 150, "q": 120, "r": 120}
    engine.api_server.stop_clock()
    engine.apply(member("s", "", 5))
    assert ends(at(engine, 200)) == dict.fromkeys("pqrs")


@pytest.mark.parametrize("of", ["", "g"], ids=["a pod", "a gang"])
def test_work_keeps_its_speed_when_its_node_is_deleted_in_a_history(of):
    work = [group(minimum=1), member("p")] if of else [alone()]
    engine = at(started(NODES[0], work, speeds=Speeds([SpeedRule((), (), (2, 1))])).fork(), 10)
    engine.api_server.controllers.node_losses.is_on = False  # or the work would stop
    engine.delete("node/a")
    engine.apply(evolve(engine.cluster.pods["default/p"], labels={"updated": "yes"}))
    assert ends(engine) == {"p": 50}


def test_a_group_that_arrives_late_starts_no_clock_that_is_off():
    engine = loaded(*NODES, finish_by_duration=False)
    engine.apply(member("p"), group(minimum=1))
    assert ends(at(engine, 200)) == {"p": None}


# --- grace periods ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("grace", "after"), [(30, {"p": 170}), (60, {}), (90, {})])
def test_a_victim_that_finishes_within_its_grace_period_does_not_come_back(grace, after):
    engine = at(started(NODES, alone(), grace=grace * SECOND), 40)
    evict(engine, "p")
    assert engine.cluster.pods["default/p"].deletion_timestamp == (40 + grace) * SECOND
    assert ends(at(engine, 100)) == after


def test_a_grace_period_does_not_end_a_later_pod_of_the_victims_name():
    engine = at(started(NODES, alone(), grace=30 * SECOND), 40)
    evict(engine, "p")
    at(engine, 50).delete(engine.cluster.pods["default/p"])
    assert at(engine, 50).api_server.progress.next_due() == 150 * SECOND


def test_a_job_goes_on_after_a_victim_has_finished_within_its_grace_period():
    three = job("j", 1, template(meta=lasting(100)), completions=3, scheduling=None)
    engine = at(started(NODES, three, grace=30 * SECOND), 90)
    evict(engine, "j-00000")
    assert ends(at(engine, 100)) == {"j-00001": 200}
    engine.run()
    assert engine.now == 300 * SECOND


# --- what listeners and copies see ------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_listener_hears_last_that_the_work_no_longer_runs(is_deleted):
    engine, running = started(NODES), []
    engine.api_server.progress.on_settled.append(lambda work, lost: running.append(list(work.running)))
    engine.apply(alone().bound_to("a"))
    engine.delete("pod/p") if is_deleted else engine.run()
    assert running == [["default/p"], []]


@pytest.mark.parametrize(("own", "duration", "done"), [(100, 100, 70), (20, 30, 0), (0, 30, 0)])
def test_a_given_end_counts_the_rest_of_the_duration_as_done(own, duration, done):
    engine = started(NODES, alone(own))
    engine.api_server.end_at(engine.cluster.pods["default/p"], 30 * SECOND)
    work = engine.api_server.progress.work_of("default/p")
    assert (work.duration, work.done) == (duration * SECOND, done * SECOND)


def test_a_restart_that_is_partly_paid_stays_so_when_the_job_changes():
    engine = at(started(NODES, alone(), resumes=True, restart_cost=10 * SECOND), 40)
    evict(engine, "p")
    at(engine, 44).apply(evolve(engine.cluster.pods["default/p"], labels={"updated": "yes"}))
    assert ends(engine) == {"p": 110}


def test_a_waiting_pod_keeps_its_progress_and_its_duration_through_an_update():
    engine = at(started(NODES[0], alone(), resumes=True), 40)
    engine.api_server.drain(engine.core.node("a"))
    engine.apply(evolve(engine.cluster.pods["default/p"], **lasting(200)), NODES[1])
    assert ends(at(engine, 40)) == {"p": 100}
    assert any("has saved progress" in text for text in engine.warnings)


def test_a_member_that_gets_its_own_duration_no_longer_slows_its_job():
    engine = started(NODES[0], group(minimum=1), member("p"), member("q"))
    engine.apply(member("q", seconds=5))
    assert ends(engine) == {"p": 100, "q": None}


def test_a_pod_whose_parent_group_is_missing_has_no_jobs_timer():
    engine = started(NODES, member("p").bound_to("a"), group(minimum=1, parent="absent"))
    assert ends(engine) == {"p": None}


def test_a_job_needs_the_minimum_of_each_task():
    engine = started(NODES, evolve(group(minimum=1), min_task_member={"ps": 1}), member("p").bound_to("a"))
    assert ends(engine) == {"p": None}
