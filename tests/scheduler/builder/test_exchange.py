"""Import, export, bad input and limits."""

import json
import re
from pathlib import Path

import pytest
import yaml

from gangsched.builder import limits
from gangsched.builder.actions import answer
from gangsched.builder.presets import PRESETS
from gangsched.documents import strict_yaml
from tests.budget import seeds
from tests.scheduler.builder.scenarios import ask, imported, preset, random_rows, result, row
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import as_list, dumped, node, pod, queue, template, vcjob

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
JOB = """
apiVersion: batch/v1
kind: Job
metadata: {name: sum}
spec: {parallelism: 2, template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}
"""
UNUSUAL = """
apiVersion: v1
kind: Node
metadata: {name: "n", labels: {rack: "08", size: "1e3", empty: ""}}
spec: {taints: [{key: gpu, effect: NoSchedule}]}
status: {allocatable: {cpu: "4", pods: "3", example.com/fpga: "1"}}
---
apiVersion: v1
kind: Pod
metadata: {name: odd, namespace: ml, annotations: {scheduling.volcano.sh/queue-name: absent}}
spec:
  schedulingGroup: {podGroupName: absent}
  tolerations: [{key: gpu, operator: Exists}]
  containers:
  - {name: a, image: i, resources: {requests: {cpu: 500m}, limits: {memory: 1Gi}}}
  - {name: b, image: i}
---"""


def placed_by_run(text, tmp_path):
    (tmp_path / "scenario.yaml").write_text(text)
    bindings = json.loads(gangsched("run", "-f", str(tmp_path / "scenario.yaml"), "-o", "json").stdout)
    pods = [each for each in yaml.load_all(text, strict_yaml.EVENT_LOADER) if each and each["kind"] == "Pod"]
    given = {f"default/{pod['metadata']['name']}": pod["spec"].get("nodeName") for pod in pods}
    return {pod: node for pod, node in given.items() if node and pod not in bindings["evicted"]} | bindings["bindings"]


def check_export(rows, tmp_path):
    text = ask("export", rows)["yaml"]
    assert placed_by_run(text, tmp_path) == result(rows)
    assert ask("cycle", imported(text))["steps"] == ask("cycle", rows)["steps"]


@pytest.mark.quick(only=["Rack topology"])
@pytest.mark.parametrize("title", [each["title"] for each in PRESETS if each["rows"]])
def test_an_exported_preset_runs_alike_and_imports_with_its_stages(title, tmp_path):
    check_export(preset(title), tmp_path)


@pytest.mark.parametrize("seed", seeds(1, 30))
def test_so_does_a_random_scenario(seed, tmp_path):
    check_export(random_rows(seed), tmp_path)


def held_by_queue(shares):
    return {each["name"]: (each["allocated"], each["deserved"]) for each in shares["queues"] if each["allocated"]}


TWO_TEAMS = [
    row("node", "n", cpu=16),
    row("queue", "a", weight=1),
    row("queue", "b", weight=3),
    row("pods", "of-a", queue="a", count=10, cpu=2, until=3),
    row("pods", "of-b", queue="b", count=10, cpu=2, stage=2),
]


@pytest.mark.quick(only=["two teams in stages"])
@pytest.mark.parametrize("rows", [TWO_TEAMS, preset("Three teams")], ids=["two teams in stages", "preset"])
def test_an_export_from_the_fairness_view_gives_its_shares_under_each_policy_that_it_names(rows, tmp_path):
    exported, shown = ask("export", rows, view="fairness"), ask("fairness", rows)
    (tmp_path / "scenario.yaml").write_text(exported["yaml"])
    assert re.findall(r"--policy (\w+)", exported["note"]) == list(shown)
    command = exported["note"].partition(" -f ")[0].split()[1:]
    for policy, shares in shown.items():
        printed = gangsched(*command, "-f", str(tmp_path / "scenario.yaml"), "--policy", policy, "-o", "json").stdout
        assert held_by_queue(json.loads(printed)) == held_by_queue(shares) != {}
    assert ask("cycle", imported(exported["yaml"]))["steps"] == ask("cycle", rows)["steps"]


def test_an_export_from_the_fairness_view_warns_if_volcano_would_decide_otherwise():
    """Volcano's default configuration reads no hierarchy."""
    jobs = [vcjob(name, 8, template(gpus=1), queue=name, minAvailable=1) for name in "ab"]
    rows = imported(as_list([node("n"), queue("a"), queue("b"), *jobs]))
    rows[1] |= {"hierarchy": "root/a", "weights": "1/3"}
    assert ask("export", rows, view="fairness")["note"].startswith("Warning: gangsched top queues --policy hdrf")


@pytest.mark.parametrize("folder", ["walkthrough", "volcano"])
def test_imported_files_are_scheduled_as_run_does(folder, tmp_path):
    text = "\n---\n".join(path.read_text() for path in sorted((EXAMPLES / folder).glob("*.yaml")))
    assert result(imported(text)) == placed_by_run(text, tmp_path) != {}


def test_fields_and_kinds_without_a_form_survive():
    exported = ask("export", imported(UNUSUAL + JOB))["yaml"]
    assert strict_yaml.parse(exported, "") == strict_yaml.parse(UNUSUAL + JOB, "")


def test_more_copies_of_a_running_pod_have_no_node():
    running = dumped(pod("web", gpus=0, cpu=16, nodeName="n"), phase="Running")
    host, pods = imported(as_list([node("n"), running]))
    assert result([host, pods | {"count": "4"}]) == {"default/web": "n", "default/single-pod-0": "n"}
    assert ask("cycle", [host, pods | {"count": "4"}])["steps"][-1]["title"] == "Result: 2 of 4 pods bound"


def test_a_node_name_that_the_user_has_typed_is_for_all_pods_of_the_row():
    pinned = row("pods", "p", count=2, cpu=1, extra="spec: {nodeName: b}")
    assert set(result([row("node", "a", cpu=8), row("node", "b", cpu=2), pinned]).values()) == {"b"}


@pytest.mark.parametrize("weight", ["0", "-2"])
def test_a_weight_below_1_is_refused(weight):
    problem = answer("fairness", {"rows": preset("Three teams", ads={"weight": weight})})["problem"]
    assert (problem["row"], problem["field"]) == ("ads", "weight")
    assert problem["message"].startswith("enter a number from 1 to")


def test_an_imported_weight_of_0_becomes_1_as_in_a_cluster():
    assert [each["weight"] for each in imported(as_list([queue("a", weight=0)]))] == ["1"]


@pytest.mark.parametrize(("name", "field"), [("node-1", "memory"), ("ads", "capability.memory")])
def test_a_bad_amount_gets_an_example(name, field):
    rows = preset("Three teams", **{name: {field: "16GB"}})
    problem = answer("cycle", {"rows": rows})["problem"]
    assert problem == {"message": "enter an amount such as 16Gi or 16G", "row": name, "field": field}


def test_a_secret_stays_out_of_the_scenario():
    text = JOB + "---\n{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: b}}"
    found = ask("import", files=[{"name": "in.yaml", "text": text}])
    assert [each["name"] for each in found["rows"]] == ["Job/sum"]
    assert "Secret" in found["notes"][0]


def test_an_import_loses_the_labels_that_name_a_credential():
    keys = ("encryption-key", "signing-key", "masterKey", "password-prod", "ssh-key", "authorization", "jwt")
    labels = ", ".join(f"{key}: swordfish" for key in keys)
    (node,) = imported(f"{{apiVersion: v1, kind: Node, metadata: {{name: a, labels: {{{labels}, zone: north}}}}}}")
    assert node["labels"] == ", ".join(f"{key}=dropped-1" for key in keys) + ", zone=north"


@pytest.mark.parametrize(
    "text, message",
    [
        (UNUSUAL.replace("500m", "lots"), "in.yaml:15: Pod/odd: spec.containers[0].resources.requests.cpu"),
        (JOB.replace("2", "90000"), "at most 256"),
        (str(EXAMPLES / "walkthrough" / "nodes.yaml"), "in.yaml:1: expected an object"),
        ("", "found no nodes"),
        ("{apiVersion: v1, kind: Secret, metadata: {name: a}}", "not scheduled: Secret"),
    ],
    ids=["quantity", "large workload", "a path is only text", "empty", "other kinds"],
)
def test_a_bad_import_says_why(text, message):
    assert message in answer("import", {"files": [{"name": "in.yaml", "text": text}]})["problem"]["message"]


@pytest.mark.parametrize(
    "name, field, text",
    [
        ("node-2", "cpu", "four"),
        ("node-2", "name", "node-1"),
        ("node-2", "name", ""),
        ("node-2", "labels", "rack"),
        ("node-2", "labels", "rack=a b"),
        ("node-2", "extra", "spec: ["),
        ("node-2", "extra", "spec: {taint: []}"),
        ("sub2", "name", "<b>"),
        ("pg2", "name", "Workers"),
        ("pg2", "minimum", "0"),
        ("pg2", "minimum", ""),
        ("pg2", "topology", "a b"),
        ("pg2", "priority", "high"),
        ("pg2", "stage", "21"),
        ("9", "count", "1000000000"),
        ("9", "gpu", "0.5"),
        ("9", "memory", "-1"),
        ("9", "until", "1"),
    ],
)
def test_bad_input_names_its_row_and_field(name, field, text):
    problem = answer("cycle", {"rows": preset(**{name: {field: text}})})["problem"]
    assert (problem["row"], problem["field"]) == (name, field)


@pytest.mark.parametrize(
    "rows, message",
    [
        ([row("node", f"n{n}") for n in range(65)], "64 nodes"),
        ([row("group", f"g{n}", minimum=1) for n in range(65)], "64 groups"),
        ([row("pods", f"p{n}", count=129) for n in range(2)], "256 pods"),
        ([row("pods", f"p{n}", count=256) for n in range(500)], "512 objects"),
        ([row("pods", "p", count=256, extra=f"note: {'x' * 9000}")], "bytes"),
        ([{"id": "1", "kind": ["node"]}], "damaged"),
        (None, "damaged"),
    ],
)
def test_a_large_or_damaged_scenario_is_refused(rows, message):
    assert message in answer("cycle", {"rows": rows})["problem"]["message"]


@pytest.mark.parametrize("limit, value, message", [("MAX_STEPS", 20, "20 steps"), ("MAX_CPU_SECONDS", -1, "CPU")])
def test_a_long_scenario_is_stopped(monkeypatch, limit, value, message):
    monkeypatch.setattr(limits, limit, value)
    assert message in answer("cycle", {"rows": preset()})["problem"]["message"]


def test_a_group_of_kubernetes_1_36_gains_no_field_that_it_cannot_have():
    rows = imported("""
{apiVersion: scheduling.k8s.io/v1alpha2, kind: PodGroup, metadata: {name: g},
 spec: {schedulingPolicy: {gang: {minCount: 1}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: p},
 spec: {schedulingGroup: {podGroupName: g}, containers: [{name: c, image: i}]}}
""")
    assert "workloadRef" not in ask("export", rows)["yaml"]
    assert result([row("node", "n1", cpu=4), *rows]) == {"default/p": "n1"}
