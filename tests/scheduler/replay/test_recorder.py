"""``Recorder`` gives a program's own engine the results of a replay."""

import copy
import pickle

import pytest

from gangsched import (
    Engine,
    GangschedError,
    Recorder,
    compare,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
    replay_trace,
)
from gangsched_framework.api import unschedulable
from tests.pool_manifests import pool

DURATION = "gangsched.dev/duration"


def nodes(count):
    return [make_node(f"n{number}").capacity(gpu=8).obj() for number in range(count)]


def gang(name, duration=None, *, pods=1, minimum=None, priority=0, is_owned=False, parent=None, queue=None):
    """Each pod fills a node."""
    group = make_pod_group(name).min_count(minimum or pods).priority(priority)
    members = make_pods(pods, name).requests(gpu=8).in_group(name).priority(priority)
    if duration:
        group = group.annotation(DURATION, duration)
    if parent:
        group = group.parent(parent)
    if queue:
        group = group.in_queue(queue)
    if is_owned:
        members = members.owner("ReplicaSet", name)
    return [group.obj(), *members.obj()]


def tree(name, duration=None):
    root = make_composite_pod_group(name).min_group_count(2)
    root = root.annotation(DURATION, duration) if duration else root
    return [root.obj(), *gang(f"{name}-x", parent=name), *gang(f"{name}-y", parent=name)]


def recorded(node_count=1, **options):
    engine = Engine(**{"policy": "fifo", **options})
    recorder = Recorder(engine)
    engine.apply(nodes(node_count))
    return engine, recorder


def lives(result):
    return [(job["name"], job["created"], job["placed"], job["ended"], job["outcome"]) for job in result.whole_jobs]


# --- when a result ends -----------------------------------------------------------------------------------------------


def test_a_closed_loop_gets_its_waits_and_ends_at_the_last_change():
    engine, recorder = recorded()
    names = list("abc")
    for minute in range(60):
        engine.run_until(f"{minute}m")
        while names and len(engine.cluster.jobs) < 2:
            engine.apply(gang(names.pop(0), "10m"))
    result = recorder.result()
    assert [job["wait"] for job in result.whole_jobs] == [0, 600, 600]
    assert (result.summary["end_seconds"], result.summary["gpu_utilisation"]) == (1800, 1)


def test_a_result_ends_now_if_the_program_has_just_looked_for_arrivals():
    engine, recorder = recorded()
    engine.apply(gang("a", "10m"))
    engine.run_until("20m")
    engine.apply([])
    summary = recorder.result().summary
    assert (summary["end_seconds"], summary["gpu_utilisation"]) == (1200, 0.5)


def test_run_ends_a_result_at_the_last_change_although_it_retries_a_job_that_never_fits():
    engine, recorder = recorded(policy="kube")
    engine.apply(gang("a", "10m"), gang("wide", "10m", pods=2))
    engine.run()
    assert engine.now > 600 * 10**9
    assert recorder.result().summary["end_seconds"] == 600
    engine.run_until("1h")
    assert recorder.result().summary["end_seconds"] == 3600


def test_an_early_result_stays_as_it_was():
    engine, recorder = recorded(policy="drf")
    engine.apply(gang("a", "10m"), gang("b", "10m"), gang("c", "10m"))
    engine.run_until("15m")
    early = recorder.result()
    engine.run()
    late = recorder.result()
    assert lives(early) == [
        ("a", 0, 0, 600, "succeeded"),
        ("b", 0, 600, None, "running"),
        ("c", 0, None, None, "queued"),
    ]
    assert [pod["finished"] for pod in early.pods] == [600, None, None]
    assert max(row["time"] for row in early.shares) == 900
    assert [each.summary["gpu_seconds"]["useful"] for each in (early, late)] == [8 * 900, 8 * 1800]


def test_a_result_counts_the_loss_of_this_instant_once():
    engine, recorder = recorded(2)
    engine.apply(gang("a", "1h", pods=2, is_owned=True))
    engine.run_until("10m")
    engine.evict("pod/a-0")
    summaries = [recorder.result().summary, recorder.result().summary]
    engine.run()
    for summary in (*summaries, recorder.result().summary):
        assert summary["gpu_seconds"]["lost"] == summary["preemption"]["lost_gpu_seconds"] == 16 * 600


def test_a_result_in_the_middle_of_an_instant_interrupts_no_work():
    def end(*, looks):
        engine, recorder = recorded(2)
        engine.apply(gang("a", "1h", pods=2))
        engine.run_until("10m")
        engine.delete("pod/a-1")
        if looks:
            recorder.result()
        engine.apply(gang("a", "1h", pods=2, minimum=1)[0])
        engine.run()
        return engine.now

    assert end(looks=True) == end(looks=False)


# --- how jobs end -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("finish_by_duration", [None, False])
def test_finish_is_a_jobs_success(finish_by_duration):
    engine, recorder = recorded(2, finish_by_duration=finish_by_duration)
    engine.apply(tree("tree"))
    engine.run_until("100s")
    engine.apply(gang("next"))
    engine.run_until("300s")
    engine.finish("tree")
    engine.run_until("500s")
    engine.finish("next")
    result = recorder.result()
    assert lives(result) == [("tree", 0, 0, 300, "succeeded"), ("next", 100, 300, 500, "succeeded")]
    assert result.summary["gpu_seconds"]["useful"] == 16 * 300 + 8 * 200


def test_a_recorder_leaves_an_estimate_an_estimate():
    engine, recorder = recorded(finish_by_duration=False)
    engine.apply(gang("a", "10m"))
    engine.run_until("1h")
    assert lives(recorder.result()) == [("a", 0, 0, None, "running")]


def ever_shorter_gangs(policy, *, is_owned):
    engine, recorder = recorded(policy=policy)
    for number in range(4):
        engine.apply(gang(f"j{number}", f"{40 - 10 * number}m", is_owned=is_owned))
        engine.advance(60)
    engine.run()
    return recorder.result()


def test_a_victim_that_nothing_replaces_has_failed():
    result = ever_shorter_gangs("srtf", is_owned=False)
    ends = [(job["ended"], job["outcome"]) for job in result.whole_jobs]
    assert ends == [(60, "failed"), (120, "failed"), (180, "failed"), (780, "succeeded")]
    assert result.summary["failed"] == 3
    assert result.summary["gpu_seconds"]["lost"] == result.summary["preemption"]["lost_gpu_seconds"] == 3 * 8 * 60
    runs = {"fifo": ever_shorter_gangs("fifo", is_owned=False), "srtf": result}
    assert "srtf serves fewer jobs" in " ".join(str(compare(runs=runs)).split())


def test_saved_progress_is_lost_only_while_the_victim_is_missing():
    objects = gang("a", "1h", pods=2)
    engine, recorder = recorded(2, policy="srtf")

    def useful_and_lost():
        gpu_seconds = recorder.result().summary["gpu_seconds"]
        return gpu_seconds["useful"], gpu_seconds["lost"]

    engine.apply(objects)
    for rounds in (1, 2):
        engine.advance("10m")
        engine.evict("a")
        engine.advance("1m")
        assert useful_and_lost() == (0, rounds * 16 * 600)
        engine.apply(objects)
    engine.run()
    assert useful_and_lost() == (16 * 3600, 0)


def test_a_deadline_costs_as_much_saved_progress_as_in_a_replay():
    objects = [make_pod_group("g").min_count(1).obj(), job_in_group(activeDeadlineSeconds=600)]
    engine, recorder = recorded(policy="srtf")
    engine.apply(objects)
    engine.run()
    replay = replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": [*nodes(1), *objects]}], policy="srtf", quiet=True)
    assert recorder.result().summary["gpu_seconds"] == replay.summary["gpu_seconds"]


def test_a_results_warnings_name_no_trace():
    engine, recorder = recorded()
    engine.apply(gang("a", "10m"), gang("early", "10m"), gang("without-group", "10m")[1:])
    engine.run_until("5m")
    engine.finish("early")
    engine.run()
    never_started, finished_early, missing_group = recorder.result().summary["warnings"]
    assert "did not start" in never_started
    assert "still waiting when marked as Succeeded" in finished_early
    assert missing_group.endswith("add podgroup/default/without-group, or correct the name")


def test_a_victim_with_an_owner_returns():
    result = ever_shorter_gangs("srtf", is_owned=True)
    assert [job["outcome"] for job in result.whole_jobs] == ["succeeded"] * 4
    assert result.summary["end_seconds"] == (40 + 30 + 20 + 10) * 60


@pytest.mark.parametrize(
    ("objects", "victim"),
    [
        (gang("a", "1h", pods=2), "pod/a-0"),
        (tree("a", "1h"), "pod/a-x-0"),
        ([make_pod("a").requests(gpu=8).annotation(DURATION, "1h").obj()], "pod/a"),
    ],
    ids=["gang", "tree", "pod"],
)
def test_a_job_fails_when_it_loses_a_pod_that_it_needs(objects, victim):
    engine, recorder = recorded(2)
    engine.apply(objects)
    engine.run_until("10m")
    engine.evict(victim)
    engine.run_until("2h")
    result = recorder.result()
    assert (lives(result), result.summary["failed"]) == ([("a", 0, 0, 600, "failed")], 1)


def test_a_job_that_keeps_its_minimum_has_not_failed():
    engine, recorder = recorded(2)
    engine.apply(gang("a", "1h", pods=2, minimum=1))
    engine.run_until("10m")
    engine.evict("pod/a-0")
    engine.run()
    result = recorder.result()
    assert ([job["outcome"] for job in result.whole_jobs], result.summary["failed"]) == (["succeeded"], 0)


@pytest.mark.parametrize("lose", [Engine.evict, Engine.fail])
def test_a_job_goes_on_once_the_program_replaces_its_lost_pod(lose):
    objects = gang("a", "1h", pods=2)
    engine, recorder = recorded(2)
    engine.apply(objects)
    engine.run_until("10m")
    lose(engine, objects[-1].name)
    engine.run_until("30m")
    before = recorder.result()
    engine.apply(objects[-1])
    engine.run()
    after = recorder.result()
    assert (lives(before), before.summary["failed"]) == ([("a", 0, 0, 600, "failed")], 1)
    assert (lives(after), after.summary["failed"]) == ([("a", 0, 0, 5400, "succeeded")], 0)


@pytest.mark.parametrize(
    ("objects", "again"),
    [
        (gang("a", "1h", pods=2), slice(None)),
        (gang("a", "1h", pods=2), slice(1, None)),
        (gang("a", pods=2), slice(None, None, -1)),
        (tree("a", "1h"), slice(None)),
        (tree("a"), slice(None)),
        (tree("a"), slice(2, None, 2)),
    ],
    ids=["gang", "only its pods", "its pods first", "tree", "tree without a duration", "only that tree's pods"],
)
def test_a_failed_job_that_is_submitted_again_is_another_job(objects, again):
    engine, recorder = recorded(2)
    engine.apply(objects)
    engine.run_until("20m")
    engine.fail("a")
    engine.run_until("30m")
    engine.apply(objects[again])
    engine.run_until("90m")
    if DURATION not in objects[0].annotations:
        engine.finish("a")
    result = recorder.result()
    assert lives(result) == [("a", 0, 0, 1200, "failed"), ("a", 1800, 1800, 5400, "succeeded")]
    assert [job["finished"] for job in result.whole_jobs] == [None, 5400]
    assert result.summary["failed"] == 1


def test_a_failed_job_that_is_deleted_and_comes_again_with_its_pods_first_is_counted_once():
    objects = gang("a", "1h", pods=2)
    engine, recorder = recorded(2)
    engine.apply(objects)
    engine.run_until("20m")
    engine.fail("a")
    engine.run_until("30m")
    engine.delete("a")
    engine.apply(objects[::-1])
    engine.run()
    assert lives(recorder.result()) == [("a", 0, 0, 1200, "failed"), ("a", 1800, 1800, 5400, "succeeded")]


@pytest.mark.parametrize(("minimum", "delay"), [(2, 1200 + 600), (1, 600 / 2)])
def test_the_time_until_a_failed_pod_is_replaced_is_delay(minimum, delay):
    """The gang loses its first 20 minutes and stands still for ten. If it is elastic, it only works at half speed."""
    objects = gang("a", "1h", pods=2, minimum=minimum)
    engine, recorder = recorded(2)
    engine.apply(objects)
    engine.run_until("20m")
    engine.fail(objects[-1])
    engine.run_until("30m")
    engine.apply(objects[-1])
    engine.run()
    [job] = recorder.result().whole_jobs
    assert (job["outcome"], job["completion"], job["delay"]) == ("succeeded", 3600 + delay, delay)


@pytest.mark.parametrize(("is_replaced", "outcome", "queued"), [(True, "succeeded", 300), (False, "failed", 0)])
def test_a_failed_job_that_regains_its_minimum_was_queued_only_if_it_goes_on(is_replaced, outcome, queued):
    """It stands still for five minutes, until its minimum is lowered."""
    objects = gang("a", "1h", pods=2)
    engine, recorder = recorded(2)
    engine.apply(objects)
    engine.run_until("20m")
    engine.fail(objects[-1])
    engine.run_until("25m")
    engine.apply(gang("a", "1h", pods=2, minimum=1)[0])
    engine.run_until("30m")
    if is_replaced:
        engine.apply(objects[-1])
    engine.run()
    [job] = recorder.result().whole_jobs
    assert (job["outcome"], job["queued"]) == (outcome, queued)
    if is_replaced:
        assert job["delay"] == job["completion"] - 3600 == 1200 + 300 + 300 / 2


def job_in_group(**spec):
    """A Job whose pods of an hour join the hand-written PodGroup g."""
    container = {"name": "c", "image": "i", "resources": {"limits": {"nvidia.com/gpu": 8}}}
    pod = {"restartPolicy": "Never", "schedulingGroup": {"podGroupName": "g"}, "containers": [container]}
    template = {"metadata": {"annotations": {DURATION: "1h"}}, "spec": pod}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": {**spec, "template": template}}


def test_the_next_completion_of_a_failed_job_is_no_other_job():
    objects = [*nodes(1), make_pod_group("g").min_count(1).obj(), job_in_group(parallelism=1, completions=3)]
    urgent = make_pod("urgent").priority(9).requests(gpu=8).annotation(DURATION, "1m").obj()
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": objects}, {"t": 600, "add": urgent}]
    result = replay_trace(trace, evicted="lost", quiet=True)
    assert [(job["name"], job["outcome"]) for job in result.whole_jobs] == [("g", "failed"), ("urgent", "succeeded")]


@pytest.mark.parametrize("again", [1200, 1800])
def test_a_failed_workload_that_is_submitted_again_to_its_group_is_another_job(again):
    job = job_in_group(parallelism=2, completions=2, backoffLimit=0)
    engine, recorder = recorded(2)
    engine.apply(make_pod_group("g").min_count(2).obj(), job)
    engine.run_until("20m")
    engine.fail("job/j")
    engine.run_until(f"{again}s")
    engine.delete("job/j")
    engine.apply(job)
    engine.run()
    assert lives(recorder.result()) == [("g", 0, 0, 1200, "failed"), ("g", again, again, again + 3600, "succeeded")]


# --- attaching, copies and misuse -------------------------------------------------------------------------------------


@pytest.mark.parametrize("policy", ["drf", "kueue"])
@pytest.mark.parametrize("finish_by_duration", [None, True])
def test_a_recorder_at_time_0_knows_the_jobs_that_have_started(policy, finish_by_duration):
    def result(*, is_first):
        engine = Engine(policy=policy, finish_by_duration=finish_by_duration)
        recorder = Recorder(engine) if is_first else None
        engine.apply(nodes(1), make_queue("q").obj(), [gang(name, "10m", is_owned=True, queue="q") for name in "ab"])
        engine.run_ready()
        recorder = recorder or Recorder(engine)
        engine.run_until("5m")
        engine.evict("a")
        engine.run()
        return recorder.result()

    late, first = result(is_first=False), result(is_first=True)
    assert late.summary["gpu_seconds"]["lost"] == 8 * 300
    assert late.whole_jobs == first.whole_jobs
    assert late.summary["queues"] == first.summary["queues"]


def test_a_later_recorder_accepts_nodes_but_no_jobs():
    engine = Engine()
    engine.apply(nodes(1))
    engine.run_until("1h")
    recorder = Recorder(engine)
    engine.apply(gang("a", "10m"))
    with pytest.raises(GangschedError, match="already has jobs, whose past is unknown"):
        Recorder(engine)
    engine.run()
    result = recorder.result()
    assert (lives(result), result.summary["gpu_utilisation"]) == ([("a", 3600, 3600, 4200, "succeeded")], 1)


def test_a_recorder_accepts_a_pool_beside_nodes_that_exist():
    engine = Engine()
    engine.apply(make_node("n0").label("pool", "gpu").capacity(gpu=8).obj(), pool(min=1))
    recorder = Recorder(engine)
    engine.apply(gang("a", "100s"))
    engine.run()
    [summary] = recorder.result().summary["pools"]
    assert (summary["added"], summary["node_seconds"], summary["idle_node_seconds"]) == (0, 100, 0)


def test_no_copy_of_the_engine_writes_to_the_record(tmp_path):
    engine, recorder = recorded()
    engine.apply(gang("a", "10m"), gang("b", "10m"))
    engine.run_until("5m")
    engine.save(tmp_path / "engine.json")
    for other in (engine.fork(), pickle.loads(pickle.dumps(engine)), Engine.load(tmp_path / "engine.json")):
        other.run()
        assert other.now == 1200 * 10**9
    assert engine.why("b").remedies
    assert lives(recorder.result()) == [("a", 0, 0, None, "running"), ("b", 0, None, None, "queued")]


def test_a_result_can_be_pickled_but_its_recorder_cannot():
    engine, recorder = recorded(policy="drf")
    engine.on_report.append(lambda report: None)
    engine.apply(gang("a", "10m"), tree("wide"))
    engine.run_until("5m")
    twin, result = pickle.loads(pickle.dumps(recorder.result())), recorder.result()
    assert (twin.summary, twin.whole_jobs, twin.pods) == (result.summary, result.whole_jobs, result.pods)
    with pytest.raises(GangschedError, match="a Recorder cannot be copied"):
        copy.deepcopy(recorder)


def test_reconfigure_ends_the_recording():
    engine, recorder = recorded()
    engine.reconfigure(Engine(policy="drf").config)
    with pytest.raises(GangschedError, match="reconfigure has ended the recording"):
        recorder.result()


def test_a_recorder_needs_an_engine():
    with pytest.raises(GangschedError, match="found a type, but expected an Engine"):
        Recorder(Engine)


def test_a_replay_refuses_an_on_start_that_moves_the_clock():
    rows = [{"submit": 0, "duration": 60, "gpus": 1}]
    with pytest.raises(GangschedError, match="on_start: the function has moved the clock"):
        replay_trace(rows, "1x8gpu", on_start=lambda engine: engine.run_until("1h"), quiet=True)


def test_an_engine_with_a_recorder_still_skips_retries():
    engine, recorder = recorded(policy="kube")
    engine.apply(gang("a", "1h"), gang("b", "1h"))
    engine.run_until("50m")
    watched = Engine()
    reports = []
    watched.on_report.append(reports.append)
    watched.apply(nodes(1), gang("a", "1h"), gang("b", "1h"))
    watched.run_until("50m")
    assert recorder.result().summary["cycles"] == len(reports)
    assert recorder._follower.tries < len(reports) / 10


# --- measuring shares changes nothing ---------------------------------------------------------------------------------


def test_a_chart_says_whose_shares_were_not_measured():
    runs = {policy: ever_shorter_gangs(policy, is_owned=True) for policy in ("drf", "fifo")}
    panels = compare(runs=runs).chart("queues").axes
    assert ["not measured" in [text.get_text() for text in axes.texts] for axes in panels] == [False, True]


def pods_behind_a_quota():
    """A ResourceQuota lets one of a Job's eight pods exist in the queue a, and the queue b asks for all eight GPUs."""
    container = {"name": "c", "image": "i", "resources": {"limits": {"nvidia.com/gpu": 1}}}
    in_queue = {"annotations": {"scheduling.volcano.sh/queue-name": "a"}}
    template = {"metadata": in_queue, "spec": {"restartPolicy": "Never", "containers": [container]}}
    metadata = {"name": "j", "namespace": "x"}
    quota = {"hard": {"requests.nvidia.com/gpu": "1"}}
    job = {"parallelism": 8, "completions": 8, "template": template}
    return [
        *nodes(1),
        *(make_queue(name).obj() for name in "ab"),
        {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": quota},
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": job},
        *make_pods(8, "b").requests(gpu=1).in_queue("b").obj(),
    ]


def replayed(objects, **options):
    return replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": objects}], quiet=True, until="1m", **options)


def test_a_fair_sort_keeps_no_room_for_pods_that_do_not_exist():
    engine = Engine(policy="proportion")
    Recorder(engine)
    engine.apply(pods_behind_a_quota())
    engine.run()
    result = replayed(pods_behind_a_quota(), policy="proportion")
    assert len(engine.bindings) == len(result.bindings) == 8
    assert result.summary["queues"]["a"]["deserved"]["nvidia.com/gpu"] == 1


def test_pods_behind_a_quota_do_not_count_in_the_shares_that_no_plugin_reads():
    result = replayed(pods_behind_a_quota(), policy="fifo", queues=[])
    assert result.summary["queues"]["a"]["deserved"]["nvidia.com/gpu"] == 1


class YieldsToDemand:
    """Refuses the queue b while the queue a has more than one pod."""

    def __init__(self, args, handle):
        self.accounts = handle.accounts

    def pre_filter(self, state, pod, nodes):
        if pod.name.startswith("b") and self.accounts.tenants["a"].pods > 1:
            return None, unschedulable("a goes first")
        return None, None


def test_a_users_plugin_sees_no_held_pods_in_the_accounts():
    assert len(replayed(pods_behind_a_quota(), plugins=[YieldsToDemand], queues=[]).bindings) == 8


class ClosedAtFirst:
    """Names no event, so the queue retries its pods after any."""

    def __init__(self, args, handle):
        self.clock = handle.clock

    def filter(self, state, pod, node):
        return unschedulable("closed") if self.clock.time < 10 * 10**9 else None


def test_measured_shares_wake_no_waiting_pod():
    def bindings(*, measures):
        engine = Engine(plugins=[ClosedAtFirst])
        if measures:
            engine.shares()
        engine.apply(nodes(1), make_pods(2, "p").obj())
        engine.run_until("20s")
        engine.delete("p-1")
        engine.run_until("40s")
        return dict(engine.bindings)

    assert bindings(measures=True) == bindings(measures=False)


@pytest.mark.quick(only=["kueue"])
@pytest.mark.parametrize("policy", ["kueue", "volcano", "drf"])
def test_a_recorder_changes_no_answer_of_its_engine(policy):
    def answers(*, records):
        engine = Engine(policy=policy)
        if records:
            Recorder(engine)
        engine.apply(nodes(1), make_queue("q").obj(), gang("first", "1h", queue="q"), gang("second", "1h", queue="r"))
        engine.apply(gang("third", "1h", queue="q"), pods_behind_a_quota()[3:5])
        engine.run_until("10m")
        return engine.shares(), list(engine.warnings), str(engine.why("third"))

    assert answers(records=True) == answers(records=False)
