"""What ``whatif`` makes of the finished pods that a drain deletes."""

import json

import pytest

from tests.dump_manifests import dumped, pod
from tests.kueue_manifests import job, node, template
from tests.scheduler.cli.command import gangsched


def workload(api, kind, spec, **status):
    return dumped({"apiVersion": api, "kind": kind, "metadata": {"name": "w"}, "spec": spec}, **status)


def volcano_job(*policies, phase="Running", **spec):
    tasks = [{"name": "t", "replicas": 2, "template": template()}]
    spec = {"tasks": tasks, "policies": list(policies), **spec}
    return workload("batch.volcano.sh/v1alpha1", "Job", spec, state={"phase": phase})


def kubeflow_job(kind, field, api="kubeflow.org/v1"):
    return workload(api, kind, {field: {"Worker": {"replicas": 2, "template": template()}}})


@pytest.fixture
def drain(tmp_path):
    def drained(owner, change=("--drain", "done"), *, is_listed=True, is_running=True):
        """One pod has succeeded on the node ``done``, and one runs on ``busy``."""
        finished = pod("w-0", None, owner, "done") | {"status": {"phase": "Succeeded"}}
        items = [node("done"), node("busy"), node("free"), finished]
        items += [pod("w-1", None, owner, "busy")] * is_running + [owner] * is_listed
        (tmp_path / "dump.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        checks = "--fail-on", "evicted,failed,stranded", "-o", "json"
        return json.loads(gangsched("whatif", "-f", str(tmp_path / "dump.json"), *change, *checks).stdout)

    return drained


def failing(answer):
    return [check for check, jobs in answer["failOn"].items() if jobs]


@pytest.mark.parametrize("change", [("--drain", "done"), ("--delete", "node/done")])
@pytest.mark.parametrize(
    "owner",
    [
        volcano_job(),
        volcano_job({"event": "PodFailed", "action": "TerminateJob"}),
        kubeflow_job("TFJob", "tfReplicaSpecs"),
        kubeflow_job("PyTorchJob", "pytorchReplicaSpecs"),
        kubeflow_job("MPIJob", "mpiReplicaSpecs", "kubeflow.org/v2beta1"),
    ],
    ids=["Volcano", "no failure", "TFJob", "PyTorchJob", "MPIJob"],
)
def test_the_pod_runs_again(drain, owner, change):
    answer = drain(owner, change)
    [effect] = answer["evicted"]
    assert (list(effect["evictedPods"]), effect["bound"], "restart" in effect) == (["default/w-0"], 2, False)
    assert (failing(answer), answer["not_judged"]) == (["evicted"], [])


def test_a_policy_for_evicted_pods_acts(drain):
    [effect] = drain(volcano_job({"event": "PodEvicted", "action": "RestartJob"}))["evicted"]
    assert "restarts 2 of its pods" in effect["restart"]
    assert failing(drain(volcano_job({"event": "PodEvicted", "action": "AbortJob"}))) == ["evicted", "failed"]


def test_a_finished_and_a_running_pod_cost_one_retry_together(drain):
    owner = volcano_job({"event": "PodEvicted", "action": "RestartJob"}, maxRetry=2)
    assert failing(drain(owner, ("--drain", "busy", "--drain", "done"))) == ["evicted"]


@pytest.mark.parametrize(
    ("owner", "options"),
    [
        (dumped(job("w", "x", 2) | {"metadata": {"name": "w"}}, active=1, succeeded=1), {}),
        (volcano_job(phase="Completed"), {"is_running": False}),
        (volcano_job(), {"is_running": False, "is_listed": False}),
        (volcano_job(), {"change": ("--drain", "free")}),
    ],
    ids=["a Job", "a finished workload", "a workload without a trace", "another node"],
)
def test_nobody_misses_the_pod(drain, owner, options):
    assert failing(drain(owner, **options)) == []


def test_a_workload_whose_rules_are_unknown_is_named(drain):
    answer = drain(workload("example.com/v1", "Pipeline", {}), is_listed=False)
    assert failing(answer) == []
    assert any("finished pods of Pipeline/default/w" in text for text in answer["not_judged"])
    assert any("the input lacks" in text for text in drain(volcano_job(), is_listed=False)["not_judged"])


@pytest.mark.parametrize(("effect", "checks"), [("NoExecute", ["evicted"]), ("NoSchedule", [])])
def test_a_taint_that_evicts_deletes_finished_pods_too(drain, tmp_path, effect, checks):
    tainted = node("done") | {"spec": {"taints": [{"key": "repair", "effect": effect}]}}
    (tmp_path / "node.json").write_text(json.dumps(tainted))
    assert failing(drain(volcano_job(), ("--add", str(tmp_path / "node.json")))) == checks


@pytest.mark.parametrize(("deleted", "stranded"), [("c", ["podgroup/default/g"]), ("small", [])])
def test_the_next_run_of_a_gang_needs_its_finished_pods(tmp_path, deleted, stranded):
    policy = {"schedulingPolicy": {"gang": {"minCount": 2}}}
    group = dumped(
        {"apiVersion": "scheduling.k8s.io/v1beta1", "kind": "PodGroup", "metadata": {"name": "g"}, "spec": policy}
    )
    runs, done = (pod(name, None, None, name, schedulingGroup={"podGroupName": "g"}) for name in "bc")
    items = [node("b", 1), node("c", 1), node("small", 0), group, runs, done | {"status": {"phase": "Succeeded"}}]
    (tmp_path / "dump.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    args = "-f", str(tmp_path / "dump.json"), "--delete", f"node/{deleted}", "--fail-on", "stranded", "-o", "json"
    answer = json.loads(gangsched("whatif", *args).stdout)
    assert (answer["failOn"]["stranded"], answer["not_judged"]) == (stranded, [])
