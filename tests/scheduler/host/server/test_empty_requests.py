"""A request without objects changes no decision."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods


def pod(name, gpus, duration, limit):
    timed = make_pod(name).annotation("gangsched.dev/duration", duration).annotation("gangsched.dev/time-limit", limit)
    return timed.requests(gpu=gpus).obj()


@pytest.mark.parametrize("nothing", [[], [[], None], {"apiVersion": "v1", "kind": "List", "items": []}])
@pytest.mark.parametrize("call", [Engine.apply, Engine.delete])
def test_an_idle_tick_backfills_no_job_behind_overrunning_ones(call, nothing):
    engine = Engine(policy="easy", finish_by_duration=True)
    engine.apply(make_node("n").capacity(gpu=4, pods=110).obj(), pod("a", 2, "5h", "5m"), pod("b", 1, "5h", "9m"))
    engine.run_until("1m", lambda: engine.apply(pod("head", 3, "1m", "1m")))
    engine.run_until("2m", lambda: engine.apply(pod("filler", 1, "1h", "1h")))
    engine.run_until("30m", lambda: call(engine, nothing))
    assert sorted(engine.bindings) == ["default/a", "default/b"]

    engine.run_until("31m", lambda: engine.apply(pod("late", 4, "1m", "1m")))
    assert "default/filler" in engine.bindings


@pytest.mark.parametrize("call", [Engine.apply, Engine.delete])
def test_an_empty_request_in_a_callback_earns_no_retry(call):
    engine = Engine()
    engine.apply(make_node("n").capacity(gpu=2, pods=110).obj())
    for name in "abcd":
        engine.apply(make_pod_group(name).min_count(2).obj(), make_pods(2, name).requests(gpu=1).in_group(name).obj())
    engine.on_report.append(lambda report: call(engine, []))
    assert (len(engine.run()), engine.now) == (4, 0)
