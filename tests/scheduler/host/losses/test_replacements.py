"""Each new pod of a group replaces one lost pod, whatever its name."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.host.losses.eviction_effects import EvictionEffects
from gangsched.why.state.cluster import Cluster
from tests.scheduler.built_gangs import engine_with, gang, pods, submit, with_copies


def after_failures(*names):
    engine = engine_with(*gang("a", 4))
    for name in names:
        engine.fail(name)
    return engine


def missed(engine):
    return Cluster(engine).lost_members.get("podgroup/default/a", [])


def test_a_healed_gang_runs_while_its_pods_succeed(tmp_path):
    engine = after_failures("a-0")
    assert engine.why("a").cause == "quorum"
    submit(engine, *pods("a", 4))
    engine.finish("a-1")
    for each in with_copies(engine, tmp_path):
        answer = each.why("a")
        assert answer.state == "running"
        assert [loss.pod for loss in answer.happened.losses] == ["default/a-0"]
        assert each.why() == []


def test_an_evicted_gang_whose_new_pods_succeed_has_finished(tmp_path):
    engine = engine_with(*gang("a", 2), nodes=2, gpus=2)
    engine.evict("a-0")
    engine.evict("a-1")
    assert engine.why("a").state == "evicted"
    submit(engine, *pods("a", 2, 3))
    engine.finish("a-2")
    engine.finish("a-3")
    for each in with_copies(engine, tmp_path):
        assert each.why("a").state == "finished"


@pytest.mark.parametrize(
    ("new", "expected"),
    [([4], ["a-0"]), ([0], ["a-1"]), ([4, 4], ["a-0"]), ([4, 1], [])],
    ids=["the oldest", "its namesake", "an update is no new pod", "its namesake was replaced"],
)
def test_which_pod_a_new_one_replaces(new, expected, tmp_path):
    for each in with_copies(after_failures("a-1", "a-0"), tmp_path):
        for pod in pods("a", *new):
            submit(each, pod)
        assert missed(each) == expected


def test_a_pod_that_has_ended_or_is_of_another_group_replaces_nothing():
    engine = after_failures("a-0")
    (pod,) = pods("a", 4)
    submit(engine, evolve(pod, status=evolve(pod.status, phase="Failed")), *gang("b", 1))
    assert missed(engine) == ["a-0"]


def test_a_held_pod_that_is_applied_twice_replaces_one_pod():
    engine = after_failures("a-0", "a-1")
    spec = {"hard": {"pods": "2"}}
    engine.apply({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "quota"}, "spec": spec})
    for pod in pods("a", 4, 4):
        engine.apply(pod)
    assert "default/a-4" in engine.api_server.admission.held
    assert missed(engine) == ["a-1"]


def test_a_replacement_that_is_deleted_while_it_waits_replaces_nothing(tmp_path):
    engine = after_failures("a-0")
    submit(engine, *pods("a", 4, gpus=9))
    for each in with_copies(engine, tmp_path):
        each.delete("a-4")
        for copy in with_copies(each, tmp_path):
            assert "no controller replaces a-0" in str(copy.why("a"))


def test_a_replacement_that_has_run_stays_one():
    engine = after_failures("a-0")
    submit(engine, *pods("a", 4))
    engine.delete("a-4")
    assert missed(engine) == []


def test_a_checkpoint_without_replacements_counts_every_loss(tmp_path, monkeypatch):
    export_state = EvictionEffects.export_state

    def as_of_earlier_releases(effects):
        state = export_state(effects)
        del state["unreplaced"]
        return state

    with monkeypatch.context() as patch:
        patch.setattr(EvictionEffects, "export_state", as_of_earlier_releases)
        after_failures("a-0").save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    assert "no controller replaces a-0" in str(engine.why("a"))
    submit(engine, *pods("a", 4))
    engine.finish("a-1")
    assert engine.why() == []


def test_the_view_of_a_broken_gang_is_running_without_its_minimum():
    engine = after_failures("a-0")
    job = engine.cluster.jobs["podgroup/default/a"]
    assert job.state == "running"
    assert not job.groups[0].has_minimum
    assert engine.recent_failures() == []


def test_a_gang_is_evicted_although_a_replacement_came_while_a_victim_was_terminating():
    engine = engine_with(*gang("a", 2))
    engine.host.evict = lambda *arguments: None  # the program deletes the victims later
    engine.evict("a-0")
    submit(engine, *pods("a", 2))
    engine.evict("a-1")
    engine.evict("a-2")
    for name in ("a-0", "a-1", "a-2"):
        engine.delete(name)
    engine.run()
    assert engine.why("a").state == "evicted"
