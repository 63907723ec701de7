"""Which cases of a scheduler_perf file run, and what their figures count."""

import json

import pytest

from gangsched import GangschedError
from gangsched.bench.scheduler_perf.cases import find_in_file

CONTAINERS = "  containers: [{name: c, image: c, resources: {requests: {cpu: {{.cpu}} } } }]\n"
TEMPLATES = {
    "pod": "metadata:\n  name: p{{.Index}}\nspec:\n  priority: 9\n" + CONTAINERS,
    "member": "metadata:\n  name: m{{.Index}}\nspec:\n  schedulingGroup: {podGroupName: g}\n" + CONTAINERS,
    "quota": "kind: ResourceQuota\nmetadata: {name: q}\nspec: {hard: {pods: 1}}",
    "group": """\
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: g}
spec:
  schedulingPolicy: {gang: {minCount: 2}}
  disruptionMode:
    {{if eq .mode "whole"}}all{{else}}single{{end}}: {}
""",
}


def pods(template="pod", cpu=1, **fields):
    usual = {"opcode": "createPods", "count": 2, "namespace": "a"}
    return usual | {"podTemplatePath": template, "templateParams": {"cpu": cpu}} | fields


MEASURED = pods(collectMetrics=True)


def case(*operations, **fields):
    steps = [{"opcode": "createNodes", "count": 2}, *operations]
    return {"name": "A", "workloadTemplate": steps, "workloads": [{"name": "small"}]} | fields


@pytest.fixture
def found(tmp_path):
    def find(*cases):
        for name, text in (TEMPLATES | {"perf.yaml": json.dumps(cases)}).items():
            (tmp_path / name).write_text(text)
        return find_in_file(str(tmp_path / "perf.yaml"), ["*"])

    return find


def outcome(file_case):
    return file_case.load().trial().run()


@pytest.mark.parametrize("mode, victims", [("whole", 2), ("part", 1)])
def test_a_template_chooses_the_disruption_mode(found, mode, victims):
    group = {"opcode": "createAny", "namespace": "a", "templatePath": "group", "templateParams": {"mode": mode}}
    operations = group, pods("member", cpu=3), pods(cpu=3, count=1, collectMetrics=True)
    assert len(outcome(*found(case(*operations, featureGates={"GenericWorkload": True}))).evicted) == victims


def test_an_unsupported_field_stops_only_its_own_cases(found):
    workloads = [{"name": "plain"}, {"name": "odd", "clientQPS": 5}]
    throttled, plain, odd = found(case(MEASURED, name="B", clientQPS=5), case(MEASURED, workloads=workloads))
    assert outcome(plain).pods == 2
    for unsupported in (throttled, odd):
        with pytest.raises(GangschedError, match='unsupported field "clientQPS"'):
            unsupported.load()


@pytest.mark.parametrize("slip", ["label", "lables", "Labels"])
def test_a_misspelt_field_stops_the_file(found, slip):
    with pytest.raises(GangschedError, match='did you mean "labels"'):
        found(case(MEASURED, **{slip: ["short"]}))


def test_the_clock_stops_at_the_last_binding_beside_parked_pods(found):
    parked = pods(cpu=99, count=20, namespace="b", skipWaitToCompletion=True)
    tried = {"opcode": "barrier", "stageRequirement": "Attempted"}
    assert len(outcome(*found(case(parked, tried, MEASURED))).cycle_seconds) == 2


def test_an_awaited_pod_that_a_quota_refuses_fails_the_case(found):
    quota = {"opcode": "createAny", "namespace": "a", "templatePath": "quota"}
    with pytest.raises(GangschedError, match="1 of 2 pods cannot be scheduled"):
        outcome(*found(case(quota, MEASURED)))


def test_pods_count_again_if_they_take_the_names_of_deleted_ones(found):
    assert outcome(*found(case(MEASURED, {"opcode": "deletePods", "namespace": "a"}, MEASURED))).pods == 4
