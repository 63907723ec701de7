"""``align-groups`` gives each group of an invalid tree what the tree requires."""

import pytest

from gangsched import Engine, make_composite_pod_group, make_pod, make_pod_group
from gangsched.documents.patch import apply_merge_patch
from tests.scheduler.host.test_invalid_trees import (
    ALL,
    NODE,
    after_run,
    built_tree,
    gang,
    in_workload,
    pod,
    priority_class,
    tree,
    written,
)

BASIC = {"schedulingPolicy": {"basic": {}}}


def patched(manifests, remedy):
    """Return the manifests as a user has them who has followed the remedy's patches."""
    patches = {(each["kind"], each["name"]): each["patch"] for each in remedy.change.document()["patch"]}
    return [apply_merge_patch(each, patches.get((each["kind"], each["metadata"]["name"]), {})) for each in manifests]


@pytest.mark.parametrize(
    ("of_root", "of_second", "text", "edit"),
    [
        ({}, BASIC, "give t-b the policy gang with a minimum of 1", "set spec.schedulingPolicy.gang.minCount to 1"),
        (ALL, {}, "give t-a, t-b the disruption mode all", "set spec.disruptionMode.all to {}"),
        ({}, in_workload("other"), "give t-b the Workload of t, w", 'set spec.workloadRef.workloadName to "w"'),
        ({}, {"priority": 5}, "give t-b the priority of t, 0", "remove spec.priorityClassName"),
        (
            ALL,
            BASIC,
            "give t-a, t-b the disruption mode all, and give t-b the policy gang with a minimum of 1",
            "remove spec.schedulingPolicy.basic",
        ),
    ],
    ids=["basic", "single", "workload", "priority", "two rules"],
)
def test_the_remedy_starts_the_tree_in_an_engine_and_in_its_manifests(of_root, of_second, text, edit):
    manifests = tree("t", of_root, of_second)
    engine = after_run(*manifests)
    (remedy,) = engine.why("t").remedies
    assert (remedy.kind, remedy.text.partition(";")[0], remedy.commands) == ("align-groups", text, ())
    assert edit in remedy.edits[-1]

    assert len(after_run(*patched(manifests, remedy)).bindings) == 2
    remedy.apply(engine)
    engine.run()
    assert len(engine.bindings) == 2


def test_a_group_that_becomes_a_gang_passes_that_on_to_its_children():
    engine = after_run(
        make_composite_pod_group("top").min_group_count(1).obj(),
        make_composite_pod_group("middle").parent("top").obj(),
        make_pod_group("leaf").parent("middle").obj(),
        make_pod("member").in_group("leaf").obj(),
    )
    (remedy,) = engine.why("top").remedies
    assert remedy.text.startswith("give middle, leaf the policy gang with a minimum of 1")


@pytest.mark.parametrize("stated_on", [("root",), ("a", "b"), ("a-0", "b-0")])
def test_a_partly_stated_never_is_spread_and_not_removed(stated_on):
    manifests = written(built_tree(stated_on))
    mended = patched(manifests, after_run(*manifests).why("root").remedies[0])
    assert [each["spec"]["preemptionPolicy"] for each in mended] == ["Never"] * 5
    assert len(after_run(*mended).bindings) == 2


def test_a_group_gets_never_with_the_class_of_its_pods():
    classes = [priority_class("never", "Never"), priority_class("evicts", "PreemptLowerPriority")]
    job = [gang("g", priorityClassName="evicts"), pod("g", priorityClassName="never")]
    remedy = after_run(*classes, *job).why("g").remedies[0]
    assert remedy.text.startswith("give g the preemptionPolicy Never, and give g the PriorityClass never")
    assert len(after_run(*classes, *patched(job, remedy)).bindings) == 1


def test_under_1_37_only_the_priorities_are_aligned():
    engine = Engine(emulated_version="1.37")
    engine.apply(NODE, tree("t", ALL, BASIC | {"priority": 5}))
    (remedy,) = engine.why("t").remedies
    assert remedy.text.partition(";")[0] == "give t-b the priority of t, 0"
