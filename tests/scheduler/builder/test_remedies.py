"""Apply changes only what its remedy names."""

from tests.scheduler.builder.scenarios import ask, imported, preset, result, row
from tests.scheduler.builder.trees import tree_with

COMMENT = "# asked for by the vision team\n"


def applied(rows, words):
    remedies = ask("why", rows, name=ask("cycle", rows)["waiting"][0])["remedies"]
    return next(each["rows"] for each in remedies if each["text"].startswith(words))


def tree_with_edited_priority(pods, minimum):
    """The class high gives way to a typed priority of 5. The node holds eight of the pods."""
    edits = {"composite": {}, "group": {"minimum": str(minimum)}, "pods": {"count": str(pods), "cpu": "2"}}
    rows = imported(tree_with(of_all={"priorityClassName": "high"}))
    for each in rows:
        if each["kind"] in edits:
            typed = {"priority": "5", **edits[each["kind"]]}
            each |= {**typed, "edited": " ".join(typed), "extra": COMMENT + each["extra"]}
    return rows


def priority_once_cleared(rows):
    cleared = [each | {"priority": ""} if "priority" in each else each for each in rows]
    assert ask("cycle", cleared)["warnings"] == []
    (priority,) = set(ask("totals", cleared)["priorities"].values())
    return priority


def test_a_new_node_leaves_every_other_row_as_it_was_typed():
    rows = [*tree_with_edited_priority(pods=10, minimum=1), row("pods", "r1", count=0, cpu=1)]
    *others, node = edited = applied(rows, "add 1 node")
    assert (others, node["kind"], len(result(edited))) == (rows, "node", 10)
    assert node["id"] not in {each["id"] for each in rows}
    assert priority_once_cleared(edited) == 1000


def test_a_lower_minimum_changes_one_field():
    rows = tree_with_edited_priority(pods=10, minimum=10)
    assert applied(rows, "lower") == [each | {"minimum": "8"} if each["kind"] == "group" else each for each in rows]


def test_a_created_pod_gets_the_class_back_with_its_tree():
    rows = tree_with_edited_priority(pods=2, minimum=3)
    *others, created = edited = applied(rows, "create")
    assert (others, created["count"], created["stage"], len(result(edited))) == (rows, "1", "2", 3)
    assert priority_once_cleared(edited) == 1000


def test_a_row_of_pods_splits_where_only_one_of_them_ends():
    pods = row("pods", "p", count=3, cpu=2, extra=COMMENT + "metadata: {labels: {team: vision}}")
    _, *parts = edited = applied([row("node", "n", cpu=4), pods], "wait")
    assert {part["extra"] for part in parts} == {pods["extra"]}
    assert sum(int(part["count"]) for part in parts) == 3
    assert [part["count"] for part in parts if part.get("until")] == ["1"]
    assert "default/single-pod-2" in result(edited)


def test_a_removed_selector_leaves_the_displaced_class_beside_it():
    priority_class = next(each for each in imported(tree_with()) if each.get("name") == "PriorityClass/high")
    extra = "spec: {nodeSelector: {rack: gone}, priorityClassName: high}"
    pod = row("pods", "p", count=1, cpu=2, priority=5, edited="priority", extra=extra)
    edited = applied([row("node", "n", cpu=4), priority_class, pod], "remove")
    assert (result(edited), priority_once_cleared(edited)) == ({"default/single-pod-0": "n"}, 1000)


def test_a_new_class_is_not_displaced_by_a_priority_that_was_edited_before():
    typed = {"priority": "100", "edited": "priority", "extra": "metadata: {labels: {team: vision}}"}
    rows = [each if each["kind"] == "node" else each | typed for each in preset("Preemption")]
    remedies = ask("why", rows, name="compositepodgroup/default/serving")["remedies"]
    (raised,) = (each["rows"] for each in remedies if "priority" in each["text"])
    assert "default/decode-pod-0" in result(raised)
    assert "priorityClassName" in ask("export", raised)["yaml"]


def test_a_remedy_in_the_configuration_says_why_it_cannot_be_applied():
    """The first child takes the large node, which the second one needs."""
    rows = [row("node", "large", cpu=4), row("node", "small", cpu=2), row("composite", "job", minimum=2)]
    for name, cpu in (("a", 2), ("b", 4)):
        rows += [row("group", name, parent="job", minimum=1), row("pods", f"of-{name}", parent=name, count=1, cpu=cpu)]
    remedies = ask("why", rows, name="compositepodgroup/default/job")["remedies"]
    (obstacle,) = (each["obstacle"] for each in remedies if "obstacle" in each)
    assert obstacle.endswith("it always runs the default configuration")
