"""A ResourceQuota counts the default PriorityClass, pod-level limits and overhead as an API server does."""

from itertools import permutations

import pytest

from gangsched import Engine, make_pod, make_pods, replay_trace, to_manifest
from gangsched.traces.in_memory import _content
from gangsched_framework.objects import PriorityClass
from tests.scheduler.host.quota_manifests import NODE, job, manifest, quota, service, template, usual


def ran(*objects, **options):
    engine = Engine(**options)
    engine.apply([NODE, *objects])
    engine.run()
    return engine


def pod(name, uid=None, **spec):
    metadata = {"name": name, **({"uid": uid} if uid else {})}
    return {**manifest("v1", "Pod", name, spec=template(**spec)["spec"]), "metadata": metadata}


@pytest.mark.parametrize("order", list(permutations(range(3))))
@pytest.mark.parametrize("operator, bound", [("In", 3), ("NotIn", 5)])
def test_a_pod_without_a_class_has_the_default_in_any_order_of_the_input(order, operator, bound):
    objects = [usual(), quota({"cpu": 3}, operator), job("train", 5)]
    assert len(ran(*(objects[at] for at in order)).bindings) == bound


def test_built_pods_with_the_value_of_a_built_default_count():
    pods = make_pods(5).priority(100).obj()
    assert len(ran(quota({"pods": 3}, "In"), PriorityClass("usual", 100, global_default=True), pods).bindings) == 3


@pytest.mark.parametrize(
    "old, value, has_default",
    [({}, 100, True), ({"priority": 7}, 100, False), ({"priority": 0, "uid": "1f2e"}, 0, False)],
    ids=["default", "own-priority", "dumped"],
)
def test_a_quota_and_preemption_toleration_agree_on_who_has_the_default(old, value, has_default):
    running = pod("old", cpu=60, nodeName="n", **old)
    counted = ran(usual(value), quota({"pods": 1}, "In"), running, pod("new"))
    assert ("default/new" not in counted.bindings) == has_default

    tolerant, prefix = usual(value), "preemption-toleration.scheduling.x-k8s.io/"
    tolerant["metadata"]["annotations"] = {
        f"{prefix}minimum-preemptable-priority": "900",
        f"{prefix}toleration-seconds": "-1",
    }
    preempted = ran(tolerant, running, pod("new", cpu=60, priority=500), plugins=["PreemptionToleration"])
    assert ("default/old" not in preempted.evicted) == has_default


def test_why_names_the_job_that_uses_the_quota_of_the_default_class():
    engine = ran(usual(), quota({"cpu": 3}, "In"), job("first", 3), job("second"))
    assert "first (3)" in str(engine.why("second"))


def test_a_running_pod_is_not_counted_again_beside_the_quotas_status():
    with_status = {**quota({"pods": 3}, "In"), "status": {"used": {"pods": 1}}}
    engine = ran(usual(), with_status, pod("old", nodeName="n"), job("train", 5))
    assert len(engine.api_server.admission.held) == 3


def test_volcano_admits_no_job_beside_pods_that_fill_the_quota_of_the_default_class():
    config = {"actions": "enqueue, allocate", "tiers": [{"plugins": [{"name": "gang"}, {"name": "resourcequota"}]}]}
    tasks = [{"name": "w", "replicas": 2, "template": template()}]
    gang = manifest("batch.volcano.sh/v1alpha1", "Job", "gang", spec={"schedulerName": "volcano", "tasks": tasks})
    engine = ran(usual(), quota({"cpu": 3}, "In"), pod("old", cpu=2, nodeName="n"), gang, config=config)
    assert len(engine.api_server.admission.held) == 2  # of an admitted job, one pod would fit


FOUR_CPUS = {"limits": {"cpu": 4}}
SANDBOX = manifest("node.k8s.io/v1", "RuntimeClass", "sandbox", handler="kata", overhead={"podFixed": {"cpu": 2}})


@pytest.mark.parametrize(
    "spec, bound",
    [
        ({"resources": FOUR_CPUS}, 2),
        ({"resources": FOUR_CPUS, "limits": {"cpu": 1}}, 2),
        ({"resources": {"limits": {"memory": "1Gi"}}, "limits": {"cpu": 2}}, 4),
        ({"runtimeClassName": "sandbox", "limits": {"cpu": 2}}, 2),
        ({"runtimeClassName": "sandbox", "resources": FOUR_CPUS}, 1),
        ({"runtimeClassName": "sandbox", "cpu": 0, "limits": {"cpu": 0}}, 5),
    ],
)
def test_a_quota_of_limits_counts_the_pod_level_and_the_overhead(spec, bound):
    assert len(ran(SANDBOX, quota({"limits.cpu": 8}), job("train", 5, **spec)).bindings) == bound


def test_a_fork_a_checkpoint_a_manifest_and_a_replay_keep_the_count(tmp_path):
    objects = [usual(), quota({"limits.cpu": 8}, "In"), job("train", 5, resources=FOUR_CPUS)]
    engine = ran(*objects)
    engine.save(tmp_path / "saved")
    for copy in (engine.fork(), Engine.load(tmp_path / "saved")):
        copy.apply(quota({"limits.cpu": 12}, "In"))
        copy.run()
        assert len(copy.bindings) == 3
    written = to_manifest(engine.core.pod(min(engine.bindings)))
    assert written["spec"]["resources"]["limits"] == {"cpu": "4"}
    replay = replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": [NODE, *objects]}], policy="fifo", quiet=True)
    assert sorted(row["bound"] for row in replay.pods) == [0, 0, 100, 100, 200]


def test_a_lowered_pod_level_limit_lets_a_deployment_into_its_quota():
    engine = ran(quota({"limits.cpu": 8}), service("Deployment", "web", 2, resources={"limits": {"cpu": 16}}))
    assert not engine.bindings
    engine.apply(service("Deployment", "web", 2, resources=FOUR_CPUS))
    engine.run()
    assert len(engine.bindings) == 2


def test_the_digest_of_a_built_pod_has_the_fields_of_1_5_0():
    assert len(_content(make_pod("p").obj().spec)) == 22
