"""A callback that simulates latency may advance the clock past a timer, which then fires after the cycle."""

import pytest

from gangsched import Engine
from gangsched_framework.durations import SECOND
from tests.scheduler.replay.traces import node, pod


def fail_instead_of_hanging(engine, monkeypatch):
    end_due_work, calls = engine.api_server.end_due_work, iter(range(100))

    def counted():
        assert next(calls, None) is not None, "the clock waits for a timer that nobody takes"
        end_due_work()

    monkeypatch.setattr(engine.api_server, "end_due_work", counted)


@pytest.mark.parametrize("callback", ["bind_call", "evict"])
@pytest.mark.parametrize("end", [{"activeDeadlineSeconds": 5}, {"duration": "5s"}], ids=["deadline", "duration"])
def test_a_callback_advances_past_the_end_of_another_pod(callback, end, monkeypatch):
    engine = Engine(policy="kube", finish_by_duration=True)
    engine.apply(node("n"), pod("ending", "0", priority=9, **end), pod("low", "4"))
    engine.run_ready()
    fail_instead_of_hanging(engine, monkeypatch)

    def slow(decision):
        engine.advance(10)
        if callback == "evict":
            engine.host.delete_victim(decision)

    setattr(engine.host, callback, slow)
    engine.apply(pod("urgent", "4", priority=9))
    engine.run_until("1m")
    assert (engine.bindings, engine.now) == ({"default/urgent": "n"}, 60 * SECOND)
