"""A checkpoint of 1.14.0 goes on under the defaults of that release. That release wrote the files with ``SCENES``."""

from pathlib import Path

from gangsched import Engine, make_node, make_pod, make_pod_group, make_pods
from gangsched_framework.api import unresolvable
from gangsched_framework.durations import DURATION, SECOND

NODE = make_node("n").capacity(gpu=8, pods=110).obj()


class ShortestFirst:
    def sort_key(self, job):
        return (job.duration,)


class AfterAnHour:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def filter(self, state, pod, node):
        return unresolvable("too early") if self.clock.time < 3600 * SECOND else None


def gang(name, duration):
    group = make_pod_group(name).min_count(2).annotation(DURATION, duration).obj()
    return [group, *make_pods(2, name).in_group(name).requests(gpu=4).obj()]


def sorted_gangs():
    engine = Engine(plugins=[ShortestFirst], finish_by_duration=True)
    engine.apply(NODE)
    for arrival, name, duration in (("0s", "first", "100s"), ("10s", "long", "2h"), ("11s", "short", "1h")):
        engine.run_until(arrival)
        engine.apply(gang(name, duration))
    return engine


def tied_pods():
    engine = Engine()
    engine.apply(NODE, (make_pod(name).requests(gpu=4).obj() for name in "dc"))
    return engine


def refused_jobs():
    engine = Engine(policy="fifo", plugins=[AfterAnHour])
    engine.apply(NODE, make_pod("lone").obj(), gang("night", "1h"))
    engine.run_until("7m")
    return engine


def ranked_jobs():
    engine = Engine(policy="fifo", job_order="arrival")
    group, *members = gang("d", "1h")
    engine.apply(group, members, make_pod("c").requests(gpu=8).obj())
    engine.apply(gang("b", "1h"), make_pod("a").requests(gpu=8).obj())
    for member in members:  # afterwards, only the stored ranks tell that this gang came first
        engine.delete(member)
        engine.apply(member)
    return engine


SCENES = {"sorted": sorted_gangs, "tied": tied_pods, "refused": refused_jobs, "ranked": ranked_jobs}


def stored(name, *plugins):
    return Engine.load(Path(__file__).with_name(f"{name}-1.14.0.json.gz"), plugins=plugins)


def running_at(time, engine):
    engine.run_until(time)
    return {key.removeprefix("default/").partition("-")[0] for key in engine.bindings}


def test_it_keeps_the_timers_beside_a_sort(tmp_path):
    engine = stored("sorted", ShortestFirst)
    engine.save(tmp_path / "again")
    for each in (engine.fork(), Engine.load(tmp_path / "again", plugins=[ShortestFirst]), engine):
        assert (each.config.retry, running_at("10m", each)) == ("backoff", {"long"})
    assert running_at("10m", sorted_gangs()) == {"short"}


def test_it_keeps_names_for_its_ties():
    for engine, started in ((stored("tied"), {"a", "b"}), (tied_pods(), {"d", "c"})):
        engine.apply(make_pod(name).requests(gpu=4).obj() for name in "ba")
        assert running_at("1s", engine) == started


def test_it_keeps_the_order_in_which_its_gangs_and_lone_pods_arrived():
    engine = stored("ranked")
    rank, pods = engine.core.world.forest.ties.rank, engine.cluster.pods
    assert [rank(pods[f"default/{name}"]) for name in ("d-0", "c", "b-0", "a")] == [1, 2, 3, 4]
    for count in range(1, 5):
        engine.apply(make_node(f"n{count}").capacity(gpu=8).obj())
        assert running_at(f"{count}s", engine) == set("dcba"[:count])


def test_its_refused_jobs_get_the_periodic_retries():
    engine = stored("refused", AfterAnHour)
    assert engine.next_due() == 600 * SECOND
    assert running_at("1h", engine) == {"lone", "night"}
