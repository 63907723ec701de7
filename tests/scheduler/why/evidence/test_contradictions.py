"""``why`` compares the objects of a dump that must agree, and names a contradiction first."""

import pytest

from tests.kueue_manifests import API, flavor, kueue, queue
from tests.kueue_manifests import job as queued_job
from tests.kueue_manifests import node as pool_node
from tests.scheduler.why.manifests import GPU, VOLCANO, dumped, job, loaded, node, obj, owned_by, pod, quota, template
from tests.scheduler.why.situations import started, waiting

KUEUE = "kueue.x-k8s.io/"
GATED = {"schedulingGates": [{"name": f"{KUEUE}admission"}]}


def with_kueue(*objects, queues=None):
    return loaded(pool_node(gpus=16), flavor(), *(queues or queue("x", 8)), *objects)


def plain(name, count=None, to="x", phase="Pending", **spec):
    meta = {"labels": {f"{KUEUE}queue-name": to}}
    if count:
        meta["labels"][f"{KUEUE}pod-group-name"] = "g"
        meta["annotations"] = {f"{KUEUE}pod-group-total-count": str(count)}
    return dumped(pod(name, 1, 0, meta, **spec), phase=phase)


def workload(name, *true, to="x", gpus=0, **status):
    if gpus:
        assigned = {"name": "main", "count": 1, "flavors": {GPU: "a"}, "resourceUsage": {GPU: gpus}}
        status["admission"] = {"clusterQueue": "x", "podSetAssignments": [assigned]}
    conditions = [{"type": each, "status": "True", "reason": each} for each in true]
    manifest = obj(API, "Workload", f"w-{name}", owned_by("batch/v1", "Job", name), spec={"queueName": to})
    return dumped(manifest, conditions=conditions, **status)


def suspended(name="j"):
    return dumped(queued_job(name, "x", gpus=4, suspend=True))


@pytest.mark.parametrize(
    ("pods", "words"),
    [
        ([plain("p", **GATED)], "holds no Workload of it"),
        ([plain("p", 3, **GATED), plain("q", 3, **GATED)], "has 2 pods"),
        ([plain("p", 2, **GATED), plain("q", 1, **GATED)], "disagree on kueue.x-k8s.io/pod-group-total-count: 1, 2"),
        ([plain("p", 2, **GATED), plain("q", 2, "y", **GATED)], "disagree on kueue.x-k8s.io/queue-name: x, y"),
    ],
)
def test_a_gate_without_a_workload_is_kueues_doing(pods, words):
    engine = with_kueue(*pods)
    for answer in (engine.why("pod/p"), engine.why()[0]):
        assert (answer.cause, words in answer.summary) == ("gated", True), answer.summary


def test_a_workload_without_a_queue_asks_for_the_label():
    answer = with_kueue(dumped(job("j", suspend=True, scheduling=None)), workload("j", to="")).why("j")
    assert answer.summary.endswith("it names no queue; set its label kueue.x-k8s.io/queue-name to x.")


def test_a_job_is_held_although_its_workload_has_finished():
    assert "has ended its Workload" in with_kueue(suspended(), workload("j", "Finished")).why("j").summary


def test_a_job_runs_although_its_workload_is_evicted():
    member = started(gpus=1, meta=owned_by("batch/v1", "Job", "j"))
    answer = with_kueue(dumped(queued_job("j", "x")), member, workload("j", "Evicted", gpus=1)).why("j")
    assert (answer.cause, "workload/w-j reports Evicted=True" in answer.summary) == ("stalled", True)


@pytest.mark.parametrize(
    ("is_complete", "conditions", "words"),
    [
        (True, ["Finished"], "counts 8 GPUs that no running Workload of the input holds"),
        (True, ["Finished"], "the Workloads of job/default/old are finished"),
        (True, [], "has not released the quota of job/default/old"),
        (False, [], "has 0 free; its quota is held by job/default/old."),
    ],
)
def test_the_usage_of_a_queue_is_compared_with_its_holders(is_complete, conditions, words):
    cluster_queue, local_queue = queue("x", 8)
    counted = dumped(cluster_queue, flavorsReservation=[{"name": "a", "resources": [{"name": GPU, "total": 8}]}])
    old = dumped(queued_job("old", "x", gpus=8), conditions=[{"type": "Complete", "status": str(is_complete)}])
    holder = workload("old", "QuotaReserved", "Admitted", *conditions, gpus=8)
    engine = with_kueue(old, holder, suspended(), workload("j"), queues=[counted, local_queue])
    assert words in engine.why("j").summary


def test_the_usage_of_a_resource_quota_is_compared_with_its_pods():
    counted = dumped(quota(16), used={f"requests.{GPU}": 16})
    answer = loaded(node("n", 32), started(), counted, job("j", 1)).why("j")
    assert answer.details[0].startswith("Its status counts 8 that no running or pending pod of the input uses.")


def test_free_quota_in_another_flavor_is_not_called_none():
    engine = with_kueue(flavor("b"), queued_job("old", "x", gpus=8), queues=queue("x", {"a": 8, "b": 4}))
    engine.run()
    engine.apply(queued_job("j", "x", gpus=8))
    assert "too little in any one flavor that suits it (free: 0 in a, 4 in b)" in engine.why("j").summary


def test_each_flavor_may_lack_another_resource():
    def amounts(name, cpus, gpus):
        return {"name": name, "resources": [{"name": "cpu", "nominalQuota": cpus}, {"name": GPU, "nominalQuota": gpus}]}

    group = {"coveredResources": ["cpu", GPU], "flavors": [amounts("a", 1, 8), amounts("b", 8, 1)]}
    queues = kueue("ClusterQueue", "x", namespaceSelector={}, resourceGroups=[group]), queue("x", 0)[1]
    both = pod("p", 4, 4, {"labels": {f"{KUEUE}queue-name": "x"}})
    summary = with_kueue(flavor("b"), both, queues=queues).why("p").summary
    assert "a has 1 of 4 CPUs free" in summary
    assert "b has 1 of 4 GPUs free" in summary


def of_kueue(phase):
    pods = [plain("p", 2, phase="Running", nodeName="n"), plain("q", 2, phase=phase, nodeName="n")]
    return with_kueue(*pods[: 2 if phase else 1])


def in_group(group, **placing):
    def engine(phase):
        pods = [
            dumped(pod(name, 1, nodeName="n", **placing), phase=each) for name, each in (("p", "Running"), ("q", phase))
        ]
        return loaded(node("n"), dumped(group), *pods[: 2 if phase else 1])

    return engine


of_kubernetes = in_group(
    obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 2}}}),
    schedulingGroup={"podGroupName": "g"},
)
of_volcano = in_group(
    obj(VOLCANO, "PodGroup", "g", spec={"minMember": 2}),
    meta={"annotations": {"scheduling.k8s.io/group-name": "g"}},
    schedulerName="volcano",
)


@pytest.mark.parametrize("group", [of_kueue, of_kubernetes, of_volcano])
def test_the_members_of_a_group_are_compared_with_its_count(group):
    for answer in (group("Failed").why("pod/p"), *group("Failed").why()):
        assert (answer.state, answer.bound, answer.pods, answer.cause) == ("partly running", 1, 2, "quorum")
        assert answer.summary.endswith("q has failed, and no replacement exists.")
    assert len(group("Failed").why()) == 1
    assert "does not show the others" in group(None).why("pod/p").details[0]
    for phase in ("Succeeded", "Running"):
        assert (group(phase).why("pod/p").cause, group(phase).why()) == (None, [])


@pytest.mark.parametrize("group", [of_kueue, of_kubernetes, of_volcano])
def test_a_member_that_has_failed_leads_to_its_group(group):
    engine = group("Failed")
    assert engine.why(engine.why("pod/q").details[0].partition("gangsched why ")[2]).cause == "quorum"
    assert group("Succeeded").why("pod/q").details == ()


def test_members_that_a_status_counts_as_succeeded_are_not_missed():
    group = dumped(obj(VOLCANO, "PodGroup", "g", spec={"minMember": 2}), phase="Running", succeeded=1)
    member = started("p", meta={"annotations": {"scheduling.k8s.io/group-name": "g"}}, schedulerName="volcano")
    assert loaded(node("n"), group, member).why("p").cause is None
    admitted = workload("p", "QuotaReserved", "Admitted", gpus=1, reclaimablePods=[{"name": "main", "count": 1}])
    admitted["metadata"] |= owned_by("v1", "Pod", "p")
    assert with_kueue(plain("p", 2, phase="Running", nodeName="n"), admitted).why("pod/p").cause is None


@pytest.mark.parametrize("role", ["driver", "other"])
def test_jobs_that_hold_the_room_and_wait_themselves_are_named(role):
    def application(name):
        driver = started(name, 4, meta={"labels": {"spark-role": role}})
        return driver, waiting(f"{name}-exec", 4, meta=owned_by("v1", "Pod", name))

    answer = loaded(node("n"), *application("a"), *application("b")).why("pod/a")
    assert any(line.endswith("may be a deadlock: pod/default/b.") for line in answer.details) == (role == "driver")


def test_a_job_without_its_pod_group_points_at_its_controller_first():
    master = {"Master": {"replicas": 1, "template": template(schedulerName="volcano")}}
    created = obj("kubeflow.org/v1", "PyTorchJob", "j", spec={"pytorchReplicaSpecs": master})
    answer = loaded(node("n", 32), started(), dumped(created, conditions=[{"type": "Created", "status": "True"}])).why(
        "j"
    )
    assert answer.details[0].startswith("Likely reasons: its controller is not running or cannot create its PodGroup")


@pytest.mark.parametrize("status", [{}, {"phase": "Inqueue"}])
def test_a_pod_group_without_a_phase_was_not_handled(status):
    group = dumped(obj(VOLCANO, "PodGroup", "g", spec={"minMember": 1}), **status)
    member = dumped(pod("p", meta={"annotations": {"scheduling.k8s.io/group-name": "g"}}, schedulerName="volcano"))
    assert ("Volcano has not handled it" in loaded(node("n"), group, member).why("g").summary) == (not status)


def test_the_workers_of_a_ray_cluster_are_stalled_without_their_head():
    def of_ray(name, role):
        return {"labels": {"ray.io/node-type": role}, **owned_by("ray.io/v1", "RayCluster", name)}

    pods = started("w", meta=of_ray("r", "worker")), waiting("head", meta=of_ray("r", "head")), waiting()
    assert loaded(node("n"), *pods).why("pod/p").details[-1].endswith("may be a deadlock: raycluster/default/r.")
