"""A copy or an edit of an imported object behaves as its form says."""

import pytest
import yaml

from gangsched.builder.actions import answer
from tests.scheduler.builder.dumps import (
    FOR_TRAINING,
    condition,
    dumped_node,
    kubectl_get,
    node_with_owned_pod,
    running_gang,
    running_pod,
    stored,
    workload,
)
from tests.scheduler.builder.scenarios import ask, imported, result, row
from tests.scheduler.why.manifests import as_list, pod, queue


def with_pods(rows, **fields):
    return [each | fields if each["kind"] == "pods" else each for each in rows]


def copy_of(model, **fields):
    """The row that the page adds after ``model``."""
    inherited = {field: text for field, text in model.items() if field != "names"}
    return inherited | ask("copy", row=model) | {"id": "new", **fields}


@pytest.mark.quick(only=["ReplicaSet-pod alone"])
@pytest.mark.parametrize("has_owner", [False, True], ids=["pod alone", "with its owner"])
@pytest.mark.parametrize("kind", ["ReplicaSet", "StatefulSet", "Job"])
def test_copies_of_an_owned_pod_wait_for_capacity_and_a_node_starts_them(kind, has_owner):
    owners = [workload(kind)] if has_owner else []
    rows = with_pods(imported(kubectl_get(*node_with_owned_pod(kind), *owners)), count="4")
    cycle = ask("cycle", rows)
    assert cycle["steps"][-1]["title"] == "Result: 2 of 4 pods bound"
    why = ask("why", rows, name=cycle["waiting"][0])
    assert why["cause"] == "capacity"
    assert "not created" not in " ".join(why["details"])
    remedy = next(each for each in why["remedies"] if each["text"].startswith("add 1 node"))
    assert len(result(remedy["rows"])) == 4


@pytest.mark.parametrize(
    ("marks", "winner"), [({"edited": "count"}, "shop/waiting"), ({}, "shop/single-pod-0")], ids=["edit", "stored link"]
)
def test_a_copy_queues_behind_the_pods_that_wait_already_except_in_a_stored_link(marks, winner):
    waiting = running_pod("waiting", "", meta={"creationTimestamp": "2026-03-02T10:00:00Z"}) | {"status": {}}
    host, running, pending = imported(kubectl_get(dumped_node("big"), running_pod("cart", "big"), waiting))
    assert result([host, running | {"count": "2", **marks}, pending]).keys() == {"shop/cart", winner}


def test_a_new_member_keeps_its_siblings_constraints_and_why_names_them():
    rows = imported(kubectl_get(*running_gang()))
    assert result([*rows, copy_of(rows[-1])]) == {"shop/tune-0": "big", "shop/tune-pod-0": "big"}
    too_many = [*rows, copy_of(rows[-1], count="2", stage="2")]
    assert ask("why", too_many, name="podgroup/shop/tune")["cause"] == "constraint"  # only slow has room


def test_a_new_node_has_its_own_hostname_and_only_the_lasting_taints():
    unreachable = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}
    lost = dumped_node("ip-1", taints=[unreachable, FOR_TRAINING], unschedulable=True)
    lost["metadata"]["labels"]["kubernetes.io/hostname"] = "ip-1.internal"
    lost["status"]["conditions"] = [condition("Ready", "Unknown")]
    (model,) = imported(kubectl_get(lost))
    new = yaml.safe_load(ask("export", [copy_of(model, name="new")])["yaml"])
    labels = {"kubernetes.io/hostname": "new", "kubernetes.io/os": "linux", "tier": "fast"}
    assert new["metadata"] == {"name": "new", "labels": labels}
    assert new["spec"] == {"taints": [FOR_TRAINING]}
    assert new["status"].keys().isdisjoint(["conditions", "images"])


def test_a_copy_keeps_typed_yaml_as_it_is_and_reports_bad_yaml_at_its_model():
    typed = "spec: {nodeSelector: {rack: a}}  # near the data"
    assert ask("copy", row=row("pods", "p", extra=typed)) == {"extra": typed}
    problem = answer("copy", {"row": row("pods", "p", extra="spec: [")})["problem"]
    assert (problem["row"], problem["field"]) == ("p", "extra")


def test_a_lower_request_counts_for_a_running_pod():
    rows = with_pods(imported(kubectl_get(*node_with_owned_pod())), count="4", cpu="1")
    assert len(result(rows)) == 4


def test_a_request_above_the_dumped_limit_counts_for_the_pod_and_its_copies():
    rows = imported(kubectl_get(dumped_node("big", cpu=8), running_pod("cart", "big")))
    assert len(result(with_pods(rows, count="4", cpu="3"))) == 2


@pytest.mark.parametrize(
    "state", [condition("PodResizeInProgress"), condition("PodResizePending", reason="Infeasible")]
)
def test_a_resize_counts_until_the_request_is_edited(state):
    shrinking = running_pod("cart", "big", cpus=[3])
    shrinking["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "1"
    shrinking["status"]["conditions"].append(state)
    rows = with_pods(imported(kubectl_get(dumped_node("big"), shrinking)), count="4")
    assert len(result(rows)) == 2  # of 3 CPUs and 1 CPU
    assert ask("totals", rows)["totals"][rows[1]["id"]]["cpu"] == 3
    assert len(result(with_pods(rows, cpu="900m", edited="count cpu"))) == 4


def test_an_edited_priority_replaces_the_class():
    urgent = stored("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=900)
    rows = imported(kubectl_get(urgent, *node_with_owned_pod(priority=900, priorityClassName="urgent")))
    rival = row(
        "pods", "rival", count=1, cpu=4, priority=50, stage=2, extra="spec: {tolerations: [{operator: Exists}]}"
    )
    assert len(result([*with_pods(rows, count="2"), rival])) == 2
    assert result([*with_pods(rows, count="2", priority="5", edited="priority"), rival]).keys() == {
        "default/single-pod-1"
    }


def test_only_a_pod_whose_form_shows_a_part_has_a_total():
    pods = running_pod("plain", "big", cpus=["500m"]), running_pod("meshed", "big", cpus=[2, "500m"])
    rows = imported(kubectl_get(dumped_node("big"), *pods))
    assert ask("totals", rows)["totals"] == {rows[2]["id"]: {"cpu": 2.5, "memory": 2**30}}


@pytest.mark.parametrize(("cpu", "notices"), [("4", []), ("6", ["big is overfilled: its pods request 6 CPUs of 4."])])
def test_a_raised_request_that_overfills_its_node_gets_a_notice(cpu, notices):
    rows = with_pods(imported(kubectl_get(*node_with_owned_pod())), cpu=cpu)
    release, *others = ask("cycle", rows)["warnings"]
    assert release == "This follows the rules of kube-scheduler 1.37."
    assert [text.partition(" A pod")[0] for text in others] == notices


def test_an_import_without_nodes_keeps_the_nodes_and_the_queues_that_it_does_not_replace():
    current = [row("node", "n", cpu=4), row("queue", "a", weight=3), row("queue", "b", weight=3)]
    member = pod("p", gpus=0, meta={"annotations": {"scheduling.volcano.sh/queue-name": "a"}})
    found = ask("import", current, files=[{"name": "in.json", "text": as_list([queue("b", weight=5), member])}])
    host, kept, replaced, pods = found["rows"]
    assert (host["name"], kept["weight"], replaced["weight"], pods["queue"]) == ("n", "3", "5", kept["id"])
    assert found["notes"] == ["The import has no nodes, so your nodes and queues were kept."]
    with_node = ask("import", current, files=[{"name": "in.yaml", "text": kubectl_get(dumped_node("big"))}])
    assert [each["name"] for each in with_node["rows"]] == ["big"]


def test_a_pod_without_a_name_is_listed_by_its_prefix():
    unnamed = pod("") | {"metadata": {"generateName": "probe-"}}
    assert [each["name"] for each in imported(as_list([unnamed]))] == ["Pod/probe-"]


def test_a_bad_quantity_gets_examples_and_no_regular_expression():
    problem = answer("import", {"files": [{"name": "in.json", "text": as_list([pod("p", cpu="two")])}]})["problem"]
    assert problem["message"].endswith('found text "two", but expected a quantity such as 2, 500m or 1.5Gi')


APART = {"labelSelector": {"matchLabels": {"app": "cart"}}, "topologyKey": "kubernetes.io/hostname"}
RULES = [{**APART, "labelSelector": {"matchLabels": {"app": "other"}}}, APART]
"""Only the second one blocks, so the remedy removes a part of a list."""


@pytest.mark.parametrize(
    ("cpu", "spec", "words"),
    [
        ("2100m", {}, "lower the cpu request"),
        (1, {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": RULES}}}, "remove"),
    ],
)
def test_a_remedy_that_lowers_a_copys_request_or_removes_its_rule_can_be_applied(cpu, spec, words):
    host, model = imported(
        kubectl_get(dumped_node("big"), running_pod("cart", "big", [cpu], {"labels": {"app": "cart"}}))
    )
    rows = [host, model, copy_of(model, count="1", extra=yaml.safe_dump({"spec": spec}))]
    why = ask("why", rows, name="pod/shop/single-pod-0")
    remedy = next(each for each in why["remedies"] if each["text"].startswith(words))
    assert result(remedy["rows"]) == {"shop/cart": "big", "shop/single-pod-0": "big"}
