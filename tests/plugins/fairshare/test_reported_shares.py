"""The figures of ``Engine.shares`` under Capacity and Proportion, and along HDRF's hierarchy."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pod, make_pods, make_queue
from tests.plugins.queue_sort.elastic import GPU, node, queue, sorted_by

FLAT, IN_HIERARCHY = sorted_by("Capacity"), sorted_by("Capacity", Capacity={"hierarchical": True})


def engine_with(*objects, **options):
    engine = Engine(on_warning=lambda _: None, **options)
    engine.apply(*objects)
    return engine


def by_name(engine):
    return {each.name: each for each in engine.shares().queues}


def holding(team, **requests):
    return make_pod(team).requests(**requests).in_queue(team).node("n").obj()


def waiting(team, count=12):
    return make_pods(count, team).requests(gpu=1).in_queue(team).obj()


def at(path, weights, parent=""):
    name = path.rpartition("/")[2]
    return evolve(make_queue(name).hierarchy(f"root/{path}", f"1/{weights}").obj(), parent=parent)


# --- Capacity and Proportion ------------------------------------------------------------------------------------------


def test_under_capacity_the_share_is_that_of_the_queues_own_quota_and_1_without_one():
    of_a = make_queue("a").parent("lab").deserved(gpu=4, cpu=0).obj()
    queues = queue("lab", deserved=8), of_a, queue("b")
    shares = by_name(engine_with(node("n", 8), queues, holding("a", gpu=1), config=IN_HIERARCHY))
    assert (shares["a"].deserved, shares["a"].share) == ({GPU: 4}, 1 / 4)
    assert (shares["b"].deserved, shares["b"].share) == ({}, 1)


def test_a_resource_without_a_limit_is_left_out_of_the_real_capability():
    shares = by_name(engine_with(node("n", 8), queue("a", capability=2), config=IN_HIERARCHY))
    assert shares["a"].real_capability == {GPU: 2}


def test_under_capacity_the_refusal_names_a_closed_queue_or_a_broken_hierarchy():
    queues = evolve(queue("a"), state="Closed"), queue("b", parent="missing")
    shares = by_name(engine_with(queues, waiting("a", 1), waiting("b", 1), config=IN_HIERARCHY))
    assert shares["a"].refusal == "queue a is closed"
    assert "the hierarchy of queues is not ready" in shares["b"].refusal


@pytest.mark.parametrize(("config", "is_flat"), [(FLAT, True), (IN_HIERARCHY, False), (sorted_by("Proportion"), False)])
def test_only_flat_quotas_leave_a_share_to_the_queues_own_pods(config, is_flat):
    assert engine_with([], config=config).share_watch().has_flat_quotas == is_flat


def test_under_proportion_a_queue_that_deserves_nothing_has_share_0_and_is_not_overused_without_pods():
    shares = by_name(engine_with(node("n", 8), queue("idle"), holding("missing", gpu=1), policy="proportion"))
    assert [(shares[name].share, shares[name].overused) for name in ("idle", "missing")] == [(0, False)] * 2


def test_under_proportion_a_queue_deserves_its_guarantee_only_while_it_has_pods():
    engine = engine_with(node("n", 8), queue("a", guarantee=4), policy="proportion")
    assert by_name(engine)["a"].deserved == {}
    engine.apply(holding("a", gpu=1))
    assert by_name(engine)["a"].deserved[GPU] == 4
    engine.finish("pod/a")
    assert by_name(engine)["a"].deserved == {}


# --- HDRF -------------------------------------------------------------------------------------------------------------


def levels(level):
    own = {level.name: (level.weight, level.share, level.dominant, level.jobs)}
    return own | {name: row for child in level.children for name, row in levels(child).items()}


def test_each_level_has_its_weight_share_first_dominant_resource_and_jobs():
    cluster = make_node("n").capacity(cpu=8, gpu=8, pods=110).obj()
    queues = at("lab/a", "3/2"), at("lab/b", "3/1")
    pods = holding("a", cpu=4, gpu=4), waiting("b", 2), holding("missing", gpu=2)
    assert levels(engine_with(cluster, queues, pods, policy="hdrf").shares().tree) == {
        "root": (1, 6 / 8, GPU, 0),
        "lab": (3, 4 / 8, "cpu", 0),
        "a": (2, 4 / 8, "cpu", 1),
        "b": (1, 0, "", 2),
        "missing": (1, 2 / 8, GPU, 1),
    }


def test_hdrf_entitles_a_queue_to_its_part_of_each_level_among_those_with_pods():
    queues = at("lab/a", "3/2"), at("lab/b", "3/1"), at("lab/idle", "3/1"), queue("c")
    engine = engine_with(node("n", 12), queues, [waiting(team, 1) for team in ("a", "b", "c")], policy="hdrf")
    order = engine.core.frameworks["default-scheduler"].fair_order
    gpu = order.accounts.names.index(GPU)
    parts = [order.entitling.entitlements(order.account(team))[0].amounts[gpu] for team in ("a", "b", "c", "idle")]
    assert [part / 1000 for part in parts] == [6, 3, 3, 0]


@pytest.mark.parametrize("its_jobs", [1, 3])
def test_a_queue_whose_path_ends_at_a_department_counts_with_weight_1_in_it(its_jobs):
    queues, pods = (at("m/a", "1/2"), at("m", "1")), (waiting("a", 1), waiting("m", its_jobs))
    engine = engine_with(node("n", 12), queues, pods, policy="hdrf")
    order = engine.core.frameworks["default-scheduler"].fair_order
    (entitlement,) = order.entitling.entitlements(order.account("a"))
    assert entitlement.amounts[order.accounts.names.index(GPU)] / 1000 == 12 * 2 / (2 + 1)


def test_the_hierarchy_is_divided_again_when_a_node_or_a_queue_changes():
    queues = at("east/a", "1/1"), at("west/b", "1/1")
    engine = engine_with(node("n", 8), queues, waiting("a"), waiting("b"), policy="hdrf")
    assert by_name(engine)["a"].deserved[GPU] == 4
    engine.apply(node("n", 12))
    assert by_name(engine)["a"].deserved[GPU] == 6
    engine.apply(at("east/a", "3/1"))
    assert by_name(engine)["a"].deserved[GPU] == 9


HIERARCHIES = {
    "a parent takes its weight from its child's path": (
        [Queue("m"), at("m/z", "3/2", parent="m")],
        {"m": 3, "z": 6, "o": 3},
        "",
    ),
    "a parent's own weight conflicts with its child's": (
        [at("m", "1"), at("m/z", "3/2", parent="m")],
        {"m": 2, "z": 4, "o": 6},
        "queue m: weight 1 of root/m, and 3 in queue z",
    ),
    "a path ends where another goes on": (
        [at("m", "1"), at("m/z", "1/2")],
        {"m": 2, "z": 4, "o": 6},
        "queue z: its hierarchy lies on the path of queue m",
    ),
    "two weights for a lower level": (
        [at("lab/x/m", "1/1/1"), at("lab/x/z", "1/2/1")],
        {"m": 3, "z": 3, "o": 6},
        "queue z: weight 2 of root/lab/x, and 1 in queue m",
    ),
    "the parents form a circle": (
        [Queue("m", parent="z"), Queue("z", parent="y"), Queue("y", parent="z")],
        {"m": 4, "z": 4, "o": 4},
        "",
    ),
}


@pytest.mark.parametrize(("queues", "deserved", "refusal"), HIERARCHIES.values(), ids=HIERARCHIES)
def test_what_queues_on_one_path_deserve_and_which_is_refused(queues, deserved, refusal):
    pods = [make_pod(team).requests(gpu=12).in_queue(team).obj() for team in deserved]
    shares = by_name(engine_with(node("n", 12), queues, at("o", "1"), pods, policy="hdrf"))
    assert {team: shares[team].deserved[GPU] for team in deserved} == pytest.approx(deserved)
    assert "".join(each.refusal for each in shares.values()) == refusal
