"""Pods that a ResourceQuota, a LimitRange or a StatefulSet's order keeps from being created."""

import pytest

from gangsched import Engine
from tests.scheduler.why import manifests as short
from tests.scheduler.why.manifests import (
    dumped,
    job,
    loaded,
    node,
    obj,
    pod,
    quota,
    template,
    vcjob,
)


def bound(engine):
    engine.run()
    return sorted(key.removeprefix("default/") for key in engine.bindings)


def limit_range(**item):
    return obj("v1", "LimitRange", "limits", spec={"limits": [{"type": "Container", **item}]})


def stateful_set(minimum, **spec):
    each = template(meta={"labels": {"app": "a"}}, restartPolicy="Always", schedulingGroup={"podGroupName": "g"})
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "a"}}, "template": each, **spec}
    policy = {"schedulingPolicy": {"gang": {"minCount": minimum}}}
    return obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec=policy), obj("apps/v1", "StatefulSet", "s", spec=spec)


@pytest.mark.parametrize("make", [job, vcjob])
def test_a_quota_lets_the_next_job_in_when_the_first_ends(make, tmp_path):
    engine = loaded(node("n", 64), make("a"), make("b"), quota(24))
    assert [name[0] for name in bound(engine)] == ["a", "a"]
    answer = engine.why("b")
    risk = ["Volcano's controller may terminate a Job whose pods are refused, instead of letting it wait."]
    details = ("The quota is used by podgroup/default/a (16).", *(risk if make is vcjob else ()))
    assert (answer.cause, answer.details) == ("quota", details)
    assert [each.kind for each in answer.remedies] == ["raise-quota", "wait-for-jobs", "lower-minimum"]
    engine.save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    engine.finish("job/a")
    assert [name[0] for name in bound(engine)] == ["b", "b"]


def test_held_pods_follow_their_workload():
    engine = loaded(node("n", 64), quota(8), job("a", 3), job("b", 3))
    engine.apply(job("a", 3))
    engine.delete("job/b")
    engine.delete(quota(8))
    assert bound(engine) == ["a-00000", "a-00001", "a-00002"]


def test_a_quota_counts_only_its_namespace_and_scope():
    pods = pod("a"), pod("b", activeDeadlineSeconds=9), pod("c", meta={"namespace": "lab"}, activeDeadlineSeconds=9)
    assert bound(loaded(node("n", 64), quota(0, scopes=["Terminating"]), *pods)) == ["a", "lab/c"]


def test_a_cpu_quota_needs_a_request_or_a_default():
    manifests = node("n"), obj("v1", "ResourceQuota", "q", spec={"hard": {"cpu": 9}}), pod("p", cpu=0)
    assert loaded(*manifests).why("p").summary.endswith("ResourceQuota q needs cpu on every container.")
    assert bound(loaded(*manifests, limit_range(default={"cpu": 1}))) == ["p"]


@pytest.mark.parametrize("field", ["defaultRequest", "default", "max", "min"])
def test_limit_range_defaults(field):
    pods = pod("new", 0, 0), dumped(pod("old", 0, 0)), pod("other", 0, 0, {"namespace": "lab"})
    engine = loaded(*pods, limit_range(**{field: {"cpu": 3}}))
    assert [each.incoming.requested.milli_cpu for each in engine.cluster.pods.values()] == [3000, 0, 0]


@pytest.mark.parametrize("item", [{"max": {"cpu": 1}}, {"min": {"cpu": 3}}, {"default": {"cpu": 1}}])
def test_a_limit_range_refuses_a_pod_until_it_is_deleted(item):
    refused = pod("p", 0, 2)
    del refused["spec"]["containers"][0]["resources"]["limits"]
    engine = loaded(node("n"), limit_range(**item), refused)
    assert (bound(engine), engine.why("p").cause) == ([], "invalid")
    engine.delete(limit_range(**item))
    assert bound(engine) == ["p"]


def test_an_ordered_stateful_set_never_forms_a_gang():
    assert len(bound(loaded(node("n", 64), *stateful_set(1)))) == 3
    assert len(bound(loaded(node("n", 64), *stateful_set(3, podManagementPolicy="Parallel")))) == 3
    engine = loaded(node("n", 64), *stateful_set(3))
    assert bound(engine) == []
    (remedy,) = engine.why("s").remedies
    remedy.apply(engine)
    assert (remedy.kind, len(bound(engine))) == ("create-in-parallel", 3)


@pytest.mark.parametrize(
    "hard",
    [
        {"requests.storage": "100Gi"},
        {"persistentvolumeclaims": 2},
        {"ssd.storageclass.storage.k8s.io/requests.storage": "120Gi"},
    ],
)
def test_a_quota_that_refuses_a_stateful_sets_claim_keeps_its_pod_from_being_created(hard):
    labels = {"app": "db"}
    request = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "ssd",
        "resources": {"requests": {"storage": "50Gi"}},
    }
    spec = {
        "replicas": 3,
        "selector": {"matchLabels": labels},
        "template": short.template(0, meta={"labels": labels}, restartPolicy="Always"),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": request}],
    }
    engine = short.loaded(
        short.node("n"),
        short.obj("storage.k8s.io/v1", "StorageClass", "ssd", provisioner="disk.example.com"),
        short.obj("v1", "ResourceQuota", "budget", spec={"hard": hard}),
        short.obj("apps/v1", "StatefulSet", "db", spec=spec),
    )
    engine.run()
    assert list(engine.core.world.pods) == list(engine.bindings) == ["default/db-0", "default/db-1"]
    answer = engine.why("db")
    assert (answer.cause, answer.remedies[0].kind) == ("quota", "raise-quota")
