"""The preset kueue-topology, and tables under a Kueue that has a Topology."""

import pytest

from gangsched import Engine, replay_trace
from tests.kueue_manifests import HOST, RACK, asking, flavor, host, job, node, places, placing_flavor, queue, topology
from tests.scheduler.cli.command import gangsched, gangsched_json

RACKS = "4x8gpu,rack=2"


def replay(rows, nodes=RACKS, **options):
    return replay_trace(rows, nodes, **{"policy": "kueue-topology", "quiet": True, "check": True, **options})


def row(name, gpus, submit=0, duration=100, **cells):
    return {"name": name, "submit": submit, "duration": duration, "gpus": gpus, **cells}


def starts(result):
    return {each["name"]: each["placed"] for each in result.jobs}


def nodes_of(result, name):
    keys = {each["job"] for each in result.jobs if each["name"] == name}
    return sorted(int(pod["node"][-1]) for pod in result.pods if pod["job"] in keys and pod["node"])


def warned(result, text):
    return any(text in each for each in result.summary.get("warnings", ()))


def test_a_job_without_a_rack_holds_no_quota():
    rows = [row("wide", 24), row("small", 16, submit=1)]
    assert starts(replay(rows, topology="rack")) == {"wide": None, "small": 1}
    assert starts(replay(rows, topology="rack", policy="kueue"))["small"] > 1


@pytest.mark.quick(only=["tree"])
@pytest.mark.parametrize("gangs", ["tree", "flat", "none"])
def test_the_column_makes_a_level_required(gangs):
    rows = [row("first", 8, topology="none"), row("rack", 16, submit=1, topology="rack")]
    result = replay(rows, gangs=gangs)
    assert (nodes_of(result, "first"), nodes_of(result, "rack")) == ([1], [3, 4])


@pytest.mark.quick(only=["tree"])
@pytest.mark.parametrize("gangs", ["tree", "flat", "none"])
def test_a_learner_shares_the_rack_of_its_actors(gangs):
    roles = [row("rl", 2, 1, role="learner", pods=1), row("rl", 12, 1, role="actor", pods=3)]
    result = replay([row("first", 6, role="", pods=1), *roles], topology="rack", gangs=gangs)
    assert set(nodes_of(result, "rl")) == {3, 4}
    assert not warned(result, "Kueue")


def test_unequal_pods_stay_in_one_rack():
    result = replay([row("first", 8), row("odd", 12, submit=1)], topology="rack")
    assert nodes_of(result, "odd") == [3, 4]


def test_roles_that_kueue_places_apart_are_named():
    result = replay([row("rl", 16, role=role, pods=2) for role in ("a", "b")], topology="rack")
    assert (starts(result), warned(result, "may span several domains; the first such job is rl")) == ({"rl": 0}, True)


def test_an_elastic_job_shrinks_to_its_rack():
    assert nodes_of(replay([row("wide", 32, pods=4, minimum=1)], topology="rack"), "wide") == [1, 2]


def test_pods_for_distinct_nodes_still_start():
    result = replay([row("mpi", 2, nodes=2)])
    assert (starts(result), warned(result, "distinct nodes")) == ({"mpi": 0}, True)


@pytest.mark.parametrize(("nodes", "after"), [("6x8gpu,rack=3", [2, 3]), (RACKS, [3, 4])])
def test_a_job_goes_on_in_one_rack_after_a_failure(nodes, after):
    result = replay([row("j", 16)], nodes, topology="rack", failures=[{"node": "node-1", "down": 10, "up": 500}])
    assert result.jobs[0]["finished"] < 200
    assert sorted(int(pod["node"][-1]) for pod in result.pods if pod["finished"] is not None) == after


def test_the_queues_may_bring_their_own_flavors_and_topology():
    hosts, rows = [host(name, 8) for name in ("b-r1-1", "b-r2-2", "b-r2-3")], [row("j", 16, queue="q")]
    plain, placing = [flavor(), *queue("q", 24)], [topology(), placing_flavor(), *queue("q", 24)]
    for policy, queues in (("kueue-topology", plain), ("kueue-topology", placing), ("kueue", placing)):
        result = replay([row("wide", 24, queue="q"), *rows], hosts, topology=RACK, policy=policy, queues=queues)
        assert (starts(result), nodes_of(result, "j")) == ({"wide": None, "j": 0}, [2, 3])


def test_nodes_without_a_label():
    assert starts(replay([row("j", 8)], [node(gpus=8)])) == {"j": 0}
    result = replay([row("j", 8)], ["2x8gpu,rack=2", "1x4gpu"], topology="rack")
    assert warned(result, "no job on the nodes without the label rack")


def test_an_engine_takes_its_levels_from_the_annotations(tmp_path):
    engine = Engine(policy="kueue-topology")
    hosts = [host(name) for name in ("b-r1-1", "b-r2-1", "b-r2-2")]
    first, second = (asking(job(name, "q", 2, 4), required_topology=RACK) for name in "ab")
    assert places(engine, *hosts, first, second) == {"a": ["b-r2-1", "b-r2-2"]}
    engine.save(tmp_path / "saved")
    for copy in (engine.fork(), Engine.load(tmp_path / "saved")):
        assert places(copy, host("b-r1-2"))["b"] == ["b-r1-1", "b-r1-2"]


def test_config_view_shows_the_topology():
    view = "config", "view", "--nodes", RACKS, "--policy", "kueue-topology", "--topology"
    hall, its_flavor, *_ = gangsched_json(*view, "rack")["kueue"]["objects"]
    assert [level["nodeLabel"] for level in hall["spec"]["levels"]] == ["rack", HOST]
    assert its_flavor["spec"] == {"topologyName": hall["metadata"]["name"]}
    assert gangsched(*view, "row").exit_code == 2
