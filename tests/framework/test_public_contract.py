"""What a first plugin relies on: short resource names, free resources, and declarations that are documented."""

import re

import pytest

from gangsched import Engine
from gangsched_framework import declarations
from gangsched_framework.api import GPU
from gangsched_framework.errors import GangschedError
from gangsched_framework.testing import make_node, make_pod, make_snapshot
from tests.test_house import ROOT, room_files


def test_free_gpus_count_running_and_assumed_pods():
    running = make_pod("a").requests(gpu=3, cpu="500m").node("n").obj()
    snapshot = make_snapshot([make_node("n").capacity(gpu=8, cpu=2, pods=9).obj()], [running])
    snapshot.assume(make_pod("b").requests(**{GPU: 1}).obj(), "n")
    assert [snapshot.nodes[0].free(name) for name in (GPU, "cpu", "pods", "amd.com/gpu")] == [4, 1500, 7, 0]


@pytest.mark.parametrize("amounts, message", [({"gpus": 1}, 'mean "gpu"'), ({"gpu": 1, GPU: 2}, "give only one")])
def test_a_slip_about_gpus_is_named(amounts, message):
    with pytest.raises(GangschedError, match=message):
        make_pod("p").requests(**amounts)


def test_the_engine_reads_exactly_the_flags_that_are_declared():
    source = "".join(path.read_text("utf-8") for path in room_files(ROOT) if path.name != "declarations.py")
    protocols = [
        each for each in vars(declarations).values() if getattr(each, "__module__", "") == declarations.__name__
    ]
    declared = {name for protocol in protocols for name in vars(protocol) if not name.startswith("_")}
    read = set(re.findall(r'getattr\((?:[\w.]*plugin|each|tier), "(\w+)", (?:True|False)\)', source))
    assert "stable_key" in read
    assert read - declared == set()
    assert {name for name in declared if not re.search(rf'[".]{name}\b', source)} == set()


@pytest.mark.parametrize("slots, warned", [({"pods": 0}, 1), ({}, 0)])
def test_nodes_without_pod_slots_draw_one_warning(slots, warned):
    engine = Engine()
    engine.apply([make_node(name).capacity(cpu=4, **slots).obj() for name in "ab"])
    assert sum("takes no pod" in warning for warning in engine.warnings) == warned
