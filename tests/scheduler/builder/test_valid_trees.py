"""The trees that the builder makes are valid, and the page names the mend of those that are not."""

import pytest

from gangsched.builder.actions import answer
from gangsched.builder.presets import PRESETS
from tests.scheduler.builder.scenarios import ask, imported, preset, result, row
from tests.scheduler.builder.trees import tree_with


def cause_of(rows):
    return ask("why", rows, name="compositepodgroup/default/job")["cause"]


def after_joining(rows, newcomer):
    changed = {each["id"]: each for each in ask("join", rows, id=newcomer)["rows"]}
    return [changed.get(each["id"], each) for each in rows]


@pytest.mark.parametrize(
    "tree",
    [
        tree_with(),
        tree_with(of_all={"priorityClassName": "high"}),
        tree_with(of_all={"priorityClassName": "patient"}),
        tree_with(of_all={"priorityClassName": "patient", "priority": 1000, "preemptionPolicy": "Never"}),
        tree_with(of_groups={"disruptionMode": {"all": {}}}),
        tree_with(of_pods={"schedulerName": "gangsched"}),
    ],
    ids=["workload", "class", "class that never preempts", "stated policy", "disruption", "scheduler"],
)
def test_a_new_group_takes_what_its_tree_must_agree_on(tree):
    rows = imported(tree)
    root = next(each for each in rows if each["kind"] == "composite")
    # The page copies the priority itself, and marks it as edited if it moves a row that has YAML.
    shared = {"priority": root.get("priority", ""), "edited": "priority"}
    rows += [
        row("group", "new", parent=root["id"], minimum=2, **shared),
        row("pods", "p", parent="new", count=2, **shared),
    ]
    assert cause_of(rows) == "invalid"
    rows = after_joining(rows, "new")
    assert cause_of(rows) == ("no-scheduler" if "schedulerName" in tree else None)
    if "schedulerName" not in tree:
        assert result(rows).keys() == {"default/w-0", "default/new-pod-0", "default/new-pod-1"}


def test_a_new_group_gets_the_class_that_an_edited_priority_displaces():
    edited = {"priority": "5", "edited": "priority"}
    rows = imported(tree_with(of_all={"priorityClassName": "high"}))
    rows = [each | edited if each["kind"] in ("composite", "group", "pods") else each for each in rows]
    root = next(each for each in rows if each["kind"] == "composite")
    rows += [
        row("group", "new", parent=root["id"], minimum=1, priority=5),
        row("pods", "p", parent="new", count=1, priority=5),
    ]
    rows = after_joining(rows, "new")
    assert len(result(rows)) == 2
    assert len(result([each | {"priority": ""} for each in rows])) == 2


def test_a_priority_in_the_yaml_must_not_contradict_the_form():
    problem = answer("cycle", {"rows": preset("Preemption", decode={"extra": "spec: {priority: 5}"})})["problem"]
    assert (problem["row"], problem["field"]) == ("decode", "extra")
    assert "default/decode-pod-0" in result(preset("Preemption", decode={"extra": "spec: {priority: 100}"}))


def test_an_export_needs_no_alpha_api():
    assert "v1alpha3" not in ask("export", preset())["yaml"]
    assert "v1alpha3" in ask("export", imported(tree_with()))["yaml"]


def test_the_dumped_tree_of_a_stored_link_still_follows_1_37():
    """Such a link does not name the version of its composite groups."""
    dumped = {"extra": "metadata: {resourceVersion: '1', uid: 00000000-0000-4000-8000-000000000001}"}
    older = {"extra": "status: {nodeInfo: {kubeletVersion: v1.37.0}}"}
    rows = preset(root=dumped, pg1={"policy": "basic"}, **{"node-1": older, "node-2": older})
    assert ask("cycle", rows)["warnings"] == ["This follows the rules of kube-scheduler 1.37."]
    assert len(result(rows)) == 2


def test_a_group_that_moves_to_another_tree_loses_the_class_of_its_first():
    rows = imported(tree_with(of_all={"priorityClassName": "high"}))
    workers = next(each for each in rows if each["kind"] == "group")
    workers["parent"] = "other"
    rows = after_joining([*rows, row("composite", "other", minimum=1)], workers["id"])
    assert result(rows) == {"default/w-0": "n1"}


def test_a_row_without_a_tree_joins_nothing_and_a_cycle_of_parents_ends():
    assert ask("join", preset(), id="root")["rows"] == ask("join", preset(), id="absent")["rows"] == []
    assert len(ask("join", preset(root={"parent": "sub1"}), id="pg1")["rows"]) == 2


def test_the_priority_of_a_class_is_shown_for_each_member():
    rows = imported(tree_with(of_all={"priorityClassName": "high"}))
    members = [each["id"] for each in rows if each["kind"] in ("composite", "group", "pods")]
    assert ask("totals", rows)["priorities"] == dict.fromkeys(members, 1000)


@pytest.mark.parametrize("each", PRESETS, ids=lambda each: each["title"])
def test_each_preset_is_valid_and_exported_with_its_result(each):
    assert "invalid" not in {
        ask("why", each["rows"], name=key)["cause"] for key in ask("cycle", each["rows"])["waiting"]
    }
    assert "Warning" not in ask("export", each["rows"], view=each["view"])["note"]


@pytest.mark.parametrize(
    "change", [{"policy": "basic"}, {"extra": "spec: {priority: 5}"}], ids=["a basic child", "another priority"]
)
def test_an_invalid_tree_of_forms_waits_until_its_remedy_is_applied(change):
    rows = preset(pg1=change)
    assert result(rows) == {}
    (notice,) = ask("cycle", rows)["warnings"]
    assert "compositepodgroup/default/root" in notice
    assert ask("fairness", rows)["warnings"] == [notice]
    answer = ask("why", rows, name="compositepodgroup/default/root")
    assert answer["cause"] == "invalid"
    assert answer["details"][0].startswith("To mend it, ")
    (remedy,) = answer["remedies"]
    assert result(remedy["rows"]).keys() == {"default/pg1-pod-0", "default/pg1-pod-1"}
