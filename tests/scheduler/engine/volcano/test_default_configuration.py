"""Without a configuration of the user's, Volcano packs pods as an installed one does."""

from pathlib import Path

import pytest

from gangsched import Engine
from tests.scheduler.host.running import ran, then
from tests.scheduler.why.manifests import conf, node, pod


def quarter(name):
    """A pod that asks for a quarter of a node."""
    return pod(name, 2, cpu=8, schedulerName="volcano")


def with_one_pod(**options):
    return ran(node("a"), node("b"), quarter("first"), **options)


def nodes_used_by_two(engine):
    return len(set(then(engine, quarter("second")).bindings.values()))


@pytest.mark.parametrize("policy", ["volcano", None])
def test_small_pods_share_a_node(policy, tmp_path):
    engine = with_one_pod(policy=policy)
    engine.save(tmp_path / "saved")
    assert [nodes_used_by_two(each) for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine)] == [1, 1, 1]


def test_a_configuration_without_binpack_spreads_them():
    assert nodes_used_by_two(with_one_pod(config=conf(), policy="volcano")) == 2


def test_an_old_checkpoint_keeps_the_default_that_it_started_with(tmp_path):
    """2.0.0 saved ``with_one_pod()`` in this file. Never write it again."""
    engine = Engine.load(Path(__file__).parent / "stored" / "started-by-a-pod-2.0.0.json.gz")
    engine.save(tmp_path / "saved")
    assert [nodes_used_by_two(each) for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine)] == [2, 2, 2]
