"""The further orders of victims skip a hopeless node, and break ties by size."""

from itertools import permutations

import pytest

from gangsched.engine.volcano.actions import victim_orders
from tests.scheduler.engine.volcano.cluster import conf, job
from tests.scheduler.engine.volcano.test_victim_orders import PREEMPT, member, running, victims  # noqa: F401


@pytest.mark.parametrize("minimum", [2, 3], ids=["gang decides", "drf decides"])
def test_a_hopeless_node_gets_no_further_order(victims, monkeypatch, minimum):  # noqa: F811
    monkeypatch.setattr(victim_orders, "_led_by_each_kind", lambda _: pytest.fail("further orders were built"))
    assert victims(PREEMPT, *(running(name, minimum, (0, 2, 2)) for name in "xy"), gpus=8, wants=8) == []


@pytest.mark.parametrize("cpus", list(permutations((8, 16, 32))))
def test_drf_gets_the_smallest_of_equally_useful_victims(victims, cpus):  # noqa: F811
    sizes = [*((cpu, 2) for cpu in cpus), (8, 1)]
    pods = [member("x", at, gpus).requests(cpu=cpu, gpu=gpus) for at, (cpu, gpus) in enumerate(sizes)]
    train = [job("x", minimum=2)[0], *(pod.node("n").phase("Running").obj() for pod in pods)]
    assert victims(conf("allocate, preempt", "gang drf"), train, gpus=7, wants=4) == [("x", 2)] * 2
