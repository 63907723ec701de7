"""What the results hold of pods and groups that change, are lost, or share their name with earlier ones."""

import json

import pytest
from attrs import evolve

from gangsched import replay_trace
from gangsched_framework.testing import make_node, make_pod, make_pod_group
from tests.pool_manifests import member, pool
from tests.scheduler.cli.command import gangsched_json
from tests.scheduler.replay.noted import DURATION, GPU, columns, marked, replayed, row, with_gpus
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, update, write

SECOND = 10**9
TREES = {"feature_gates": {"CompositePodGroup": True}}
TIDY = {"gangsched.dev/delete-when-finished": "true"}
WHOLE = {DURATION: "10s"}


def at(second, action):
    """An ``on_instant`` hook that acts on the engine once."""
    pending = [action]

    def hook(player):
        if pending and player.engine.now == second * SECOND:
            pending.pop()(player.engine)

    return hook


def members(time, name, count, cpu="1", **spec):
    return [add(time, pod(f"{name}-{n}", cpu, name, **spec)) for n in range(count)]


# --- updates ----------------------------------------------------------------------------------------------------------


def test_an_update_may_end_a_running_pod_and_its_gang(tmp_path):
    ended = pod("g-0", in_group="g") | {"status": {"phase": "Succeeded"}}
    replay = replayed(tmp_path, [add(0, node("n1")), add(0, group("g", 1)), *members(0, "g", 1), update(7, ended)])
    assert columns(replay.jobs, "placed finished") == [(0, 7)]


def test_a_pod_that_fails_while_it_waits_has_not_finished(tmp_path):
    replay = replayed(tmp_path, [add(0, pod("a")), update(7, pod("a") | {"status": {"phase": "Failed"}})])
    assert columns(replay.pods, "bound finished") == [(None, None)]


def test_a_pod_that_a_hook_binds_runs_from_then_on(tmp_path):
    events = [add(0, node("n1")), add(0, pod("a", duration="5s", schedulerName="mine")), add(3, node("n2"))]
    hook = at(3, lambda engine: engine.apply(evolve(engine.core.pod("default/a"), node_name="n2")))
    assert columns(replayed(tmp_path, events, on_instant=hook).pods, "node bound finished") == [("n2", 3, 8)]


def test_a_lower_minimum_lets_a_gang_start_and_is_shown(tmp_path):
    events = [add(0, node("n1", "1")), add(0, group("g", 2)), *members(0, "g", 2), update(4, group("g", 1))]
    assert columns(replayed(tmp_path, events, retry="on-release").jobs, "minimum placed") == [(1, 4)]


def test_a_resized_pod_counts_with_its_new_size_from_then_on(tmp_path):
    events = [add(0, node("n1", "4")), add(0, pod("a", "1", duration="10s")), update(5, pod("a", "3", duration="10s"))]
    assert replayed(tmp_path, events).summary["main_utilisation"] == 0.5


def test_the_pods_of_a_deleted_node_count_as_capacity_until_they_end_or_it_returns(tmp_path):
    machine = node("n1", **{GPU: "8"})
    events = [add(0, machine), add(0, with_gpus(pod("a", duration="10s"), 2)), delete(2, "Node", "n1"), add(7, machine)]
    found = replayed(tmp_path, events).summary["gpu_seconds"]
    # The pod does no work from second 2 to 7, and so ends at 15.
    assert found == {"capacity": 8 * 2 + 2 * 5 + 8 * 8, "useful": 20, "idle": 6 * 10, "held": 2 * 5, "lost": 0}


def test_a_gang_adds_up_its_pods_and_lasts_as_long_as_the_longest(tmp_path):
    pods = [with_gpus(pod(f"g-{n}", f"{n}500m", "g", f"{time}s"), n) for n, time in ((1, 9), (2, 4))]
    events = [add(0, node("n1", **{GPU: "8"})), add(0, pods[0]), add(1, group("g", 2)), add(2, pods[1])]
    found = columns(replayed(tmp_path, events).jobs, "pods gpus cpus duration created placed finished")
    assert found == [(2, 3, 4, 9, 1, 2, 11)]


def test_a_group_that_comes_after_its_running_pods_is_placed_at_once(tmp_path):
    pods = [add(0, pod(f"g-{time}", in_group="g", duration=f"{time}s", nodeName="n1")) for time in (1, 8, 9)]
    replay = replayed(tmp_path, [add(0, node("n1")), *pods, add(3, group("g", 2))])
    assert columns(replay.jobs, "pods placed finished") == [(3, 3, 9)]


# --- jobs that run as a whole -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "groups",
    [[group("g", 1, **WHOLE)], [marked(composite("root", 1), annotations=WHOLE), group("g", 1, "root")]],
    ids=["group", "tree"],
)
def test_the_other_pods_of_a_job_that_runs_as_a_whole_do_the_work_of_a_lost_one(tmp_path, groups):
    events = [add(0, node("n1", "2")), *(add(0, each) for each in groups), *members(0, "g", 2)]
    replay = replayed(tmp_path, [*events, add(4, pod("urgent", priority=9))], TREES, evicted="lost")
    assert columns(replay.jobs, "job finished") == [("g", 4 + 6 * 2), ("pod/urgent", None)]


def test_a_pod_that_its_job_did_not_need_may_still_be_deleted(tmp_path):
    events = [add(0, node("n1", "1")), add(0, group("g", 1, **WHOLE)), *members(0, "g", 2), delete(30, "Pod", "g-1")]
    replay = replayed(tmp_path, events)
    assert columns(replay.jobs, "pods finished") == [(2, 20)]
    assert columns(replay.pods, "pod finished deleted") == [("g-0", 20, None), ("g-1", None, 20)]


def test_an_update_of_a_group_whose_job_has_ended_is_no_second_job(tmp_path):
    whole = group("g", 1, **WHOLE)
    replay = replayed(tmp_path, [add(0, node("n1")), add(0, whole), *members(0, "g", 1), update(30, whole)])
    assert columns(replay.jobs, "job created finished") == [("g", 0, 10)]


# --- a name that is used again ----------------------------------------------------------------------------------------


def test_a_pod_that_a_hook_replaces_by_another_of_its_name_frees_its_room(tmp_path):
    other = make_pod("a").requests(cpu=1).annotation(DURATION, "2s").uid("other").obj()
    events = [add(0, node("n1", "1")), add(0, pod("a")), add(3, node("n2", "0"))]
    replay = replayed(tmp_path, events, on_instant=at(3, lambda engine: engine.apply(other)))
    assert columns(replay.pods, "bound finished deleted") == [(0, None, 3), (3, 5, None)]


def test_a_group_that_a_hook_submits_again_after_its_end_is_a_second_job(tmp_path):
    again = make_pod_group("g").min_count(1).uid("other").obj(), make_pod("late").in_group("g").obj()
    events = [add(0, node("n1")), add(0, group("g", 1, **WHOLE)), *members(0, "g", 1), add(30, node("n2"))]
    replay = replayed(tmp_path, events, on_instant=at(30, lambda engine: engine.apply(*again)))
    assert columns(replay.jobs, "created pods placed finished") == [(0, 1, 0, 10), (30, 1, 30, None)]


def test_a_second_tree_of_one_name_gets_a_number(tmp_path):
    def tree(time):
        return [
            add(time, composite("root", 1)),
            add(time, group("g", 1, "root")),
            *members(time, "g", 1, duration="1s"),
        ]

    gone = [delete(5, "Pod", "g-0"), delete(5, "PodGroup", "g"), delete(5, "CompositePodGroup", "root")]
    replay = replayed(tmp_path, [add(0, node("n1")), *tree(0), *gone, *tree(9)], TREES)
    assert columns(replay.jobs, "root finished") == [("compositepodgroup/root", 1), ("compositepodgroup/root#2", 10)]


def unneeded_twice(second):
    """Each job ends while its second pod still waits."""
    jobs = [(0, "g"), (30, second)]
    return [
        line for time, name in jobs for line in (add(time, group(name, 1, **WHOLE, **TIDY)), *members(time, name, 2))
    ]


def finished_twice(second):
    """Each job waits before it runs."""
    jobs = [(0, "g"), (30, second)]
    ahead = [(time, add(time, pod(f"ahead-{time}", duration="2s", nodeName="n1"))) for time, _ in jobs]
    own = [(time, add(time, group(name, 1, **TIDY))) for time, name in jobs]
    pods = [(time, members(time, name, 1, duration="2s")[0]) for time, name in jobs]
    return [line for _, line in sorted([*ahead, *own, *pods], key=lambda each: each[0])]


def deleted_twice(second):
    return [add(0, pod("g", "9")), delete(5, "Pod", "g"), add(30, pod(second, "9"))]


@pytest.mark.parametrize("events", [unneeded_twice, finished_twice, deleted_twice])
def test_the_refusal_of_a_pod_is_a_decision_although_an_earlier_pod_of_its_name_was_refused(tmp_path, events):
    same, other = (replayed(tmp_path, [add(0, node("n1", "1")), *events(name)]).figures.records for name in "gh")
    assert same.decisions == other.decisions


def test_the_last_outcome_of_a_lost_pod_is_logged_when_its_job_fails(tmp_path):
    template = {"spec": pod("")["spec"] | {"restartPolicy": "Never"}}
    spec = {"parallelism": 2, "backoffLimit": 0, "template": template}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a"}, "spec": spec}
    events = [add(0, node("n1", "1")), add(0, job), add(4, pod("urgent", duration="1s", priority=9)), add(9, pod("z"))]
    replayed(tmp_path, events, out=tmp_path / "run")
    lines = map(json.loads, (tmp_path / "run" / "decisions.jsonl").read_text().splitlines())
    assert columns(lines, "entity last outcome") == [
        ("pod/a-00000", 0, "Success"),
        ("pod/a-00001", 0, "Unschedulable"),
        ("pod/urgent", 4, "Unschedulable"),
        ("pod/urgent", 4, "Success"),
        ("pod/z", 9, "Success"),
    ]


# --- victims ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("options", "useful", "lost", "of_eviction"),
    [
        ({}, 2 * 4 + 2 * 5, 0, 0),
        ({"grace": 1}, 2 * 5 + 2 * 5, 0, 0),
        ({"evicted": "resume"}, 2 * 4 + 2 * 5, 0, 0),
        ({"grace": 30, "until": 6}, 2 * 6, 0, 0),
    ],
)
def test_a_victim_without_a_duration_loses_no_past_work(tmp_path, options, useful, lost, of_eviction):
    pods = [add(1, with_gpus(pod("low"), 2)), add(5, with_gpus(pod("high", duration="5s", priority=9), 2))]
    options = options | ({"until": 7} if "until" in options else {})
    summary = replayed(tmp_path, [add(0, node("n1", **{GPU: "2"})), *pods], **options).summary
    found = summary["gpu_seconds"]["useful"], summary["gpu_seconds"]["lost"], summary["preemption"]["lost_gpu_seconds"]
    assert found == (useful, lost, of_eviction)


@pytest.mark.parametrize(
    ("groups", "priority"),
    [([], 2), ([group("g", 1, "absent") | {"spec": group("g", 1, "absent")["spec"] | {"priority": 4}}], 4)],
    ids=["no group", "no parent"],
)
def test_a_victim_in_a_broken_tree_has_the_priority_of_its_own_group_or_else_its_own(tmp_path, groups, priority):
    events = [
        add(0, node("n1", "1")),
        *(add(0, each) for each in groups),
        *members(0, "g", 1, priority=2, nodeName="n1"),
    ]
    summary = replayed(tmp_path, [*events, add(4, pod("high", priority=9))], TREES).summary
    assert summary["preemption"]["victims_by_priority"] == {str(priority): 1}


def test_the_duration_of_a_job_that_starts_over_is_that_of_its_last_run():
    nodes = [{"name": "a", "gpus": 8, "model": "A100"}, {"name": "h", "gpus": 8, "model": "H100"}]
    outages = [{"node": "a", "cordon": 20, "down": 30, "up": ""}]
    replay = replay_trace([row("j")], nodes, policy="fifo", speed="H100=4", failures=outages, quiet=True)
    assert columns(replay.jobs, "duration finished") == [(25, 55)]


# --- hooks and --explain ----------------------------------------------------------------------------------------------


def test_a_change_by_a_hook_counts_in_the_shares_of_its_own_instant(tmp_path):
    events = [add(0, node("n1", "1")), *(add(0, pod(name, duration="10s")) for name in "ab"), add(3, node("n2", "0"))]
    hook = at(3, lambda engine: engine.apply(make_node("n3").capacity(cpu=1, pods=9).obj()))
    shares = replayed(tmp_path, events, on_instant=hook, queues=[]).shares
    assert columns([each for each in shares if each["resource"] == "cpu"], "time allocated") == [
        (0, 1),
        (3, 2),
        (10, 1),
    ]


def test_a_change_by_a_hook_makes_the_replay_longer(tmp_path):
    events = [add(0, node("n1", "1")), add(0, group("g", 1)), *members(0, "g", 1, "2"), add(0.5, node("n2", "0"))]
    hook = at(2, lambda engine: engine.apply(make_node("n3").capacity(cpu=1, pods=9).obj()))
    assert [replayed(tmp_path, events, on_instant=each).summary["end_seconds"] for each in (None, hook)] == [0.5, 2]


def test_explain_shows_a_pods_first_attempt_and_each_of_its_bindings(tmp_path):
    events = [add(0, node("n1", "1")), add(0, pod("first", duration="5s")), add(1, pod("a", duration="9s"))]
    events += [add(2, node("n2", "500m")), add(7, pod("urgent", duration="1s", priority=9))]
    found = gangsched_json("replay", write(tmp_path / "t.jsonl", events), "--explain", "a")["explained"]
    assert [each["t"] for each in found] == [1, 5, 8]


# --- pools ------------------------------------------------------------------------------------------------------------


def test_a_pool_counts_the_nodes_that_came_before_it_and_a_daemon_keeps_none_busy(tmp_path):
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "d", "uid": "1", "controller": True}
    pods = [marked(pod("d-1", nodeName="old"), ownerReferences=[owner]), pod("stray", nodeName="absent")]
    events = [add(0, member("old")), *(add(0, each) for each in pods), add(1, pool(min=1, max=1))]
    events += [add(10, pod("a", duration="20s")), add(15, pod("b", duration="5s")), add(40, pod("c", duration="10s"))]
    (found,) = replayed(tmp_path, events).summary["pools"]
    assert (found["peak"], found["node_seconds"], found["idle_node_seconds"]) == (1, 50, 50 - 20 - 10)


def test_the_nodes_of_a_pool_take_the_names_of_nodes_only_for_a_table_without_others(tmp_path):
    own = pool(min=1)
    named = own | {"spec": own["spec"] | {"template": marked(own["spec"]["template"], name="mine")}}
    replays = [replay_trace([row("a")], pool=each, policy="fifo", quiet=True) for each in (own, named)]
    replays.append(replayed(tmp_path, [add(0, pod("a"))], pool=own))
    assert [replay.pods[0]["node"] for replay in replays] == ["node-1", "mine-1", "gpu-1"]


# --- counts -----------------------------------------------------------------------------------------------------------


def test_a_gang_finishes_when_its_last_running_pod_does_beside_those_it_does_not_need(tmp_path):
    events = [add(0, node("n1", "2")), add(0, group("g", 1, **WHOLE, **TIDY)), *members(0, "g", 4)]
    replay = replayed(tmp_path, events)
    assert columns(replay.jobs, "pods finished") == [(4, 20)]
    assert replay.summary["pods"] == {"submitted": 4, "placed": 2, "finished": 2}
    assert replay.summary["never_placed_pods"] == []


def test_the_pods_of_an_earlier_group_of_its_name_do_not_count_for_a_gang(tmp_path):
    events = [add(0, node("n1", "2")), add(0, group("g", 1)), add(0, pod("done", in_group="g", duration="1s"))]
    events += [add(0, pod("lost", in_group="g")), add(2, pod("urgent", "2", duration="1s", priority=9))]
    events += [delete(5, "PodGroup", "g"), add(6, group("g", 1)), add(6, pod("new", in_group="g", duration="1s"))]
    assert columns(replayed(tmp_path, events, evicted="lost").jobs[:2], "pods finished") == [(2, None), (1, 7)]


def test_a_gang_that_never_had_its_minimum_does_not_finish(tmp_path):
    events = [add(0, node("n1")), add(0, group("g", 2)), *members(0, "g", 1, duration="5s", nodeName="n1")]
    assert columns(replayed(tmp_path, events).jobs, "placed finished") == [(None, None)]


def test_a_deleted_pod_that_had_finished_still_counts_for_its_gang(tmp_path):
    events = [add(0, node("n1")), add(0, group("g", 1)), *members(0, "g", 2, duration="5s"), delete(9, "Pod", "g-0")]
    replay = replayed(tmp_path, events)
    assert (replay.jobs[0]["pods"], columns(replay.pods, "finished deleted")) == (2, [(5, None)] * 2)


def test_a_node_that_grows_offers_its_new_size_from_then_on(tmp_path):
    events = [add(0, node("n1", "2")), add(0, pod("a", duration="10s")), update(5, node("n1", "6"))]
    assert replayed(tmp_path, events).summary["main_utilisation"] == 10 / (2 * 5 + 6 * 5)


def test_the_retries_after_the_end_add_no_time_to_the_pods_that_still_run(tmp_path):
    events = [add(0, node("n1", "2")), add(0, pod("a")), add(0, group("g", 1)), *members(0, "g", 1, "2")]
    summary = replayed(tmp_path, [*events, add(10, node("n2", "0"))]).summary
    assert (summary["end_seconds"], summary["main_utilisation"]) == (10, 0.5)


def test_parts_of_a_gpu_count_in_the_gpu_time():
    replay = replay_trace([row("a", gpus=0.25)], "1x1gpu", plugins=["GPUSharing"], quiet=True)
    assert replay.summary["gpu_seconds"] == {"capacity": 100, "useful": 25, "idle": 75, "held": 0, "lost": 0}


def test_an_update_may_give_a_waiting_pod_another_duration(tmp_path):
    events = [add(0, pod("a", duration="5s")), update(1, pod("a", duration="9s")), add(2, node("n1"))]
    events += [add(2, pod("b", duration="5s", nodeName="n1")), update(3, pod("b", nodeName="n1"))]
    assert columns(replayed(tmp_path, events).jobs, "duration") == [(9,), (5,)]


def test_a_pod_whose_group_never_comes_counts_in_no_wait(tmp_path):
    summary = replayed(tmp_path, [add(0, pod("a", in_group="absent")), add(5, node("n1"))]).summary
    assert (summary["queued_seconds"]["count"], columns(summary["never_placed_pods"], "pod")) == (0, [("a",)])


def test_a_group_without_pods_has_its_own_queue_and_priority(tmp_path):
    empty = group("g", 1, **{"scheduling.volcano.sh/queue-name": "lab"})
    empty["spec"]["priority"] = 7
    assert columns(replayed(tmp_path, [add(0, empty)]).jobs, "queue priority") == [("lab", 7)]
