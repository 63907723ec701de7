"""Rate limits, retries and the log."""

import json
import threading
import time
from contextlib import suppress
from types import SimpleNamespace

import pytest

from gangsched.cli.logs import ServiceLog
from gangsched.live.client.api import ApiError
from gangsched.live.client.inbox import Inbox
from gangsched.live.client.informer import Informer
from gangsched.live.client.pacing import RateLimit
from gangsched.live.client.resources import WATCHED
from gangsched.live.scheduling import writer as writers
from gangsched.live.scheduling.health import Health
from gangsched.notes import as_warning
from tests.scheduler.live.control_plane import eventually
from tests.scheduler.live.objects import nodes, pod
from tests.scheduler.live.scripted import ScriptedClient, SteppedHost, response, stored


def test_the_rate_limit_serves_a_burst_and_lets_no_event_delay_a_binding(monkeypatch):
    monkeypatch.setattr(time, "monotonic", lambda: 0)
    pauses, limit = [], RateLimit(10, 2)
    for urgent in (True, False, False, False, True, True):
        limit.wait(urgent, SimpleNamespace(wait=lambda seconds: pauses.append(seconds) or True))
    assert pauses == pytest.approx([0.1, 0.1, 0.1, 0.2])


def test_an_event_is_retried_a_few_times_and_each_failure_is_logged(monkeypatch):
    monkeypatch.setattr(writers, "backoff", lambda _: 0)
    live = SteppedHost(*nodes(1), pod("a"))
    live.client.tell, live.fault = live.warnings.append, lambda request: "events" in request.path and 503
    assert live.settle() == {"a": "n1"}
    assert len(live.client.sent("/events")) == len(live.warnings) == 4


def test_a_view_is_stale_until_the_missed_changes_have_been_handled():
    missed = response(200, json.dumps({"type": "ADDED", "object": stored(nodes(1)[0])}) + "\n")
    listed, over = {"metadata": {"resourceVersion": "0"}, "items": []}, threading.Event()
    client = ScriptedClient(listed, TimeoutError(), missed, fallback=lambda _: over.wait() and 500)
    warnings, seen, inbox = [], [], Inbox()
    informer = Informer(client, WATCHED[:1], warnings.append)
    list(informer.listed())
    informer.start(inbox, seen.append)
    eventually(lambda: len(client.requests) == 4)
    assert (informer.stale(), len(warnings)) == ([WATCHED[0]], 1)
    inbox.run(0)
    assert (informer.stale(), len(seen)) == ([], 1)
    informer.close()
    over.set()


def test_a_list_is_stale_until_its_first_watch_has_caught_up():
    added = response(200, json.dumps({"type": "ADDED", "object": stored(nodes(1)[0])}) + "\n")
    listed, over = {"metadata": {"resourceVersion": "0"}, "items": []}, threading.Event()
    client, seen, inbox = ScriptedClient(listed, added, fallback=lambda _: over.wait() and 500), [], Inbox()
    informer = Informer(client, WATCHED[:1], pytest.fail)
    list(informer.listed())
    informer.start(inbox, seen.append)
    assert informer.stale() == [WATCHED[0]]
    eventually(lambda: inbox.run(0) or not informer.stale())
    assert len(seen) == 1
    informer.close()
    over.set()


def test_the_log_limits_similar_warnings_and_says_so(capsys):
    log = ServiceLog(as_json=True)
    for number in range(100):
        log(as_warning(f"a binding failed: {number}"))
    log(as_warning("something else"))
    lines = [json.loads(line) for line in capsys.readouterr().err.splitlines()]
    assert (len(lines), "similar" in lines[4], lines[5]["level"]) == (6, True, "warning")


@pytest.mark.parametrize("failure", [TimeoutError(), 401, 502])
def test_a_scheduler_that_cannot_reach_its_server_for_minutes_is_not_alive(monkeypatch, failure):
    def not_alive_at(seconds, answer):
        monkeypatch.setattr(time, "monotonic", lambda: seconds)
        client.answers = [answer]
        with suppress(ApiError):
            client.request("GET", "/")
        health.report()
        return health.not_alive

    client, health = ScriptedClient(), Health()
    health.seconds_out_of_reach = client.seconds_out_of_reach
    assert not any([not_alive_at(0, failure), not_alive_at(100, 404), not_alive_at(200, failure)])
    assert not_alive_at(330, failure) == "the API server has been out of reach for 130 s"
    assert not not_alive_at(331, {})


@pytest.mark.parametrize("queued_bindings, pauses", [(0, 0), (1, 3)])
def test_events_are_slowed_but_not_stopped_while_bindings_are_queued(queued_bindings, pauses):
    sent, waited = [], []
    writer = writers.Writer(ScriptedClient(), Inbox(), lambda: True, RateLimit(1e9, 1000), lambda: False)
    writer._stop = SimpleNamespace(wait=waited.append)
    for lane in [writers.Lane.BINDING] * queued_bindings + [writers.Lane.EVENT] * 3:
        writer.submit(lane, sent.append, print)
    writer._queues[writers.Lane.EVENT].put(None)
    writer._work(writers.Lane.EVENT)
    assert (len(sent), len(waited)) == (3, pauses)
