"""Backfill neither silences Reclaim nor undoes an eviction."""

import pytest
from attrs import evolve

from gangsched import Bind, Engine
from gangsched_framework.durations import DURATION
from tests.plugins.queue_sort.elastic import by_job, decisions, gang, node, queue, victims
from tests.plugins.reclaim.borrowers import owned, running, stop_slowly, with_pods

SECOND = 10**9
BACKFILLS = ("EasyBackfill", "ConservativeBackfill")


def lasting(seconds, objects):
    root, *rest = owned(objects)
    return [evolve(root, annotations={**root.annotations, DURATION: f"{seconds}s"}), *rest]


def started(backfill, *objects):
    engine = Engine(policy="drf", plugins=["Reclaim", backfill], finish_by_duration=True, on_warning=lambda _: None)
    reports = []
    engine.on_report.append(reports.append)
    engine.run_until(0, lambda: engine.apply(queue("a"), queue("b"), queue("c"), *objects))
    return engine, reports


def submit(engine, *jobs):
    for job in jobs:
        engine.run_until(engine.now + SECOND, lambda job=job: engine.apply(job))


def start_of(name, reports):
    times = (each.time for each in reports for bind in decisions([each], Bind) if f"/{name}-" in bind.pod)
    return next(times) // SECOND


@pytest.mark.quick(only=["0-EasyBackfill", "30-ConservativeBackfill"])
@pytest.mark.parametrize("backfill", BACKFILLS)
@pytest.mark.parametrize("grace", [0, 30])
def test_a_job_reclaims_behind_one_that_may_not(backfill, grace):
    engine, reports = started(backfill, node("n0", 8), lasting(3600, gang("old", "a", 8, 1)))
    if grace:
        stop_slowly(engine)
    submit(engine, lasting(3600, gang("wide", "c", 8, 8)), lasting(7200, gang("new", "b", 4, 4)))
    engine.run_until(100 * SECOND)
    assert start_of("new", reports) == 2 + grace
    assert victims(reports) == {"old": 4}


@pytest.mark.parametrize("backfill", BACKFILLS)
def test_a_job_reclaims_if_enough_is_free_but_not_in_one_rack(backfill):
    racks = [node("n0", 8, "r0"), node("n1", 8, "r1")]
    engine, reports = started(backfill, racks, lasting(3600, running(gang("old", "a", 12, 1), *["n0", "n1"] * 6)))
    submit(engine, lasting(3600, gang("wide", "c", 16, 16)), lasting(7200, gang("new", "b", 4, 4, in_rack=True)))
    assert start_of("new", reports) == 2


def test_no_job_passes_under_strict_order():
    engine, reports = started("NoBackfill", node("n0", 8), lasting(3600, gang("old", "a", 8, 1)))
    submit(engine, lasting(3600, gang("wide", "c", 8, 8)), lasting(7200, gang("new", "b", 4, 4)))
    assert victims(reports) == {}


@pytest.mark.parametrize("backfill", BACKFILLS)
def test_a_job_that_finds_no_victims_keeps_its_reservation(backfill):
    spared = with_pods(lasting(100, gang("old", "a", 6, 1)), labels={"volcano.sh/preemptable": "false"})
    engine, reports = started(backfill, node("n0", 8), spared)
    submit(engine, lasting(50, gang("new", "b", 3, 3)), lasting(50, gang("wide", "b", 1, 1, gpu=8)))
    submit(engine, lasting(7200, gang("long", "b", 2, 2)))
    engine.run_until(300 * SECOND)
    assert victims(reports) == {}
    assert start_of("new", reports) == 100


@pytest.mark.parametrize(("policy", "plugin"), [("drf", "Reclaim"), ("fifo", "DefaultPreemption")])
def test_a_job_gets_the_nodes_that_it_has_freed_although_they_are_reserved(policy, plugin):
    """The job ``wide`` never ends, so no later job can get a reservation."""
    engine = Engine(policy=policy, plugins=[plugin, "ConservativeBackfill"], finish_by_duration=True)
    reports = []
    engine.on_report.append(reports.append)
    engine.apply(node("n0", 8), queue("a"), queue("b"), queue("c"))
    submit(engine, lasting(100, gang("old", "a", 8, 1)), gang("wide", "c", 8, 8))
    submit(engine, lasting(7200, gang("new", "b", 4, 4, priority=5)))
    assert victims(reports) == {"old": 4}
    assert by_job(engine.bindings)["new"] == 4
