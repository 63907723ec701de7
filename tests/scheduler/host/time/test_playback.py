"""Eviction loops: what counts as one, what ends it, and how a simulation jumps over it."""

import pytest

from gangsched import replay_trace
from gangsched.controllers import Controller
from gangsched.host.loops import EVICTIONS_IN_A_LOOP, EvictionLoop, Loops
from gangsched.host.time.playback import Playback
from gangsched_framework.durations import SECOND
from tests.scheduler.host.running import HIGH, app, evict, lasting, ran, then
from tests.scheduler.replay.traces import add, write
from tests.scheduler.why.manifests import job, loaded, node, pod, queue, template, vcjob

LOOPING = {"actions": "allocate, reclaim", "tiers": [{"plugins": [{"name": "priority"}, {"name": "conformance"}]}]}
WEB = EvictionLoop((("node/any", "statefulset/default/web", "default/web-0"),))


def test_the_queues_timers_fire_while_time_jumps_over_a_loop(tmp_path, monkeypatch):
    """A parked pod is retried after five minutes, so it is due when the jump ends."""
    monkeypatch.setattr("gangsched.host.time.playback.LOOP_EVICTIONS_PLAYED", 1)
    first = node("a"), queue("red"), queue("blue"), vcjob("old", 1, queue="blue"), pod("p", nodeSelector={"no": "node"})
    events = [*(add(0, each) for each in first), add(5, vcjob("new", 1, queue="red")), add(1001, HIGH)]
    reports = []
    trace = write(tmp_path / "t.jsonl", events)
    replay_trace(trace, config=LOOPING, quiet=True, on_start=lambda engine: engine.on_report.append(reports.append))
    assert [each.time // SECOND for each in reports if each.entity == "pod/default/p"] == [0, 1001]


def evict_web(engine, times):
    for _ in range(times):
        evict(engine, "web-0")
        engine.run_ready()


@pytest.mark.parametrize(
    ("between", "is_progress"),
    [
        (lambda engine: engine.fork(), False),
        (lambda engine: engine.advance(5), False),
        (lambda engine: engine.advance(100), True),
        (lambda engine: engine.apply(HIGH), True),
        (lambda engine: engine.apply(pod("waiting", 99)), True),
        (lambda engine: engine.delete("pod/timed"), True),
    ],
    ids=["a fork", "time", "an end", "an object", "a pod", "a deletion"],
)
def test_ten_evictions_of_one_pod_are_a_loop_unless_something_makes_progress(between, is_progress):
    engine = loaded(node("a"), app("StatefulSet", "web"), pod("timed", 0, meta=lasting(100)), finish_by_duration=True)
    engine.run_ready()
    evict_web(engine, EVICTIONS_IN_A_LOOP - 1)
    assert engine.eviction_loop is None
    engine = between(engine) or engine
    evict_web(engine, 1)
    assert engine.eviction_loop == engine.fork().eviction_loop == (None if is_progress else WEB)


def test_the_binding_of_a_pod_that_replaces_no_victim_ends_a_loop():
    engine = ran(node("a"), app("StatefulSet", "web", template(1)))
    engine.apply(pod("new", 1))
    for _ in range(EVICTIONS_IN_A_LOOP):
        evict(engine, "web-0")
        engine.core.update(engine.cluster.pods["default/web-0"].bound_to("a"))
    assert engine.eviction_loop == WEB
    assert then(engine).eviction_loop is None
    assert engine.fork().surprises == [
        "eviction loop: node/any evicts statefulset/default/web again and again, "
        "because the victims come back and take the freed capacity again"
    ]


def test_a_loop_names_the_pods_that_are_evicted_repeatedly_and_their_latest_preemptor():
    loops = Loops()
    loops.evicted("p", "P", "early")
    for _ in range(EVICTIONS_IN_A_LOOP - 1):
        loops.evicted("p", "P", "X")
    loops.evicted("q", "Q", "Y")
    assert loops.current.document() == [{"by": "X", "job": "P", "pod": "p"}]
    loops.evicted("q", "Q", "Y")
    assert loops.current.jobs == ("X", "P", "Y", "Q")
    loops.evicted("q", "Q", "Z")
    assert loops.current.jobs == ("X", "P", "Z", "Q")
    loops.progressed()
    assert (loops.current, len(loops.seen)) == (None, 3)


@pytest.mark.parametrize(
    ("second", "said"),
    [
        (
            "localqueue/q",
            "Kueue evicts P, Q again and again, because pods are not ready within waitForPodsReady.timeout",
        ),
        (
            "X",
            "localqueue/q evicts P, X evicts Q again and again, "
            "because the victims come back and take the freed capacity again",
        ),
    ],
)
def test_a_loop_is_blamed_on_kueues_timeout_only_if_that_is_behind_every_eviction(second, said):
    assert str(EvictionLoop((("localqueue/q", "P", "p"), (second, "Q", "q")))) == said


# --- the instants of a simulation -------------------------------------------------------------------------------------


class Waiting(Controller):
    """At second 60, it adds the node b."""

    def reconcile(self, client):
        if client.now < 60 * SECOND:
            client.requeue_after(60 - client.now // SECOND)
        elif "b" not in client.cluster.nodes:
            client.apply(node("b"))


def instants(engine, playback):
    """Play to the end. Returns the second of each instant."""
    seconds = []
    engine.run_ready()
    while (time := playback.next_instant()) is not None:
        playback.pass_time(time)
        engine.run_until(time, jump=True)
        seconds.append(time // SECOND)
    return seconds


def test_the_next_instant_is_the_earliest_arrival_end_or_timer():
    engine = loaded(node("a"), pod("p", meta=lasting(100)), plugins=[Waiting], finish_by_duration=True)
    playback = Playback(engine)
    engine.run_ready()
    assert [playback.next_instant(second * SECOND) // SECOND for second in (10, 70)] == [10, 60]
    assert (playback.awaits_timer(), playback.timer_may_start_a_job()) == (True, True)
    assert (instants(engine, playback), playback.last_change) == ([60, 100], 100 * SECOND)
    assert (playback.awaits_timer(), playback.timer_may_start_a_job(), playback.skipped_loops) == (False, False, False)


@pytest.mark.parametrize("idle", [False, True])
def test_a_simulation_ends_when_each_waiting_job_was_tried_after_the_last_change(idle):
    engine = loaded(node("a"), pod("p", meta=lasting(30)), job("wide", 3), finish_by_duration=True, idle=idle)
    playback = Playback(engine)
    assert 30 <= instants(engine, playback)[-1] <= 41
    assert playback.last_change == 30 * SECOND
    playback.try_again()
    assert (len(instants(engine, playback)), playback.last_change) == (1, 30 * SECOND)


@pytest.mark.parametrize(
    ("change", "second"),
    [
        (lambda engine: engine.advance(55), 60),
        (lambda engine: engine.apply(HIGH), 0),
        (lambda engine: evict(engine, "bare"), 5),
        (lambda engine: evict(engine, "web-0"), 5),
        (lambda engine: engine.api_server.stop([engine.cluster.pods["default/wide"]]), 0),
        (lambda engine: (engine.apply(pod("new", 0)), engine.run_ready()), 5),
    ],
    ids=["a controller's request", "the caller's request", "a lost pod", "a victim", "a requeue", "a binding"],
)
@pytest.mark.parametrize("is_closed", [False, True])
def test_which_changes_make_a_simulation_longer(change, second, is_closed):
    pods = pod("bare", 1), pod("wide", 99), app("StatefulSet", "web", template(1))
    engine = loaded(node("a"), *pods, plugins=[Waiting])
    playback = Playback(engine)
    engine.run_ready()
    if is_closed:
        playback.close()
    engine.advance(5)
    change(engine)
    assert (playback.last_change, len(engine.on_skipped)) == ((0, 0) if is_closed else (second * SECOND, 1))


def test_time_jumps_right_after_the_first_eviction_beyond_those_that_are_played(monkeypatch):
    monkeypatch.setattr("gangsched.host.time.playback.LOOP_EVICTIONS_PLAYED", 2)
    timed = pod("timed", 0, meta=lasting(100))
    engine = loaded(node("a"), app("StatefulSet", "web"), timed, plugins=[Waiting], finish_by_duration=True)
    playback = Playback(engine)
    engine.run_ready()
    evict_web(engine, EVICTIONS_IN_A_LOOP + 2)
    assert (playback.next_instant(), playback.skipped_loops) == (60 * SECOND, False)
    assert not playback.timer_may_start_a_job()
    evict_web(engine, 1)
    assert [playback.next_instant(second * SECOND) // SECOND for second in (80, 200)] == [80, 100]
    assert playback.skipped_loops
    playback.pass_time(SECOND)
    assert (engine.now, playback.next_instant()) == (SECOND, 60 * SECOND)
