"""On a dump of Volcano, a plain workload is in the PodGroup ``podgroup-UID``, which its new pods join."""

import uuid

import pytest

from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.host.running import app, ran, then
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    conf,
    job,
    loaded,
    node,
    obj,
    priority_class,
    queue,
    template,
    with_meta,
)

PREEMPTS = conf("allocate, preempt, backfill", "predicates proportion")
PREEMPTS["tiers"][0]["plugins"][1]["enablePreemptable"] = False  # gang would protect each workload's only pod
CLASSES = priority_class("low", 1), priority_class("high", 9)
KINDS = "Deployment", "StatefulSet", "Job"


def uid_of(name):
    return str(uuid.uuid5(uuid.NAMESPACE_DNS, name))


def from_server(manifest, owner=None):
    meta = {"uid": uid_of(f"{manifest['kind']}/{manifest['metadata']['name']}"), "resourceVersion": "1"}
    if owner is not None:
        names = {key: owner["metadata"][key] for key in ("name", "uid")}
        meta["ownerReferences"] = [
            {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True, **names}
        ]
    return with_meta(manifest, **meta)


def workload(kind, name, pods, priority="high", in_queue=None):
    meta = {"annotations": {QUEUE_NAME: in_queue} if in_queue else {}}
    each = template(4, meta=meta, schedulerName="volcano", **({"priorityClassName": priority} if priority else {}))
    if kind == "Job":
        return job(name, pods, each, scheduling=None, completions=9)
    more = {"podManagementPolicy": "Parallel"} if kind == "StatefulSet" else {}
    return app(kind, name, each, replicas=pods, **more)


def dump_of(manifest, priority="high", on="n"):
    """The workload of one pod as a cluster has it, with the group that Volcano's controller has made."""
    name, each = manifest["metadata"]["name"], manifest["spec"]["template"]
    owners = [from_server(manifest)]
    revision = {"pod-template-hash": "5d4f"} if manifest["kind"] == "Deployment" else {}
    if revision:
        owners.append(from_server(app("ReplicaSet", f"{name}-5d4f", each, replicas=1), owners[0]))
    controller = owners[-1]
    group_name = f"podgroup-{controller['metadata']['uid']}"
    spec = {"minMember": 1, "queue": "default", "priorityClassName": priority}
    group = obj(VOLCANO, "PodGroup", group_name, spec=spec, status={"phase": "Running" if on else "Inqueue"})
    meta = {"labels": {"app": name, **revision}, "annotations": {"scheduling.k8s.io/group-name": group_name}}
    pod_spec = {**each["spec"], "priorityClassName": priority, "nodeName": on}
    suffix = "0" if manifest["kind"] == "StatefulSet" else "h5psq"
    pod_name = f"{controller['metadata']['name']}-{suffix}"
    pod = obj("v1", "Pod", pod_name, meta, spec=pod_spec, status={"phase": "Running" if on else "Pending"})
    return [*owners, from_server(group, controller), from_server(pod, controller)]


def full_cluster(kind):
    rival = dump_of(workload("Job", "batch", 1, "low"), "low")
    return [node("n"), *CLASSES, *rival, *dump_of(workload(kind, "api", 1))]


def groups_of_api(engine):
    return [pod.group_name for pod in engine.cluster.pods.values() if pod.name.startswith("api-")]


@pytest.mark.quick(only=["Deployment"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_workload_that_has_its_minimum_evicts_nobody_to_grow(kind):
    answer = loaded(*full_cluster(kind), config=PREEMPTS).whatif(add=workload(kind, "api", 2), fail_on="evicted")
    assert (answer.document()["starts"], answer.document()["evicted"], answer.passes) == ([], [], True)


@pytest.mark.parametrize("kind", KINDS)
def test_new_pods_join_the_group_and_start_in_free_room(kind):
    engine = ran(*full_cluster(kind), node("m"), config=PREEMPTS)
    (group,) = groups_of_api(engine)
    then(engine, workload(kind, "api", 4))
    assert groups_of_api(engine) == [group] * 4
    assert list(engine.bindings.values()) == ["m", "m"]


def test_new_pods_join_the_group_if_only_the_dumped_pod_names_the_default_class():
    default = {**priority_class("usual", 5), "globalDefault": True}
    dump = dump_of(workload("Deployment", "api", 1, priority=None), "usual")
    engine = then(ran(node("n"), default, *dump, config=PREEMPTS), workload("Deployment", "api", 2, priority=None))
    first, second = groups_of_api(engine)
    assert first == second != ""


@pytest.mark.parametrize("edit", [{"in_queue": "other"}, {"priority": "low"}], ids=["queue", "class"])
def test_pods_of_another_queue_or_class_do_not_join_the_group(edit):
    dump = dump_of(workload("Deployment", "api", 1))
    engine = ran(node("n", 32), *CLASSES, queue("other", capability={GPU: 8}), *dump, config=PREEMPTS)
    (group,) = groups_of_api(engine)
    then(engine, workload("Deployment", "api", 4, **edit))
    assert len(groups_of_api(engine)) == 4
    assert groups_of_api(engine).count(group) <= 1


@pytest.mark.quick(only=["Deployment"])
@pytest.mark.parametrize("kind", KINDS)
def test_the_table_names_the_workload_and_the_document_its_group(kind):
    dump = dump_of(workload(kind, "api", 1), on="")
    answer = loaded(node("n", 0), *CLASSES, *dump, config=PREEMPTS).whatif(add_nodes=node("m"))
    assert f"{kind.lower()}/default/api " in str(answer)
    assert "podgroup-" not in str(answer)
    group = dump[-2]["metadata"]["name"]
    assert [row["job"] for row in answer.document()["starts"]] == [f"podgroup/default/{group}"]


def test_the_table_names_the_workload_that_evicts():
    rival = dump_of(workload("Job", "batch", 1, "low"), "low")
    engine = loaded(node("n", 4), *CLASSES, *rival, *dump_of(workload("Job", "api", 1), on=""), config=conf("allocate"))
    text = str(engine.whatif(with_config=PREEMPTS))
    assert "by job/default/api" in text
    assert "podgroup-" not in text


def test_a_workload_with_a_new_template_has_no_two_rows_of_one_name():
    edited = workload("Deployment", "api", 1)
    edited["spec"]["template"]["spec"]["containers"][0]["image"] = "newer"
    text = str(loaded(*full_cluster("Deployment"), config=PREEMPTS).whatif(add=edited))
    assert sum(line.startswith("deployment/default/api ") for line in text.splitlines()) <= 1
