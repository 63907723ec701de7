"""What decides between jobs, members and victims whose times are equal."""

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError, Scheduler, Settings, default_config
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from tests.dump_manifests import dumped
from tests.scheduler.replay.traces import node as node_manifest
from tests.scheduler.replay.traces import pod as pod_manifest

KINDS = ["pod", "gang", "tree"]


def job(kind, name, priority=0):
    """The objects of a job of one pod, NAME-0, which asks for one GPU."""
    pod = make_pod(f"{name}-0").requests(gpu=1).priority(priority)
    if kind == "pod":
        return [pod.obj()]
    gang = make_pod_group(name).min_count(1).priority(priority)
    if kind == "gang":
        return [gang.obj(), pod.in_group(name).obj()]
    root = make_composite_pod_group(name).min_group_count(1).priority(priority)
    return [root.obj(), gang.parent(name).obj(), pod.in_group(name).obj()]


def cluster(gpus=1, **options):
    engine = Engine(**options)
    engine.apply(make_node("n").capacity(gpu=gpus, pods=110).obj())
    return engine


def full_cluster(gpus=1, **options):
    engine = cluster(gpus, **options)
    engine.apply(make_pod("holder").requests(gpu=gpus).obj())
    engine.run_ready()
    return engine


def running(engine):
    return sorted(key.removeprefix("default/").removesuffix("-0") for key in engine.bindings)


def order_of_starts(engine):
    """End each running pod after a minute, and return the names of the jobs as they start."""
    started = []
    engine.run_until(engine.now + 60 * SECOND)
    while engine.bindings:
        started += running(engine)
        engine.finish(f"pod/{next(iter(engine.bindings))}")
        engine.run_until(engine.now + 60 * SECOND)
    return started


def copy_of(engine, route, tmp_path):
    if route == "checkpoint":
        engine.save(tmp_path / "saved")
        return Engine.load(tmp_path / "saved")
    return engine.fork() if route == "fork" else engine


# --- failures of one instant ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("options", [{}, {"idle": True}, {"accelerators": False}], ids=["default", "idle", "plain"])
@pytest.mark.parametrize("route", ["same", "fork", "checkpoint"])
def test_jobs_that_fail_together_keep_the_order_in_which_they_were_tried(kind, options, route, tmp_path):
    engine = full_cluster(**options)
    for milliseconds, name in zip((1200, 1400, 1600, 1800), "dbca", strict=True):
        engine.run_until(f"{milliseconds}ms")
        engine.apply(job(kind, name))
    engine.run_until("100s")
    engine.finish("holder")
    engine.run_until("120s")
    assert order_of_starts(copy_of(engine, route, tmp_path)) == list("dbca")


def test_a_copy_stamps_its_next_failure_behind_the_earlier_ones_of_that_instant():
    engine = full_cluster()
    engine.apply(job("pod", "b"), job("pod", "c"))
    engine.run_ready()
    copy = engine.fork()
    copy.apply(job("pod", "a"))
    assert order_of_starts(copy) == ["holder", "b", "c", "a"]


def test_a_failed_pod_goes_before_a_tree_that_failed_at_the_same_instant():
    engine = full_cluster()
    engine.apply(job("gang", "a"))
    engine.run_ready()
    engine.apply(job("pod", "z"))
    engine.run_ready()
    engine.finish("holder")
    engine.advance("5s")
    assert order_of_starts(engine) == ["z", "a"]


def test_members_that_fail_together_keep_their_order():
    engine = full_cluster(gpus=2)
    engine.apply(make_pod_group("job").min_count(1).obj())
    for time, name in (("1s", "first"), ("12s", "older"), ("14s", "newer")):
        engine.run_until(time)
        engine.apply(make_pod(name).requests(gpu=1).in_group("job").obj())
    engine.run_until("100s")
    engine.finish("holder")
    engine.run_until("200s")
    assert running(engine) == ["first", "older"]


def test_a_flush_is_not_skipped_if_a_flushed_pod_may_still_be_backing_off():
    def starts(**options):
        config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        engine = full_cluster(config=config | {"podInitialBackoffSeconds": 20, "podMaxBackoffSeconds": 600}, **options)
        engine.apply(job("pod", "failed-six-times"))
        for _ in range(5):
            engine.run_ready()
            engine.core.activate(waiting(engine))
        engine.run_ready()
        engine.apply(job("pod", "new"))
        engine.run_until("3h")
        return order_of_starts(engine)

    def waiting(engine):
        return [pod for pod in engine.core.world.pods.values() if not pod.node_name]

    assert starts(idle=True) == starts(accelerators=False) == ["holder", "new", "failed-six-times"]


# --- jobOrder ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("job_order, expected", [(None, "abcd"), ("name", "abcd"), ("arrival", "dbca")])
@pytest.mark.parametrize("route", ["same", "fork", "checkpoint"])
def test_job_order_decides_between_the_jobs_of_one_instant(kind, job_order, expected, route, tmp_path):
    engine = cluster(job_order=job_order)
    engine.apply(job(kind, "d"), job(kind, "b"))
    engine = copy_of(engine, route, tmp_path)
    engine.apply(job(kind, "c"), job(kind, "a"))
    assert "".join(order_of_starts(engine)) == expected
    assert engine.config.job_order == (job_order or "name")
    assert engine.warnings == []


@pytest.mark.parametrize("victims", KINDS)
@pytest.mark.parametrize("preemptor", KINDS)
@pytest.mark.parametrize("job_order, survivors", [("name", ["a", "b"]), ("arrival", ["a", "c"])])
def test_among_equal_victims_the_job_that_came_last_goes_first(victims, preemptor, job_order, survivors):
    engine = cluster(gpus=3, job_order=job_order)
    engine.apply([job(victims, name) for name in "cab"])
    engine.run_ready()
    engine.apply(job(preemptor, "urgent", priority=10))
    engine.run()
    assert running(engine) == [*survivors, "urgent"]


def test_a_trees_children_are_equal_victims_in_whatever_order_they_were_written():
    engine = cluster(gpus=2, job_order="arrival")
    engine.apply(make_composite_pod_group("tree").min_group_count(1).obj())
    for child in "ba":
        engine.apply(make_pod_group(child).parent("tree").min_count(1).obj())
        engine.apply(make_pods(1, child).requests(gpu=1).in_group(child).obj())
    engine.run_ready()
    engine.apply(job("pod", "urgent", priority=10))
    engine.run()
    assert running(engine) == ["a", "urgent"]


def test_among_equal_gangs_that_go_whole_the_last_one_goes():
    engine = cluster(gpus=6, job_order="arrival")
    for name in "cab":
        engine.apply(make_pod_group(name).min_count(2).disruption("all").obj())
        engine.apply(make_pods(2, name).requests(gpu=1).in_group(name).obj())
    engine.run_ready()
    engine.apply(job("pod", "urgent", priority=10))
    engine.run()
    assert sorted(engine.host.evicted) == ["default/b-0", "default/b-1"]


@pytest.mark.parametrize("kind", KINDS)
def test_a_deleted_job_loses_its_rank(kind):
    engine = cluster(job_order="arrival")
    engine.apply(job(kind, "a"), job(kind, "b"))
    engine.delete(job(kind, "a"))
    engine.apply(job(kind, "a"))
    assert order_of_starts(engine) == ["b", "a"]
    engine.delete(job(kind, "a"), job(kind, "b"))
    assert engine.core.world.forest.ties.ranks == {}


def test_a_pod_that_a_quota_holds_for_no_time_keeps_its_rank_and_a_refused_one_loses_it():
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q", "namespace": "z"}}
    engine = cluster(job_order="arrival")
    engine.apply(quota | {"spec": {"hard": {"pods": "1"}}})
    admitted, refused = (make_pod(name, "z").requests(gpu=1).obj() for name in ("admitted", "refused"))
    engine.apply(admitted, refused, job("pod", "later"))
    engine.run_ready()
    assert list(engine.bindings) == ["z/admitted"]
    engine.delete(refused, admitted, job("pod", "later"))
    assert engine.core.world.forest.ties.ranks == {}


@pytest.mark.parametrize("job_order", ["name", "arrival"])
def test_the_jobs_of_a_dump_go_before_one_that_a_user_has_added(job_order):
    engine = Engine(job_order=job_order)
    engine.apply([pod_manifest("added", cpu="4"), dumped(node_manifest("n")), dumped(pod_manifest("real", cpu="4"))])
    engine.run_ready()
    assert running(engine) == ["real"]


def dumped_pod(name, minute, *, runs):
    """A pod of 2 CPUs that a cluster created in this minute. All that run have started in one second."""
    manifest = dumped(pod_manifest(name, cpu="2", **({"nodeName": "n"} if runs else {})))
    manifest["metadata"]["creationTimestamp"] = f"2026-03-01T09:0{minute}:00Z"
    status = {"phase": "Running", "startTime": "2026-03-01T09:10:00Z"} if runs else {"phase": "Pending"}
    return manifest | {"status": status}


@pytest.mark.parametrize("job_order", ["name", "arrival"])
def test_of_equal_victims_in_a_dump_the_youngest_goes(job_order):
    engine = Engine(job_order=job_order)
    engine.apply([dumped(node_manifest("n")), dumped_pod("a", 7, runs=True), dumped_pod("z", 2, runs=True)])
    engine.apply(make_pod("urgent").requests(cpu=2).priority(10).obj())
    engine.run()
    assert list(engine.host.evicted) == ["default/a"]


@pytest.mark.parametrize("job_order, first", [("name", "a"), ("arrival", "z")])
def test_the_waiting_jobs_of_a_dump_have_arrived_when_they_were_created(job_order, first):
    engine = Engine(job_order=job_order)
    engine.apply([dumped(node_manifest("n", cpu="2")), dumped_pod("a", 7, runs=False), dumped_pod("z", 2, runs=False)])
    engine.run_ready()
    assert running(engine) == [first]


def test_a_scheduler_without_a_host_follows_its_settings():
    core = Scheduler.from_config(default_config(), settings=Settings(job_order="arrival"))
    for obj in (*job("gang", "c"), *job("pod", "a")):
        core.add(obj)
    assert core.peek() == "podgroup/default/c"


@pytest.mark.parametrize("kind", KINDS)
def test_an_engine_that_is_reconfigured_ranks_the_jobs_that_it_has(kind):
    engine = cluster(gpus=3)
    engine.apply(job(kind, "c"), job("pod" if kind == "pod" else "gang", "a"), job(kind, "b"))
    engine.run_ready()
    engine.reconfigure(evolve(engine.config, job_order="arrival"))
    engine.apply(job("pod", "urgent", priority=10))
    engine.run()
    assert running(engine) == ["a", "c", "urgent"]


def test_another_job_order_is_refused():
    with pytest.raises(GangschedError, match="job_order: found 'age', but expected 'name' or 'arrival'"):
        Engine(job_order="age")
