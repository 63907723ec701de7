"""A program sees each warning once, in the logger ``gangsched``."""

import logging

import pytest

from gangsched import Engine, engine_at, replay_trace
from gangsched.host import warning_log
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pods, make_queue
from tests.scheduler.host.test_unheeded import AS_MANIFEST, LIMITED, ROWS, engine_with, pod


@pytest.fixture(autouse=True)
def new_process():
    warning_log._logged_as.cache_clear()


def limited():
    return engine_with(LIMITED, pod().obj(), policy="drf")


@pytest.mark.parametrize("call", [Engine.run, Engine.run_ready, Engine.step, lambda engine: engine.run_until("1h")])
def test_a_process_logs_a_warning_once(call, caplog):
    engine = limited()
    assert not caplog.messages
    for each in (engine, engine, engine.fork(), limited()):
        call(each)
        assert caplog.record_tuples == [("gangsched", logging.WARNING, *engine.warnings)]


def test_a_new_field_is_logged_but_not_one_more_queue_with_an_old_one(caplog):
    engine = limited()
    engine.run()
    engine.apply(make_queue("b").capability(gpu=2).obj(), pod("q", "b").obj())
    engine.run()
    engine.apply(make_queue("b").deserved(gpu=2).obj())
    engine.run()
    assert [text.split()[1] for text in caplog.messages] == ["spec.capability", "spec.deserved"]


def test_a_later_surprise_is_logged(caplog):
    pods = [make_pods(30, queue).requests(gpu=1).in_queue(queue).obj() for queue in "ab"]
    engine = engine_with(Queue("a"), Queue("b"), *pods, policy="proportion")
    engine.run()
    engine.apply(make_node("m").capacity(gpu=8, pods=110).obj())
    engine.drain("m")
    engine.run()
    assert ["node m is cordoned" in text for text in caplog.messages] == [True]


def test_answers_and_replays_log_nothing(caplog):
    limited().why("p")
    limited().whatif(add_nodes=1)
    options = {"policy": "drf", "queues": [AS_MANIFEST], "quiet": True, "full_engine": True}
    assert replay_trace(ROWS, "1x8gpu", **options).summary["warnings"]
    engine_at(ROWS, "10s", "1x8gpu", **options).fork().run()
    assert not caplog.messages


def test_an_engine_with_more_warnings_than_the_process_remembers_repeats_none(caplog):
    engine = limited()
    engine.run()
    warning_log._logged_as.cache_clear()
    engine.api_server.warn("two\nlines, 100%s")
    engine.run()
    assert len(caplog.messages) == 2
    assert "\n" not in caplog.messages[1]


def test_jobs_that_state_nothing_new_cause_few_searches(monkeypatch):
    engine, searches = limited(), []
    monkeypatch.setattr(engine, "_warnings_of_input", lambda: searches.append("input") or [])
    monkeypatch.setattr(engine, "_list_surprises", lambda **_: searches.append("surprises") or [])
    engine.apply(make_pods(400).node("n").obj())
    for n in range(30):
        engine.apply(pod(f"job{n}").obj())
        engine.run_ready()
    assert searches == ["input", "surprises", "surprises"]
