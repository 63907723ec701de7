"""What the check says about a change of Volcano's Queues. The rules are read from the source of its webhook and CRD."""

import pytest

from gangsched import Engine
from gangsched.queue_check import QueueCheck, check_queues
from tests.scheduler.queue_check.edits import queue_set
from tests.scheduler.why.manifests import GPU, node, queue

TEAM = queue("team", capability={GPU: 16}, deserved={GPU: 8}, guarantee={"resource": {GPU: 4}})
CHILD = queue("child", parent="team", deserved={GPU: 6})
GUARANTEED = {"guarantee": {"resource": {GPU: 2}}}


def change(*added, before=(TEAM, CHILD), nodes=()):
    after = {each["metadata"]["name"]: each for each in (*before, *added)}
    return check_queues(queue_set(before), queue_set(after.values()), nodes)


def in_hierarchy(name, path):
    weights = "/".join("1" for _ in path.split("/"))
    annotations = {"volcano.sh/hierarchy": path, "volcano.sh/hierarchy-weights": weights}
    return queue(name) | {"metadata": {"name": name, "annotations": annotations}}


@pytest.mark.parametrize(
    ("added", "reason"),
    [
        ([queue("new", **GUARANTEED)], "spec.deserved must have at least as much nvidia.com/gpu"),
        ([queue("new", weight=65536)], "at most 65535"),
        ([queue("child", weight=0)], "replaces 0 with 1 only in a new Queue"),
        ([queue("new", priority=-1)], "at least 0"),
        ([queue("new", dequeueStrategy="FIFO")], "did you mean fifo?"),
        ([queue("new", capability={GPU: "500m"})], "a whole number"),
        ([queue("new", capability={"cpu": 0.5})], '"0.5" in quotes'),
        ([queue("new", parent="taem")], "its parent taem does not exist"),
        ([queue("new", parent="new")], "its own parent"),
        ([queue("new", parent="child", capability={GPU: 17})], "exceeds that of Queue team"),
        ([queue("team", capability={GPU: 8}, deserved={GPU: 5})], "its children (child) have more"),
        ([queue("new", parent="team", deserved={GPU: 3})], "its children (child, new) have more"),
        ([queue("new", parent="team", deserved={"cpu": 1})], "more cpu in spec.deserved"),
        ([in_hierarchy("a", "root/sci"), in_hierarchy("b", "root/sci/dev")], "that of Queue b lies below it"),
    ],
)
def test_a_queue_that_the_webhook_refuses_fails(added, reason):
    [failure] = change(*added).failures
    assert reason in failure.message


def test_a_cycle_and_a_removed_parent_fail():
    assert len(change(queue("a", parent="b"), queue("b", parent="a")).failures) == 2
    [failure] = check_queues(queue_set([TEAM, CHILD]), queue_set([CHILD])).failures
    assert failure.object == "Queue/child"


def test_an_edited_export_that_breaks_the_order_of_amounts_fails():
    export = queue("new", capability={GPU: 1}, deserved={GPU: 2})
    export["metadata"]["resourceVersion"] = "7"
    assert [each.object for each in change(export).failures] == ["Queue/new"]


def test_valid_queues_pass():
    added = [
        queue("new", parent="team", capability={GPU: 16, "cpu": "0.5"}, deserved={GPU: 2}, **GUARANTEED),
        queue("top", parent="root", deserved={GPU: 100}, weight=65535),
        queue("unweighted", weight=0),
        in_hierarchy("a", "root/sci"),
        in_hierarchy("b", "root/scidev"),
    ]
    assert change(*added) == QueueCheck()


def test_a_rule_that_the_present_queues_break_is_only_a_doubt():
    result = change(queue("new", **GUARANTEED), before=[queue("old", **GUARANTEED)])
    assert not result.failures
    assert [each.object for each in result.doubts] == ["Queue/new"]


def test_only_a_cluster_refuses_to_lose_the_default_queue():
    before, after = queue_set([TEAM, queue("default")]), queue_set([TEAM])
    assert check_queues(before, after) == QueueCheck()
    assert [each.object for each in check_queues(before, after, kept=after).failures] == ["Queue/default"]


@pytest.mark.parametrize(
    ("added", "doubt"),
    [
        ([CHILD | {"status": {"state": "Closed"}}], "takes no new jobs"),
        ([queue("new", parent="child")], "gets its first child"),
        ([queue(f"q{depth}", parent=f"q{depth - 1}" if depth else "root") for depth in range(6)], "q5 is more than 5"),
        ([queue("root", capability={"cpu": 1})], "changes its resources"),
        ([queue("new", capability={"nvidia.com/gpus": 8})], "which no node has"),
        ([queue("new", capability={"cpu": 640})], "10 times what the nodes have"),
        ([queue("new", deserved={GPU: 17}, guarantee={"resource": {GPU: 17}})], "a guarantee of more"),
    ],
)
def test_a_doubt_fails_nothing(added, doubt):
    engine = Engine()
    engine.apply([node("a"), node("b")])
    result = change(*added, before=[queue("root"), TEAM, CHILD], nodes=list(engine.core.world.nodes.values()))
    assert not result.failures
    assert [doubt in each.message for each in result.doubts] == [True]
