"""``Engine.whatif`` gives the command's answer, and leaves the engine as it was."""

import json
from pathlib import Path

import pytest

from gangsched import Engine, GangschedError, WhatIf
from gangsched_framework.durations import DURATION
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.why.manifests import (
    as_list,
    conf,
    dumped,
    job,
    node,
    owned_by,
    pod,
    priority_class,
    template,
    vcjob,
    with_meta,
)

CLUSTER = [node("a"), node("b"), priority_class("high", 9), job("runs", 1, backoffLimit=0), job("waits", 2)]
URGENT = job("urgent", 2, template(priorityClassName="high"), scheduling=None)
KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("COLUMNS", raising=False)


def saved(name, *manifests):
    Path(name).write_text(as_list(manifests) if manifests[1:] else json.dumps(manifests[0]))
    return name


def engine_with(*objects, **options):
    engine = Engine(**options)
    engine.apply(*objects)
    return engine


def state_of(engine):
    cluster = engine.cluster
    return engine.now, dict(engine.bindings), dict(cluster.pods), list(cluster.nodes), engine.warnings


@pytest.mark.quick(only=["keywords6-flags6"])
@pytest.mark.parametrize(
    ("keywords", "flags"),
    [
        ({"add_nodes": 1}, ["--add-nodes", "1"]),
        ({"add_nodes": ["1xa", "1x8gpu"]}, ["--add-nodes", "1xa", "--add-nodes", "1x8gpu"]),
        ({"add_nodes": node("c")}, ["--add-nodes", node("c")]),
        ({"add": URGENT}, ["--add", URGENT]),
        ({"delete": "job/runs"}, ["--delete", "job/runs"]),
        ({"delete": [job("runs", 1)]}, ["--delete", job("runs", 1)]),
        ({"drain": "a", "fail_on": ["stranded", "failed"]}, ["--drain", "a", "--fail-on", "stranded,failed"]),
        ({"fit": pod("p", 2)}, ["--fit", pod("p", 2)]),
    ],
)
def test_the_answer_is_that_of_the_command(keywords, flags):
    engine = engine_with(CLUSTER)
    before = state_of(engine)
    result = engine.whatif(**keywords)
    words = [each if isinstance(each, str) else saved("change.json", each) for each in flags]
    command = "whatif", "-f", saved("cluster.json", *CLUSTER), *words
    assert isinstance(result, WhatIf)
    assert result.document() == json.loads(gangsched(*command, "-o", "json").stdout)
    printed = gangsched(*command)
    assert (f"{result}\n", result.passes) == (printed.stdout, printed.exit_code == 0)
    assert f"{result.markdown()}\n" == gangsched(*command, "-o", "markdown").stdout
    assert state_of(engine) == before


@pytest.mark.parametrize(
    ("config", "manifests", "policy"),
    [
        (KUBE | {"profiles": [{"plugins": {"filter": {"disabled": [{"name": "*"}]}}}]}, CLUSTER, None),
        (KUBE | {"profiles": [{"plugins": {"filter": {"disabled": [{"name": "*"}]}}}]}, CLUSTER, "sjf"),
        (conf("enqueue"), [node("a"), vcjob("v", 1)], None),
    ],
)
def test_another_configuration_gives_the_answer_of_the_command(config, manifests, policy):
    engine = engine_with(manifests, policy=policy)
    flags = ["-f", saved("cluster.json", *manifests), "--with-config", saved("config.json", config)]
    document = engine.whatif(with_config=config).document()
    assert document == gangsched_json("whatif", *flags, *(["--policy", policy] if policy else []))
    assert document["starts"] or document["displaced"]


def test_another_configuration_keeps_the_policy_and_the_running_pods():
    engine = engine_with(CLUSTER[:4], policy="fifo")
    engine.run()
    document = engine.whatif(with_config=KUBE, add=URGENT).document()
    assert (document["evicted"], [each["bound"] for each in document["starts"]]) == ([], [1])  # fifo never preempts


def test_a_drain_deletes_the_finished_pods_of_a_dump_as_in_the_command():
    workload = vcjob("v", 2, policies=[{"event": "PodEvicted", "action": "TerminateJob"}])
    meta = owned_by("batch.volcano.sh/v1alpha1", "Job", "v") | {"annotations": {"volcano.sh/task-spec": "worker"}}
    done, runs = (pod(f"v-worker-{index}", meta=meta, nodeName=name) for index, name in enumerate("ab"))
    dump = [node("a"), node("b"), dumped(workload), dumped(done, phase="Succeeded"), dumped(runs, phase="Running")]
    document = engine_with(dump).whatif(drain="a").document()
    assert document == gangsched_json("whatif", "-f", saved("dump.json", *dump), "--drain", "a")
    assert document["evicted"][0]["fails"]


def test_the_question_is_about_now_even_if_jobs_end_by_their_duration():
    timed = with_meta(pod("timed"), annotations={DURATION: "1h"})
    engine = engine_with(node("a"), node("b"), timed, finish_by_duration=True)
    assert engine.whatif(fit=pod("p", 4)).document()["fit"]["copies"] == 2


def test_a_pod_that_was_evicted_before_counts_as_a_victim_again():
    engine = engine_with(node("a"), priority_class("high", 9), job("low", 1))
    engine.run()
    engine.evict("low")
    engine.run()
    urgent = pod("urgent", priorityClassName="high")
    assert [each["job"] for each in engine.whatif(add=urgent).document()["evicted"]] == ["podgroup/default/low"]
    assert engine.whatif(fit=urgent).document()["fit"]["copies"] == 0


def test_an_earlier_failure_is_no_warning_of_the_change():
    engine = engine_with(CLUSTER)
    engine.run()
    engine.fail("runs")
    assert engine.warnings
    assert engine.whatif(add_nodes=1).warnings == ()


def test_framework_objects_are_changes_and_workloads_too():
    engine = engine_with(node("a"))
    more = make_node("b").capacity(gpu=8, pods=110).obj()
    gang = [make_pod_group("g").min_count(3).obj(), *make_pods(3, "g").requests(gpu=2).in_group("g").obj()]
    assert engine.whatif(add_nodes=more, fit=gang).document()["fit"]["copies"] == 2
    assert engine.whatif(fit=make_pod("p").requests(gpu=3).obj()).document()["fit"]["copies"] == 2
    assert len(engine.whatif(add=gang).document()["starts"]) == 1


def test_the_warnings_of_a_change_come_with_the_result():
    engine = engine_with(node("a"))
    result = engine.whatif(add=[pod("p", nodeName="gone"), pod("q")])
    assert any("gone" in text for text in result.warnings)
    assert engine.warnings == []


@pytest.mark.parametrize(
    ("keywords", "message"),
    [
        ({}, "nothing to try"),
        ({"add_nodes": 0}, "^add_nodes: cannot add 0 nodes"),
        ({"add_nodes": -1}, "^add_nodes: found -1, but expected a count"),
        ({"add_nodes": True}, "^add_nodes: found True, but expected a count"),
        ({"add_nodes": 1.5}, "^add_nodes: found a float"),
        ({"add_nodes": pod("p")}, "^add_nodes takes only nodes; give other objects with add$"),
        ({"drain": "c"}, "^drain: node c is not known"),
        ({"drain": 1}, "^drain: found a int"),
        ({"delete": "job/run"}, 'did you mean "runs"'),
        ({"add": 1}, "^add: found a int"),
        ({"fit": "missing.yaml"}, "missing.yaml: cannot be read"),
        ({"fit": [pod("p"), make_pod("q").obj()]}, "^fit: found a Pod, but expected files and manifests, or only pods"),
        ({"fit": node("c")}, "^fit: the workload must describe pending pods only; give a pod, or"),
        ({"fit": pod("p", nodeName="a")}, "pending pods only; remove their nodeName"),
        ({"fit": 1}, "^fit: found a int"),
        ({"drain": "a", "fail_on": "evict"}, "fail_on: found 'evict'"),
        ({"add_node": 1}, 'no keyword add_node; did you mean "add_nodes"'),
        ({"with_config": 1}, "with_config: found 1"),
    ],
)
def test_a_bad_keyword_is_refused_and_changes_nothing(keywords, message):
    engine = engine_with(CLUSTER)
    before = state_of(engine)
    with pytest.raises(GangschedError, match=message):
        engine.whatif(**keywords)
    assert state_of(engine) == before
