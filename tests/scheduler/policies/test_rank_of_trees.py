"""Among the jobs of one instant, a tree waits at the rank of the pod that began its wait."""

from pathlib import Path

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod, make_pod_group

GROUP = make_pod_group("g").min_count(2).obj()
A, B = (make_pod(name).in_group("g").requests(gpu=1).obj() for name in "ab")
LONE = make_pod("lone").requests(gpu=2).obj()
QUOTA = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": {"hard": {"pods": "100"}}}
GANG_WINS, LONE_WINS = ["default/a", "default/b"], ["default/lone"]


def engine_with(*objects):
    engine = Engine()
    engine.apply(make_node("n").capacity(gpu=2).obj(), *objects)
    return engine


def winners(engine):
    engine.run()
    return sorted(engine.bindings)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("quota", [[], [QUOTA]], ids=["", "quota"])
@pytest.mark.parametrize("time", ["0s", "500ms", "10s"])
@pytest.mark.parametrize(("pods", "expected"), [((A, LONE, B), GANG_WINS), ((LONE, A, B), LONE_WINS)])
def test_the_first_pod_decides_whenever_its_group_came(pods, expected, time, quota, tmp_path):
    engine = engine_with(GROUP, *quota)
    engine.run_until(time)
    engine.apply(pods)
    engine.save(tmp_path / "saved")
    assert winners(Engine.load(tmp_path / "saved")) == winners(engine) == expected


@pytest.mark.parametrize("first", [A, B], ids=["a", "b"])
def test_the_first_pod_decides_if_the_group_comes_last_whatever_its_name(first):
    assert winners(engine_with(first, LONE, B if first is A else A, GROUP)) == GANG_WINS


def test_a_member_that_is_created_again_has_a_new_rank():
    engine = engine_with(GROUP, A, B)
    engine.delete(A, B)
    engine.apply(LONE, A, B)
    assert winners(engine) == LONE_WINS


def test_a_held_gang_of_an_older_checkpoint_keeps_its_place():
    """Release 2.3.0 saved it while a pod filled the node and the quota. The gang came at 10 s, and the pod at 20 s."""
    engine = Engine.load(Path(__file__).parents[1] / "checkpoint" / "held-gang-2.3.0.json.gz")
    engine.apply(QUOTA)
    engine.delete("pod/running")
    assert winners(engine) == GANG_WINS
