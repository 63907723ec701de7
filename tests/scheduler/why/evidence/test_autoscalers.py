"""``why`` says whether a node will come, from the evidence of cluster-autoscaler and Karpenter, or from a Pool."""

import json

import pytest

from gangsched.live.recording.snapshot import snapshot
from gangsched.whatif.changes import Added
from gangsched.whatif.comparison import compare
from tests import pool_manifests
from tests.scheduler.live.test_reading import forbidding
from tests.scheduler.why.autoscaler_records import (
    BUSY,
    FULL,
    KARPENTER,
    NOMINATED,
    NOW,
    SMALL,
    WOULD_NOT_FIT,
    at,
    claim,
    event,
    gang,
    karpenter_refuses,
    status,
    status_of,
    triggered,
    waiting,
)
from tests.scheduler.why.manifests import GPU, VOLCANO, dumped, job, loaded, node, obj, owned_by, pod, vcjob

OLD_STATUS = """Cluster-autoscaler status at 2026-03-01 10:30:00.5 +0000 UTC:
Cluster-wide:
  Health:      Healthy (ready=1 unready=0 notStarted=0 longNotStarted=0 registered=1 longUnregistered=0)

NodeGroups:
  Name:        gpu
  Health:      Healthy (ready=1 unready=0 (resourceUnready=0) notStarted=0 cloudProviderTarget=2 (minSize=0, maxSize=4))
  ScaleUp:     InProgress (ready=1 cloudProviderTarget=2)
"""


ON_EKS = [node("ip-1", 8, {"eks.amazonaws.com/nodegroup": "gpu"}), dumped(pod("old", nodeName="ip-1")), NOW, *gang(1)]
UUID, BY_EKSCTL = "7ac2e1b4-1111-2222-3333-444455556666", "eksctl-lab-nodegroup-gpu-NodeGroup-1A2B3C"
TO_NODE = event("g-0", "Nominated", "Pod should schedule on: nodeclaim/gpu-x7k2p, node/new")
INITIALIZED = "karpenter.sh/initialized"


@pytest.mark.parametrize(
    "objects, state, pool",
    [
        ([*SMALL, triggered("g-0", 0, 1, 4)], "coming", "gpu"),
        ([*SMALL, triggered("g-0", 0, 1, 1)], "coming", "gpu"),
        ([*SMALL, triggered("g-0", 0, 1, 4, minute=10)], None, None),
        ([*SMALL, triggered("g-0", 0, 1, 4, minute=10), status(0, 1, 4)], "coming", "gpu"),
        ([*SMALL, triggered("g-0", 0, 1, 4), status(0, 0, 4, minute=29)], "coming", "gpu"),
        ([*SMALL, triggered("g-0", 0, 1, 4), status(0, 0, 4)], None, None),
        ([*SMALL, triggered("g-0", 0, 1, 4), status(0, 1, 4, status="Backoff")], "failing", "gpu"),
        ([*SMALL, event("g-0", "NotTriggerScaleUp", "1 in backoff after failed scale-up")], "failing", ""),
        ([*SMALL, event("g-0", "NotTriggerScaleUp", FULL)], "no-pool-fits", ""),
        ([*BUSY, event("g-0", "NotTriggerScaleUp", FULL)], "at-limit", ""),
        ([*BUSY, event("g-0", "NotTriggerScaleUp", FULL), status(1, 1, 4)], None, None),
        ([*BUSY, event("g-0", "NotTriggerScaleUp", f"{WOULD_NOT_FIT}: 1 max limit reached")], "at-limit", ""),
        ([*BUSY, event("g-0", "NotTriggerScaleUp", "1 not ready for scale-up")], "failing", ""),
        ([*BUSY, event("g-0", "NotTriggerScaleUp", WOULD_NOT_FIT)], None, None),
        ([*BUSY, event("g-0", "NotTriggerScaleUp", "pod didn't trigger scale-up: ")], None, None),
        ([*SMALL, event("g-0", "NotTriggerScaleUp", WOULD_NOT_FIT)], "no-pool-fits", ""),
        ([*BUSY, status(1, 2, 4)], "coming", "gpu"),
        ([*BUSY, status_of(OLD_STATUS)], "coming", "gpu"),
        ([*BUSY, status(1, 2, 4, minute=1)], None, None),
        ([*BUSY, status(1, 2, 4, unready=1)], None, None),
        ([*BUSY, status(1, 2, 4, name="other")], None, None),
        ([*BUSY, status(1, 1, 1, name="https://cloud.example/instanceGroups/gpu-grp")], "at-limit", "gpu-grp"),
        ([*BUSY, status(1, 2, 4, suspended=1)], None, None),
        ([*BUSY, status(1, 1, 4, health="Unhealthy")], "failing", "gpu"),
        ([*BUSY, status_of("autoscalerStatus: Running\nclusterWide: {health: {status: Unhealthy}}")], "failing", ""),
        ([*BUSY, status_of("autoscalerStatus: Initializing")], "failing", ""),
        ([*BUSY, status_of(OLD_STATUS.partition("NodeGroups")[0].replace("Healthy", "Unhealthy"))], "failing", ""),
        ([*ON_EKS, status(1, 2, 4, name=f"eks-gpu-{UUID}")], "coming", f"eks-gpu-{UUID}"),
        ([*ON_EKS, status(1, 2, 4, name=f"eks-gpu-small-{UUID}")], None, None),
        ([*ON_EKS, status(1, 2, 4, name=BY_EKSCTL)], "coming", BY_EKSCTL),
        ([*SMALL, TO_NODE, node("new", 0, {"karpenter.sh/registered": "true"})], "coming", "gpu"),
        ([*SMALL, TO_NODE, node("new", 0, {"karpenter.sh/registered": "true", INITIALIZED: "true"})], None, None),
        ([*SMALL, NOMINATED], "coming", "gpu"),
        ([*SMALL, event("g-0", "Nominated", "Pod should schedule on: machine/gpu-x7k2p")], "coming", "gpu"),
        ([*BUSY, karpenter_refuses('all instance types exceed limits for provisioner: "a"')], "at-limit", "a"),
        ([*BUSY, karpenter_refuses('all available instance types exceed limits for nodepool "a"')], "at-limit", "a"),
        ([*SMALL, claim()], "coming", "gpu"),
        ([*SMALL, NOMINATED, claim(Launched=("Unknown", "AwaitingReconciliation"))], "coming", "gpu"),
        ([*SMALL, NOMINATED, claim(Launched=("Unknown", "LaunchFailed"))], "failing", "gpu"),
        ([*SMALL, NOMINATED, claim(1, Initialized=("Unknown", "ResourceNotRegistered"))], "failing", "gpu"),
        ([*SMALL, NOMINATED, claim(Initialized=("True", "Initialized"))], None, None),
        ([*SMALL, karpenter_refuses("no instance type has enough resources")], "no-pool-fits", ""),
        ([*BUSY, karpenter_refuses('all available instance types exceed limits for nodepool: "a"')], "at-limit", "a"),
        ([*BUSY, karpenter_refuses("node limits have been exhausted for nodepool (NodePool=a)")], "at-limit", "a"),
        ([*BUSY, event("g-0", "FailedScheduling", "0/1 nodes are available")], None, None),
    ],
)
def test_the_state_follows_the_evidence(objects, state, pool):
    engine = loaded(*objects)
    answer, (listed,) = engine.why("g"), engine.why()
    found = answer.autoscaler
    assert ((found.state, found.pool) if found else (None, None)) == (state, pool)
    assert (listed.autoscaler, listed.cause) == (found, answer.cause)
    assert (answer.cause == "provisioning") == (state == "coming") == (not answer.remedies)


def test_a_full_node_pool_does_not_hide_why_the_others_refuse():
    other = 'incompatible with nodepool "gpu", did not tolerate gpu=true:NoSchedule'
    refusal = karpenter_refuses(f'all available instance types exceed limits for nodepool: "system"; {other}')
    text = loaded(*SMALL, refusal).why("g").autoscaler.text
    assert "that pool may not suit it" in text
    assert other in text


def test_a_scale_up_that_is_cut_to_the_maximum_does_not_cover_the_gang():
    cut = [node("system", 0), *(triggered(f"g-{n}", 0, 3, 3) for n in range(3))]
    answer = loaded(*cut, *gang(4)).why("g")
    assert (answer.autoscaler.state, answer.cause, answer.remedies) == ("at-limit", "capacity", ())
    assert loaded(*cut, *gang(4, minimum=3)).why("g").cause == "provisioning"


def test_a_full_pool_gets_a_higher_maximum_that_starts_the_gang():
    engine = loaded(node("gpu-1"), node("gpu-2"), *gang(3), status(2, 2, 2))
    answer = engine.why("g")
    assert "2 nodes idle" in answer.document()["autoscaler"]["text"]
    (remedy,) = (each for each in answer.remedies if each.kind != "lower-minimum")
    assert (remedy.kind, remedy.count, remedy.who) == ("raise-pool-maximum", 1, "administrator")
    remedy.apply(engine)
    engine.run()
    assert len(engine.bindings) == 3


def test_nodes_on_their_way_count_towards_a_higher_maximum():
    answer = loaded(node("gpu-1"), *gang(4), *(triggered(f"g-{n}", 1, 3, 3) for n in range(2))).why("g")
    assert [each.count for each in answer.remedies if each.kind == "raise-pool-maximum"] == [1]


@pytest.mark.parametrize("target", [2, 3])
def test_volcano_hides_the_pods_that_fit(target):
    group = dumped(obj(VOLCANO, "PodGroup", "g", spec={"minMember": 4}), phase="Inqueue")
    member = {"meta": {"annotations": {"scheduling.k8s.io/group-name": "g"}}, "schedulerName": "volcano"}
    pods = [waiting(f"g-{n}", "Schedulable" if n < 2 else "Unschedulable", **member) for n in range(4)]
    found = loaded(node("gpu-1"), node("gpu-2"), group, *pods, status(2, target, 8)).why("g").autoscaler
    assert (found.state, found.pool, "Schedulable" in found.text) == ("unseen", "gpu", True)


def test_enqueue_hides_a_job():
    spec = {"minMember": 2, "minResources": {GPU: 16}}
    group = obj(VOLCANO, "PodGroup", "v-1", owned_by("batch.volcano.sh/v1alpha1", "Job", "v"), spec=spec)
    engine = loaded(node("system", 0), dumped(vcjob("v")), dumped(group, phase="Pending"), status(0, 0, 4))
    assert "enqueue holds the job" in engine.why("v").autoscaler.text


def test_a_provisioning_request_that_fails_is_quoted():
    kueue = "kueue.x-k8s.io/v1beta2"
    held = dumped(job("j", suspend=True))
    workload = dumped(obj(kueue, "Workload", "w", owned_by("batch/v1", "Job", "j"), spec={"queueName": "q"}))
    request = obj("autoscaling.x-k8s.io/v1", "ProvisioningRequest", "r", owned_by(kueue, "Workload", "w"))
    refused = dumped(request, conditions=[{"type": "Provisioned", "status": "False", "reason": "CapacityIsNotFound"}])
    assert "Kueue holds the job" in loaded(node("n"), held, workload, status(0, 0, 4)).why("j").autoscaler.text
    found = loaded(node("n"), held, workload, refused).why("j").autoscaler
    assert (found.state, found.text.endswith("CapacityIsNotFound")) == ("failing", True)


def test_whatif_shows_the_nodes_that_come():
    engine = loaded(*SMALL, NOMINATED)
    (effect,) = compare(engine, engine.fork(), {}, Added())
    assert (effect.document()["cause"], effect.document()["autoscaler"]["state"]) == ("provisioning", "coming")


def test_what_is_not_modelled_is_named():
    spot = node("spot", 0, {"karpenter.sh/capacity-type": "spot"})
    engine = loaded(*SMALL, spot, dumped(obj(KARPENTER, "NodePool", "gpu")))
    assert any("choice of instances" in warning for warning in engine.warnings)
    assert all(words in engine.why("g").text(300) for words in ("spot nodes", "autoscaler may add"))


@pytest.mark.parametrize("text", ["", "[", "a: 1\n---\nb: 2", "7"])
def test_a_status_that_cannot_be_read_draws_a_warning(text):
    engine = loaded(*BUSY, status_of(text))
    assert any("the cluster autoscaler's pools are unknown" in warning for warning in engine.warnings)
    assert engine.why("g").cause == "capacity"


def test_a_job_of_a_cluster_waits_for_the_nodes_of_a_pool():
    answer = loaded(*SMALL, pool_manifests.pool()).why("g")
    assert (answer.state, answer.cause, answer.remedies) == ("waiting", "provisioning", ())
    assert (answer.autoscaler.state, answer.autoscaler.pool) == ("coming", "gpu")


def test_a_pool_gets_a_higher_maximum():
    engine = loaded(pool_manifests.pool(max=3), job("a", 5))
    answer = engine.why("job/a")
    (remedy,) = (each for each in answer.remedies if each.kind == "raise-pool-maximum")
    assert (answer.autoscaler.state, remedy.count, remedy.commands) == ("at-limit", 2, ())
    assert remedy.document()["change"]["patch"] == [{"kind": "Pool", "name": "gpu", "patch": {"spec": {"max": 5}}}]
    remedy.apply(engine)
    engine.run()
    assert len(engine.bindings) == 5


@pytest.mark.parametrize("may_read", [True, False])
def test_a_snapshot_reads_the_status_where_it_may(may_read):
    client, told = forbidding(), []
    lists = client.fallback

    def answer(request):
        if request.path.endswith("/events"):
            return {
                "items": [dumped(triggered("g-0", 0, 1, 4)), dumped(NOMINATED)],
                "metadata": {"resourceVersion": "1"},
            }
        is_status = request.path == "/api/v1/namespaces/kube-system/configmaps/cluster-autoscaler-status"
        return status(0, 1, 4) if is_status and may_read else lists(request)

    client.fallback = answer
    _, *items = snapshot(client, told.append).items
    assert [item["kind"] for item in items] == ["Event", "Event"] + ["ConfigMap"] * may_read
    assert any("cluster-autoscaler-status" in str(note) for note in told) != may_read


@pytest.mark.quick(only=["max total nodes in cluster reached-1", "1 max cluster cpu limit reached-4"])
@pytest.mark.parametrize("most", [1, 4])
@pytest.mark.parametrize("limit", ["max total nodes in cluster reached", "1 max cluster cpu limit reached"])
def test_no_maximum_of_a_pool_lifts_a_limit_of_the_cluster(limit, most):
    answer = loaded(*BUSY, event("g-0", "NotTriggerScaleUp", limit), status(1, 1, most)).why("g")
    assert (answer.autoscaler.state, limit in answer.autoscaler.text) == ("at-limit", True)
    assert {remedy.kind for remedy in answer.remedies} & {"add-nodes", "raise-pool-maximum"} == {"add-nodes"}


@pytest.mark.parametrize(
    "labels, minute, cause",
    [
        ({"accelerator": "h100"}, 29, "provisioning"),
        ({"accelerator": "h100"}, 1, "pod-too-large"),
        ({}, 29, "pod-too-large"),
        ({"accelerator": "none"}, 29, "pod-too-large"),
        ({"amd.com/gpu.family": "AI"}, 29, "pod-too-large"),
        ({"karpenter.k8s.aws/instance-gpu-count": "0"}, 29, "pod-too-large"),
        ({"karpenter.k8s.aws/instance-gpu-count": "1"}, 29, "pod-too-large"),
        ({"karpenter.k8s.aws/instance-gpu-count": "8"}, 29, "provisioning"),
    ],
)
def test_a_pod_is_not_too_large_for_a_new_node_that_has_yet_to_list_its_gpus(labels, minute, cause):
    new = obj("v1", "Node", "new", {"labels": labels, "creationTimestamp": at(minute)})
    answer = loaded(*SMALL, dumped(new, allocatable={"cpu": 32, "pods": 20})).why("g")
    assert (answer.cause, not answer.remedies) == (cause, cause == "provisioning")


@pytest.mark.parametrize("gpus, cpus, cause", [(8, 1, "provisioning"), (16, 1, "pod-too-large"), (8, 48, "constraint")])
def test_a_new_node_is_judged_by_what_it_lists_and_by_the_nodes_of_its_type(gpus, cpus, cause):
    def of_pool(name, minute, **allocatable):
        labels = {"node.kubernetes.io/instance-type": "p4", "accelerator": "a100", "pool": name}
        return dumped(obj("v1", "Node", name, {"labels": labels, "creationTimestamp": at(minute)}), **allocatable)

    old = of_pool("old", 1, allocatable={"cpu": 64, "pods": 20, GPU: 8})
    new = of_pool("new", 29, allocatable={"cpu": 32, "pods": 20})
    assert loaded(old, new, dumped(pod("p", gpus, cpus, nodeSelector={"pool": "new"}))).why("p").cause == cause


def test_an_unhealthy_cluster_is_named_although_nodes_are_coming():
    written = json.loads(status(1, 2, 4)["data"]["status"]) | {"clusterWide": {"health": {"status": "Unhealthy"}}}
    verdict = loaded(*BUSY, status_of(json.dumps(written))).why("g").autoscaler
    assert (verdict.state, "Unhealthy" in verdict.text) == ("coming", True)


@pytest.mark.parametrize("minute, is_late", [(10, True), (25, False)])
def test_nodes_that_should_have_joined_by_now_are_doubted(minute, is_late):
    answer = loaded(*SMALL, triggered("g-0", 0, 1, 4, minute=minute), status(0, 1, 4)).why("g")
    assert ("it ordered them 20m ago" in answer.summary, "Check why" in answer.summary) == (is_late, is_late)


@pytest.mark.parametrize("size", [0, 1])
def test_a_refusal_names_the_pools_that_the_autoscaler_knows_only_by_their_template(size):
    answer = loaded(*SMALL, event("g-0", "NotTriggerScaleUp", WOULD_NOT_FIT), status(size, size, 4)).why("g")
    assert ("the empty pool gpu" in answer.autoscaler.text) == (size == 0)
