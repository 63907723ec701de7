"""``why`` answers for a job with any two causes at once, and each remedy starts the job."""

import json
from itertools import combinations

import pytest

from tests.scheduler.why import manifests as m

APP = {"app": "x"}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
IN_NO_RACK = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": "Exists"}]}]}
ONE_PER_ZONE = [{"topologyKey": "zone", "labelSelector": {"matchLabels": APP}}]
OF_PODS = {
    "selector": {"nodeSelector": {"disk": "ssd"}},
    "gate": {"schedulingGates": [{"name": "hold"}]},
    "spread": {"topologySpreadConstraints": [m.spread("row")]},
    "claim": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]},
    "scheduler": {"schedulerName": "other"},
}
AFFINITIES = {"nodeAffinity": {REQUIRED: IN_NO_RACK}, "podAntiAffinity": {REQUIRED: ONE_PER_ZONE}}
OF_NODES = {"taint": {"taints": [{"key": "team", "effect": "NoSchedule"}]}, "cordon": {"unschedulable": True}}
CAUSES = ("short", "full", "large", "quota", *OF_PODS, *AFFINITIES, *OF_NODES)
FORMS = ("pods", "dump", "volcano", "job")


def fields(table, causes):
    return {name: value for cause in causes for name, value in table.get(cause, {}).items()}


def cluster(causes):
    manifests = [m.node(f"n{at}", 8, {"zone": "a"}, **fields(OF_NODES, causes)) for at in range(3)]
    if "full" in causes:
        manifests += [m.pod(f"old-{at}", nodeName=f"n{at}") for at in range(3)]
    disks = m.obj("storage.k8s.io/v1", "StorageClass", "disks", provisioner="example.com/disks")
    return [*manifests, disks, *[m.quota(4)] * ("quota" in causes)]


def gang(causes, form):
    """A gang with a minimum of three pods."""
    size, cpu = 2 if "short" in causes else 3, 40 if "large" in causes else 1
    spec = fields(OF_PODS, causes) | {"affinity": {name: AFFINITIES[name] for name in causes if name in AFFINITIES}}
    meta = {"labels": APP}
    if form == "volcano":
        group = m.obj(m.VOLCANO, "PodGroup", "train", spec={"minMember": 3})
        meta["annotations"], spec = {"scheduling.k8s.io/group-name": "train"}, {"schedulerName": "volcano", **spec}
    else:
        policy = {"schedulingPolicy": {"gang": {"minCount": 3}}}
        group = m.obj("scheduling.k8s.io/v1beta1", "PodGroup", "train", spec=policy)
        spec["schedulingGroup"] = {"podGroupName": "train"}
    if form == "job":
        return [group, m.job("train", size, m.template(4, cpu, meta, **spec), scheduling=None)]
    manifests = [group, *(m.pod(f"train-{at}", 4, cpu, meta, **spec) for at in range(size))]
    return list(map(m.dumped, manifests)) if form == "dump" else manifests


def cases():
    """All pairs in all forms. By default, only those with a missing pod run, each in one form and as plain pods."""
    for at, pair in enumerate(combinations(CAUSES, 2)):
        for form in FORMS:
            is_default = "short" in pair and form in ("pods", FORMS[at % len(FORMS)])
            yield pytest.param(pair, form, id="-".join((*pair, form)), marks=() if is_default else pytest.mark.slow)


@pytest.mark.quick(only=["short-spread-pods", "short-scheduler-pods"])
@pytest.mark.parametrize(("causes", "form"), list(cases()))
def test_a_job_with_two_causes_gets_an_answer_and_remedies_that_work(causes, form):
    engine = m.loaded(*cluster(causes), *gang(causes, form), config=m.conf() if form == "volcano" else None)
    answer = engine.why("podgroup/train")
    assert answer.cause
    assert answer.cause in answer.text(80)
    assert json.loads(json.dumps(answer.document()))["cause"] == answer.cause
    for remedy in answer.remedies:
        assert "train-new" not in str((remedy.commands, remedy.edits))
        fork = engine.fork()
        remedy.apply(fork)
        fork.run()
        assert sum(key.startswith("default/train") for key in fork.bindings) >= 2, remedy.text
