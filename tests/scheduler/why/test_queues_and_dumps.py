"""Model-labelled cases: what keeps a job out of a queue of Volcano or Kueue, and dumps that lack something."""

import pytest
from click.testing import CliRunner

from gangsched.cli.main import main
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    as_list,
    conf,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    queue,
    template,
    vcjob,
)

KUEUE = "kueue.x-k8s.io/v1beta2"
EVICTING = conf("allocate, preempt, reclaim", "predicates proportion")


def running(name="x", gpus=8, meta=None, **spec):
    return dumped(pod(name, gpus, meta=meta, nodeName="n", **spec), phase="Running")


def refused(name, meta=None, message="no room", **spec):
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    return dumped(pod(name, meta=meta, **spec), phase="Pending", conditions=[condition])


def holder(name, group_queue="default", size=1):
    """A Volcano group that fills the node."""
    meta = {"annotations": {"scheduling.k8s.io/group-name": name}}
    pods = [pod(f"{name}-{n}", 8 // size, meta=meta, nodeName="n", schedulerName="volcano") for n in range(size)]
    return obj(VOLCANO, "PodGroup", name, spec={"minMember": 1, "queue": group_queue}), *pods


def hierarchy():
    config = conf(second="predicates capacity")
    config["tiers"][1]["plugins"][1]["enableHierarchy"] = True
    return config


def torch(workers, each, **spec):
    each["spec"]["containers"][0]["name"] = "pytorch"
    roles = {"Master": {"replicas": 1, "template": each}, "Worker": {"replicas": workers, "template": each}}
    return obj("kubeflow.org/v1", "PyTorchJob", "j", spec={"pytorchReplicaSpecs": roles, **spec})


# --- dumps ----------------------------------------------------------------------------------------------------------

_CLAIM = refused("j", volumes=[{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}])
_GROUP = dumped(obj("scheduling.x-k8s.io/v1alpha1", "PodGroup", "j", spec={"minMember": 1}))
_MEMBER = refused("p", {"labels": {"scheduling.x-k8s.io/pod-group": "j"}}, schedulerName="second")


@pytest.mark.parametrize(("waiting", "word"), [([_CLAIM], "claims"), ([_GROUP, _MEMBER], "second has the profile")])
def test_a_remedy_names_its_assumption_and_starts_the_job_in_the_engine(waiting, word):
    engine = loaded(node("n"), running(), *waiting)
    remedy = engine.why("j").remedies[0]
    assert word in remedy.document()["assumes"][0]
    remedy.apply(engine)
    engine.run()
    assert list(engine.bindings.values()) == ["n-new-1"]


@pytest.mark.parametrize(
    ("workload", "name"),
    [
        (dumped(job("j", 3, template(1), scheduling=None), active=1), "j-abcde"),
        (dumped(vcjob("j", 3, template(1), minAvailable=1), running=1), "j-worker-0"),
        (dumped(torch(2, template(1)), replicaStatuses={"Master": {"active": 1}}), "j-master-0"),
    ],
)
def test_a_dumped_job_that_lacks_pods_is_partly_running_and_they_take_no_room(workload, name):
    own = running(name, 1, owned_by(workload["apiVersion"], workload["kind"], "j"))
    engine = loaded(node("n"), workload, own, pod("other", 7))
    answer = engine.why("j")
    assert (answer.state, answer.bound, answer.pods, answer.cause) == ("partly running", 1, 3, "unknown")
    assert answer.summary.startswith("its controller has not created its pods")
    engine.run()
    assert list(engine.bindings) == ["default/other"]


@pytest.mark.parametrize("status", [{"active": 2}, {"active": 1, "failedIndexes": "1,2"}, {}])
def test_pods_that_only_the_dump_lacks_are_not_blamed_on_the_controller(status):
    workload = dumped(job("j", 3, template(1), scheduling=None), **status)
    assert loaded(node("n"), workload, running("j-a", 1, owned_by("batch/v1", "Job", "j"))).why("j").cause is None


def test_the_status_of_a_queue_shows_pods_that_the_dump_lacks():
    group = dumped(obj(VOLCANO, "PodGroup", "j", spec={"minMember": 1, "queue": "a"}), phase="Inqueue")
    member = refused("p", {"annotations": {"scheduling.k8s.io/group-name": "j"}}, schedulerName="volcano")
    answer = loaded(node("n"), dumped(queue("a"), allocated={"cpu": "10"}), group, member, config=conf()).why("j")
    assert "its status counts 10 CPUs, and its pods in the input hold 0" in answer.not_modelled[0]


def test_a_quoted_message_does_not_repeat_itself():
    waiting = refused("j", message="pod group is unschedulable, pod group is unschedulable, 0/1 placements")
    assert loaded(node("n"), running(), waiting).why("j").reported == (
        "pod/j: Unschedulable: pod group is unschedulable, 0/1 placements",
    )


def test_run_lists_a_suspended_job():
    text = CliRunner().invoke(main, ["run", "-f", "-"], input=as_list([node("n"), job("j", suspend=True)])).stdout
    assert "Jobs: 1 waiting." in text
    assert "gated: it is suspended" in text


def test_the_only_node_is_copied_without_its_control_plane_role():
    role = "node-role.kubernetes.io/control-plane"
    only = node("n", labels={role: ""}, taints=[{"key": role, "effect": "NoSchedule"}])
    (remedy,) = loaded(only, pod("j")).why("j").remedies
    assert remedy.text.endswith("as a worker")
    assert role not in str(remedy.document())


# --- Volcano --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("others", "words"),
    [
        ([queue("a"), *holder("h", "a")], "it evicts only in the job's own queue, default"),
        ([running()], "Volcano evicts no pod of another scheduler"),
        (holder("h", size=4), "the priority of its PodGroup counts (0), not that of its pods (9)"),
    ],
)
def test_the_answer_says_whom_preempt_cannot_reach(others, words):
    own = vcjob("j", 1, template(priorityClassName="high"))
    config = conf("allocate, preempt", "predicates")
    assert words in loaded(node("n"), priority_class("high", 9), *others, own, config=config).why("j").preemption


def test_the_job_is_deleted_and_not_the_group_that_its_controller_would_create_again():
    nodes = node("n", 1), node("m", 1)
    answer = loaded(*nodes, vcjob("big", 1, template(2)), vcjob("j", 1, template(1)), config=conf()).why("j")
    assert answer.remedies[0].text.startswith("delete job/default/big ")


def test_min_resources_above_the_requests_are_named_and_lowered():
    policy = {"schedulingPolicy": {"minResources": {"cpu": "64"}}}
    answer = loaded(node("n"), torch(1, template(0, schedulerName="volcano"), runPolicy=policy), config=conf()).why("j")
    assert "more than the 2 CPUs of its pods" in answer.details[0]
    (edit,) = answer.remedies[0].change.workloads
    assert edit.manifest["spec"]["runPolicy"]["schedulingPolicy"]["minResources"] == {"cpu": "2"}
    assert "and minResources with it" in answer.remedies[-1].text


def test_proportion_ignores_deserved_and_reclaims_by_weight():
    queues = queue("a"), queue("b", deserved={GPU: 6})
    own = vcjob("j", 1, template(6), queue="b")
    answer = loaded(node("n"), *queues, *holder("h", "a", 4), own, config=EVICTING).why("j")
    assert any("Only the plugin capacity reads" in line for line in answer.details)
    assert {each.kind: each.count for each in answer.remedies}["raise-queue-weight"] == 3


def siblings(**parent):
    queues = queue("p", parent="root", capability={GPU: 4}, **parent), queue("a", parent="p"), queue("b", parent="p")
    jobs = vcjob("first", 1, template(4), queue="a"), vcjob("j", 1, template(4), queue="b")
    return {each.kind: each for each in loaded(node("n"), *queues, *jobs, config=hierarchy()).why("j").remedies}


def test_a_remedy_names_the_job_whose_room_it_takes():
    remedies = siblings()
    assert remedies["raise-queue-deserved"].displaces == ("podgroup/default/first",)
    assert remedies["raise-queue-limit"].displaces == ()


def test_no_child_is_to_deserve_more_than_its_parent():
    assert "raise-queue-deserved" not in siblings(deserved={GPU: 2})


def test_a_closed_parent_is_opened_first():
    queues = (dumped(queue(name, parent=parent), state="Closed") for name, parent in (("p", "root"), ("c", "p")))
    answer = loaded(node("n"), *queues, vcjob("j", 1, queue="c"), config=hierarchy()).why("j")
    assert answer.remedies[0].text == "open queue p, then c"


@pytest.mark.parametrize(("gpus", "reason"), [(9, "no running job"), (4, "its queue refuses it")])
def test_the_forecast_tells_a_full_queue_from_one_that_is_too_small(gpus, reason):
    manifests = node("n"), node("m"), queue("a", capability={GPU: gpus}), *holder("h", "a"), vcjob("j", 1, queue="a")
    assert loaded(*manifests, config=conf()).why("j").forecast.reason.startswith(reason)


def test_a_node_group_without_nodes_is_named():
    affinity = {"nodeGroupAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": ["g3"]}}
    manifests = node("n", labels={"volcano.sh/nodegroup-name": "g1"}), queue("a", affinity=affinity)
    answer = loaded(*manifests, vcjob("j", 1, queue="a"), config=conf(second="predicates nodegroup")).why("j")
    assert "Queue a requires the node group g3; the nodes are in g1." in answer.details


def test_a_quota_on_the_number_of_groups_is_a_caveat():
    limit = obj("v1", "ResourceQuota", "q", spec={"hard": {"count/podgroups.scheduling.volcano.sh": 0}})
    assert "count/podgroups" in loaded(node("n"), limit, vcjob("j", 1), config=conf()).why("j").not_modelled[0]


# --- Kueue ----------------------------------------------------------------------------------------------------------


def kueue(to="all", flavor="f", cohort=None, **limit):
    resources = [{"name": name, "nominalQuota": 4, **limit} for name in ("cpu", GPU)]
    groups = [{"flavors": [{"name": "f", "resources": resources}]}]
    return [
        obj(
            KUEUE, "ClusterQueue", "all", spec={"namespaceSelector": {}, "cohortName": cohort, "resourceGroups": groups}
        ),
        obj(KUEUE, "LocalQueue", "team", spec={"clusterQueue": to}),
        obj(KUEUE, "ResourceFlavor", flavor),
    ]


def queued(name="j", **spec):
    manifest = job(name, 1, scheduling=None, **spec)
    manifest["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "team"}
    return manifest


@pytest.mark.parametrize(
    ("queues", "words"),
    [
        (kueue(cohort="c", borrowingLimit=3), "and all that it may borrow"),
        (kueue(to="al"), "no ClusterQueue al, only all"),
        (kueue(cohort="c", flavor="g"), "no ResourceFlavor f, only g"),
    ],
)
def test_a_job_that_kueue_never_admits_is_not_said_to_wait_for_nothing(queues, words):
    answer = loaded(node("n"), *queues, queued()).why("j")
    assert (answer.state, answer.cause) == ("waiting", "queue")
    assert words in answer.summary


@pytest.mark.parametrize("limit", [{}, {"borrowingLimit": 4}])
def test_a_job_that_may_borrow_enough_has_no_obstacle(limit):
    lender = {**kueue(cohort="c")[0], "metadata": {"name": "lender"}}
    assert loaded(node("n"), *kueue(cohort="c", **limit), lender, queued()).why("j").summary.startswith("Nothing waits")


def test_the_workloads_that_hold_the_quota_are_named():
    def workload(name, *holding):
        manifest = obj(KUEUE, "Workload", name, owned_by("batch/v1", "Job", name), spec={"queueName": "team"})
        pod_set = {"name": "main", "flavors": {GPU: "f"}, "resourceUsage": {GPU: "4"}}
        status = {"admission": {"clusterQueue": "all", "podSetAssignments": [pod_set]}} if holding else {}
        return dumped(manifest, conditions=[{"type": each, "status": "True"} for each in holding], **status)

    lender = {**kueue(cohort="c")[0], "metadata": {"name": "lender"}}
    workloads = workload("j"), workload("h", "QuotaReserved"), workload("old", "QuotaReserved", "Finished")
    answer = loaded(node("n"), *kueue(cohort="c"), lender, dumped(queued(suspend=True)), *workloads).why("j")
    assert answer.summary.endswith("its quota is held by job/default/h.")
