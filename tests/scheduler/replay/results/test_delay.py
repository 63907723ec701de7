"""The delay of jobs that the property of completion less duration does not cover, and how a replay shows it."""

import pytest

from gangsched import compare, replay_trace
from gangsched.replay.results.text import replay_text
from gangsched_framework.durations import DURATION
from tests.scheduler.replay.traces import HEADER, add, composite, delete, group, node, pod, update

URGENT = pod("urgent", "1", duration="20s", priority=9)
PARTS = ("queued", "delay_below_full_size", "delay_redone")


def gang(minimum, size, *, whole="", each="", cpu="1"):
    annotations = {DURATION: whole} if whole else {}
    return [add(0, group("g", minimum, **annotations)), *(add(0, pod(f"p{at}", cpu, "g", each)) for at in range(size))]


def played(*events, **options):
    """On one node of 4 CPUs."""
    return replay_trace([HEADER, add(0, node("n")), *events], **{"retry": "on-release", "quiet": True} | options)


def parts_of(replay):
    job = replay.whole_jobs[0]
    assert job["delay"] == sum(job[name] for name in PARTS)
    return tuple(job[name] for name in PARTS)


LAST = add(200, pod("last", "0", duration="0s"))
SHRINKS = [delete(50, "Pod", f"p{at}") for at in (6, 7)]
FAILS = update(40, pod("p0", "1", "g") | {"status": {"phase": "Failed"}})
NEW = add(80, pod("new", "1", "g"))
LIVES = {
    "a failed pod is not replaced": ([*gang(1, 4), FAILS, LAST], {}, (0, 40, 0)),
    "a pod of another name replaces a failed one": ([*gang(1, 4), FAILS, NEW, LAST], {}, (0, 10, 0)),
    "it does so in a whole job too": ([*gang(1, 4, whole="90s"), FAILS, NEW], {}, (0, 10, 0)),
    "a service that has lost a victim is scaled up": (
        [*gang(1, 4), add(40, URGENT), NEW, LAST],
        {"evicted": "lost"},
        (0, 10, 0),
    ),
    "a service lacks half of its pods": ([*gang(1, 8), LAST], {}, (0, 100, 0)),
    "a service is scaled down": ([*gang(1, 8), *SHRINKS, delete(80, "Pod", "p5"), LAST], {}, (0, 25 + 10 + 24, 0)),
    "a service has no work to redo": ([*gang(1, 4), add(40, URGENT), LAST], {}, (0, 5, 0)),
    "a service loses a pod": ([*gang(1, 4), add(40, URGENT), LAST], {"evicted": "lost"}, (0, 40, 0)),
    "a lost pod is deleted": (
        [*gang(1, 4), add(40, URGENT), *(delete(80, "Pod", f"p{at}") for at in (1, 2, 3)), LAST],
        {"evicted": "lost"},
        (0, 10, 0),
    ),
    "it never starts": ([*gang(5, 5, whole="10s"), LAST], {}, (200, 0, 0)),
    "it is deleted while it runs": (
        [*gang(1, 8, whole="1h"), *(delete(60, "Pod", f"p{at}") for at in range(8))],
        {},
        (0, 30, 0),
    ),
    "it fails": ([*gang(4, 4, whole="1h"), add(40, URGENT), LAST], {"evicted": "lost"}, (0, 0, 40)),
    "the replay is cut": (gang(1, 8, whole="1h"), {"until": 100}, (0, 50, 0)),
    "one of four pods redoes its own work": ([*gang(1, 4, each="100s"), add(40, URGENT)], {}, (0, 5, 10)),
    "that pod pays for a restart": ([*gang(1, 4, each="100s"), add(40, URGENT)], {"restart_cost": 8}, (0, 5, 2)),
    "pods that are done still count": (gang(1, 4, each="100s", cpu="4"), {}, (0, 75 + 50 + 25, 0)),
    "a checkpoint saves a part": ([*gang(4, 4, whole="100s"), add(40, URGENT)], {"checkpoint": 30}, (20, 0, 10)),
    "it redoes work at half its size": (
        [*gang(4, 8, whole="100s"), add(40, URGENT)],
        {},
        (20, 20 + 100, 20),
    ),
    "a lone pod restarts": ([add(0, pod("p", "4", duration="100s")), add(40, URGENT)], {}, (20, 0, 40)),
}


@pytest.mark.parametrize(("events", "options", "parts"), LIVES.values(), ids=LIVES)
def test_the_parts_of_the_delay(events, options, parts):
    assert parts_of(played(*events, **options)) == parts


def test_a_job_that_runs_as_a_whole_stops_missing_a_lost_pod_that_is_deleted():
    events = [*gang(1, 4, whole="100s"), add(40, URGENT)]
    victim = played(*events, evicted="lost").evictions[0]["pod"].partition("/")[2]
    job = played(*events, delete(80, "Pod", victim), evicted="lost").whole_jobs[0]
    assert (job["completion"], job["delay"]) == (110, 10)


@pytest.mark.parametrize("slow", [{"speed": {"T4": 0.5}}, {"slowdown": "rack=2"}])
def test_slow_nodes_are_no_delay_but_redone_work_counts_as_long_as_it_took(slow):
    rows, nodes = [{"submit": 0, "duration": 100, "gpus": 16}], "2x8gpu,model=T4,rack=1"
    (calm,) = replay_trace(rows, nodes, policy="fifo", quiet=True, **slow).whole_jobs
    outage = [{"node": "node-1", "down": 60, "up": 70}]
    (stopped,) = replay_trace(rows, nodes, policy="fifo", failures=outage, quiet=True, **slow).whole_jobs
    assert (calm["completion"], calm["delay"]) == (200, 0)
    assert (stopped["completion"], stopped["queued"], stopped["delay"]) == (270, 10, 70)


def test_both_paths_give_the_summary_and_each_queue_a_delay():
    rows = [{"submit": 0, "duration": 60, "gpus": 8, "queue": queue} for queue in "aab"]
    fast, full = (replay_trace(rows, "1x8gpu", policy="drf", full_engine=each, quiet=True) for each in (False, True))
    assert (fast.summary["path"], fast.whole_jobs) == ("job-level", full.whole_jobs)
    for summary in (fast.summary, full.summary):
        assert (summary["delay_seconds"], summary["delay_seconds"]["max"]) == (summary["queued_seconds"], 120)
        assert [queue["delay_seconds"]["count"] for queue in summary["queues"].values()] == [2, 1]
        assert summary["queues"] == fast.summary["queues"]
    assert "delay" not in str(full).lower()


def test_a_column_of_the_trace_keeps_the_name_delay():
    rows = [{"submit": 0, "duration": 60, "gpus": 8, "delay": "x"}] * 2
    job = replay_trace(rows, "1x8gpu", policy="fifo", quiet=True).whole_jobs[1]
    assert (job["delay"], job["job_delay"]) == ("x", 60)


def test_a_service_below_full_size_does_not_read_as_undisturbed():
    replay = played(*gang(1, 8), LAST, causes=True, queues=[])
    rows = [" ".join(line.split()) for line in str(replay).splitlines()]
    assert "delay (below full size) 50s 0s 1m 40s 1m 40s 1m 40s" in rows
    wide = [" ".join(line.split()) for line in replay_text(replay.figures, wide=True).splitlines()]
    at = wide.index("delay 50s 0s 1m 40s 1m 40s 1m 40s")
    assert wide[at + 1 : at + 4] == [
        "queued 0s 0s 0s 0s 0s",
        "below full size 50s 0s 1m 40s 1m 40s 1m 40s",
        "redone 0s 0s 0s 0s 0s",
    ]
    assert "No job was queued" not in str(replay)
    assert "QUEUE PLACED DELAY MEAN P90 HELD DESERVED EXCESS" in rows
    assert replay.summary["queues"]["default"]["delay_seconds"]["max"] == 100


def test_an_optional_pod_that_ran_is_not_listed_as_never_placed():
    children = [obj for name in "ab" for obj in (group(name, 1, "t"), pod(f"{name}-0", "2", name))]
    replay = played(*(add(0, obj) for obj in (composite("t", 1), *children)), add(10, pod("big", "2", priority=9)))
    assert ("RAN, NOT PLACED AGAIN" in str(replay), "NEVER PLACED" in str(replay)) == (True, False)
    assert len(replay.summary["never_placed_pods"]) == 1


def folds(*later):
    """A tree needs one of two children, which run in turn. Between them, ``other`` takes the node for 50 s."""
    children = [obj for name in "ab" for obj in (group(name, 1, "t"), pod(f"{name}-0", "4", name, "100s"))]
    other = pod("other", "4", duration="50s", priority=9, preemptionPolicy="Never")
    return [*(add(0, obj) for obj in (composite("t", 1), *children)), add(10, other), *later]


@pytest.mark.parametrize(
    ("later", "completion", "below_full_size", "delay"),
    [
        ([], 250, 150, 75),
        (
            [add(120, pod("b-1", "4", "b", "100s")), delete(140, "Pod", "b-1")],
            250,
            150,
            60 + 20 + 10,
        ),
        ([delete(120, "Pod", "b-0")], 100, 100, 50),
    ],
    ids=["it starts", "more pods wait meanwhile", "it never starts"],
)
def test_a_child_that_waits_after_its_sibling_has_succeeded(later, completion, below_full_size, delay):
    job = played(*folds(*later)).whole_jobs[0]
    assert (job["completion"], job["below_full_size"]) == (completion, below_full_size)
    assert job["delay"] == pytest.approx(delay, abs=0.001)


def test_a_child_that_still_waits_at_the_end_adds_no_delay_after_its_tree_has_succeeded():
    job = played(*folds(), until=130).whole_jobs[0]
    assert (job["outcome"], job["ended"], job["delay"]) == ("succeeded", 100, 50)


def test_the_redone_time_of_a_tree_is_the_sum_of_its_leaves():
    children = [obj for name in "ab" for obj in (group(name, 1, "t"), pod(f"{name}-0", "2", name, "100s"))]
    urgent = add(40, pod("urgent", "4", duration="20s", priority=9))
    replay = played(*(add(0, obj) for obj in (composite("t", 2), *children)), urgent)
    assert parts_of(replay) == (20, 0, 20 + 20)  # each of the two pods redoes 40 s, and is half of the job


UNUSED = {"a group": [group("g", 2)], "a tree": [composite("t", 1), group("g", 2, "t")]}


@pytest.mark.quick(only=["a group-fifo", "a tree-volcano"])
@pytest.mark.parametrize("policy", ["fifo", "volcano"])
@pytest.mark.parametrize("objects", UNUSED.values(), ids=UNUSED)
def test_a_native_group_that_never_gets_a_pod_is_no_job(objects, policy, tmp_path):
    first = add(0, pod("first", "4", duration="300s"))
    events = [first, add(200, pod("second", "4", duration="1s"))]
    options = {"policy": policy, "causes": True, "queues": []}
    plain, replay = (
        played(*events, **options),
        played(*(add(0, each) for each in objects), *events, **options, out=tmp_path / "run"),
    )
    assert replay.whole_jobs == plain.whole_jobs
    assert all(replay.summary[key] == plain.summary[key] for key in ("delay_seconds", "queued_seconds", "causes"))
    assert (replay.jobs[0]["queued"], replay.summary["never_placed"][0]["gang"]) == (0, "default/g")
    assert compare(runs=[tmp_path / "run"], require="delay_mean<=1m").goals_met


def test_a_job_that_awaits_admission_is_delayed_even_without_pods():
    spec = {"minMember": 2, "minResources": {"cpu": 100}}
    waiting = {
        "apiVersion": "scheduling.volcano.sh/v1beta1",
        "kind": "PodGroup",
        "metadata": {"name": "g"},
        "spec": spec,
    }
    assert parts_of(played(add(0, waiting), LAST, policy="volcano")) == (200, 0, 0)


def test_a_tree_with_one_empty_child_still_counts():
    objects = composite("t", 2), group("a", 1, "t"), pod("a-0", "1", "a"), group("b", 1, "t")
    assert parts_of(played(*(add(0, each) for each in objects), LAST)) == (200, 0, 0)
