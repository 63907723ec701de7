"""A program sees each warning once, in the logger ``gangsched``."""

import logging

import pytest

from gangsched import Engine, engine_at, replay_trace, to_manifest
from gangsched.host import warning_log
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pods, make_queue
from tests.scheduler.host.test_unheeded import ROWS, TEMPLATE, engine_with, manifest, pod

GUARANTEED = make_queue("a").guarantee(gpu=2).obj()
"""The policy ``drf`` does not read a guarantee, and warns of that."""


@pytest.fixture(autouse=True)
def new_process():
    warning_log._logged_as.cache_clear()


def with_warning():
    return engine_with(GUARANTEED, pod().obj(), policy="drf")


@pytest.mark.parametrize("call", [Engine.run, Engine.run_ready, Engine.step, lambda engine: engine.run_until("1h")])
def test_a_process_logs_a_warning_once(call, caplog):
    engine = with_warning()
    assert not caplog.messages
    for each in (engine, engine, engine.fork(), with_warning()):
        call(each)
        assert caplog.record_tuples == [("gangsched", logging.WARNING, *engine.warnings)]


def test_a_new_field_is_logged_but_not_one_more_queue_with_an_old_one(caplog):
    engine = engine_with(make_queue("a").deserved(gpu=2).obj(), pod().obj(), policy="drf")
    engine.run()
    engine.apply(make_queue("b").deserved(gpu=2).obj(), pod("q", "b").obj())
    engine.run()
    engine.apply(make_queue("b").deserved(gpu=2).guarantee(gpu=2).obj())
    engine.run()
    assert [text.split()[1] for text in caplog.messages] == ["spec.deserved", "spec.guarantee"]


def test_a_later_surprise_is_logged(caplog):
    pods = [make_pods(30, queue).requests(gpu=1).in_queue(queue).obj() for queue in "ab"]
    engine = engine_with(Queue("a"), Queue("b"), *pods, policy="proportion")
    engine.run()
    engine.apply(make_node("m").capacity(gpu=8, pods=110).obj())
    engine.drain("m")
    engine.run()
    assert ["node m is cordoned" in text for text in caplog.messages] == [True]


def test_answers_and_replays_log_nothing(caplog):
    with_warning().why("p")
    with_warning().whatif(add_nodes=1)
    options = {"policy": "drf", "queues": [to_manifest(GUARANTEED)], "quiet": True, "full_engine": True}
    assert replay_trace(ROWS, "1x8gpu", **options).summary["warnings"]
    engine_at(ROWS, "10s", "1x8gpu", **options).fork().run()
    assert not caplog.messages


def test_an_engine_with_more_warnings_than_the_process_remembers_repeats_none(caplog):
    engine = with_warning()
    engine.run()
    warning_log._logged_as.cache_clear()
    engine.api_server.warn("two\nlines, 100%s")
    engine.run()
    assert len(caplog.messages) == 2
    assert "\n" not in caplog.messages[1]


def test_jobs_that_state_nothing_new_cause_few_searches(monkeypatch):
    engine, searches = with_warning(), []
    monkeypatch.setattr(engine, "_warnings_of_input", lambda: searches.append("input") or [])
    monkeypatch.setattr(engine, "_searched_surprises", lambda **_: searches.append("surprises") or [])
    engine.apply(make_pods(400).node("n").obj())
    for n in range(30):
        engine.apply(pod(f"job{n}").obj())
        engine.run_ready()
    assert searches == ["input", "surprises", "surprises"]


@pytest.mark.parametrize(("call", "queues"), [(Engine.run, 400), (Engine.run_ready, 100), (Engine.step, 100)])
def test_the_last_of_many_calls_logs_the_warnings_about_its_input(call, queues, caplog):
    engine = engine_with([Queue(f"q{n}") for n in range(queues)], make_pods(100).node("n").obj(), policy="drf")
    for n in range(20):
        engine.apply(pod(f"job{n}", f"q{n}").obj())
        call(engine)
    for objects in ([GUARANTEED, pod().obj()], [make_pods(1, "other").scheduler("volcano").obj()]):
        before = len(caplog.messages)
        engine.apply(*objects)
        call(engine)
        assert len(caplog.messages) == len(engine.warnings) == before + 1


def test_only_the_first_failed_job_is_logged(caplog):
    engine = engine_with()
    for name in "abc":
        engine.apply(manifest("batch/v1", "Job", name, spec={"backoffLimit": 0, "template": TEMPLATE}))
        engine.run()
        engine.evict(*engine.bindings)
        engine.run()
    assert (len(engine.warnings), caplog.messages) == (3, engine.warnings[:1])


def test_a_subclass_may_have_a_log_of_its_own():
    engine = with_warning()
    engine._warning_log = ["mine"]
    engine.run()
    assert engine.fork()._warning_log == ["mine"]
