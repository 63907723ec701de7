"""No remedy destroys what it does not name, is held back in silence, or promises more than the nodes have."""

import json

import pytest
from attrs import evolve

from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.commands import for_cluster
from gangsched.why.remedies.edits import guarded
from gangsched.why.remedies.quota_checks import excess_over_nodes
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.elastic_quota import capacity_scheduling
from gangsched_framework.objects import Queue
from gangsched_framework.quantity import UNIT
from tests import dump_manifests as dump
from tests import kueue_manifests as kueue
from tests.scheduler.why.autoscaler_records import status
from tests.scheduler.why.manifests import (
    GPU,
    conf,
    dumped,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    queue,
    quota,
    template,
    vcjob,
    with_meta,
)
from tests.scheduler.why.offers import add, expect, in_manifest, offer, remedy, remove, replace
from tests.scheduler.why.situations import app, kinds, pending, plain, running_on

ELSEWHERE = {"nodeSelector": {"pool": "x"}}
OF_J = owned_by("batch/v1", "Job", "j")
REMOVE = "remove the nodeSelector pool=x"
IN_QUEUE = {"kueue.x-k8s.io/queue-name": "x"}


def claim(name, meta):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return dumped(obj("v1", "PersistentVolumeClaim", name, meta, spec=spec))


def stuck_job():
    return dumped(plain(each=template(**ELSEWHERE)), active=1), pending("j-0", meta=OF_J, **ELSEWHERE)


# --- what a deletion takes along --------------------------------------------------------------------------------------

SHARED = {"ownerReferences": [*OF_J["ownerReferences"], {"apiVersion": "v1", "kind": "Pod", "name": "other"}]}


@pytest.mark.parametrize(
    ("owned", "loss"),
    [
        ([claim("ckpt", OF_J), dumped(obj("v1", "ConfigMap", "env", OF_J))], "the claim ckpt and ConfigMap env"),
        ([claim("a", owned_by("v1", "Pod", "j-0")), claim("b", OF_J)], "the claims a, b"),
        (
            [dumped(obj("v1", "Secret", "s", OF_J)), claim("a", owned_by("v1", "Secret", "s"))],
            "the claim a and Secret s",
        ),
        ([claim("a", SHARED), claim("b", owned_by("batch.volcano.sh/v1alpha1", "Job", "j")), claim("c", {})], ""),
    ],
    ids=["by the job", "by its pod", "by what it owns", "by others"],
)
def test_a_deletion_names_what_the_job_owns(owned, loss):
    again = remedy("remove-selector", node("a"), *stuck_job(), *owned, name="job/j")
    clause = f"; that also deletes {loss}" * bool(loss)
    assert (again.text, again.commands) == (f"{REMOVE} (delete the job and submit it again{clause})", ())

    removal = remedy("delete-jobs", node("a"), quota(8), *stuck_job(), *owned, plain("mine"), name="job/mine")
    assert removal.text.partition("quota)")[2] == f" (that also deletes {loss})" * bool(loss)


def test_the_edit_is_shown_and_is_in_the_json():
    answer = loaded(node("a"), *stuck_job()).why("job/j")
    edit = in_manifest("job/j", "remove spec.template.spec.nodeSelector.pool")
    assert f"\n       {edit}" in answer.text()
    assert answer.document()["remedies"][0]["edits"] == [edit]


def test_a_deleted_claim_is_no_longer_named():
    engine = loaded(node("a"), *stuck_job(), claim("ckpt", OF_J))
    engine.delete(claim("ckpt", OF_J))
    assert "ckpt" not in engine.why("job/j").remedies[0].text


def test_the_stateful_set_that_a_command_deletes_is_named_and_not_its_workload_of_kueue():
    owner = dumped(app("StatefulSet", "db", {"labels": IN_QUEUE}), replicas=1)
    group = {"kueue.x-k8s.io/pod-group-name": "statefulset-db-1a2b3", "kueue.x-k8s.io/managed": "true", **IN_QUEUE}
    meta = {"labels": group, "annotations": {"kueue.x-k8s.io/pod-group-total-count": "1"}}
    holder = running_on("db-0", 8, "n", meta | owned_by("apps/v1", "StatefulSet", "db"), cpu=0)
    manifests = kueue.node(gpus=8), kueue.flavor(), *kueue.queue("x", 8), owner, holder, *dump.pending_job("j", 1)
    assert offer("delete-jobs", *manifests) == [
        "delete statefulset/default/db to free the quota",
        "kubectl delete statefulset/db --namespace=default",
    ]


def test_commands_name_the_cluster_that_was_read():
    commands = ("printf", "%s", "{}"), ("kubectl", "create", "-f", "-"), ("vcctl", "queue", "operate", "--name=q")
    found = for_cluster(Remedy("kind", "text", Change(), commands=commands), "my config", "prod")
    assert [found.text, *found.shell_lines()] == [
        "text (vcctl uses the current context, so switch to prod first)",
        "printf %s '{}' | kubectl create '--kubeconfig=my config' --context=prod -f -",
        "vcctl queue operate '--kubeconfig=my config' --name=q",
    ]


# --- patches that would be refused or held back -----------------------------------------------------------------------


def service(kind, labels=None, **spec):
    """A workload of a cluster with one pod, which selects no node."""
    owner = dumped(app(kind, "j", {"labels": labels or {}}, **spec), replicas=1)
    owner["spec"]["template"]["spec"] |= ELSEWHERE
    return (
        node("a"),
        owner,
        pending("j-0", meta={"labels": {"app": "a"}, **owned_by("apps/v1", kind, "j")}, **ELSEWHERE),
    )


def test_a_stateful_set_of_kueue_is_submitted_again_and_hears_of_its_claims():
    spec = {
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim("data", {})["spec"]}],
    }
    assert offer("remove-selector", *service("StatefulSet", IN_QUEUE, **spec), name="sts/j") == [
        f"{REMOVE} (delete the job and submit it again; that also deletes the claims of its volumeClaimTemplates)",
        in_manifest("statefulset/j", "remove spec.template.spec.nodeSelector.pool"),
    ]


@pytest.mark.parametrize(("labels", "verbs"), [({}, ["patch"]), (IN_QUEUE, [])])
def test_a_leader_worker_set_is_patched_unless_kueue_manages_it(labels, verbs):
    spec = {
        "replicas": 1,
        "leaderWorkerTemplate": {"size": 1, "workerTemplate": template(1, 0, restartPolicy="Always")},
    }
    manifest = obj("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", "j", {"labels": labels}, spec=spec)
    tainted = node("a", labels={"pool": "a"}, taints=[{"key": "team", "effect": "NoSchedule"}])
    found = remedy("add-toleration", tainted, kueue.flavor(), *kueue.queue("x", 8), manifest)
    assert [command[1] for command in found.commands] == verbs


@pytest.mark.parametrize(
    ("kind", "spec", "condition"),
    [
        ("Deployment", {"paused": True}, "you resume the Deployment, which is paused"),
        (
            "StatefulSet",
            {"updateStrategy": {"rollingUpdate": {"partition": 1}}},
            "you lower its partition, which keeps j-0 on the old template",
        ),
    ],
)
def test_a_patch_that_is_held_back_says_so_and_stops_no_pod(kind, spec, condition):
    found = remedy("remove-selector", quota(99), *service(kind, **spec), name=f"{kind.lower()}/j")
    assert found.text == f"{REMOVE} (this takes effect only when {condition})"
    assert [command[1] for command in found.commands] == ["patch"]


def test_a_rollout_under_kueue_scales_away_the_pending_pods_that_hold_its_quota():
    owner = dumped(app("Deployment", "j", {"labels": IN_QUEUE}), replicas=1)
    revision = dumped(obj("apps/v1", "ReplicaSet", "old", owned_by("apps/v1", "Deployment", "j"), spec=owner["spec"]))
    labels = {"app": "a", "kueue.x-k8s.io/managed": "true", **IN_QUEUE}
    waiting = pending("p", cpu=0, meta={"labels": labels, **owned_by("apps/v1", "ReplicaSet", "old")})
    tainted = node("a", labels={"pool": "a"}, taints=[{"key": "team", "effect": "NoSchedule"}])
    manifests = tainted, kueue.flavor(), *kueue.queue("x", 8), owner, revision, waiting
    found = remedy("add-toleration", *manifests, name="deploy/j")
    assert found.shell_lines()[1:] == ["kubectl scale replicaset/old --namespace=default --replicas=0"]


def test_no_patch_removes_a_selector_that_the_flavor_would_add_again():
    owner = dumped(app("Deployment", "j", {"labels": IN_QUEUE}), replicas=1)
    owner["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "a"}
    meta = {"labels": {"app": "a", "kueue.x-k8s.io/managed": "true", **IN_QUEUE}}
    waiting = pending("p", cpu=0, meta=meta | owned_by("apps/v1", "Deployment", "j"), nodeSelector={"pool": "a"})
    assignment = {"name": "main", "count": 1, "flavors": {GPU: "a"}, "resourceUsage": {GPU: "8"}}
    workload = obj(kueue.API, "Workload", "pod-p", owned_by("v1", "Pod", "p"))
    workload["spec"] = {"queueName": "x", "podSets": [{"name": "main", "template": {"spec": waiting["spec"]}}]}
    admission = {"clusterQueue": "x", "podSetAssignments": [assignment]}
    admitted = dumped(workload, admission=admission, conditions=[dump.condition("Admitted")])
    tainted = node("a", labels={"pool": "a"}, taints=[{"key": "team", "effect": "NoSchedule"}])
    engine = loaded(tainted, node("b"), node("c"), kueue.flavor(), *kueue.queue("x", 8), owner, waiting, admitted)
    assert kinds(engine.why("deploy/j")) == ["add-toleration"]


def test_a_daemon_set_that_updates_on_delete_needs_its_pending_pod_deleted():
    _, owner, waiting = service("DaemonSet", updateStrategy={"type": "OnDelete"})
    for spec in (owner["spec"]["template"]["spec"], waiting["spec"]):
        del spec["nodeSelector"]
    manifests = node("a"), running_on("old"), obj("scheduling.k8s.io/v1", "PriorityClass", "high", value=9)
    found = remedy("raise-priority", *manifests, owner, waiting, name="ds/j")
    assert [command[1] for command in found.commands] == ["patch", "delete"]


@pytest.mark.parametrize(("parent", "is_offered"), [("root", False), ("team", True)])
def test_the_capability_of_volcanos_root_queue_is_not_raised(parent, is_offered):
    queues = [queue(parent, capability={GPU: 4}), queue("a", parent=parent)]
    config = conf(second="predicates capacity")
    config["tiers"][1]["plugins"][1]["enableHierarchy"] = True
    answer = loaded(node("n"), *queues, vcjob("j", 1, queue="a"), config=config).why("j")
    assert ("raise-queue-limit" in kinds(answer)) == is_offered


OLD = {"spec": {"replicas": 1, "rules": ["a"], "tasks": [{"name": "w", "size": 2}]}}


@pytest.mark.parametrize(
    ("operation", "tests"),
    [
        (replace("/spec/replicas", 2), []),
        (add("/spec/rules/-", "b"), []),
        (remove("/spec/rules"), [expect("/spec/rules", ["a"])]),
        (add("/spec/gates", ["a"]), [expect("/spec/gates", None)]),
        (replace("/spec/tasks/0/size", 1), [expect("/spec/tasks/0/name", "w"), expect("/spec/tasks/0/size", 2)]),
    ],
)
def test_a_patch_tests_each_list_that_it_replaces_and_each_item_that_it_edits(operation, tests):
    assert guarded(OLD, [operation]) == [*tests, operation]


@pytest.mark.parametrize(("written", "tested"), [(2, ["2"]), ("2000m", [])])
def test_the_quota_of_a_manifest_is_tested_as_kueue_stores_it(written, tested):
    engine = kueue.cluster(kueue.queue("x", written), kueue.job("j", "x", 3))
    (command,) = engine.why("j").remedies[0].commands
    assert [each["value"] for each in json.loads(command[-1])] == ["a", GPU, *tested, "3"]


# --- quotas that the nodes cannot serve -------------------------------------------------------------------------------


UNREACHABLE = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}


def pool(most):
    spec = {"max": most, "template": {key: kueue.node(gpus=8)[key] for key in ("metadata", "status")}}
    return obj("gangsched.dev/v1alpha1", "Pool", "p", spec=spec)


@pytest.mark.parametrize(
    ("others", "is_offered"),
    [
        (kueue.queue("idle", 4), True),
        (kueue.queue("idle", 5), False),
        (
            [kueue.kueue("Cohort", "c", resourceGroups=kueue.groups({"a": 5})), *kueue.queue("i", 0, cohortName="c")],
            False,
        ),
        ([*kueue.queue("idle", 5), kueue.node("m", pool="b")], False),
        ([*kueue.queue("idle", {"b": 5}), kueue.flavor("b")], True),
        ([*kueue.queue("idle", 5), pool(1)], False),
        ([*kueue.queue("idle", 5), pool(2)], True),
        ([*kueue.queue("idle", 5), with_meta(kueue.node("m", 1), labels={"pool": "a"})], True),
        ([*kueue.queue("idle", 5), node("m", labels={"pool": "a"}, unschedulable=True)], False),
        ([*kueue.queue("idle", 5), node("m", labels={"pool": "a"}, taints=[UNREACHABLE])], False),
        (
            [
                *kueue.queue("idle", 9),
                with_meta(kueue.node("m", 1), labels={"pool": "a", "karpenter.sh/nodepool": "p"}),
            ],
            True,
        ),
    ],
    ids=[
        *("all quotas fit", "another queue", "a cohort", "nodes of another flavor", "quota of another flavor"),
        *("a full pool", "a pool that can grow", "one more node", "a cordoned node", "a lost node", "Karpenter"),
    ],
)
def test_a_quota_is_raised_only_if_the_nodes_can_serve_all_quotas_of_its_flavor(others, is_offered):
    engine = kueue.cluster(*others, kueue.queue("x", 2), kueue.job("j", "x", 4), gpus=8)
    answer = engine.why("j")
    assert ("raise-nominal-quota" in kinds(answer)) == is_offered
    assert any(line.startswith("A higher quota is not offered") for line in answer.details) != is_offered


@pytest.mark.parametrize(("gpus", "others"), [(8, ["add-nodes"]), (12, [])])
def test_a_borrowing_limit_admits_no_job_onto_full_nodes(gpus, others):
    queues = *kueue.queue("x", 0, {"borrowingLimit": 0}, cohortName="c"), *kueue.queue("lender", 99, cohortName="c")
    engine = kueue.cluster(*queues, kueue.job("old", "lender", 8, seconds=60), gpus=gpus)
    engine.run_ready()
    engine.apply(kueue.job("j", "x", 4))
    steps = [[step.kind for step in each.parts] for each in engine.why("j").remedies]
    assert steps == [["raise-borrowing-limit", *others]]


def test_a_quota_is_not_doubled_in_order_to_wait_for_the_job_that_holds_it():
    engine = kueue.cluster(kueue.queue("x", 8), kueue.job("old", "x", 8, seconds=60), gpus=8)
    engine.run_ready()
    engine.apply(kueue.job("j", "x", 8))
    answer = engine.why("j")
    assert kinds(answer) == ["wait-for-jobs"]
    assert answer.details[-1] == (
        "A higher quota is not offered, because the queues could then use 16 GPUs,"
        " but the nodes with pool=a can supply only 8."
    )


def test_a_pod_that_kueue_has_not_admitted_is_not_patched():
    tainted = kueue.kueue("ResourceFlavor", "a", nodeTaints=[{"key": "team", "effect": "NoSchedule"}])
    found = remedy(
        "add-toleration", node("a"), tainted, *kueue.queue("x", 8), pod("j", cpu=0, meta={"labels": IN_QUEUE})
    )
    assert (found.commands, len(found.edits)) == ((), 1)


@pytest.mark.parametrize(("most", "is_offered"), [(1, False), (2, True)])
def test_cluster_autoscaler_supplies_nodes_up_to_its_maximum(most, is_offered):
    machine = with_meta(dumped(kueue.node(gpus=8)), labels={"pool": "a"})
    manifests = machine, kueue.flavor(), *kueue.queue("idle", 5), *kueue.queue("x", 2), kueue.job("j", "x", 4)
    answer = loaded(*manifests, status(1, 1, most, name="a")).why("j")
    assert ("raise-nominal-quota" in kinds(answer)) == is_offered


@pytest.mark.parametrize(("gpus", "is_offered"), [(8, False), (16, True)])
def test_a_queue_of_volcano_gets_no_capability_above_the_nodes(gpus, is_offered):
    change = Change(patch=((Queue("a", capability={GPU: 16 * UNIT}), {"spec": {"capability": {GPU: "16"}}}),))
    engine = loaded(node("n", gpus), queue("a", capability={GPU: 4}))
    assert bool(excess_over_nodes(engine, engine, change)) != is_offered


@pytest.mark.parametrize(("gpus", "is_offered"), [(8, False), (10, True)])
def test_the_minimums_of_elastic_quotas_stay_within_the_nodes(gpus, is_offered):
    def elastic(namespace, cpus):
        spec = {"min": {"cpu": cpus, GPU: 4}, "max": {"cpu": 32, GPU: 99}}
        return obj("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", "q", {"namespace": namespace}, spec=spec)

    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    config["profiles"] = [{"plugins": {"multiPoint": {"enabled": [{"name": "CapacityScheduling"}]}}}]
    engine = loaded(node("n", gpus), elastic("default", 8), elastic("other", 8), pod("j"), config=config)
    own = capacity_scheduling(Cluster(engine), engine.core.pod("default/j")).quotas["default"].source
    raised = evolve(own, manifest={**own.manifest, "spec": {**own.spec, "min": {"cpu": 8, GPU: 6}}})
    change, after = Change(patch=((raised, {"spec": {"min": {GPU: "6"}}}),)), engine.fork()
    change.apply(after)
    assert bool(excess_over_nodes(engine, after, change)) != is_offered
