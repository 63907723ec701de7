"""Sampling, upstream's node order and users' plugins give the oracle's reports on the fast paths."""

from random import Random

import pytest

from gangsched.engine.accel.scan import answers, scanner
from gangsched.engine.placing import pod_algorithm
from gangsched.host.default import Host
from tests.properties import drive, test_planned_runs
from tests.properties.cores import small_limits
from tests.properties.user_plugins import ByName, ByNeighbours, Ledger, Licences, PortsOnly, Undeclared, core_with

PLUGINS = ((), (ByName,), (ByNeighbours,), (Undeclared, ByName), (Ledger,), (Licences,), (PortsOnly,))
SEEDS = [*range(7), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(7, 112))]


@pytest.fixture
def cores(seed, monkeypatch):
    rng = Random(seed)
    monkeypatch.setattr(pod_algorithm, "MIN_FEASIBLE_NODES", rng.choice((2, 4)))
    monkeypatch.setattr(scanner, "MIN_CHUNK", rng.choice((1, 3)))
    monkeypatch.setattr(answers, "MAX_SIGNATURES", 2)
    options = {
        "position": rng.choice((0, 5, 99)),
        "percentage": rng.choice((0, 30, 100, 100)),
        "node_order": rng.choice(("name", "upstream")),
    }
    pair = [core_with(*PLUGINS[seed % len(PLUGINS)], oracle=oracle, **options) for oracle in (False, True)]
    yield pair
    assert options["percentage"] == 100 or pair[0].algorithm.next_start == pair[1].algorithm.next_start


@pytest.mark.parametrize("seed", SEEDS)
def test_a_random_story(seed, cores, monkeypatch):
    monkeypatch.setattr(drive, "draw_cores", lambda rng, oracle: cores)
    story = drive.begin(3000, seed, oracle=True)
    rng = Random(seed)
    with small_limits():
        for _ in range(8):
            story.a_node_appears(rng)
        for _ in range(200):
            drive.take(story, rng)


@pytest.mark.quick(only=["2", "6"])
@pytest.mark.parametrize("seed", SEEDS)
def test_gangs_in_racks(seed, cores):
    gangs = test_planned_runs.Queue(seed)
    nodes = list(gangs.cores[0].world.nodes.values())
    gangs.rng.shuffle(nodes)
    gangs.cores, gangs.hosts = cores, [Host(core) for core in cores]
    gangs.tell(*nodes)
    with small_limits():
        for _ in range(20):
            if gangs.rng.random() < 0.4:
                gangs.something_comes_between()
            gangs.a_gang_comes(2 + seed % 2, "500m")
            gangs.work_off()
    assert gangs.hosts[0].bindings
