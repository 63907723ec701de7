"""Preemption that visits no node when no pod has a lower priority, against one that visits each."""

from random import Random

import pytest

from gangsched import Engine
from gangsched_framework.preemption.pod_preemption import PodPreemption
from gangsched_framework.testing import make_node, make_pod, make_pod_group
from tests.budget import seeds
from tests.scheduler.engine.accel.retries.test_slot_counts import calls_of


def decisions(seed):
    """A running pod may take its priority from a group, or run on a node that is gone."""
    rng, engine, made = Random(seed), Engine(), []
    engine.apply(make_node(f"n{at}").capacity(cpu=rng.choice((2, 4)), pods=110).obj() for at in range(4))
    engine.apply(make_pod_group("g").disruption("all").priority(rng.choice((1, 5))).obj())
    for step in range(25):
        what, pod = (
            rng.random(),
            make_pod(f"p{step}").requests(cpu=rng.randint(1, 5)).priority(rng.choice((1, 5, 5, 5))),
        )
        if what < 0.1:
            engine.apply(pod.in_group("g").node(rng.choice(("n0", "n1", "gone"))).obj())
        elif what < 0.8 or not engine.bindings:
            engine.apply(pod.obj())
        else:
            engine.finish(rng.choice(sorted(engine.bindings)))
        if step == 15:
            engine = engine.fork()
        made += [report.decisions for report in engine.run_ready()]
        engine.advance(3)
    return made


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(6, 100))
def test_the_decisions_and_messages_are_those_of_the_search(monkeypatch, seed):
    fast = decisions(seed)
    monkeypatch.setattr(PodPreemption, "_has_no_victims", lambda _: False)

    assert fast == decisions(seed)


@pytest.mark.parametrize("priority, visits", [(0, 0), (1, 1)])
def test_a_node_is_visited_only_if_some_pod_has_a_lower_priority(monkeypatch, priority, visits):
    engine, visited = Engine(), calls_of(monkeypatch, PodPreemption, "_try_node")
    engine.apply(make_node("n").capacity(cpu=1, pods=110).obj(), make_pod("running").requests(cpu=1).node("n").obj())
    engine.apply(make_pod("waiting").requests(cpu=1).priority(priority).obj())

    engine.step()

    assert len(visited) == visits
