"""Pods that a ResourceQuota, a LimitRange or a StatefulSet's order keeps from being created."""

import pytest

from gangsched import Engine
from tests.scheduler.host.running import started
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


def hard(**limits):
    return obj("v1", "ResourceQuota", "q", spec={"hard": {name.replace("_", "."): n for name, n in limits.items()}})


def held(engine):
    """Why each pod is not created."""
    admission = engine.lifecycle.admission
    return {each.name: admission.rules().obstacle(each).text for each in admission.held.values()}


REQUESTS = {"name": "a", "image": "app", "resources": {"requests": {"cpu": 1}}}


@pytest.mark.parametrize(
    ("limits", "spec", "said"),
    [
        ({"requests_cpu": 1}, {"containers": [REQUESTS]}, ""),
        ({"requests_cpu": "999m"}, {"containers": [REQUESTS]}, "it would exceed requests.cpu of ResourceQuota q"),
        ({"limits_cpu": 9}, {"containers": [REQUESTS]}, "ResourceQuota q needs limits.cpu on every container"),
        ({"limits_cpu": 9}, {}, ""),
        ({"cpu": 9, "memory": 9}, {"cpu": 0}, "ResourceQuota q needs cpu, memory on every container"),
        (
            {"cpu": 9},
            {"initContainers": [{"name": "i", "image": "app"}]},
            "ResourceQuota q needs cpu on every container",
        ),
        ({"cpu": 9}, {"cpu": 0, "resources": {"requests": {"cpu": 1}}}, ""),
    ],
)
def test_what_a_quota_asks_of_a_pod(limits, spec, said):
    assert held(loaded(hard(**limits), pod("p", 0, **spec))) == ({"p": said} if said else {})


def test_a_quota_that_is_exceeded_lets_in_a_pod_that_asks_for_none_of_it():
    nothing = {"name": "a", "image": "app", "resources": {"limits": {short.GPU: 0}}}
    engine = loaded(node("n"), pod("running", nodeName="n"), quota(4), pod("p", containers=[nothing]), pod("q", 1))
    assert list(held(engine)) == ["q"]


STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 5}}}


def with_claims():
    spec = {
        "selector": {"matchLabels": {"app": "db"}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": STORAGE}],
    }
    each = template(0, meta={"labels": {"app": "db"}}, restartPolicy="Always")
    return obj("apps/v1", "StatefulSet", "db", spec={**spec, "template": each})


def volume_claim(name, **meta):
    return obj("v1", "PersistentVolumeClaim", name, meta, spec=STORAGE)


def counted(claims):
    return dumped(
        hard(persistentvolumeclaims=1), hard={"persistentvolumeclaims": 1}, used={"persistentvolumeclaims": claims}
    )


@pytest.mark.parametrize(
    ("others", "is_held"),
    [
        ([hard(persistentvolumeclaims=1)], False),
        ([hard(persistentvolumeclaims=1), volume_claim("other")], True),
        ([hard(persistentvolumeclaims=1), dumped(volume_claim("other"))], True),
        ([hard(persistentvolumeclaims=1), volume_claim("other", namespace="lab")], False),
        ([hard(persistentvolumeclaims=1), volume_claim("data-db-0")], False),
        ([counted(0), volume_claim("other")], True),
        ([counted(0), dumped(volume_claim("other"))], False),
        ([counted(1)], True),
    ],
)
def test_a_quota_counts_each_claim_of_its_namespace_once(others, is_held):
    engine = loaded(*others)
    engine.apply(with_claims())
    assert list(held(engine)) == ["db-0"] * is_held


def test_a_quota_on_claims_does_not_hold_a_pod_with_an_ephemeral_volume():
    volume = {"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": STORAGE}}}
    assert held(loaded(hard(persistentvolumeclaims=0), pod("p", volumes=[volume]))) == {}


def test_a_held_pod_keeps_its_place_in_line_when_it_is_updated():
    engine = loaded(node("n", 64), quota(0), pod("z"), pod("a"))
    engine.apply(pod("z", meta={"labels": {"new": "yes"}}))
    engine.apply(quota(8))
    assert bound(engine) == ["z"]


def test_a_held_pod_that_somebody_binds_exists():
    engine = loaded(node("n"), quota(0), pod("p"))
    engine.apply(pod("p", nodeName="n"))
    assert (held(engine), engine.cluster.nodes["n"].free.get(short.GPU)) == ({}, 0)


def test_a_quota_does_not_take_back_a_pod_that_exists():
    engine = loaded(pod("p"))
    engine.apply(quota(0))
    engine.apply(pod("p", meta={"labels": {"new": "yes"}}), dumped(pod("old")))
    assert held(engine) == {}


def test_a_pod_that_leaves_by_itself_frees_its_quota():
    engine = loaded(node("n", 64), quota(8), pod("p"), pod("q"))
    assert bound(engine) == ["p"]
    engine.core.delete(engine.core.pod("default/p"))
    assert bound(engine) == ["q"]


@pytest.mark.parametrize(("exist", "names"), [(False, ["j-00000", "p"]), (True, ["j-00000"])])
def test_in_a_replay_a_quota_holds_only_the_pods_of_workloads(exist, names):
    engine = started(quota(0), listed_pods_exist=exist).fork()
    engine.apply(job("j", 1), pod("p"))
    assert sorted(held(engine)) == names


def test_each_pod_of_an_ordered_stateful_set_waits_for_the_one_before_it():
    engine = loaded(*stateful_set(1, ordinals={"start": 5}))
    waits = "podManagementPolicy OrderedReady waits until s-{} is ready"
    assert held(engine) == {"s-6": waits.format(5), "s-7": waits.format(6)}
    engine.delete("pod/s-5")
    assert held(engine) == {"s-7": waits.format(6)}


@pytest.mark.parametrize("workload", [stateful_set(1), [vcjob("j")]], ids=["ordered", "volcano"])
def test_beside_real_controllers_no_pod_waits_for_order_or_for_volcano(workload):
    engine = Engine()
    engine.host.controllers.enabled = False
    engine.apply(*workload)
    assert held(engine) == {}


def test_the_shares_count_the_held_pods_of_a_job_without_their_requests():
    (shares,) = loaded(node("n", 64), quota(8), job("j", 3)).shares().jobs
    assert (shares.key, shares.pods, shares.request[short.GPU]) == ("podgroup/default/j", 3, 8)


def test_a_finished_pod_is_not_held():
    engine = loaded(quota(0), pod("p"))
    engine.finish("p")
    assert held(engine) == {}


def test_after_the_first_cycle_an_edit_takes_back_no_pod():
    engine = loaded(quota(4), pod("first", 8), pod("second", 4))
    engine.run()
    engine.api_server.edit([], list(loaded(quota(8)).core.world.resource_quotas.values()), [])
    assert list(held(engine)) == ["first"]


def test_a_held_pod_is_listed_from_its_arrival_to_its_deletion():
    engine = loaded(quota(0))
    assert dict(engine.cluster.jobs) == {}
    engine.apply(pod("p"))
    assert list(engine.cluster.jobs) == ["pod/default/p"]
    engine.delete("pod/p")
    assert dict(engine.cluster.jobs) == {}
