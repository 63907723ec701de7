"""Work that is applied on its nodes keeps its progress, by every route."""

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_pod
from tests.scheduler.replay.traces import group, node, pod

HOUR = 3600


def at_hour(hour):
    return f"2026-03-01T{hour:02}:00:00Z"


def dumped(manifest, hour):
    name = manifest["metadata"]["name"]
    manifest["metadata"] |= {"uid": f"u-{name}", "resourceVersion": "1", "creationTimestamp": at_hour(hour)}
    return manifest


def running(name, hour, **options):
    return dumped(pod(name, "2", nodeName="n1", **options), hour) | {
        "status": {"phase": "Running", "startTime": at_hour(hour)}
    }


def cluster(shape):
    """At 9:00, work of ten hours has run since 1:00 on all its nodes, and another pod waits."""
    gang = dumped(group("old", 2, **{"gangsched.dev/duration": "10h"}), 0)
    members = [running("old-0", 0, in_group="old"), running("old-1", 1, in_group="old")]
    work = {"gang": [gang, *members], "group last": [*members, gang], "pod": [running("old", 1, duration="10h")]}
    return [node("n1"), *work[shape], dumped(pod("new", "4", duration="1m"), 9)]


def start_of_new(engine):
    while "default/new" not in engine.bindings:
        engine.run_until(engine.next_due())
    return engine.now / SECOND


@pytest.mark.quick(only=["gang"])
@pytest.mark.parametrize("shape", ["gang", "group last", "pod"])
def test_why_an_engine_and_a_trace_agree(shape):
    asked, timed = Engine(policy="fifo"), Engine(policy="fifo", finish_by_duration=True)
    timed.advance(500)
    for engine in (asked, timed):
        engine.apply(cluster(shape))
    trace = [{"gangsched_trace": 1, "start": at_hour(9)}, {"t": 0, "add": cluster(shape)}]
    replay = replay_trace(trace, policy="fifo")
    assert asked.why("new").forecast.starts_in_seconds == pytest.approx(2 * HOUR)
    assert [start_of_new(timed.fork()) - 500, start_of_new(timed) - 500] == pytest.approx([2 * HOUR] * 2)
    assert replay.whole_jobs[-1]["queued"] == 2 * HOUR


@pytest.mark.parametrize(("start", "wait"), [({"start": at_hour(12)}, 0), ({}, 10 * HOUR)])
def test_overdue_work_ends_at_once_unless_the_trace_has_no_date(start, wait):
    old = running("old", 1, duration="10h")
    old["status"]["startTime"] = "2025-03-01T00:00:00Z"
    trace = [{"gangsched_trace": 1, **start}, {"t": 0, "add": [node("n1"), old, pod("new", "4")]}]
    notes = []
    assert replay_trace(trace, policy="fifo", on_note=notes.append).whole_jobs[-1]["queued"] == wait
    assert any("has no start" in note for note in notes) == (not start)


@pytest.mark.parametrize(("evicted", "left"), [("resume", 2 * HOUR), ("restart", 10 * HOUR)])
def test_an_eviction_treats_the_earlier_progress_like_any_other(evicted, left):
    urgent = make_pod("urgent").priority(9).requests(cpu=4).annotation("gangsched.dev/duration", "60s").obj()
    trace = [
        {"gangsched_trace": 1, "start": at_hour(9)},
        {"t": 0, "add": cluster("pod")[:-1]},
        {"t": 100, "add": urgent},
    ]
    old = replay_trace(trace, evicted=evicted).whole_jobs[0]
    assert left - 100 <= old["finished"] - 160 <= left + 20
