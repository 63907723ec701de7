"""What ``why`` says of a gang or tree of plain pods that has lost some. No workload leads to those pods."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods


def gang(name, minimum=2, parent=None, pods=None):
    group = make_pod_group(name).min_count(minimum)
    members = make_pods(2, pods or name).requests(gpu=2).in_group(name).obj()
    return [(group.parent(parent) if parent else group).obj(), *members]


def tree():
    root = make_composite_pod_group("serve").min_group_count(1).obj()
    return [root, *gang("a", parent="serve"), *gang("b", parent="serve")]


def preempted(objects, gpus):
    engine = Engine()
    engine.apply(make_node("n1").capacity(gpu=8, pods=110).obj(), objects)
    engine.run()
    engine.apply(make_pod("urgent").requests(gpu=gpus).priority(100).obj())
    engine.run()
    return engine


def lost(answer):
    return sorted((loss.pod.partition("/")[2], loss.cause) for loss in answer.happened.losses)


@pytest.mark.parametrize("route", ["engine", "fork", "checkpoint"])
def test_a_gang_that_lost_all_its_pods_is_evicted(route, tmp_path):
    engine = preempted(gang("train"), 8)
    if route == "checkpoint":
        engine.save(tmp_path / "saved.json")
        engine = Engine.load(tmp_path / "saved.json")
    answer = (engine.fork() if route == "fork" else engine).why("train")
    assert (answer.state, lost(answer)) == ("evicted", [("train-0", "preemption"), ("train-1", "preemption")])
    assert "after a preemption by pod/default/urgent" in answer.text()


def test_a_tree_that_lost_a_replica_runs_and_tells_of_the_loss():
    engine = preempted(tree(), 4)
    whole, kept, gone = map(engine.why, ("serve", "podgroup/a", "podgroup/b"))
    assert (whole.state, kept.state, gone.state) == ("running", "running", "evicted")
    assert lost(whole) == lost(gone) == [("b-0", "preemption"), ("b-1", "preemption")]
    assert kept.happened is None


def test_a_tree_that_lost_every_replica_is_evicted():
    answer = preempted(tree(), 8).why("serve")
    assert (answer.state, len(lost(answer))) == ("evicted", 4)


@pytest.mark.parametrize("objects, name, gpus", [(gang("train", 1), "train", 6), (tree(), "serve", 4)])
def test_a_job_whose_other_pods_have_ended_is_finished(objects, name, gpus):
    engine = preempted(objects, gpus)
    for pod in engine.cluster.pods.values():
        if pod.group_name:
            engine.finish(f"pod/{pod.name}")
    answer = engine.why(name)
    assert (answer.state, answer.happened.cause) == ("finished", "preemption")


def test_a_new_gang_does_not_inherit_the_losses_of_a_deleted_namesake():
    engine = preempted(gang("train"), 8)
    engine.delete("podgroup/train")
    engine.finish("urgent")
    engine.apply(gang("train", pods="again"))
    engine.run()
    assert engine.why("train").happened is None
    assert engine.why("pod/train-0").happened.cause == "preemption"
