"""Runs that are planned under a user's Filter bind pods where the oracle does."""

from random import Random

import pytest

from gangsched.engine.accel.plans import run
from gangsched.host.default import Host
from gangsched_framework.status import unschedulable
from gangsched_framework.testing import make_node, make_pod_group, make_pods
from tests.properties.user_plugins import ByName, Plugin, core_with, dice


class ByNode(Plugin):
    locality = "node"

    def sign_pod(self, pod):
        return pod.labels["app"]

    def filter(self, state, pod, node):
        return unschedulable("not here") if dice(node.name, node.labels["age"], pod.labels["app"]) % 3 == 0 else None


class CountsThroughHandle(ByNode):
    def filter(self, state, pod, node):
        return unschedulable("full") if self.snapshot.node(node.name).pod_count > dice(node.name) % 9 else None


class CountsPods(ByNode):
    def filter(self, state, pod, node):
        return unschedulable("full") if node.pod_count > dice(node.name) % 9 else None


def decisions(core, seed):
    rng, host, made = Random(seed), Host(core), []
    for job in range(8):
        for at in range(12) if job == 0 else rng.sample(range(12), rng.choice((0, 0, 1))):
            node = make_node(f"n{at}").label("age", str(job))
            core.add(node.capacity(cpu=rng.choice((4, 8, 12)), memory="32Gi", pods=20).obj())
        count = rng.randint(5, 18)
        pods = make_pods(count, f"j{job}").requests(cpu=rng.choice((1, 1, 2))).label("app", rng.choice("ab"))
        if rng.random() < 0.3:
            core.add(make_pod_group(f"j{job}").min_count(count).obj())
            pods = pods.in_group(f"j{job}")
        for pod in pods.obj():
            core.add(pod)
        while report := core.step():
            made += host.carry_out(report.decisions)
    return made


@pytest.mark.quick(only=["CountsThroughHandle-True-0"])
@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 12))])
@pytest.mark.parametrize(
    ("plugin", "plans"), [(ByNode, True), (CountsThroughHandle, True), (CountsPods, False), (ByName, False)]
)
def test_decisions_equal_the_oracle(plugin, plans, seed, monkeypatch):
    monkeypatch.setattr(run, "START", 2)
    fast, oracle = (core_with(plugin, position=99 * (seed % 2), oracle=oracle) for oracle in (False, True))
    assert decisions(fast, seed) == decisions(oracle, seed)
    assert bool(fast.accelerators.search.run.planned) == plans
