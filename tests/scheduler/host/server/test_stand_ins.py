"""A watch delivers a workload and its pods apart. The engine then counts each pod once, whichever comes first."""

from itertools import permutations

import pytest

from gangsched import Engine
from tests.scheduler.why.manifests import job, node, obj, owned_by, pod, template, with_meta

LABELS = {"app": "web"}
SERVICE = {"replicas": 2, "selector": {"matchLabels": LABELS}, "template": template(2, meta={"labels": LABELS})}


def watched(manifest, **status):
    """The event of a watch for this object, as a server has stored it."""
    stored = with_meta(manifest, namespace="default", uid=f"uid-{manifest['metadata']['name']}", resourceVersion="1")
    return {"type": "ADDED", "object": {**stored, "status": status}}


def running(name, owner, **labels):
    meta = {**owned_by(*owner), "labels": {**LABELS, **labels}}
    return watched(pod(name, 2, meta=meta, nodeName="a"), phase="Running")


WORKLOADS = {
    "Job": (job("web", 2, template(2)), [running(f"web-{end}", ("batch/v1", "Job", "web")) for end in ("x", "y")]),
    "Deployment": (
        obj("apps/v1", "Deployment", "web", spec=SERVICE),
        [running(f"web-5d-{end}", ("apps/v1", "ReplicaSet", "web-5d"), **{"pod-template-hash": "5d"}) for end in "xy"],
    ),
    "StatefulSet": (
        obj("apps/v1", "StatefulSet", "web", spec={**SERVICE, "podManagementPolicy": "Parallel"}),
        [running(f"web-{index}", ("apps/v1", "StatefulSet", "web")) for index in (0, 1)],
    ),
}


def following():
    engine = Engine()
    engine.apply(node("a"), watched(pod("other", 0, nodeName="a"), phase="Running"))
    return engine


@pytest.mark.quick(only=["Deployment", "StatefulSet"])
@pytest.mark.parametrize("kind", WORKLOADS)
def test_a_workload_and_its_pods_may_come_in_any_order(kind):
    workload, pods = WORKLOADS[kind]
    for events in permutations([watched(workload), *pods]):
        engine = following()
        for event in events:
            engine.apply(event)
        uids = {each.uid for each in engine.cluster.pods.values()}
        assert uids == {"uid-other", *(event["object"]["metadata"]["uid"] for event in pods)}
    assert engine.whatif(fit=pod("p", 2)).document()["fit"]["copies"] == 2


@pytest.mark.parametrize("kind", WORKLOADS)
def test_the_stand_ins_stay_until_a_real_pod_of_their_workload_comes(kind):
    engine = following()
    engine.apply(watched(WORKLOADS[kind][0]))
    engine.apply(running("else-x", ("batch/v1", "Job", "else")))
    assert len(engine.cluster.pods) == 4


def test_a_dump_keeps_the_stand_ins_beside_its_pods_when_it_is_applied_again():
    first, engine = WORKLOADS["StatefulSet"][1][0], following()
    ordered = watched(obj("apps/v1", "StatefulSet", "web", spec=SERVICE), replicas=1)
    for dump in ([ordered, first], [ordered, first], [first]):
        engine.apply(dump)
        assert sorted(engine.cluster.pods) == ["default/other", "default/web-0", "default/web-1"]
