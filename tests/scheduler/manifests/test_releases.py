"""The groups of each Kubernetes release, and the Workloads that they are made from."""

import json
import re

import pytest

from gangsched import Engine, GangschedError, replay_trace
from gangsched.engine.model.conditions import INITIALLY_SCHEDULED
from gangsched.manifests import Decoder
from gangsched.manifests.objects.workload_api import WorkloadRef
from gangsched.manifests.reading.releases import ENGINE_CONDITION
from gangsched_framework.objects import POD_GROUP
from tests.claim_manifests import manifest, node, pod
from tests.scheduler.cli.command import gangsched

API = "scheduling.k8s.io"
NODES = [node("n1", "a"), node("n2", "a")]
URGENT = manifest(f"{API}/v1", "PriorityClass", "urgent", value=1000)
SERVER = {"uid": "u", "resourceVersion": "1"}


def gang(minimum):
    return {"gang": {"minCount": minimum}}


def old_workload(minimum, meta=None):
    spec = {"podGroups": [{"name": "workers", "policy": gang(minimum)}]}
    return manifest(f"{API}/v1alpha1", "Workload", "train", meta, spec=spec)


def member(name, key="", **more):
    reference = {"name": "train", "podGroup": "workers", **({"podGroupReplicaKey": key} if key else {})}
    return pod(name, **{"cpu": 4, "workloadRef": reference, **more})


def dumped(each):
    each["metadata"] |= {"uid": each["metadata"]["name"], "resourceVersion": "1"}
    return each


def job_spec(size, **pod_fields):
    spec = pod("", cpu=4, restartPolicy="Never", **pod_fields)["spec"]
    return {"parallelism": size, "completions": size, "template": {"spec": spec}}


def workload(kind, *templates, version="v1beta1", **spec):
    spec = {"controllerRef": {"kind": kind, "name": "train"}, "podGroupTemplates": list(templates), **spec}
    return manifest(f"{API}/{version}", "Workload", "w", spec=spec)


def job_set(size, **annotations):
    marks = {f"{API}/{name.replace('_', '-')}": text for name, text in annotations.items()}
    jobs = [{"name": "workers", "template": {"metadata": {"annotations": marks}, "spec": job_spec(size)}}]
    return manifest("jobset.x-k8s.io/v1alpha2", "JobSet", "train", spec={"replicatedJobs": jobs})


def run(*reads, release=None):
    engine = Engine(emulated_version=release)
    for read in (NODES, *reads):
        engine.apply(read)
    engine.run_ready()
    return engine


@pytest.mark.parametrize("size, bound", [(2, 2), (3, 0)])
@pytest.mark.parametrize("order", ["together", "pods first", "Workload first", "dump", "Job"])
def test_a_gang_of_1_35_starts_whole_or_not_at_all(order, size, bound):
    pods = [member(f"p{index}", priority=index) for index in range(size)]
    spec = job_spec(size, workloadRef={"name": "train", "podGroup": "workers"})
    reads = {
        "together": lambda: [[*pods, old_workload(size)]],
        "pods first": lambda: [*pods, old_workload(size)],
        "Workload first": lambda: [old_workload(size), *pods],
        "dump": lambda: [list(map(dumped, [old_workload(size), *pods]))],
        "Job": lambda: [[manifest("batch/v1", "Job", "j", spec=spec), old_workload(size)]],
    }
    assert len(run(*reads[order]()).bindings) == bound


def test_each_replica_key_is_a_gang_of_its_own():
    pods = [member("a0", "a", cpu=1), member("a1", "a", cpu=1), member("b0", "b", cpu=1)]
    assert sorted(run([old_workload(2), *pods]).bindings) == ["default/a0", "default/a1"]


def test_no_two_gangs_of_1_35_share_a_name():
    references = [("a.b", "c", ""), ("a", "b", "c"), ("a-b", "c", ""), ("a", "b-c", "")]
    assert len({WorkloadRef(*each).group_name for each in references}) == 4


def test_pods_wait_while_their_workload_is_absent_also_in_a_fork():
    engine = run(old_workload(2), member("p0"))
    engine.delete(old_workload(2))
    engine.apply(member("p1"))
    engine.run_ready()
    assert not engine.bindings
    fork = engine.fork()
    fork.apply(old_workload(2))
    fork.advance(11)
    fork.run_ready()
    assert len(fork.bindings) == 2


def test_a_trace_takes_the_gangs_of_1_35(tmp_path):
    objects = [*NODES, old_workload(3), *(member(f"p{index}") for index in range(3))]
    lines = [{"gangsched_trace": 1}, *({"t": 0, "add": each} for each in objects), {"t": 60, "add": node("n3", "a")}]
    (tmp_path / "t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    pods = replay_trace(tmp_path / "t.jsonl").figures.result.ledger.all_pods()
    assert [each.bound >= 60 * 10**9 for each in pods] == [True] * 3


@pytest.mark.parametrize("version, bound", [("v1alpha2", 2), ("v1beta1", 0), ("v1", 0)])
def test_only_since_1_37_must_pods_have_the_priority_of_their_group(version, bound):
    group = manifest(f"{API}/{version}", "PodGroup", "g", spec={"schedulingPolicy": gang(2)})
    pods = [pod("a", group="g", priorityClassName="urgent"), pod("b", group="g")]
    assert len(run([URGENT, group, *pods]).bindings) == bound


def test_a_group_of_1_36_keeps_its_api_group_and_its_rule_also_in_a_checkpoint(tmp_path):
    group = manifest(f"{API}/v1alpha2", "PodGroup", "g", spec={"schedulingPolicy": gang(2)})
    assert Decoder().decode(group)[0].api_group == API
    run([URGENT, group, pod("a", group="g")]).save(tmp_path / "saved.json")
    engine = Engine.load(tmp_path / "saved.json")
    engine.apply(pod("b", group="g", priorityClassName="urgent"))
    engine.run_ready()
    assert len(engine.bindings) == 2


def test_the_minimum_of_a_group_of_1_36_is_lowered_by_its_own_field():
    group = manifest(f"{API}/v1alpha2", "PodGroup", "g", spec={"schedulingPolicy": gang(3)})
    answer = run([group, *(pod(name, cpu=4, group="g") for name in "abc")]).why("podgroup/g")
    patches = [patch for remedy in answer.remedies for _, patch in remedy.change.patch]
    assert patches == [{"spec": {"schedulingPolicy": gang(2)}}]


def test_the_condition_of_1_36_is_read_under_the_engines_name():
    status = {"conditions": [{"type": "PodGroupScheduled", "status": "True"}]}
    group = manifest(f"{API}/v1alpha2", "PodGroup", "g", spec={"schedulingPolicy": gang(2)}, status=status)
    (read,) = Decoder().decode(group)
    assert read.conditions[0].type == ENGINE_CONDITION == INITIALLY_SCHEDULED[POD_GROUP]


@pytest.mark.parametrize(
    "version, policy, request_, warning",
    [
        ("v2", gang(2), {"podGroupName": "g"}, f"PodGroup of {API}/v2 is not read"),
        ("v1", {"elastic": {}}, {"podGroupName": "g"}, "expected basic or gang|exactly one of basic and gang"),
        ("v1", gang(2), {"groupSelector": {}}, "groupSelector"),
    ],
)
def test_a_dumped_pod_whose_gang_cannot_be_read_is_not_bound(version, policy, request_, warning):
    group = manifest(f"{API}/{version}", "PodGroup", "g", SERVER, spec={"schedulingPolicy": policy})
    engine = run([group, dumped(pod("p", schedulingGroup=request_))])
    assert not engine.bindings
    assert any(part in line for line in engine.warnings for part in warning.split("|"))


@pytest.mark.parametrize("size, bound", [(2, 2), (3, 0)])
@pytest.mark.parametrize("version", ["v1alpha2", "v1alpha3", "v1beta1", "v1"])
@pytest.mark.parametrize("kind", ["Job", "JobSet"])
def test_a_job_takes_its_gang_from_a_template(kind, version, size, bound):
    job = manifest("batch/v1", "Job", "train", spec=job_spec(size))
    template = {"name": "workers", "schedulingPolicy": gang(size)}
    objects = [job if kind == "Job" else job_set(size, group_template_name="workers")]
    engine = run(
        [*objects, workload(kind, template, version=version)], release=None if version == "v1alpha2" else "1.37"
    )
    assert (len(engine.bindings), engine.warnings) == (bound, [])


OF_THREE = {"name": "workers", "schedulingPolicy": gang(3)}


def test_under_1_38_a_job_needs_the_annotations_that_the_warning_names():
    job = manifest("batch/v1", "Job", "train", spec=job_spec(3))
    engine = run([workload("Job", OF_THREE), job])
    (warning,) = engine.warnings
    assert len(engine.bindings) == 2
    annotations = dict(zip(re.findall(rf"{API}/[a-z-]+", warning), ("w", "workers"), strict=True))
    job["metadata"]["annotations"] = annotations
    engine = run([workload("Job", OF_THREE), job])
    assert (engine.bindings, engine.warnings, len(engine.cluster.groups)) == ({}, [], 1)


def test_under_1_38_the_name_of_a_template_alone_blocks_a_job():
    objects = [workload("JobSet", {"name": "workers", "schedulingPolicy": gang(2)})]
    engine = run([*objects, job_set(2, group_template_name="workers")])
    assert (engine.bindings, "workload-name: the annotation is missing" in engine.warnings[0]) == ({}, True)
    assert len(run([*objects, job_set(2, group_template_name="workers", workload_name="w")]).bindings) == 2


@pytest.mark.parametrize(("version", "bound"), [("v1.37.2", 0), ("v1.38.0", 2)])
def test_the_nodes_decide_how_a_job_finds_its_workload_by_every_route(version, bound, tmp_path):
    nodes = [{**each, "status": {**each["status"], "nodeInfo": {"kubeletVersion": version}}} for each in NODES]
    jobs = [manifest("batch/v1", "Job", "train", spec=job_spec(3)), workload("Job", OF_THREE)]
    for reads in ([nodes, jobs], [[*jobs, *nodes]]):
        engine = Engine()
        for read in reads:
            engine.apply(read)
        engine.run_ready()
        assert len(engine.bindings) == bound
    (tmp_path / "nodes.json").write_text("\n".join(map(json.dumps, nodes)))
    given = {"stdin": "\n".join(map(json.dumps, jobs))}
    result = gangsched("run", "-f", "-", "--nodes", str(tmp_path / "nodes.json"), "-o", "json", **given)
    assert len(json.loads(result.stdout)["bindings"]) == bound
    result = gangsched("whatif", "-f", str(tmp_path / "nodes.json"), "--add", "-", "-o", "json", **given)
    assert sum(each["bound"] for each in json.loads(result.stdout)["starts"]) == bound
    for events, options in (
        ([{"t": 0, "add": [*nodes, *jobs]}], {}),
        ([{"t": 0, "add": nodes}, {"t": 5, "add": jobs}], {}),
        ([{"t": 5, "add": jobs}], {"nodes": str(tmp_path / "nodes.json")}),
        ([{"t": 0, "add": NODES}, {"t": 5, "add": jobs}], {"emulated_version": version[1:5]}),
    ):
        pods = replay_trace([{"gangsched_trace": 1}, *events], quiet=True, **options).figures.result.ledger.all_pods()
        assert sum(each.bound is not None for each in pods) == bound, (events[0]["t"], options)


def test_a_jobs_group_joins_the_parent_that_its_annotation_names():
    policy = {"gang": {"minGroupCount": 2}}
    root = {"name": "all", "schedulingPolicy": policy}
    root["podGroupTemplates"] = [{"name": "workers", "schedulingPolicy": gang(1)}]
    spec = {"schedulingPolicy": policy, "workloadRef": {"workloadName": "w", "templateName": "all"}}
    parent = manifest(f"{API}/v1alpha3", "CompositePodGroup", "all", spec=spec)
    jobs = job_set(1, workload_name="w", group_template_name="workers", parent_compositepodgroup="all")
    assert not run([workload("JobSet", compositePodGroupTemplates=[root]), parent, jobs]).bindings
    jobs["spec"]["replicatedJobs"][0]["replicas"] = 2
    assert len(run([workload("JobSet", compositePodGroupTemplates=[root]), parent, jobs]).bindings) == 2


def test_a_job_whose_template_is_absent_waits_and_a_warning_says_why():
    engine = run([job_set(1, group_template_name="workers")], release="1.37")
    assert not engine.bindings
    assert '0 templates "workers"' in engine.warnings[0]


def test_under_1_37_a_job_without_an_owner_ignores_the_name_of_a_template():
    job = manifest("batch/v1", "Job", "train", {"annotations": {f"{API}/group-template-name": "a"}}, spec=job_spec(2))
    engine = run([job], release="1.37")
    assert (len(engine.bindings), "selects no template without" in engine.warnings[0]) == (2, True)


def test_a_job_without_an_owner_ignores_a_workload_of_two_templates():
    templates = [{"name": name, "schedulingPolicy": gang(3)} for name in "ab"]
    engine = run([workload("Job", *templates), manifest("batch/v1", "Job", "train", spec=job_spec(3))], release="1.37")
    assert len(engine.bindings) == 2
    assert "2 templates" in engine.warnings[0]


@pytest.mark.parametrize(
    "bad, message",
    [
        (old_workload(0), r"spec.podGroups\[0\].policy.gang.minCount"),
        (workload("Job", {"name": "a", "schedulingPolcy": {}}), "schedulingPolicy"),
        (workload("Job", "a"), r"podGroupTemplates\[0\].*an object"),
        (pod("p", workloadRef={"name": "train"}), "spec.workloadRef.podGroup"),
        (pod("p", workloadRef="train"), "spec.workloadRef.*an object"),
        (
            workload("Job", {"name": "a", "schedulingPolicy": gang(1), "priorityClassName": "x"}),
            "Workload/w, template a",
        ),
    ],
)
def test_a_bad_workload_or_reference_is_refused_with_its_field(bad, message):
    with pytest.raises(GangschedError, match=message):
        run([bad, manifest("batch/v1", "Job", "train", spec=job_spec(1))], release="1.37")


def test_the_new_fields_of_1_38_are_accepted_in_hand_written_files():
    seccomp = {"type": "OCI", "oci": {"ref": "example.com/profile", "baseProfile": {"type": "RuntimeDefault"}}}
    security = {"cgroupOptions": {"mountMode": "Writable"}, "seccompProfile": seccomp}
    main = {"name": "main", "image": "app", "hostCgroupNamespace": False, "securityContext": security}
    spec = {"containers": [main], "podNetwork": "Isolated", "securityContext": {"seccompProfile": seccomp}}
    status = {
        "extraNodeAllocatableResources": [{"containerName": "main", "requests": {"cpu": "1"}}],
        "volumeStatuses": [{"name": "data", "healthStatus": {"healthConditions": []}}],
    }
    has = {"allocatable": {"cpu": 1, "pods": 1}, "runtimeHandlers": [{"features": {"cgroupNamespaces": True}}]}
    engine = Engine()
    engine.apply(
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "status": has},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec, "status": status},
    )
    engine.run()
    assert (engine.bindings, engine.warnings) == ({"default/p": "n"}, [])
