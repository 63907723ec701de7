"""With ``slowdown``, ties between nodes follow a shuffle, since ties by name fill rack after rack."""

import pytest

from gangsched import compare, replay_trace

PAIRS = [{"submit": 0, "duration": 3600, "gpus": 16, "pods": 2} for _ in range(8)]
RACKS = "16x8gpu,rack=2"


def lost(**options):
    return replay_trace(PAIRS, RACKS, quiet=True, **options).summary["gpu_seconds"]["lost"]


def bindings(**options):
    return replay_trace(PAIRS, RACKS, quiet=True, **options).bindings


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "volcano", "kueue"])
def test_jobs_do_not_land_in_one_rack_by_the_names_of_the_nodes(policy):
    assert lost(policy=policy, slowdown="rack=1.5") > 0
    assert lost(policy=policy, slowdown="rack=1.5", node_order="name") == 0


def test_a_configuration_may_state_the_order_by_name(tmp_path):
    config = tmp_path / "config.yaml"
    config.write_text("apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nnodeOrder: name\n")
    assert bindings(slowdown="rack=1.5", config=config) == bindings()


def test_a_factor_of_one_shuffles_nothing():
    assert bindings(slowdown="rack=1") == bindings()


def test_the_shuffle_follows_the_seed_and_is_that_of_seed_0_without_one():
    first, second, zero = (bindings(slowdown="rack=1.5", seed=seed, resample="none") for seed in (1, 2, 0))
    assert first != second
    assert zero == bindings(slowdown="rack=1.5")


def test_resamples_cover_the_luck_of_the_shuffle_even_if_they_keep_the_jobs():
    result = compare(PAIRS, RACKS, policy="fifo", slowdown="rack=1.5", seeds=6, resample="none", quiet=True)
    assert len({row["lost_gpu_hours"] for row in result.resamples}) > 1
