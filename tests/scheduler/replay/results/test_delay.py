"""The delay of jobs that the property of completion less duration does not cover, and how a replay shows it."""

import pytest

from gangsched import replay_trace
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
    "the clock of a whole job still misses that pod": ([*gang(1, 4, whole="90s"), FAILS, NEW], {}, (0, 10 + 5, 0)),
    "a service that has lost a victim is scaled up": (
        [*gang(1, 4), add(40, URGENT), NEW, LAST],
        {"evicted": "lost"},
        (0, 10 + 24, 0),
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
    at = rows.index("delay 50s 0s 1m 40s 1m 40s 1m 40s")
    assert rows[at + 1 : at + 4] == [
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
