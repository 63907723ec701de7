"""Every route chooses the release of kube-scheduler in one way, and shows its choice.

One scene tells the releases apart. n1 holds two small pods and n2 a large one, and an urgent gang needs a whole node.
1.38 evicts the large pod, which is the fewest victims. 1.37 ranks no nodes, so the tie goes to n1.
"""

import json
import pickle

import pytest

from gangsched import Engine, GangschedError, compare, default_config, engine_at, load_config, replay_trace, sweep
from gangsched.builder.exchange import export, import_sources
from gangsched.builder.scenario import expand
from gangsched.builder.simulation import Simulation
from gangsched.live.recording.record import Recorder
from gangsched.live.recording.snapshot import snapshot
from gangsched.manifests.dumps.snapshots import snapshot_item
from gangsched.manifests.reading.sources import source_of
from tests.scheduler.cli.command import gangsched
from tests.scheduler.live.scripted import ScriptedClient, changed, stored
from tests.scheduler.why.manifests import dumped, job, node, obj, pod, template

VICTIMS = {"1.37": ["default/small-0", "default/small-1"], "1.38": ["default/large"]}
CONFIG = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
NEWER = "the cluster runs Kubernetes 1.39, but the rules of 1.38 are used"
LOW = pod("low", nodeName="n", priority=0)


def node_of(version, name="n", gpus=8):
    made = node(name, gpus)
    made["status"]["nodeInfo"] = {"kubeletVersion": version}
    return made


def scene(first="", second=""):
    small = [pod(f"small-{number}", 4, nodeName="n1", priority=0) for number in range(2)]
    return [node_of(first, "n1"), node_of(second, "n2"), *small, pod("large", 8, nodeName="n2", priority=0)]


def urgent(**spec):
    policy = {"schedulingPolicy": {"gang": {"minCount": 1}}, "priority": 9}
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "urgent", spec=policy | spec)
    return [group, pod("urgent-0", 8, priority=9, schedulingGroup={"podGroupName": "urgent"})]


def engine_with(*manifests, **options):
    engine = Engine(**options)
    engine.apply(*manifests)
    return engine


def bind_a_passing_pod(engine):
    engine.apply(pod("passing", 0))
    engine.run()
    engine.delete("pod/passing")


def victims(engine):
    engine.apply(urgent())
    engine.run()
    return sorted(engine.evicted)


def written(path, items):
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


def events(*nodes):
    return [{"gangsched_trace": 1}, {"t": 0, "add": scene(*nodes)}, {"t": 10, "add": urgent()}]


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    ("nodes", "options", "release"),
    [
        ((), {}, "1.38"),
        (("v1.34.1-gke.100",), {}, "1.37"),
        (("unknown", "v1.37.2"), {}, "1.37"),
        (("v1.37.2", "v1.38.0"), {}, "1.38"),
        (("v1.38.0", "v1.37.2"), {}, "1.38"),
        (("v1.40.0",), {}, "1.38"),
        (("v1.38.0",), {"emulated_version": "1.37"}, "1.37"),
        (("v1.37.2",), {"emulated_version": "1.38"}, "1.38"),
        ((), {"config": default_config(emulated_version="1.37")}, "1.37"),
        ((), {"config": load_config(CONFIG, emulated_version="1.37")}, "1.37"),
        ((), {"config": CONFIG | {"emulatedVersion": 1.37}}, "1.37"),  # YAML without quotes gives a number
        ((), {"config": CONFIG | {"emulatedVersion": "1.37"}, "emulated_version": "1.38"}, "1.38"),
    ],
)
def test_a_stated_release_decides_or_else_the_newest_kubelet(nodes, options, release):
    engine = engine_with(scene(*nodes), **options)
    assert engine.core.emulated_version == release
    assert victims(engine.fork()) == victims(engine) == VICTIMS[release]
    replay = replay_trace(events(*nodes), quiet=True, **options)
    assert sorted(row["pod"] for row in replay.evictions) == VICTIMS[release]


@pytest.mark.parametrize("given", ["1.36", "v1.37", 1.37])
def test_an_unknown_release_is_refused(given):
    with pytest.raises(GangschedError, match=r"emulated_version: found .* but expected .*1\.37"):
        Engine(emulated_version=given)


def test_an_older_release_is_not_taken_for_a_slip_of_the_newest():
    result = gangsched("config", "view", "--emulated-version", "1.36")
    assert result.exit_code == 2
    assert "'1.36' is not one of '1.38', '1.37'" in result.stderr
    assert "did you mean" not in result.stderr
    with pytest.raises(GangschedError, match=r"but expected 1\.38 or 1\.37$"):
        Engine(CONFIG | {"emulatedVersion": "1.36"})


@pytest.mark.parametrize("accelerators", [True, False])
def test_a_node_decides_after_cycles_that_have_bound_nothing(accelerators):
    engine = engine_with(scene(), pod("waits", 8, priority=0), accelerators=accelerators)
    engine.run()
    engine.apply(node_of("v1.37.2", "late", gpus=0))
    assert victims(engine) == VICTIMS["1.37"]


def test_a_late_choice_reaches_a_gang_that_has_failed_under_the_other_rules():
    """Only 1.37 takes an empty label for a domain. The node's update is no event that wakes a pod."""
    plain = node("n", labels={"rack": ""})
    engine = engine_with(plain, urgent(schedulingConstraints={"topology": [{"key": "rack"}]}), idle=True)
    engine.run()
    assert not engine.bindings
    engine.apply({**plain, "status": plain["status"] | {"nodeInfo": {"kubeletVersion": "v1.37.2"}}})
    engine.run()
    assert dict(engine.bindings) == {"default/urgent-0": "n"}


def test_a_refused_request_chooses_nothing():
    engine = Engine()
    with pytest.raises(GangschedError):
        engine.apply(node_of("v1.37.2"), {"apiVersion": "v1", "kind": "Pod"})
    engine.apply(scene())
    assert victims(engine) == VICTIMS["1.38"]


def test_a_copy_goes_on_as_its_original(tmp_path):
    for first, release in (("", "1.37"), ("v1.38.0", "1.38")):
        engine = engine_with(scene(first))
        engine.save(tmp_path / "saved.json")
        for copy in (engine.fork(), pickle.loads(pickle.dumps(engine)), Engine.load(tmp_path / "saved.json")):
            copy.apply(node_of("v1.37.2", "late", gpus=0))
            assert victims(copy) == VICTIMS[release]


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(("first", "late", "kept"), [("", "v1.34.3", "1.38"), ("v1.37.2", "v1.38.0", "1.37")])
@pytest.mark.parametrize("has_bound", [True, False])
def test_the_first_binding_fixes_the_release_also_in_a_copy(tmp_path, has_bound, first, late, kept):
    engine = engine_with(scene(first))
    if has_bound:
        bind_a_passing_pod(engine)
    engine.save(tmp_path / "saved.json")
    reconfigured = engine.fork()
    reconfigured.reconfigure(Engine().config)
    for each in (engine.fork(), Engine.load(tmp_path / "saved.json"), reconfigured, engine):
        each.apply(node_of(late, "late", gpus=0))
        assert (victims(each) == VICTIMS[kept]) == has_bound


@pytest.mark.parametrize("missing", ["is_release_fixed", "release is_release_chosen is_release_fixed"])
def test_the_state_of_an_earlier_release_keeps_1_37(missing):
    state = engine_with(scene("v1.37.2"))._export("test")
    for key in missing.split():
        del state["core"][key]
    engine = Engine()
    engine._restore(state, ())
    engine.reconfigure(Engine(policy="kube").config)
    engine.apply(node_of("v1.38.0", "late", gpus=0))
    assert victims(engine) == VICTIMS["1.37"]


@pytest.mark.parametrize(("first", "options"), [("v1.38.0", {"emulated_version": "1.37"}), ("v1.37.2", {})])
def test_another_configuration_keeps_the_release_unless_it_states_one(first, options):
    engine = engine_with(scene(first), **options)
    bind_a_passing_pod(engine)
    engine.reconfigure(Engine().config)
    engine.apply(node_of("v1.38.0", "late", gpus=0))
    assert victims(engine.fork()) == VICTIMS["1.37"]
    engine.reconfigure(Engine(emulated_version="1.38").config)
    assert victims(engine) == VICTIMS["1.38"]


def test_whatif_tries_an_upgrade_only_if_the_other_configuration_states_it():
    engine = engine_with(scene("v1.37.2"))
    assert "large" not in str(engine.whatif(add=urgent(), with_config=CONFIG | {"podMaxBackoffSeconds": 20}))
    assert "large" in str(engine.whatif(add=urgent(), with_config=CONFIG | {"emulatedVersion": "1.38"}))


@pytest.mark.parametrize("options", [{}, {"emulated_version": "1.37"}])
def test_whatif_names_both_releases_of_an_upgrade(options):
    engine = engine_with(scene("v1.37.2"), urgent(), **options)
    result = engine.whatif(with_config=CONFIG | {"emulatedVersion": "1.38"})
    assert [each["job"] for each in result.document()["evicted"]] == ["pod/default/large"]
    assert result.document()["emulatedVersion"] == "1.38"
    for text in (result.text(), result.markdown()):
        assert "replaces the rules of kube-scheduler 1.37 by 1.38" in text


def test_whatif_does_not_blame_an_added_node_for_the_rules_that_it_selects():
    result = engine_with(scene(), urgent()).whatif(add=node_of("v1.36.0", "small", gpus=1)).document()
    assert (result["evicted"], result["emulatedVersion"]) == ([], "1.37")


def dump_of(server, manifests):
    return [snapshot_item("2026-01-01T00:00:00Z", [], [], [], server), *map(dumped, manifests)]


SERVERS = [("v1.38.1", "v1.36.0", "1.38"), ("v1.36.1", "", "1.37")]


@pytest.mark.parametrize(("server", "kubelet", "release"), SERVERS)
@pytest.mark.parametrize("route", ["history", "event", "nodes"])
def test_a_replay_follows_the_server_of_a_dump(tmp_path, route, server, kubelet, release):
    if route == "history":
        member = dumped(pod("p"))
        member["metadata"]["creationTimestamp"] = "2025-12-31T00:00:00Z"
        inputs = [written(tmp_path / "dump.json", [*dump_of(server, [node_of(kubelet)]), member])]
    elif route == "event":
        inputs = [[{"gangsched_trace": 1}, {"t": 0, "add": dump_of(server, [node_of(kubelet), pod("p")])}]]
    else:
        table = [{"submit": 0, "duration": 1, "gpus": 1}]
        inputs = [table, written(tmp_path / "nodes.json", dump_of(server, [node_of(kubelet)]))]
    replay_trace(*inputs, out=tmp_path / "run", quiet=True)
    assert json.loads((tmp_path / "run/run.json").read_text())["emulated_version"] == release


@pytest.mark.parametrize(("server", "kubelet", "release"), SERVERS)
def test_the_builder_and_its_export_follow_the_server_of_a_dump(tmp_path, server, kubelet, release):
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": dump_of(server, [node_of(kubelet)])})
    entries = expand(import_sources([source_of("dump.json", text)])["rows"])
    assert Simulation(entries).play().core.emulated_version == release
    (tmp_path / "scenario.yaml").write_text(export(entries)["yaml"])
    assert engine_with(tmp_path / "scenario.yaml").core.emulated_version == release


def test_the_servers_version_comes_before_the_kubelets(tmp_path):
    item = snapshot_item("2026-01-01T00:00:00Z", [], [], [], "v1.38.1")
    engine = engine_with(written(tmp_path / "dump.json", [item, *map(dumped, scene("v1.36.0"))]))
    assert victims(engine) == VICTIMS["1.38"]


def test_a_recording_has_the_servers_version(tmp_path):
    recorder = Recorder(tmp_path / "t.jsonl", "test", "2026-01-01T00:00:00Z", pytest.fail, version="v1.34.3")
    recorder.write(changed(stored(node("n"))), 0)
    recorder.close()
    assert engine_at(tmp_path / "t.jsonl", 0, quiet=True).core.emulated_version == "1.37"


def test_a_composite_group_that_only_1_38_serves_comes_before_the_kubelets():
    spec = {"schedulingPolicy": {"basic": {}}, "workloadRef": {"workloadName": "w", "templateName": "t"}}
    cluster = [*scene("v1.36.0"), dumped(obj("scheduling.k8s.io/v1beta1", "CompositePodGroup", "top", spec=spec))]
    assert victims(engine_with(cluster)) == VICTIMS["1.38"]


@pytest.mark.parametrize("full_engine", [False, True])
def test_both_paths_of_a_table_follow_its_nodes(tmp_path, full_engine):
    rows = [("small-0", 0, 4, 0), ("small-1", 0, 4, 0), ("large", 1, 8, 0), ("urgent", 10, 8, 9)]
    table = [dict(zip(("name", "submit", "gpus", "priority"), row, strict=True), duration=100) for row in rows]
    nodes = written(tmp_path / "nodes.json", scene("v1.37.2")[:2])
    options = {"policy": "drf", "plugins": ["DefaultPreemption"], "full_engine": full_engine, "quiet": True}
    replay = replay_trace(table, nodes, out=tmp_path / "run", **options)
    assert (replay.summary["path"] == "engine", len(replay.evictions)) == (full_engine, 2)
    assert json.loads((tmp_path / "run/run.json").read_text())["emulated_version"] == "1.37"
    config = json.loads((tmp_path / "run/config.json").read_text())
    assert (config["emulatedVersion"], config["origins"]["emulatedVersion"]) == ("1.37", "cluster")


@pytest.mark.parametrize("kubelets", [("v1.37.2", "v1.38.0"), ("v1.38.0", "v1.37.2")])
def test_the_order_of_a_tables_nodes_chooses_no_release(tmp_path, kubelets):
    table = [{"submit": 0, "duration": 1, "gpus": 1}]
    replay_trace(table, scene(*kubelets)[:2], policy="fifo", out=tmp_path, quiet=True)
    assert json.loads((tmp_path / "run.json").read_text())["emulated_version"] == "1.38"


def test_a_replay_waits_for_the_first_node_and_names_its_choice():
    early = [{"t": second, "add": pod(f"early-{second}", 0)} for second in range(2)]
    notes = []
    late = [{"t": 5, "add": scene("v1.37.2")}, {"t": 10, "add": urgent()}]
    replay = replay_trace([{"gangsched_trace": 1}, *early, *late], on_note=notes.append)
    assert sorted(row["pod"] for row in replay.evictions) == VICTIMS["1.37"]
    assert any("the replay follows 1.37" in note for note in notes)


def test_compare_takes_a_release_for_each_policy():
    runs = compare(events(), policies=["kube+emulated-version=1.37", "kube"], quiet=True, processes=1).runs
    assert [run.summary["preemption"]["victims"] for run in runs] == [2, 1]


def test_a_sweeps_cache_keeps_the_releases_apart(tmp_path, sweeps_without_workers):
    trace = tmp_path / "t.jsonl"
    trace.write_text("".join(f"{json.dumps(event)}\n" for event in events()))
    for release, evicted in VICTIMS.items():
        (row,) = sweep(trace, cache=tmp_path / "cache", emulated_version=release, quiet=True).runs
        assert row["evictions"] == len(evicted)


def test_the_builder_follows_the_nodes_of_an_import():
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": [dumped(node_of("v1.37.2"))]})
    rows = import_sources([source_of("dump.json", text)])["rows"]
    assert Simulation(expand(rows)).play().core.emulated_version == "1.37"


@pytest.mark.parametrize("question", ["run", "why", "why podgroup/urgent", "whatif --drain n1", "explain pg/urgent"])
def test_an_answer_names_its_release(tmp_path, question):
    command = [*question.split(), "-f", written(tmp_path / "in.json", [*scene("v1.37.2"), *urgent()])]
    assert json.loads(gangsched(*command, "-o", "json").stdout)["emulatedVersion"] == "1.37"
    assert "the rules of kube-scheduler 1.37" in gangsched(*command).stdout
    command += ["--emulated-version", "1.38"]
    assert json.loads(gangsched(*command, "-o", "json").stdout)["emulatedVersion"] == "1.38"


def test_config_view_shows_the_release_and_its_origin(tmp_path):
    def shown(*flags):
        lines = gangsched("config", "view", *flags).stdout.splitlines()
        return [line.split()[1:] for line in lines if "emulatedVersion" in line or "victimRanking" in line]

    nodes = written(tmp_path / "nodes.json", [node_of("v1.36.0")])
    assert shown() == [["1.38", "default"], ["true", "default"]]
    assert shown("--nodes", nodes) == [["1.37", "cluster"], ["false", "default"]]
    assert shown("--nodes", nodes, "--emulated-version", "1.38")[0] == ["1.38", "option"]


def said(*manifests, **options):
    engine = engine_with(*manifests, **options)
    engine.run()
    return [text for text in engine.fork().warnings if "Kubernetes" in text]


@pytest.mark.parametrize(
    ("version", "manifest", "wanted"),
    [
        ("v1.39.0", job("j"), [NEWER]),
        ("v1.39.0", pod("p", schedulerName="other"), []),
        ("v1.39.0", pod("p", schedulerName="volcano"), []),
        ("v1.38.0", job("j"), []),
        ("v1.4.0", job("j"), []),
    ],
)
def test_a_release_after_1_38_warns_if_kube_scheduler_has_a_pod(version, manifest, wanted):
    assert said(node_of(version), manifest) == wanted


def test_a_newer_node_after_the_first_binding_warns_until_the_release_is_stated():
    def said_after_upgrade(**options):
        engine = engine_with(node_of("v1.37.2"), pod("p"), **options)
        engine.run()
        engine.apply(node_of("v1.38.0", "late"))
        engine.run()
        return [text for text in engine.fork().warnings if "Kubernetes" in text]

    assert said(scene("v1.37.2", "v1.38.0")) == []
    (warning,) = said_after_upgrade()
    assert warning.endswith("set emulatedVersion to 1.38")
    for release in VICTIMS:
        assert said_after_upgrade(config=CONFIG | {"emulatedVersion": release}) == []


@pytest.mark.parametrize("question", ["run", "run -o wide", "why job/urgent", "why", "explain podgroup/urgent"])
def test_the_warning_of_a_newer_server_is_given_once(tmp_path, question):
    objects = [dumped(node_of("v1.36.0")), dumped(LOW)]
    item = snapshot_item("2026-01-01T00:00:00Z", [], objects, [], "v1.39.1")
    file = written(tmp_path / "in.json", [item, *objects, job("urgent", 1, template(priority=9))])
    result = gangsched(*question.split(), "-f", file)
    assert " ".join(f"{result.stdout} {result.stderr}".split()).count(NEWER) == 1


def test_a_snapshot_has_the_servers_version():
    def answer(request):
        return (
            {"gitVersion": "v1.38.1"}
            if request.path == "/version"
            else {"metadata": {"resourceVersion": "1"}, "items": []}
        )

    assert snapshot(ScriptedClient(fallback=answer), pytest.fail).items[0]["spec"]["serverVersion"] == "v1.38.1"


def test_the_replay_of_a_recording_warns_of_a_newer_release(tmp_path):
    recorder = Recorder(tmp_path / "t.jsonl", "test", "2026-01-01T00:00:00Z", pytest.fail)
    for second, each in enumerate((node_of("v1.39.0"), LOW, pod("high", priority=9))):
        recorder.write(changed(stored(each)), second * 1000)
    recorder.close()
    assert NEWER in replay_trace(tmp_path / "t.jsonl").summary["warnings"]


@pytest.mark.parametrize(
    ("version", "of_pods", "is_warned"),
    [("v1.37.2", "Never", False), ("v1.37.2", "PreemptLowerPriority", True), ("v1.38.0", "Never", False)],
)
def test_a_dumped_groups_preemption_policy_draws_a_warning_only_if_its_pods_disagree(version, of_pods, is_warned):
    spec = {"schedulingPolicy": {"gang": {"minCount": 1}}, "preemptionPolicy": "Never"}
    member = pod("p", schedulingGroup={"podGroupName": "g"}, preemptionPolicy=of_pods)
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec=spec)
    engine = engine_with(*map(dumped, (node_of(version), group, member)))
    assert ["PodGroup/g: spec.preemptionPolicy" in text for text in engine.warnings] == [True] * is_warned


def test_a_job_whose_scheduling_is_not_blocked_shows_no_fault():
    valid = {"type": "SchedulingBlocked", "status": "False", "message": "Scheduling objects for the Job are valid"}
    engine = Engine()
    engine.apply(dumped(node("n")), dumped(LOW), dumped(job("j", 1), conditions=[valid]))
    assert "are valid" not in engine.why("job/j").text()
