"""How much work users' plugins cause, counted in calls."""

import json
from random import Random

import pytest
from attrs import evolve
from click.testing import CliRunner

from gangsched.cli.config import view
from gangsched.engine.accel.scan.scanner import heap_ranks
from gangsched.engine.kube.placement_algorithm import PlacementSearch
from gangsched.engine.placing.pod_algorithm import PodAlgorithm, heap_root
from gangsched.engine.slow_paths import slow_paths
from gangsched.host.default import Host
from gangsched_framework.status import unschedulable
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.properties.user_plugins import ByName, Ledger, Licences, Plugin, PortsOnly, core_with

NODES = [
    make_node(f"n{i:03}").label("rack", f"r{i // 10}").capacity(cpu=8, memory="32Gi", pods=20).obj() for i in range(150)
]
PODS = make_pods(10, "p").requests(cpu=1).obj()
GANGS = [
    obj
    for name in "abcdefgh"
    for obj in (
        make_pod_group(name).min_count(2).topology("rack").obj(),
        *make_pods(2, name).requests(cpu=1).in_group(name).obj(),
    )
]


class Counting(Plugin):
    def filter(self, state, pod, node):
        self.calls += 1


def run(core, *objects):
    host = Host(core)
    for obj in objects:
        core.add(obj)
    while report := core.step():
        host.carry_out(report.decisions)
    return host.bindings


def calls(core, plugin):
    return core.frameworks["default-scheduler"].plugins[plugin.__name__].calls


@pytest.mark.parametrize(
    ("plugin", "options", "objects", "expected"),
    [
        pytest.param(ByName, {}, PODS, 150 + 9, id="declared: each node once, then the changed one"),
        pytest.param(Counting, {"node_order": "upstream"}, PODS, 1500, id="undeclared: each node for each pod"),
        pytest.param(Counting, {"percentage": 10}, PODS, 1010, id="only until the sample is full"),
        pytest.param(Counting, {}, [make_pod("p").node_selector("rack", "r1").obj()], 10, id="only feasible nodes"),
        pytest.param(PortsOnly, {}, [*PODS, *GANGS], 0, id="never if it does not apply"),
        pytest.param(Ledger, {}, GANGS, 2 * 16, id="Reserve: in the winning rack and at submit"),
    ],
)
def test_a_plugin_is_called(plugin, options, objects, expected, monkeypatch):
    monkeypatch.delattr(PodAlgorithm, "schedule")
    core = core_with(plugin, **options)
    assert run(core, *NODES, *objects)
    assert calls(core, plugin) == expected


@pytest.mark.parametrize(
    ("plugins", "options"), [((ByName,), {}), ((), {"percentage": 10}), ((), {"node_order": "upstream"})]
)
def test_only_the_changed_rack_is_simulated_again(plugins, options, monkeypatch):
    simulated, simulate = [], PlacementSearch.simulate
    monkeypatch.setattr(PlacementSearch, "simulate", lambda *given: simulated.append(1) or simulate(*given))
    assert len(run(core_with(*plugins, **options), *NODES, *GANGS)) == 16
    assert len(simulated) <= 15 + 7


def test_a_cached_answer_ends_when_a_pod_on_the_node_is_annotated():
    class Exclusive(ByName):
        def filter(self, state, pod, node):
            return unschedulable("taken") if any(each.annotations for each in node.pods.values()) else None

    core = core_with(Exclusive, position=0)
    assert list(run(core, NODES[0], make_pod("a").obj(), make_pod("big").requests(cpu=9).obj())) == ["default/a"]
    assert not run(core, evolve(core.pod("default/a"), annotations={"alone": "yes"}), make_pod("c").obj())


@pytest.mark.parametrize("switch", ["scan", "plans", "boards", "memo"])
def test_an_accelerator_can_be_switched_off(switch):
    plugins = (ByName,) if switch == "scan" else ()
    objects = (*NODES[:20], *make_pods(40, "p").requests(cpu=1).obj(), *GANGS)
    on, off = core_with(*plugins), core_with(*plugins, **{switch: False})
    assert run(on, *objects) == run(off, *objects)
    for core in (on, off):
        each = core.accelerators
        used = {"scan": each.search.scanner, "plans": each.search.run.planned, "boards": each.boards, "memo": each.memo}
        assert bool(used[switch]) == (core is on)


def test_heap_ranks_pick_the_root_of_the_heap():
    rng, ranks = Random(1), heap_ranks(70)
    for _ in range(300):
        totals = [rng.randrange(8) for _ in range(rng.randint(1, 70))]
        assert min(range(len(totals)), key=lambda at: (-totals[at], ranks[at])) == heap_root(totals)


def test_only_plugins_that_slow_ordinary_pods_are_named():
    core = core_with(Ledger, Licences, PortsOnly, Counting)
    found = slow_paths(core.frameworks["default-scheduler"], core._registry)
    assert {each.plugin for each in found} == {"Licences", "Counting"}


def test_config_view_names_the_plugin(tmp_path):
    path = tmp_path / "slow.py"
    path.write_text("class Slow:\n    def filter(self, state, pod, node): pass\n")
    arguments = ["--plugin", f"{path}:Slow"]
    assert "it is called per node" in CliRunner().invoke(view, arguments).stdout
    document = json.loads(CliRunner().invoke(view, [*arguments, "-o", "json"]).stdout)
    assert document["slowPaths"][0]["plugin"] == "Slow"
