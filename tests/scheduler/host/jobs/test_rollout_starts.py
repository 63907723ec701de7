"""Whether an edit starts a rollout, and with which old pods that rollout starts."""

import pytest

from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.workloads.leader_worker_set import SIZE
from tests.dump_manifests import dumped
from tests.rollout_manifests import (
    by_name,
    counts,
    deployment,
    dumped_deployment,
    dumped_pod,
    leader_worker_set,
    nodes,
    service,
    stateful_set,
)
from tests.scheduler.host.running import at, kept, ran, then, uids
from tests.scheduler.why.manifests import conf, obj

# --- more replicas and a new template at once -------------------------------------------------------------------------


IMAGES = ["v2", "v3", "v4", "v5"]
"""Each gives its pods' names another hash, which must not decide."""


@pytest.mark.parametrize("job_order", ["arrival", "name"])
@pytest.mark.parametrize("image", IMAGES)
def test_added_replicas_get_the_old_template_first_and_can_stall_the_rollout(image, job_order):
    engine = ran(*nodes(2), deployment("v1", 1), job_order=job_order)
    assert counts(then(engine, deployment(image, 2, gpus=4))) == {"v1": 2, f"{image} waits": 1}


@pytest.mark.parametrize("image", IMAGES)
def test_in_a_session_the_order_of_jobs_decides_between_the_replica_sets(image):
    """The plugin gang puts the new ReplicaSet first, because that has no running pod yet."""
    for_volcano = {"schedulerName": "volcano"}
    engine = at(ran(*nodes(2), deployment("v1", 1, pod_spec=for_volcano), config=conf()), 10)
    assert counts(then(engine, deployment(image, 2, gpus=4, pod_spec=for_volcano))) == {image: 2}


def test_a_dumped_replica_set_is_scaled_first_too():
    engine = ran(*nodes(2), *dumped_deployment((deployment("v1", 1), ["n0"])))
    assert counts(then(engine, deployment("v2", 2, gpus=4))) == {"v1": 2, "v2 waits": 1}


def test_with_room_the_rollout_of_more_replicas_completes():
    assert counts(then(ran(*nodes(3), deployment("v1", 1)), deployment("v2", 2, gpus=4))) == {"v2": 2}


# --- which old pods go or come ----------------------------------------------------------------------------------------


def test_the_pending_pods_of_the_oldest_replica_set_go_first():
    limits = {"surge": 1, "unavailable": 0}
    engine = ran(*nodes(2), deployment("v1", 3, **limits))
    assert counts(then(engine, deployment("v2", 3, **limits))) == {"v1": 2, "v1 waits": 1, "v2 waits": 1}
    assert counts(then(engine, deployment("v3", 3, **limits))) == {"v1": 2, "v2 waits": 1, "v3 waits": 1}


def test_a_new_ordinal_below_the_partition_gets_the_old_template():
    engine = then(ran(*nodes(4), stateful_set("v1", 2)), stateful_set("v2", 4, partition=3))
    assert by_name(engine) == ["v1", "v1", "v1", "v2"]
    for each in (engine.fork(), engine):
        assert by_name(then(each, stateful_set("v2", 4))) == ["v2"] * 4


# --- defaults that are written out ------------------------------------------------------------------------------------

PROBE = {"httpGet": {"port": 80}}
PROBE_AS_STORED = {
    "httpGet": {"path": "/", "port": 80, "scheme": "HTTP"},
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
}


def written(kind, image="app:1", of_pod=None, **of_container):
    manifest = service(kind, image)
    spec = manifest["spec"]["template"]["spec"]
    del spec["restartPolicy"]
    spec["volumes"] = [{"name": "settings", "configMap": {"name": "web"}}]
    spec["containers"][0] |= {"ports": [{"containerPort": 80}], "livenessProbe": PROBE, **of_container}
    return apply_merge_patch(manifest, {"spec": {"template": {"spec": of_pod or {}}}})


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.parametrize(
    ("image", "fields", "rolls_out"),
    [
        ("app:1", {"of_pod": {"restartPolicy": "Always", "dnsPolicy": "ClusterFirst"}}, False),
        ("app:1", {"of_pod": {"terminationGracePeriodSeconds": 30, "schedulerName": "default-scheduler"}}, False),
        ("app:1", {"of_pod": {"terminationGracePeriodSeconds": 60}}, True),
        (
            "app:1",
            {"of_pod": {"volumes": [{"name": "settings", "configMap": {"name": "web", "defaultMode": 420}}]}},
            False,
        ),
        ("app:1", {"ports": [{"containerPort": 80, "protocol": "TCP"}]}, False),
        ("app:1", {"livenessProbe": PROBE_AS_STORED}, False),
        ("app:1", {"livenessProbe": {**PROBE, "periodSeconds": 5}}, True),
        ("app:1", {"imagePullPolicy": "IfNotPresent", "terminationMessagePolicy": "File"}, False),
        ("app:1", {"imagePullPolicy": "Always"}, True),
        ("app:latest", {"imagePullPolicy": "Always"}, False),
        ("registry:5000/app", {"imagePullPolicy": "Always"}, False),
        ("registry:5000/app", {"imagePullPolicy": "IfNotPresent"}, True),
    ],
)
def test_writing_out_a_default_starts_no_rollout(kind, image, fields, rolls_out):
    engine = ran(*nodes(4), written(kind, image))
    before = uids(engine)
    assert (uids(then(engine, written(kind, image, **fields))) != before) == rolls_out


# --- a dumped LeaderWorkerSet's size ----------------------------------------------------------------------------------


def dumped_group_of_two():
    manifest = leader_worker_set("v1", 1, gpus=1)
    objects = [owner := dumped(manifest)]
    for index, name in enumerate(["web-0", "web-0-1"]):
        marks = {"name": "web", "group-index": "0", "worker-index": str(index), "template-revision-hash": "abc"}
        labels = {f"leaderworkerset.sigs.k8s.io/{key}": value for key, value in marks.items()}
        parent = dumped(obj("apps/v1", "StatefulSet", name.rpartition("-")[0]), owner=owner)
        objects.append(dumped_pod(name, manifest, parent, labels, "n0", annotations={SIZE: "2"}))
    return objects


@pytest.mark.parametrize(("size", "pods_kept"), [(2, 2), (4, 0)])
def test_a_new_size_replaces_a_dumped_group(size, pods_kept):
    engine = ran(*nodes(1), *dumped_group_of_two())
    before = uids(engine)
    then(engine, leader_worker_set("v1", 1, gpus=1, size=size))
    assert (counts(engine), len(kept(engine, before))) == ({"v1": size}, pods_kept)
