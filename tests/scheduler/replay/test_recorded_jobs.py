"""Which pods of a recording are one job: for Kueue's admission, for Volcano's gangs, and in the results."""

import pytest

from gangsched import Engine
from gangsched.replay.results.tables import group_rows
from tests import kueue_manifests as kueue
from tests.scheduler.replay.noted import DURATION, columns, marked, replayed, with_gpus
from tests.scheduler.replay.traces import add, composite, delete, group, pod, update

RECORDED = {"recorded": True, "start": "2026-03-01T10:00:00Z", "feature_gates": {"CompositePodGroup": True}}
IN_LAB = {"kueue.x-k8s.io/queue-name": "lab"}


def owned(name, kind="Job", owner="a", uid="1", labels=IN_LAB, gpus=1, **spec):
    api = "batch/v1" if kind == "Job" else "apps/v1"
    reference = {"apiVersion": api, "kind": kind, "name": owner, "uid": uid, "controller": True}
    return marked(with_gpus(pod(name, "0", **spec), gpus), ownerReferences=[reference] if kind else [], labels=labels)


def ran(time, manifest, seconds=100, wait=0):
    """The lines that a recorder writes of a pod."""
    notes = {"gangsched.dev/recorded-wait": str(wait * 10**9), DURATION: f"{seconds}s"}
    return [add(time, manifest), update(time + wait + seconds, marked(manifest, annotations=notes))]


def recorded(tmp_path, events, **options):
    lines = [add(0, kueue.node()), *sorted(events, key=lambda event: event["t"])]
    return replayed(tmp_path, lines, RECORDED, **options)


def under_kueue(tmp_path, events, quota=8, **options):
    return recorded(tmp_path, events, policy="kueue", queues=[kueue.flavor(), *kueue.queue("lab", quota)], **options)


def starts(replay):
    return dict(columns(replay.pods, "pod bound"))


# --- Kueue ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("times", "first"), [((0, 60), 60), ((0, 50, 100), 100), ((0, 61), 0)])
def test_kueue_waits_for_the_pods_that_come_at_most_a_minute_apart(tmp_path, times, first):
    events = [line for time in times for line in ran(time, owned(f"a-{time}"), 1000)]
    assert under_kueue(tmp_path, events).pods[0]["bound"] == first


def test_kueue_does_not_wait_for_a_pod_that_was_withdrawn(tmp_path):
    events = [*ran(0, owned("a-0")), *ran(10, owned("a-1")), add(20, owned("a-2")), delete(500, "Pod", "a-2")]
    assert columns(under_kueue(tmp_path, events).pods[:2], "pod bound") == [("a-0", 10), ("a-1", 10)]


def test_a_pod_whose_name_a_later_job_takes_still_counts_for_its_own_job(tmp_path):
    first = [*ran(0, owned("a-0"), 10), *ran(2, owned("a-1"), 10)]
    again = [delete(90, "Pod", "a-1"), *ran(100, owned("a-1", uid="2"), 10)]
    found = under_kueue(tmp_path, [*first, *again])
    assert sorted(columns(found.pods, "pod bound")) == [("a-0", 2), ("a-1", 2), ("a-1", 100)]


@pytest.mark.parametrize(
    ("kind", "want"), [("Job", (None, None)), ("ReplicaSet", (0, None)), ("", (None, None))], ids=str
)
def test_kueue_admits_a_job_or_a_group_of_bare_pods_whole_and_a_service_pod_by_pod(tmp_path, kind, want):
    events = [add(0, group("g", None)), *(add(0, owned(f"a-{n}", kind, in_group="g")) for n in range(2))]
    assert tuple(starts(under_kueue(tmp_path, events, quota=1)).values()) == want


@pytest.mark.parametrize(("quota", "start"), [(1, None), (2, 0)])
def test_a_job_with_kueues_label_is_admitted_whole_whatever_its_groups(tmp_path, quota, start):
    events = [add(0, group(name, 1)) for name in "gh"] + [add(0, owned(f"{name}-0", in_group=name)) for name in "gh"]
    assert starts(under_kueue(tmp_path, events, quota)) == {"g-0": start, "h-0": start}


def tree(time):
    groups = [composite("root", 1), composite("middle", 1, "root"), group("g", 1, "middle"), group("h", 1, "root")]
    return [add(time, each) for each in groups]


@pytest.mark.parametrize(("quota", "start"), [(1, None), (2, 0)])
def test_the_bare_pods_of_a_tree_are_one_workload(tmp_path, quota, start):
    pods = [line for name in "gh" for line in ran(0, owned(f"{name}-0", "", in_group=name))]
    assert starts(under_kueue(tmp_path, [*tree(0), *pods], quota)) == {"g-0": start, "h-0": start}


def test_kueues_own_group_of_pods_waits_for_the_count_that_it_states(tmp_path):
    def member(name):
        manifest = owned(name, "", labels=IN_LAB | {"kueue.x-k8s.io/pod-group-name": "mine"})
        return marked(manifest, uid=name, annotations={"kueue.x-k8s.io/pod-group-total-count": "2"})

    found = under_kueue(tmp_path, [*ran(0, member("a"), 1000), *ran(200, member("b"), 1000)])
    assert columns(found.pods, "job bound") == [("workload/mine", 200)] * 2


def behind(first):
    """The events of a job of two pods that waits behind the ``first`` pods, and of a newer job of one pod."""
    large = [line for n in range(2) for line in ran(10, owned(f"large-{n}", owner="large", uid="2"), wait=200)]
    return [*first, *large, *ran(20, owned("small", owner="small", uid="3"), wait=400)]


@pytest.mark.parametrize("is_plain", [False, True])
@pytest.mark.parametrize(
    ("wait", "seconds", "large", "small"),
    [(0, 100.5, 100.5, 200.5), (0, 101, 101, 201), (0, 102, 200, 100), (3, 97.5, 100, 200)],
    ids=["half a second apart", "a second apart", "two seconds apart", "started apart"],
)
def test_pods_that_ended_within_a_second_return_their_quota_together(tmp_path, is_plain, wait, seconds, large, small):
    def member(name):
        manifest = owned(name, "", labels=IN_LAB | {"kueue.x-k8s.io/pod-group-name": "mine"})
        plain = marked(manifest, uid=name, annotations={"kueue.x-k8s.io/pod-group-total-count": "2"})
        return plain if is_plain else owned(name)

    found = starts(under_kueue(tmp_path, behind([*ran(0, member("a-0")), *ran(0, member("a-1"), seconds, wait)]), 2))
    assert (found["large-0"], found["small"]) == (large, small)


def test_a_pod_that_ended_long_before_the_last_ones_returns_its_quota_at_once(tmp_path):
    first = [line for n, seconds in enumerate((50, 300, 300.5)) for line in ran(0, owned(f"a-{n}"), seconds)]
    found = starts(under_kueue(tmp_path, behind(first), quota=3))
    assert (found["small"], found["large-0"]) == (50, 300.5)


def test_the_pods_of_a_daemon_set_are_no_job(tmp_path):
    events = [add(time, owned(f"d-{time}", "DaemonSet")) for time in (0, 30)]
    assert columns(under_kueue(tmp_path, events).jobs, "job placed") == [("pod/d-0", 0), ("pod/d-30", 30)]


# --- the results ------------------------------------------------------------------------------------------------------


def test_a_job_that_is_submitted_again_gets_a_number(tmp_path):
    events = [
        line for run in (1, 2, 3) for n in (0, 1) for line in ran(200 * run + n, owned(f"a-{run}{n}", uid=str(run)))
    ]
    assert columns(recorded(tmp_path, events).jobs, "job queue pods created placed") == [
        ("job/a", "lab", 2, 200, 201),
        ("job/a#2", "lab", 2, 400, 401),
        ("job/a#3", "lab", 2, 600, 601),
    ]


def test_a_job_that_is_one_tree_keeps_the_rows_of_its_groups(tmp_path):
    pods = [line for name in "gh" for line in ran(0, owned(f"{name}-0", in_group=name))]
    found = recorded(tmp_path, [*tree(0), *pods])
    assert columns(found.jobs, "job root") == [("g", "compositepodgroup/root"), ("h", "compositepodgroup/root")]


def test_the_pods_of_a_job_that_kueue_did_not_manage_are_a_job_each(tmp_path):
    events = [line for n in (0, 1) for line in ran(0, owned(f"a-{n}", labels={}))]
    assert columns(recorded(tmp_path, events).jobs, "job") == [("pod/a-0",), ("pod/a-1",)]


def test_a_queue_counts_one_wait_for_a_job_until_the_last_of_its_first_pods_starts(tmp_path):
    events = [*ran(0, owned("a-0", gpus=40), 20), *ran(3, owned("a-1", gpus=40), 20)]
    events += [add(30, owned("urgent", "", labels={}, gpus=64, priority=9)), *ran(500, owned("a-2"))]
    events += ran(30, owned("urgent", "", labels={}, gpus=64, priority=9), 5)[1:]
    waits = recorded(tmp_path, events, queues=[]).summary["queues"]["default"]["waiting_seconds"]
    assert (waits["count"], waits["max"]) == (2, 20)


@pytest.mark.quick(only=["None-5"])
@pytest.mark.parametrize(("minimum", "wait"), [(None, 5), (1, 5), (2, 9), (3, None)])
def test_a_groups_recorded_wait_ends_when_its_minimum_of_pods_was_bound(tmp_path, minimum, wait):
    pods = [*ran(12, pod("g-0", in_group="g"), wait=7), *ran(14, pod("g-1", in_group="g"), wait=1)]
    assert recorded(tmp_path, [add(10, group("g", minimum)), *pods]).jobs[0]["recorded_wait"] == wait


# --- Volcano ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("asked", "minimum"), [(None, 1), ("2", 2), ("two", 1), ("٢", 1), ("999999999", 999_999_999), ("9999999999", 1)]
)
def test_volcano_makes_one_group_of_a_controllers_pods_with_the_minimum_that_it_asks_for(tmp_path, asked, minimum):
    notes = {} if asked is None else {"gangsched.dev/owners-min-member": asked}
    events = [line for n in (0, 1) for line in ran(0, marked(owned(f"a-{n}", labels={}), annotations=notes))]
    found = recorded(tmp_path, events, policy="volcano")
    assert columns(found.jobs, "job name pods minimum") == [("podgroup-1", "a", 2, minimum)]


@pytest.mark.parametrize(("policy", "job"), [(None, "podgroup-1"), ("volcano", "podgroup-1"), ("fifo", "pod/a-0")])
def test_a_volcano_configuration_takes_all_pods_unless_another_policy_is_named(tmp_path, policy, job):
    config = Engine(policy="volcano").config
    found = recorded(tmp_path, ran(0, owned("a-0", labels={})), config=config, policy=policy)
    assert columns(found.jobs, "job") == [(job,)]


@pytest.mark.parametrize(("lenient", "skipped", "warnings"), [(False, 0, 1), (True, 1, 1)])
def test_a_line_that_cannot_be_carried_out_warns_and_is_counted_if_lenient(tmp_path, lenient, skipped, warnings):
    found = recorded(tmp_path, [*ran(0, pod("a")), delete(1, "Pod", "never")], lenient=lenient)
    assert (found.summary["trace"]["skipped"], len(found.warnings)) == (skipped, warnings)


# --- the row of a job whose pods are no gang --------------------------------------------------------------------------

LARGE = {"gpus": 99}
URGENT = owned("urgent", "", labels={}, gpus=64, priority=9)
ENDINGS = {
    "all pods finish": ([*ran(0, owned("a-0"), 10), *ran(2, owned("a-1"), 20)], {}, (2, 22, None, 2)),
    "one still runs": ([*ran(0, owned("a-0"), 10), *ran(2, owned("a-1"), 20)], {"until": 15}, (2, None, None, 2)),
    "one is withdrawn": (
        [*ran(0, owned("a-0"), 10), add(2, owned("a-1", **LARGE)), delete(30, "Pod", "a-1")],
        {},
        (0, 10, None, 0),
    ),
    "all are withdrawn": (
        [*(add(0, owned(f"a-{n}", **LARGE)) for n in (0, 1)), delete(5, "Pod", "a-0"), delete(9, "Pod", "a-1")],
        {},
        (None, None, 9, 9),
    ),
    "one never fits": ([*ran(0, owned("a-0"), 10), *ran(2, owned("a-1", **LARGE), 20)], {}, (None, None, None, 10)),
    "one is lost": (
        [*ran(0, owned("a-0"), 10), *ran(0, owned("a-1"), 20), *ran(15, URGENT, 30)],
        {"evicted": "lost"},
        (0, None, 15, 0),
    ),
    "the restarted one is deleted": (
        [*ran(0, owned("a-0"), 10), *ran(0, owned("a-1"), 20), *ran(15, URGENT, 30)],
        {"on_instant": lambda player: player.engine.now == 15 * 10**9 and player.engine.delete("pod/a-1")},
        (0, None, 15, 0),
    ),
    "one restarts": (
        [*ran(0, owned("a-0"), 10), *ran(0, owned("a-1"), 20), *ran(15, URGENT, 30)],
        {},
        (0, 65, None, 30),
    ),
}


@pytest.mark.parametrize(("events", "options", "want"), ENDINGS.values(), ids=ENDINGS)
def test_a_job_starts_with_the_last_of_its_first_pods_and_finishes_if_all_that_ran_do(tmp_path, events, options, want):
    rows = group_rows(recorded(tmp_path, events, **options).figures.records)
    assert columns(rows, "placed finished deleted queued") == [want]


def test_a_jobs_row_adds_up_its_pods_and_counts_its_recorded_wait_from_its_arrival(tmp_path):
    events = [*ran(10, owned("a-0", gpus=2), 30, wait=1), *ran(14, owned("a-1"), 20, wait=3)]
    replay = recorded(tmp_path, [*events, *ran(0, pod("alone"))])
    assert str(replay).splitlines()[1].split() == ["jobs", "2", "2", "2"]
    _, job = columns(replay.jobs, "name pods minimum gpus duration wait recorded_wait workload")
    assert job == ("a", 2, 2, 3, 30, 4, 7, "job/a")


def test_the_estimated_part_of_the_gpu_time_counts_the_completions_that_ran_in_turn(tmp_path):
    events = [line for turn in range(3) for line in ran(100 * turn, owned(f"a-{turn}"))]
    events += [add(300, owned("a-3")), *ran(300, owned("b-0", owner="b"))]
    assert recorded(tmp_path, events).summary["estimated"] == {"jobs": 1, "gpu_time": 0.8}


@pytest.mark.parametrize(("gpus", "part"), [(1, 2 / 3), (0, None)])
def test_a_tree_that_had_not_ended_is_one_estimated_job(tmp_path, gpus, part):
    waiting = [add(0, owned(f"{name}-0", "", labels={}, gpus=gpus, in_group=name)) for name in "gh"]
    events = [*tree(0), *waiting, *ran(0, owned("b-0", owner="b", labels={}, gpus=gpus))]
    events += [add(0, owned("web", "ReplicaSet", "web", labels={}, gpus=gpus))]
    assert recorded(tmp_path, events).summary["estimated"] == {"jobs": 1, "gpu_time": part and round(part, 6)}


def test_groups_that_are_each_others_parents_do_not_hang_the_replay(tmp_path):
    groups = [composite("x", 1, "y"), composite("y", 1, "x"), group("g", 1, "x")]
    replay = recorded(tmp_path, [*(add(0, each) for each in groups), *ran(0, owned("g-0", in_group="g"))])
    assert columns(replay.jobs, "job placed") == [("g", None)]


def test_a_restart_of_all_its_pods_is_no_second_wait_in_the_jobs_queue(tmp_path):
    events = [*ran(0, owned("a-0")), *ran(2, owned("a-1")), *ran(15, URGENT, 30)]
    waits = recorded(tmp_path, events, queues=[]).summary["queues"]["default"]["waiting_seconds"]
    assert (waits["count"], waits["max"]) == (2, 2)


# --- names that are used again, and later pods ------------------------------------------------------------------------


def test_each_group_of_one_name_has_its_own_workload_and_its_own_recorded_wait(tmp_path):
    def submitted(time, name, wait):
        own = marked(group("g", 1), uid=name)
        return [add(time, own), *ran(time, owned(name, "", in_group="g"), 10, wait), update(time + 1, own)]

    events = [*submitted(0, "a", 1), delete(20, "PodGroup", "g"), *submitted(30, "b", 5), delete(31, "Pod", "a")]
    assert columns(under_kueue(tmp_path, events).jobs, "placed finished recorded_wait") == [(0, 10, 1), (30, 40, 5)]


def test_the_pods_that_a_job_replaces_later_do_not_count_as_its_first(tmp_path):
    events = [*ran(0, owned("a-0"), 10), *ran(0, owned("a-1"), 100), *ran(10, owned("a-2"), 10)]
    replay = under_kueue(tmp_path, events)
    assert columns(replay.pods, "pod bound") == [("a-0", 0), ("a-1", 0), ("a-2", 10)]
    assert columns(replay.jobs, "pods minimum") == [(2, 2)]  # the third pod takes the place of the first


@pytest.mark.parametrize(("options", "arrival"), [({}, 25), ({"evicted": "lost"}, 5)])
def test_a_jobs_next_pod_arrives_when_the_one_before_it_ends_or_is_lost(tmp_path, options, arrival):
    events = [*ran(0, owned("a-0"), 10), *ran(5, URGENT, 10), *ran(10, owned("a-1"), 10)]
    replay = recorded(tmp_path, events, **options)
    assert (replay.pods[-1]["created"], replay.summary["last_arrival_seconds"]) == (arrival, arrival)


def test_a_job_that_never_starts_has_the_reason_of_its_slowest_pod(tmp_path):
    events = [*ran(0, owned("a-0"), 10), *ran(2, owned("a-1", **LARGE), 20)]
    replay = recorded(tmp_path, events, policy="fifo")
    assert columns(replay.jobs, "why") == [("0/1 nodes are available: 1 Insufficient nvidia.com/gpu.",)]


@pytest.mark.parametrize(("seconds", "is_excused"), [(40, True), (10, False)])
def test_the_match_leaves_out_estimated_jobs_and_says_why_a_replay_may_be_above_it(tmp_path, seconds, is_excused):
    first, second, running = (owned(name, "", labels={}, gpus=gpus) for name, gpus in (("a", 64), ("b", 64), ("c", 0)))
    events = [*ran(0, first, seconds), *ran(0, second, wait=1), add(0, running)]
    events.append(update(50, marked(running, annotations={"gangsched.dev/recorded-wait": str(50 * 10**9)})))
    found = recorded(tmp_path, events).summary["recorded"]
    assert found["by_queue"] == {"default": {"jobs": 2, "replayed": seconds / 2, "recorded": 0.5}}
    assert found["match"].startswith("For the jobs that had ended, the replay's mean wait is")
    assert found["match"].endswith("so even an accurate replay may show longer ones.") == is_excused


@pytest.mark.parametrize(("kind", "lost"), [("Job", 8 * 50), ("ReplicaSet", 0)])
def test_an_evicted_service_loses_no_work_although_its_recorded_end_gives_it_a_duration(tmp_path, kind, lost):
    urgent = owned("urgent", owner="b", uid="2", labels={}, gpus=64, priority=9)
    replay = recorded(tmp_path, [*ran(0, owned("a-0", kind, labels={}, gpus=8), 100), *ran(50, urgent, 10)])
    assert len(replay.evictions) == 1
    assert replay.summary["gpu_seconds"]["lost"] == replay.summary["preemption"]["lost_gpu_seconds"] == lost
