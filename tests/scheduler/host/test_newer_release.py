"""An answer names the release whose rules it used, if the cluster's own could give another answer."""

import json

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched.live.recording.record import Recorder
from gangsched.live.recording.snapshot import snapshot
from gangsched.manifests.dumps.snapshots import snapshot_item
from gangsched_framework.testing import make_pod_group
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.running import evict, ran
from tests.scheduler.live.scripted import ScriptedClient, changed, stored
from tests.scheduler.why.manifests import conf, dumped, job, node, obj, pod, template

SAID = "the cluster runs Kubernetes 1.38, but the rules of 1.37 are used"
LOW = pod("low", nodeName="n", priority=0)
URGENT = job("urgent", 1, template(priority=9))


def node_of(version):
    made = node("n", labels={"rack": "a"})
    made["status"]["nodeInfo"] = {"kubeletVersion": version}
    return made


def said(*manifests, **options):
    engine = Engine(**options)
    engine.apply(*manifests)
    engine.run()
    return [text for text in engine.fork().warnings if "Kubernetes" in text]


def in_rack():
    return job("j", 1, scheduling={"schedulingConstraints": {"topology": [{"key": "rack"}]}})


def spread(**selector):
    rule = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule", **selector}
    return pod("p", topologySpreadConstraints=[rule])


@pytest.mark.parametrize(
    ("version", "manifests", "wanted"),
    [
        ("v1.38.0-gke.100", [LOW, URGENT], [f"{SAID}; victims may differ"]),
        ("v1.38.0", [in_rack()], [f"{SAID}; topology domains may differ"]),
        ("v1.38.0", [spread(labelSelector={})], [f"{SAID}; spreading with an empty selector may differ"]),
        ("v1.38.0", [spread()], []),
        ("v1.38.0", [spread(labelSelector={"matchLabels": {"app": "a"}})], []),
        ("v1.38.0", [LOW, pod("huge", 99, priority=1)], [f"{SAID}; victims may differ"]),
        ("v1.38.0", [LOW, pod("high", 0, priority=1), pod("equal", priority=0)], []),
        ("v1.38.0", [evolve(make_pod_group("g").obj(), parent_name="top")], [f"{SAID}; trees of groups may differ"]),
        ("v1.38.0", [LOW, URGENT, in_rack()], [f"{SAID}; victims and topology domains may differ"]),
        ("v1.38.0", [LOW, pod("top", 0, priority=9), pod("huge", 99, priority=1)], [f"{SAID}; victims may differ"]),
        ("v1.39.0", [pod("p", schedulerName="other")], []),
        ("v1.39.0", [pod("p", schedulerName="volcano")], []),
        ("v1.38.0", [LOW, job("j")], []),
        ("v1.37.2", [LOW, URGENT], []),
        ("v1.4.0", [LOW, URGENT], []),
        ("unknown", [LOW, URGENT], []),
        ("v1.39.0", [job("j")], [SAID.replace("38", "39")]),
    ],
)
def test_only_an_answer_that_could_differ_says_so(version, manifests, wanted):
    assert said(node_of(version), *manifests) == wanted


def test_volcanos_victims_do_not_depend_on_the_release():
    theirs = [pod("low", nodeName="n", schedulerName="volcano"), pod("high", priority=9, schedulerName="volcano")]
    assert said(node_of("v1.38.0"), *theirs, config=conf("allocate, preempt")) == []
    engine = ran(node_of("v1.38.0"), *theirs, config=conf("allocate, preempt"))
    evict(engine, next(iter(engine.cluster.nodes["n"].pods)).name)
    assert engine.surprises == []


@pytest.mark.parametrize("question", ["run", "run -o wide", "why job/urgent", "why", "explain podgroup/urgent"])
def test_the_servers_version_counts_and_is_said_once(tmp_path, question):
    objects = [dumped(node_of("v1.36.0")), dumped(LOW)]
    item = snapshot_item("2026-01-01T00:00:00Z", [], objects, [], "v1.38.1")
    (tmp_path / "in.json").write_text(
        json.dumps({"apiVersion": "v1", "kind": "List", "items": [item, *objects, URGENT]})
    )
    result = gangsched(*question.split(), "-f", str(tmp_path / "in.json"))
    assert " ".join(f"{result.stdout} {result.stderr}".split()).count(SAID) == 1


def test_a_snapshot_has_the_servers_version():
    def answer(request):
        return (
            {"gitVersion": "v1.38.1"}
            if request.path == "/version"
            else {"metadata": {"resourceVersion": "1"}, "items": []}
        )

    assert snapshot(ScriptedClient(fallback=answer), pytest.fail).items[0]["spec"]["serverVersion"] == "v1.38.1"


def test_the_replay_of_a_recording_says_it(tmp_path):
    recorder = Recorder(tmp_path / "t.jsonl", "test", "2026-01-01T00:00:00Z", pytest.fail)
    for second, each in enumerate((node_of("v1.38.0"), LOW, pod("high", priority=9))):
        recorder.write(changed(stored(each)), second * 1000)
    recorder.close()
    assert f"{SAID}; victims may differ" in replay_trace(tmp_path / "t.jsonl").summary["warnings"]


@pytest.mark.parametrize(("of_pods", "is_warned"), [("Never", False), ("PreemptLowerPriority", True)])
def test_a_dumped_groups_preemption_policy_draws_a_warning_only_if_its_pods_disagree(of_pods, is_warned):
    spec = {"schedulingPolicy": {"gang": {"minCount": 1}}, "preemptionPolicy": "Never"}
    member = pod("p", schedulingGroup={"podGroupName": "g"}, preemptionPolicy=of_pods)
    engine = Engine()
    engine.apply(
        *map(dumped, (node_of("v1.38.0"), obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec=spec), member))
    )
    assert ["PodGroup/g: spec.preemptionPolicy" in text for text in engine.warnings] == [True] * is_warned


def test_a_job_whose_scheduling_is_not_blocked_shows_no_fault():
    valid = {"type": "SchedulingBlocked", "status": "False", "message": "Scheduling objects for the Job are valid"}
    engine = Engine()
    engine.apply(dumped(node("n")), dumped(LOW), dumped(job("j", 1), conditions=[valid]))
    assert "are valid" not in engine.why("job/j").text()
