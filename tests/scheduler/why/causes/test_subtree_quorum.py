"""A subtree that lacks a child waits for its quorum, even if the root has its minimum."""

import pytest

from gangsched import make_composite_pod_group, make_pod_group
from tests.scheduler.built_gangs import engine_with, pods, submit, with_copies


def child(name, parent):
    return make_pod_group(name).parent(parent).min_count(1).obj()


def tree():
    root = make_composite_pod_group("root").min_group_count(1).obj()
    pair = make_composite_pod_group("pair").parent("root").min_group_count(2).obj()
    return [root, pair, child("a", "root"), *pods("a", 0), child("b", "pair"), *pods("b", 0)]


@pytest.mark.parametrize(
    ("more", "summary"),
    [([], "child pair needs 2 child groups and has 1"), ([child("c", "pair")], "child c needs 1 pod and has 0")],
    ids=["no group", "no pods"],
)
def test_the_root_names_what_is_missing(more, summary, tmp_path):
    for each in with_copies(engine_with(*tree(), *more), tmp_path):
        answer = each.why("root")
        assert answer.cause == "quorum"
        assert summary in answer.summary
        submit(each, child("c", "pair"), *pods("c", 0))
        assert each.why("root").state == "running"


def test_another_child_that_waits_for_capacity_keeps_its_cause():
    engine = engine_with(*tree(), child("d", "root"), *pods("d", 0, gpus=4))
    assert engine.why("root").cause == "capacity"
