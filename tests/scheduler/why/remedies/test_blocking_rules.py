"""A remedy removes only the rules of affinity or spread that block the job."""

import pytest

from tests.scheduler.why import manifests as m

HOST, ARCH = "kubernetes.io/hostname", "kubernetes.io/arch"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
APP = {"labels": {"app": "x"}}
CLUSTER = [*(m.node(name, labels={"zone": "a", ARCH: "a"}) for name in "no"), m.pod("old", 0, meta=APP, nodeName="n")]


def on_nodes(*labels):
    lines = [{"key": label, "operator": "In", "values": ["a"]} for label in labels]
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": lines}]}}}}


def among_pods(field, *terms):
    terms = [{"topologyKey": label, "labelSelector": {"matchLabels": {"app": app}}} for label, app in terms]
    return {"affinity": {field: {REQUIRED: terms}}}


def apart(*terms):
    return among_pods("podAntiAffinity", *terms)


def spread(*labels):
    return {"topologySpreadConstraints": [*map(m.spread, labels), m.spread("row", "ScheduleAnyway")]}


def removal(*manifests):
    remedies = m.loaded(*CLUSTER, *manifests).why("j").remedies
    return next(each for each in remedies if all(part.kind.startswith("remove-") for part in each.parts))


@pytest.mark.parametrize(
    ("written", "kept"),
    [
        (on_nodes("zone", "pool", ARCH, "disk"), on_nodes("zone", ARCH)),
        (apart((HOST, "x"), ("zone", "x"), ("zone", "y")), apart((HOST, "x"), ("zone", "y"))),
        (among_pods("podAffinity", ("zone", "y"), ("zone", "x")), among_pods("podAffinity", ("zone", "x"))),
        (spread("row", HOST, "rack"), spread(HOST)),
        (spread(HOST, "row") | apart(("zone", "x"), (HOST, "x")), spread(HOST) | apart((HOST, "x"))),
    ],
)
def test_a_job_keeps_its_other_rules(written, kept):
    job = m.job("j", 1, m.template(**written))
    assert m.with_change([job], None, removal(job).document()["change"])[0] == [m.job("j", 1, m.template(**kept))]


def test_another_role_keeps_its_own_rule():
    job = m.vcjob("j", 1, m.template(**on_nodes("pool")))
    job["spec"]["tasks"].append({"name": "z", "replicas": 1, "template": m.template(**on_nodes("zone"))})
    (edit,) = removal(job).change.workloads
    assert edit.operations == (
        {"op": "remove", "path": f"/spec/tasks/0/template/spec/affinity/nodeAffinity/{REQUIRED}"},
    )


def test_a_plain_pod_gets_a_json_patch_of_the_one_rule():
    remedy = removal(m.pod("j", **spread(HOST, "row")))
    assert remedy.text == "remove the required topology spread on row"
    (entry,) = remedy.document()["change"]["patch"]
    assert entry["jsonPatch"] == [{"op": "remove", "path": "/spec/topologySpreadConstraints/1"}]
