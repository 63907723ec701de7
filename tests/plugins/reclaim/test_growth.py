"""Four times the pods or queues take about four times the calls under fair sharing."""

import cProfile

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_plugins.fairshare.hdrf_book import HIERARCHY, HIERARCHY_WEIGHTS
from gangsched_plugins.reclaim.victims import Candidates
from tests.plugins.queue_sort.elastic import composite, gang, node, play, queue
from tests.plugins.reclaim.borrowers import running, single
from tests.plugins.reclaim.racks import with_specs


def full_cluster(count, borrowers):
    nodes = [node(f"n{at:04}", 8, f"r{at // 8:03}") for at in range(count)]
    engine = Engine(policy="proportion", plugins=["Reclaim"])
    engine.apply(nodes, queue("a"), queue("b"), running(borrowers, *(each.name for each in nodes)))
    engine.run()
    return engine


def gangs(prefix, tenant, count, size, in_rack=False):
    return [obj for at in range(count) for obj in gang(f"{prefix}{at}", tenant, size, size, in_rack, gpu=8)]


def tree(name, tenant, count, size, in_rack=False):
    return [*composite(name, tenant, count), *gangs(f"{name}-c", tenant, count, size, in_rack)]


def gang_reclaims(size):
    return full_cluster(size // 4, gangs("old", "a", size // 8, 2)), gang("new", "b", size, size)


def separate_specs_reclaim(size):
    (job,) = with_specs([gang("new", "b", size // 2, size // 2, gpu=8)], evolve)
    return full_cluster(size, gangs("old", "a", size // 4, 4)), job


def tree_in_racks_reclaims(size):
    return full_cluster(size, gangs("old", "a", size // 4, 4)), tree("new", "b", size // 16, 8, in_rack=True)


def pod_reclaims_from_two_gangs(size):
    return full_cluster(size, gangs("old", "a", 2, size // 2)), [single("new", "b", 8).obj()]


def node_joins_many_queues(size):
    paths = ({HIERARCHY: f"root/d{at // 8}/q{at}", HIERARCHY_WEIGHTS: "1/1/1"} for at in range(size))
    queues = [evolve(queue(f"q{at}"), annotations=path) for at, path in enumerate(paths)]
    engine, _ = play([*queues, node("n0", 8), single("old", "q0").obj()], policy="hdrf")
    return engine, [node("n1", 8), single("new", "q0").obj()]


def calls(engine, objects):
    with cProfile.Profile() as profile:
        engine.apply(objects)
        engine.run()
    assert objects[-1].key in engine.bindings
    return sum(each.callcount for each in profile.getstats())


SHAPES = (
    gang_reclaims,
    separate_specs_reclaim,
    tree_in_racks_reclaims,
    pod_reclaims_from_two_gangs,
    node_joins_many_queues,
)


@pytest.mark.quick(only=[])
@pytest.mark.parametrize("shape", SHAPES)
def test_the_calls_grow_with_the_size(shape):
    calls(*shape(16))  # the first run also imports modules
    assert calls(*shape(256)) / calls(*shape(64)) < 4.8


@pytest.mark.quick(only=["gang"])
@pytest.mark.parametrize("borrower", [gangs("old", "a", 1, 32), tree("old", "a", 8, 4)], ids=["gang", "tree"])
def test_why_weighs_a_job_that_may_not_go_once_in_each_search(borrower, monkeypatch):
    engine = full_cluster(32, borrower)
    engine.apply(single("new", "b", 8).obj())
    engine.run()
    searches, victim = [], Candidates._victim
    monkeypatch.setattr(Candidates, "_victim", lambda *given: searches.append(given[:2]) or victim(*given))
    engine.why("new")
    assert len(set(searches)) == len({candidates for candidates, _ in searches}) > 0
