"""A turn whose first walk leaves out the last children gives the reports of one that walks the whole tree first."""

from random import Random

import pytest
from attrs import evolve

from benchmarks.switches import OFF
from gangsched import Engine
from gangsched.engine.kube.podgroup_algorithm import PodGroupAlgorithm
from gangsched_framework.api import error, unschedulable
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, queue, replicas
from tests.properties.same import spelled
from tests.properties.test_best_first import PLUGINS, Emptiest, job, with_nominations
from tests.properties.test_best_first import node as draw_node


class NoFailedChild:
    """It lets a later child fail a root that has its minimum."""

    keeps_to_placement = True

    def placement_feasible(self, state, group, progress):
        has_failed_child = group.children and progress.scheduled + progress.remaining < len(group.children)
        return unschedulable("a child has failed") if has_failed_child else None


class RefusesEveryNinthReserve:
    calls = 0

    def reserve(self, state, pod, node_name):
        self.calls += 1
        return None if self.calls % 9 else unschedulable("the ninth call")

    def unreserve(self, state, pod, node_name):
        pass


def wide_tree(draw, name):
    """A root and its children, each as a list of objects. The root needs few of them, and may need one block."""
    root = composite(name, draw.choice("ab"), draw.choice((1, 1, 2, 3)))
    keys = ("block", "rack")
    if draw.random() < 0.3:
        root, keys = [evolve(root[0], topology_key="block")], ("rack",)
    return root, [list(job(draw, f"{name}-{at}", keys, parent=name)) for at in range(draw.randint(4, 8))]


def history(seed, **options):
    """Every report, while wide trees arrive, get more children in front and behind, and lose pods."""
    draw, reports, late = Random(seed), [], []
    engine = Engine(on_warning=lambda _: None, **options)
    engine.on_report.append(lambda report: reports.append(spelled(report)))
    engine.apply([draw_node(draw, number) for number in range(18)], queue("a"), queue("b", 2))
    is_nominating = draw.random() < 0.25
    for name in ("t0", "t1", "t2"):
        root, children = wide_tree(draw, name)
        draw.shuffle(children)
        late += children[:2]
        engine.apply(root, *(with_nominations(draw, child) if is_nominating else child for child in children[2:]))
        if draw.random() < 0.3:
            engine.run_ready()
    engine.run_ready()
    for pod in draw.sample(sorted(engine.bindings), len(engine.bindings) // 3):
        engine.delete(f"pod/{pod}")
    engine.apply(*late)
    engine.run_until(engine.now + 3 * 10**9)
    return reports


@pytest.mark.quick(seeds=[10])  # in seed 10, a turn reaches a child that was left out
@pytest.mark.parametrize("seed", seeds(12, 300))
def test_the_same_turns_as_after_a_whole_walk(seed):
    draw = Random(f"options {seed}")
    plugins = [*PLUGINS, Emptiest, NoFailedChild, RefusesEveryNinthReserve, "Reclaim", "Reclaim", "Reclaim"]
    options = dict(
        policy=draw.choice(("drf", "proportion")),
        plugins=draw.sample(plugins, draw.choice((0, 1))),
        group_scheduling=draw.choice(({}, {}, {"preCheck": False}, {"childOrder": "smallest"})),
    )
    found = history(seed, **options)
    with OFF["best first"]():
        assert found == history(seed, **options)


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(4, 40))
def test_the_engine_without_any_accelerator_agrees(seed):
    options = dict(policy="drf", retry="backoff")
    assert history(seed, **options) == history(seed, accelerators=False, **options)


def first_turn(monkeypatch, tree, **options):
    """The leaves that the first cycle of the tree ``a`` evaluates beside a rival, and the pods that it binds."""
    engine, tried, leaf = Engine(policy="drf", **options), [], PodGroupAlgorithm._leaf
    monkeypatch.setattr(
        PodGroupAlgorithm, "_leaf", lambda self, group, state: tried.append(group.key.name) or leaf(self, group, state)
    )
    engine.apply(node("n0", 32), queue("a"), queue("b"), tree, gang("b", "b", 1, 1))
    engine.step()
    return sorted(set(tried)), by_job(engine.bindings)["a"]


def test_a_turn_tries_only_the_children_that_it_can_reach(monkeypatch):
    assert first_turn(monkeypatch, replicas("a", "a", 9)) == (["a-r0"], 2)


@pytest.mark.parametrize("options", [dict(accelerators=False), dict(tracing=True), dict(plugins=[NoFailedChild])])
def test_the_plain_walk_tries_them_all(monkeypatch, options):
    assert len(first_turn(monkeypatch, replicas("a", "a", 9), **options)[0]) == 9


class FailsForTheLastReplica:
    stateless = True

    def filter(self, state, pod, node):
        return error("broken") if pod.group_name == "a-r8" else None


@pytest.mark.parametrize(("accelerators", "bound"), [(True, 2), (False, 0)])
def test_an_error_in_a_later_child_does_not_fail_an_earlier_turn(monkeypatch, accelerators, bound):
    options = dict(plugins=[FailsForTheLastReplica], accelerators=accelerators)
    assert first_turn(monkeypatch, replicas("a", "a", 9), **options)[1] == bound
