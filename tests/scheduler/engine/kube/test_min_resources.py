"""A PodGroup of Coscheduling is not tried while the cluster has less free than its minResources."""

import pytest

from gangsched import InputError
from gangsched_framework.testing import make_pod
from tests.plugins.ported import GPU, bound, engine_of, evicted, gang, manifest, node, play, pod


@pytest.mark.parametrize(
    ("needs", "gap"),
    [
        ({GPU: 6}, ""),  # the sum counts, although no node has that much
        ({GPU: 7}, f"{GPU} 1"),
        ({"cpu": "128001m", "memory": "1Gi"}, "cpu 1m, memory 1Gi"),
        ({"example.com/absent": 1}, "example.com/absent 1"),
        ({"pods": 1000}, ""),  # minMember replaces it
    ],
)
def test_the_free_resources_of_all_nodes_must_cover_it(needs, gap):
    tainted = node("b", 4) | {"spec": {"taints": [{"key": "k", "effect": "NoSchedule"}]}}
    engine = engine_of(None, [node("a", 4), tainted, pod("other", 2, on="a")], gang("g", 2, 1, min_resources=needs))
    assert bound(engine, "g") == ([] if gap else ["g-0", "g-1"])
    assert not gap or f"(resource gap: {gap})" in engine.core.pod("default/g-0").condition("PodScheduled").message


@pytest.mark.parametrize(("needs", "victims"), [(None, ["low"]), ({GPU: 8}, [])])
def test_a_group_that_it_refuses_does_not_preempt(needs, victims):
    engine = engine_of(None, [node("n"), pod("low", 4, on="n")], gang("g", 2, 4, min_resources=needs, priority=9))
    assert evicted(engine) == victims
    if not victims:
        answer = engine.why("g")
        assert "Coscheduling refuses a group whose minResources are not free" in answer.text()
        assert "raise-priority" not in [remedy.kind for remedy in answer.remedies]


@pytest.mark.parametrize(("gpus", "started"), [(0, ["g-0"]), (1, [])])
def test_an_overcommitted_resource_counts_as_none_free(gpus, started):
    cluster = [node("n", 4), pod("other", 6, on="n")]
    assert bound(engine_of(None, cluster, gang("g", 1, 0, min_resources={GPU: gpus})), "g") == started


def test_a_volcano_group_is_not_checked_in_this_cycle():
    group = manifest("scheduling.volcano.sh/v1beta1", "PodGroup", "g", spec={"minMember": 1, "minResources": {GPU: 99}})
    engine = engine_of(None, node("n"), [group, make_pod("g-0").in_group("g").obj()])
    assert bound(engine, "g") == ["g-0"]


def test_min_member_pod_slots_are_needed_too():
    cluster = [node("n", pods=2), pod("low", on="n")]
    assert evicted(engine_of(None, cluster, gang("g", 2, 1, min_resources={}, priority=9))) == []


def test_what_its_own_pods_hold_counts_as_free():
    group, *pods = gang("g", 3, 2, min_resources={GPU: 8})
    group["spec"]["minMember"] = 2
    assert len(engine_of(None, node("n"), [group, *pods[:2]], pods[2]).bindings) == 3


@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_it_starts_when_enough_is_free_and_an_equal_group_without_it_does_not_wait(policy):
    cluster = [node("n"), pod("other", 4, on="n")]
    engine = engine_of(None, cluster, gang("g", 2, 1, min_resources={GPU: 6}), gang("h", 2, 1), policy=policy)
    assert bound(engine, "g") == []
    assert policy == "fifo" or bound(engine, "h") == ["h-0", "h-1"]
    engine.delete(engine.core.pod("default/other"))
    play(engine, [])
    assert bound(engine, "g") == ["g-0", "g-1"]


def test_why_names_it_and_offers_to_lower_it():
    answer = engine_of(None, node("n", 4), gang("g", 2, 1, min_resources={GPU: 8})).why("g")
    assert (answer.cause, "minResources exceed" in answer.summary) == ("capacity", True)
    assert "lower-min-resources" in [remedy.kind for remedy in answer.remedies]


@pytest.mark.filterwarnings("ignore:.*assumed")
@pytest.mark.parametrize(("scheduler", "victims"), [("scheduler-plugins-scheduler", []), ("kai-scheduler", ["low"])])
def test_an_operator_writes_it_for_scheduler_plugins(scheduler, victims):
    spec = pod("p", 4, schedulerName=scheduler, priority=9)["spec"]
    spec["containers"][0]["name"] = "pytorch"
    roles = {"Worker": {"replicas": 2, "template": {"spec": spec}}}
    job = manifest("kubeflow.org/v1", "PyTorchJob", "j", spec={"pytorchReplicaSpecs": roles})
    profiles = {"kind": "KubeSchedulerConfiguration", "profiles": [{"schedulerName": scheduler}]}
    configuration = {"apiVersion": "kubescheduler.config.k8s.io/v1", **profiles}
    assert evicted(engine_of(configuration, [node("n"), pod("low", 4, on="n")], job)) == victims


def test_a_bad_quantity_is_an_error_with_its_field():
    with pytest.raises(InputError, match=r"spec\.minResources"):
        engine_of(None, gang("g", 1, 1, min_resources={"cpu": "-1"}))
