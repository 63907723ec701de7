"""A loop over arrivals, and a forecast, skip the retries of trees that lack space. Each message stays exact."""

import pytest
from attrs import evolve

from gangsched import Engine, Recorder, make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from gangsched.engine.inspection import Inspector
from gangsched.why import forecast
from gangsched_framework.durations import DURATION, SECOND


def tree(name, duration="1h"):
    """It needs both nodes."""
    objects = [make_composite_pod_group(name).min_group_count(2).annotation(DURATION, duration).obj()]
    for child in (f"{name}-a", f"{name}-b"):
        objects.append(make_pod_group(child).min_count(2).parent(name).obj())
        objects += make_pods(2, child).requests(gpu=4).in_group(child).obj()
    return objects


def cluster(**options):
    engine = Engine(**options)
    engine.apply(make_node(name).capacity(gpu=8).obj() for name in ("n0", "n1"))
    return engine


def low_gang():
    """It goes as a whole, and runs on both nodes."""
    group = make_pod_group("low").min_count(2).priority(-1).disruption("all").obj()
    pods = [make_pod(f"low-{at}").requests(gpu=4).priority(-1).in_group(group).node(f"n{at}").obj() for at in (0, 1)]
    return [group, *pods]


LOWER = {"nothing": [], "a pod": [make_pod("low").priority(-1).node("n0").obj()], "a gang": low_gang()}


@pytest.mark.parametrize("lower", LOWER)
def test_an_arrival_costs_no_cycle_for_each_waiting_tree(lower):
    engine, cycles = cluster(), []
    engine.apply(LOWER[lower])
    if lower == "a gang":  # or the first tree would evict it
        engine.apply(make_pod("high").requests(gpu=4).node("n0").obj())
    Inspector(engine.core).before_each_cycle(cycles.append)
    for number in range(30):
        engine.run_until(f"{5 * number}m")
        engine.apply(tree(f"job{number}", "1d"))
    # One retry of each tree in each call would be 30 * 29 / 2 cycles.
    assert len(cycles) < 3 * 30


ALONE = make_pod_group("alone").min_count(1).obj()
RIVAL = make_pod("alone-0").requests(gpu=8).in_group(ALONE).node("n0")
CHANGES = {
    "the rival ends": lambda engine: engine.finish("alone"),
    "a node comes": lambda engine: engine.apply(make_node("n2").capacity(gpu=1).obj()),
    "a node goes": lambda engine: engine.delete("node/n1"),
    "the rival becomes a possible victim": lambda engine: engine.apply(
        RIVAL.priority(-1).obj(), evolve(ALONE, priority=-1)
    ),
    "a possible victim arrives": lambda engine: engine.apply(make_pod("low").priority(-1).node("n1").obj()),
    "the rival runs on an unknown node": lambda engine: engine.apply(
        make_pod("stray").in_group(ALONE).node("gone").obj()
    ),
    "the tree gets a pod": lambda engine: engine.apply(make_pod("more").requests(gpu=4).in_group("job-b").obj()),
    "the tree loses a pod": lambda engine: engine.delete("job-b-1"),
    "the tree loses a child": lambda engine: engine.delete("podgroup/job-b"),
}


def shown_after(change, **options):
    engine = cluster(**options)
    engine.apply(make_pod("early").requests(gpu=8).node("n1").annotation(DURATION, "5m").obj())
    engine.apply(ALONE, RIVAL.obj(), tree("job"))
    engine.run_until("8m")
    change(engine)
    pods = {key: pod.status for key, pod in engine.cluster.pods.items()}
    groups = {key: group.conditions for key, group in engine.cluster.groups.items()}
    return pods, groups, engine.queue_state()


@pytest.mark.quick(only=["1.37-the rival becomes a possible victim", "1.38-the rival ends", "1.38-a node goes"])
@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("release", ["1.37", "1.38"])
def test_a_read_after_a_change_shows_the_last_retry_before_it(change, release):
    expected = shown_after(CHANGES[change], emulated_version=release, accelerators=False)
    assert shown_after(CHANGES[change], emulated_version=release) == expected


CHANGES_OF_VICTIMS = {
    "it loses a pod": lambda engine: engine.delete("low-0"),
    "it ends": lambda engine: engine.finish("low"),
    "it loses its group": lambda engine: engine.delete(low_gang()[0]),
    "it gets a higher priority": lambda engine: engine.apply(evolve(low_gang()[0], priority=9)),
}


@pytest.mark.quick(only=["1.38-it loses a pod"])
@pytest.mark.parametrize("change", CHANGES_OF_VICTIMS)
@pytest.mark.parametrize("release", ["1.37", "1.38"])
def test_a_read_after_a_change_of_a_victim_shows_the_last_retry_before_it(change, release):
    def shown(**options):
        engine = cluster(emulated_version=release, **options)
        high = [make_pod(f"high-{node}").requests(gpu=4).node(node).obj() for node in ("n0", "n1")]
        engine.apply(low_gang(), high, tree("job"))  # without the whole gang, the first child would fit
        engine.run_until("8m")
        CHANGES_OF_VICTIMS[change](engine)
        groups = {key: group.conditions for key, group in engine.cluster.groups.items()}
        return {key: pod.status for key, pod in engine.cluster.pods.items()}, groups, engine.queue_state()

    assert shown() == shown(accelerators=False)


def test_a_recorder_quotes_the_last_skipped_retry():
    engine = cluster()
    recorder = Recorder(engine)
    engine.apply(ALONE, RIVAL.obj(), tree("job"))
    engine.run_until("5m")
    engine.apply(make_node("small").capacity(gpu=1).obj())
    engine.run_until("10m")
    (why,) = (job["why"] for job in recorder.result().whole_jobs if job["name"] == "job")
    assert why.startswith("0/3 nodes are available")


def test_a_forecast_keeps_its_start_with_few_cycles(monkeypatch):
    engine = cluster(finish_by_duration=True)
    engine.apply(tree(f"job{number:02}", "2m") for number in range(12))
    engine.run_ready()
    played = engine.fork()
    last = [report for report in played.run() if report.changed][-1]

    # That is not enough for one retry of each waiting tree at each end.
    monkeypatch.setattr(forecast, "MAX_CYCLES", 11 * 12 // 2)
    found = engine.why(last.entity.name).document()["forecast"]
    assert found["startsInSeconds"] == last.time // SECOND >= 11 * 120
