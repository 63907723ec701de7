"""The message for a common first guess names a fix, and that fix works."""

import json
from datetime import timedelta

import numpy as np
import pytest
from attrs import evolve

from gangsched import (
    Engine,
    GangschedError,
    engine_at,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
    replay_trace,
    to_manifest,
)
from gangsched_framework.durations import SECOND
from tests.scheduler.cli.command import gangsched

NODE = make_node("n").label("rack", "a").capacity(gpu=2, pods=110).obj()
GROUP = make_pod_group("train").min_count(2).annotation("gangsched.dev/duration", "5s")
PODS = make_pods(2, "train").requests(gpu=1).in_group("train").obj()


def engine_with(*objects, **options):
    engine = Engine(**options)
    engine.apply(NODE, *objects)
    engine.run_ready()
    return engine


def test_a_group_with_a_new_fixed_field_is_added_again_with_its_pods():
    engine, edited = engine_with(GROUP.obj(), PODS), to_manifest(GROUP.topology("rack").obj())
    with pytest.raises(GangschedError, match="add it again, with all pods and groups below it"):
        engine.apply(edited)
    engine.delete("train")
    engine.apply(edited, PODS)
    engine.run()
    assert len(engine.bindings) == 2


@pytest.mark.parametrize(
    ("root", "below"),
    [
        (make_pod("p"), []),
        (GROUP, PODS),
        (make_composite_pod_group("tree").min_group_count(1), [GROUP.parent("tree").obj(), *PODS]),
    ],
    ids=["pod", "gang", "tree"],
)
def test_a_queue_in_the_spec_moves_to_the_annotation(root, below):
    manifest, key = to_manifest(root.obj()), "scheduling.volcano.sh/queue-name"
    manifest["spec"]["queue"] = "x"
    with pytest.raises(GangschedError, match=f"spec.queue: .* the annotation {key}"):
        engine_with(manifest)
    manifest["metadata"]["annotations"] = {key: manifest["spec"].pop("queue")}
    engine = engine_with(make_queue("x").obj(), manifest, below, policy="drf")
    assert [job.queue for job in engine.cluster.jobs.values()] == ["x"]


@pytest.mark.parametrize("policy", ["drf", "kueue"])
def test_bare_weights_are_refused(policy):
    with pytest.raises(GangschedError, match=r"queues: found weights, .*make_queue\(NAME\).weight"):
        replay_trace([NODE, GROUP.obj(), *PODS], policy=policy, queues={"x": 1, "y": np.int64(3)})


def test_built_queues_give_a_replay_its_weights():
    weights = {"x": 1, "y": 3}
    pods = [pod for name in weights for pod in make_pods(4, name).requests(gpu=1).in_queue(name).obj()]
    queues = [make_queue(name).weight(weight).obj() for name, weight in weights.items()]
    bound = replay_trace(pods, "1x4gpu", policy="drf", queues=queues).bindings
    assert sorted(bound) == ["default/x-0", "default/y-0", "default/y-1", "default/y-2"]


@pytest.mark.parametrize("name", ["podgroup/default/train", "pod/default/p"])
def test_the_state_of_a_gang_or_pod_is_in_the_view(name):
    engine = engine_with(GROUP.obj(), PODS, make_pod("p").obj())
    with pytest.raises(GangschedError, match=r"engine\.cluster\.jobs"):
        engine.job_state(name)
    assert engine.cluster.jobs[name].state == "running"


@pytest.fixture
def manifests(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    items = [to_manifest(each) for each in (NODE, GROUP.obj(), *PODS)]
    (tmp_path / "all").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return "all"


@pytest.mark.parametrize(("kind", "name"), [("podgroup", "train"), ("pg", "train"), ("pods", "train-0")])
def test_a_kind_and_a_name_are_joined_by_a_slash(kind, name, manifests):
    refused = gangsched("why", kind, name, "-f", manifests)
    assert refused.exit_code == 2
    assert f"write {kind}/{name}" in refused.stderr
    assert "is running" in gangsched("why", f"{kind}/{name}", "-f", manifests).stdout


def test_a_missing_file_after_a_jobs_name_is_no_name(manifests):
    assert "absent: cannot be read" in gangsched("why", "train", "-f", manifests, "absent").stderr


@pytest.mark.parametrize("pods", [make_pods(2, "train"), make_pods(2).label("gang", "train")], ids=["name", "label"])
def test_an_empty_gang_says_how_a_pod_joins(pods):
    (detail,) = engine_with(GROUP.obj(), pods.obj()).why("train").details
    assert detail.startswith(
        f"Pod {pods.obj()[0].name} is in no group. A pod joins one by spec.schedulingGroup.podGroup"
    )
    joined = [to_manifest(pod) for pod in pods.obj()]
    for manifest in joined:
        manifest["spec"]["schedulingGroup"] = {"podGroupName": "train"}
    assert engine_with(GROUP.obj(), joined).why("train").state == "running"


@pytest.mark.parametrize(
    "pods",
    [make_pods(2, "web").obj(), make_pods(2, "train", "other").obj(), [PODS[0], make_pod("train-board").obj()]],
    ids=["another name", "another namespace", "the gang has a pod"],
)
def test_unrelated_pods_are_not_named(pods):
    assert "no group" not in str(engine_with(GROUP.obj(), pods).why("train"))


def test_why_allows_for_a_job_at_another_time_of_the_trace():
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": NODE}, {"t": 10, "add": [GROUP.obj(), *PODS]}]
    for time in ("0s", "1m"):
        with pytest.raises(GangschedError, match=r"^train is not known .*has ended or has yet to arrive"):
            engine_at(trace, time).why("train")
    assert engine_at(trace, "12s").why("train").state == "running"
    with pytest.raises(GangschedError, match=r"^train is not known$"):
        Engine().why("train")


def test_advance_doubts_nanoseconds_once():
    engine = engine_with(GROUP.obj(), PODS, policy="fifo", finish_by_duration=True)
    corrected = engine.fork()
    engine.advance(engine.next_due() - engine.now)
    engine.advance(np.int64(SECOND))
    (warning,) = engine.warnings
    assert "engine.run_until(engine.next_due())" in warning
    corrected.run_until(corrected.next_due())
    assert (corrected.now, corrected.bindings, corrected.warnings) == (5 * SECOND, {}, [])


@pytest.mark.parametrize("step", [0, 60, 1_767_225_600, "1000000000s", timedelta(seconds=10**9)])
def test_advance_trusts_a_unix_time_and_a_stated_unit(step):
    engine = Engine()
    engine.advance(step)
    assert engine.warnings == []


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("initial_backoff", 2 * SECOND),
        ("max_backoff", 60 * SECOND),
        ("node_order", "upstream"),
    ],
)
def test_reconfigure_names_a_setting_that_needs_a_new_engine(name, value):
    engine = Engine()
    original = engine.config
    engine.reconfigure(evolve(original, **{name: value}))
    (warning,) = engine.fork().warnings
    assert f"a new {name} has no effect; create a new Engine" in warning
    assert getattr(Engine(engine.config)._settings, name) == value
    engine.reconfigure(original)
    assert engine.warnings == []


def test_reconfigure_is_silent_about_the_engines_own_arguments():
    engine = Engine(node_order="upstream", retry="on-release")
    engine.reconfigure(evolve(engine.config, job_order="arrival"))
    assert engine.warnings == []
