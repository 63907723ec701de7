"""A remedy adds a toleration, and leaves those that the job has as they are written."""

import json
from itertools import pairwise

import pytest

from tests.scheduler.why.manifests import dumped, job, node, obj, owned_by, pod, template, vcjob
from tests.scheduler.why.offers import HERE, add, in_manifest, offer, patches, remedy

TRAINER = "trainer.kubeflow.org/v1alpha1"
TAINTED = node("n", taints=[{"key": "team", "effect": "NoSchedule"}])
TEXT = "add a toleration for taint team:NoSchedule"
TEAM = {"key": "team", "operator": "Exists", "effect": "NoSchedule"}
SPOT = {"key": "spot", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}
DEAD = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}


def job_set(**pods):
    jobs = [{"name": name, "template": {"spec": {"template": each}}} for name, each in pods.items()]
    return {"template": {"spec": {"replicatedJobs": jobs}}}


def runtime(**pods):
    return obj(TRAINER, "ClusterTrainingRuntime", "r", spec=job_set(**pods))


def train_job(**spec):
    return obj(TRAINER, "TrainJob", "j", spec={"runtimeRef": {"name": "r"}, **spec})


def runtime_patch(manager="gangsched.dev/tolerations", **specs):
    return {"manager": manager, "trainingRuntimeSpec": job_set(**{name: {"spec": specs[name]} for name in specs})}


def operations(*manifests):
    (edit,) = remedy("add-toleration", TAINTED, *manifests, name="trainjob/j").change.workloads
    return list(edit.operations)


@pytest.mark.parametrize(
    ("taint", "toleration"),
    [
        ({"key": "team", "effect": "NoSchedule"}, TEAM),
        (
            {"key": "team", "value": "a", "effect": "NoExecute"},
            {"key": "team", "operator": "Equal", "value": "a", "effect": "NoExecute"},
        ),
    ],
)
def test_a_pod_tolerates_exactly_the_taint(taint, toleration):
    _, line = offer("add-toleration", node("n", taints=[taint]), pod("j"))
    assert line == patches(f"pod/j {HERE}", [add("/spec/tolerations/-", toleration)])


def test_a_toleration_is_appended_to_those_of_the_template():
    assert offer("add-toleration", TAINTED, job("j", 1, template(tolerations=[SPOT])))[0] == TEXT
    (edit,) = remedy("add-toleration", TAINTED, job("j", 1, template(tolerations=[SPOT]))).change.workloads
    assert edit.operations == (add("/spec/template/spec/tolerations/-", TEAM),)


@pytest.mark.parametrize("lacking", [0, 1])
def test_only_the_role_that_lacks_the_toleration_gets_it(lacking):
    manifest = vcjob("j", 1, template(4, tolerations=[TEAM]))
    manifest["spec"]["tasks"].insert(lacking, {"name": "z", "replicas": 1, "template": template(4)})
    edit = f"set spec.tasks[{lacking}].template.spec.tolerations to {json.dumps([TEAM])}"
    assert offer("add-toleration", TAINTED, manifest) == [TEXT, in_manifest("vcjob/j", edit)]


def test_a_node_is_not_tolerated_if_one_of_its_taints_protects_it():
    both = node("n", taints=[{"key": key, "effect": "NoSchedule"} for key in ("team", "CriticalAddonsOnly")])
    assert offer("add-toleration", both, pod("j")) == []


@pytest.mark.parametrize("own", [[], [SPOT], [DEAD | {"tolerationSeconds": 30}], [DEAD]])
def test_a_train_job_repeats_the_tolerations_of_its_runtime_with_their_seconds(own):
    entries = [runtime_patch(node={"tolerations": [*own, TEAM]})]
    assert offer("add-toleration", TAINTED, runtime(node=template(tolerations=own)), train_job()) == [
        TEXT,
        in_manifest("trainjob/j", f"set spec.runtimePatches to {json.dumps(entries)}"),
    ]


@pytest.mark.parametrize(
    ("field", "entry"),
    [
        ("podSpecOverrides", lambda spec: {"targetJobs": [{"name": "node"}], **spec}),
        ("podTemplateOverrides", lambda spec: {"targetJobs": [{"name": "node"}], "spec": spec}),
    ],
)
def test_a_train_job_repeats_the_tolerations_of_its_own_override(field, entry):
    manifests = runtime(node=template(tolerations=[DEAD])), train_job(**{field: [entry({"tolerations": [SPOT]})]})
    assert operations(*manifests) == [add(f"/spec/{field}/-", entry({"tolerations": [SPOT, TEAM]}))]


def test_a_train_jobs_patch_of_a_container_gets_no_list_that_would_replace_the_runtimes():
    mine = runtime_patch("example.com/me", node={"containers": [{"name": "main"}]})
    manifests = runtime(node=template(tolerations=[SPOT])), train_job(runtimePatches=[mine])
    assert operations(*manifests) == [add("/spec/runtimePatches/-", runtime_patch(node={"tolerations": [SPOT, TEAM]}))]


def test_a_train_job_does_not_repeat_what_admission_has_given_its_pod():
    each = template(tolerations=[SPOT])
    chain = [
        dumped(train_job()),
        dumped(obj("jobset.x-k8s.io/v1alpha2", "JobSet", "j", **job_set(node=each)["template"])),
        dumped(job("j-node-0", 1, each, scheduling=None), active=1),
        dumped(pod("j-node-0-0", tolerations=[SPOT, DEAD | {"tolerationSeconds": 300}]), phase="Pending"),
    ]
    for owner, owned in pairwise(chain):
        owned["metadata"] |= owned_by(owner["apiVersion"], owner["kind"], owner["metadata"]["name"])
    chain[-1]["metadata"]["labels"] = {"jobset.sigs.k8s.io/replicatedjob-name": "node"}
    assert operations(runtime(node=each), *chain) == [
        add("/spec/runtimePatches", [runtime_patch(node={"tolerations": [SPOT, TEAM]})])
    ]
    assert remedy("add-toleration", TAINTED, *chain, name="trainjob/j") is None
