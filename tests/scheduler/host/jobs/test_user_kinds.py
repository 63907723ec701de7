"""A user's workload kind works by every route. The example of AppWrapper stands for one."""

import json
import pickle
from copy import deepcopy
from importlib.metadata import EntryPoint
from pathlib import Path

import pytest
import yaml

from gangsched import ConfigurationError, Engine, GangschedError, InputError, PluginError, replay_trace, sweep
from gangsched.kinds import Gang, Reaction, WorkloadKind, as_gang
from gangsched.live.recording.snapshot import snapshot
from gangsched_framework.testing import make_node, make_pod
from tests import dump_manifests
from tests.scheduler.cli.command import gangsched
from tests.scheduler.live.scripted import ScriptedClient

EXAMPLES = Path(__file__).resolve().parents[4] / "examples"
PLUGIN, FILE = f"{EXAMPLES / 'app_wrapper.py'}:AppWrapper", str(EXAMPLES / "app-wrapper.yaml")
WRAPPER = yaml.safe_load(Path(FILE).read_text(encoding="utf-8"))
TEMPLATE = {"spec": {"containers": [{"name": "main", "image": "i", "resources": {"limits": {"nvidia.com/gpu": 4}}}]}}


class Render(WorkloadKind):
    api, kind = "example.com/v1", "Render"
    role_label = "example.com/role"
    suspend_path = ("spec", "paused")

    def expand(self, workload):
        spec = workload.spec
        pods = workload.role("worker", spec.get("worker"), workload.count(spec, "workers", 1, "spec"), "spec", "worker")
        return as_gang(workload, pods, Gang(workload.name, spec.get("least")))

    def edit_group(self, manifest, patch, group):
        manifest["spec"]["least"] = patch.get("minMember")


def render(**spec):
    meta = {"name": "film"}
    return {"apiVersion": "example.com/v1", "kind": "Render", "metadata": meta, "spec": {"worker": TEMPLATE, **spec}}


def wrapper(name="tune", **metadata):
    manifest = json.loads(json.dumps(WRAPPER).replace('"train"', f'"{name}-t"').replace('"evaluate"', f'"{name}-e"'))
    return {**manifest, "metadata": {"name": name, **metadata}}


def engine_with(*objects, nodes=2, plugins=(PLUGIN,), **options):
    engine = Engine(plugins=plugins, **options)
    engine.apply(make_node(f"n{n}").capacity(cpu=64, gpu=8, pods=110).obj() for n in range(nodes))
    engine.apply(*objects)
    return engine


def kueue(gpus):
    def of(kind, name, **spec):
        return {"apiVersion": "kueue.x-k8s.io/v1beta2", "kind": kind, "metadata": {"name": name}, "spec": spec}

    flavors = [{"name": "f", "resources": [{"name": "nvidia.com/gpu", "nominalQuota": gpus}]}]
    groups = [{"coveredResources": ["nvidia.com/gpu"], "flavors": flavors}]
    queue = of("ClusterQueue", "c", namespaceSelector={}, resourceGroups=groups)
    return [of("ResourceFlavor", "f"), queue, of("LocalQueue", "q", clusterQueue="c")]


def trace(tmp_path, *events):
    path = tmp_path / "trace.jsonl"
    path.write_text("".join(json.dumps(each) + "\n" for each in ({"gangsched_trace": 1}, *events)), encoding="utf-8")
    return path


def dumped(manifest, **status):
    meta = {**manifest["metadata"], "uid": "u-1", "resourceVersion": "1", "namespace": "default"}
    return {**manifest, "metadata": meta, "status": status}


def written(tmp_path, *manifests):
    path = tmp_path / "objects.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}), encoding="utf-8")
    return str(path)


def test_run_places_the_wrapped_pods_only_with_the_plugin():
    assert "3 of 3 pods bound" in gangsched("run", "-f", FILE, "--nodes", "2x8gpu", "--plugin", PLUGIN).stdout
    assert "its pods are skipped" in gangsched("run", "-f", FILE, "--nodes", "2x8gpu").stderr


def test_each_engine_has_its_own_kinds():
    with_it, without = engine_with(WRAPPER), engine_with(WRAPPER, plugins=())
    assert (len(with_it.run()), len(without.run())) == (3, 0)


@pytest.mark.parametrize("name", ["tune", "aw/tune", "appwrappers.workload.codeflare.dev/tune"])
def test_why_and_delete_know_its_names(name):
    engine = engine_with(WRAPPER, nodes=1)
    answer = engine.why(name)
    assert (answer.job, answer.bound, answer.pods, answer.cause) == ("appwrapper/default/tune", 2, 3, "capacity")
    engine.delete(name)
    assert engine.why() == []


def test_whatif_follows_its_failure_rule(tmp_path):
    fragile = wrapper(annotations={"workload.codeflare.dev.appwrapper/retryLimit": "0"})
    bound = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p"},
        "spec": {**TEMPLATE["spec"], "nodeName": "node-1"},
    }
    file = written(tmp_path, {**fragile, "spec": {"components": [{"template": bound}]}})
    result = gangsched("whatif", "-f", file, "--nodes", "2x8gpu", "--drain", "node-1", "--plugin", PLUGIN)
    assert "ends it (retryLimit)" in " ".join(result.stdout.split())


def test_whatif_starts_it_on_another_node():
    result = gangsched("whatif", "-f", FILE, "--nodes", "1x8gpu", "--add-nodes", "1", "--plugin", PLUGIN)
    assert "appwrapper/default/tune" in result.stdout
    assert "starts" in result.stdout


def test_kueue_admits_it_whole_and_keeps_its_quota_until_it_ends():
    labels = {"kueue.x-k8s.io/queue-name": "q"}
    engine = engine_with(*kueue(20), wrapper("a", labels=labels), wrapper("b", labels=labels), nodes=4)
    engine.run()
    assert sorted(engine.bindings) == ["default/a-e-00000", "default/a-t-worker-0", "default/a-t-worker-1"]
    engine.finish("default/a-t-worker-0")
    assert engine.why("aw/b").cause == "queue"
    engine.finish("aw/a")
    engine.run()
    assert len(engine.bindings) == 3


@pytest.mark.parametrize("external, bound", [(["AppWrapper.v1beta2.workload.codeflare.dev"], 0), ([], 3)])
def test_a_configuration_of_kueue_must_list_it_as_external(external, bound):
    integrations = {"frameworks": ["batch/job"], "externalFrameworks": external}
    config = {"apiVersion": "config.kueue.x-k8s.io/v1beta2", "kind": "Configuration", "integrations": integrations}
    engine = engine_with(config, *kueue(4), wrapper(labels={"kueue.x-k8s.io/queue-name": "q"}))
    engine.run()
    assert len(engine.bindings) == bound
    assert any("integrations.externalFrameworks of" in each for each in engine.warnings) == (not external)


def test_a_native_trace_runs_all_completions_of_the_wrapped_job(tmp_path):
    path = trace(tmp_path, {"t": 0, "add": WRAPPER}, {"t": 500, "delete": {"kind": "AppWrapper", "name": "tune"}})
    replay = replay_trace(path, "2x8gpu", plugins=[PLUGIN])
    assert sorted(pod["finished"] for pod in replay.pods) == [70, 100, 100, 140]


def test_a_history_takes_the_pods_of_a_service_for_no_work(tmp_path):
    def running(name, owner, created):
        meta, spec = {"name": name, "namespace": "default"}, {**TEMPLATE["spec"], "nodeName": "n0"}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec}
        return dump_manifests.dumped(pod, created, owner, phase="Running", startTime=created)

    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n0"}}
    node["status"] = {"allocatable": {"nvidia.com/gpu": "8", "pods": "110"}}
    early, late = "2026-03-01T09:00:00Z", "2026-03-02T09:00:00Z"
    service = running("film-worker-0", dump_manifests.dumped(render(), early), early)
    file = written(tmp_path, node, service, running("work", None, late))
    result = replay_trace(file, plugins=[type("Served", (Render,), {"is_service": True})])
    assert max(pod["bound"] for pod in result.pods) == 0  # time starts with the first job, not with the service
    assert {job["name"]: job["estimated"] for job in result.jobs} == {"film-worker-0": False, "work": True}


@pytest.mark.slow
def test_the_workers_of_a_sweep_know_it(tmp_path):
    path = trace(tmp_path, {"t": 0, "add": WRAPPER})
    result = sweep(path, ["2x8gpu", "3x8gpu"], policies="kube", plugins=[PLUGIN], processes=2, quiet=True)
    assert [(run["error"], run["jobs"]) for run in result.runs] == [(None, 3)] * 2


def test_copies_and_checkpoints_go_on_with_it(tmp_path):
    engine = engine_with(WRAPPER, finish_by_duration=True)
    engine.run_ready()
    engine.save(tmp_path / "saved")
    for copy in (engine.fork(), pickle.loads(pickle.dumps(engine)), Engine.load(tmp_path / "saved", plugins=[PLUGIN])):
        copy.run()
        assert copy.now == 140 * 10**9
    with pytest.raises(GangschedError, match=r'needs the workload kind "AppWrapper\.workload\.codeflare\.dev"'):
        Engine.load(tmp_path / "saved")


def test_a_checkpoint_needs_no_kind_that_it_does_not_use(tmp_path):
    engine_with().save(tmp_path / "saved")
    assert len(Engine.load(tmp_path / "saved").cluster.nodes) == 2


def test_a_snapshot_lists_its_resource():
    client = ScriptedClient(fallback=lambda _: {"metadata": {"resourceVersion": "1"}, "items": []})
    snapshot(client, print, kinds=engine_with().decoder.context.kinds)
    assert "/apis/workload.codeflare.dev/v1beta2/appwrappers" in [each.path for each in client.requests]


def test_the_entry_point_adds_it_to_every_engine(monkeypatch):
    point = EntryPoint("Render", f"{__name__}:Render", "gangsched.plugins")
    monkeypatch.setattr("gangsched_framework.registry.entry_points", lambda group: [point])
    assert engine_with(render(workers=2), plugins=()).why("render/film").pods == 2


def test_a_dump_of_it_is_suspended_or_finished_as_its_fields_say(tmp_path):
    suspended = dumped({**WRAPPER, "spec": {**WRAPPER["spec"], "suspend": True}}, phase="Suspended")
    answer = engine_with(written(tmp_path, suspended)).why("aw/tune")
    assert (answer.cause, answer.pods) == ("gated", 3)
    assert answer.remedies[0].commands[0][:3] == ("kubectl", "patch", "appwrapper.workload.codeflare.dev/tune")
    assert engine_with(written(tmp_path, dumped(WRAPPER, phase="Succeeded"))).why("aw/tune").state == "finished"


def test_its_own_field_suspends_and_resumes_it():
    engine = engine_with(render(workers=2, paused=True), plugins=[Render()])
    answer = engine.why("film")
    assert (answer.cause, answer.remedies[0].text) == ("gated", "set paused to false")
    engine.apply(render(workers=2))
    engine.run()
    assert len(engine.bindings) == 2


def test_why_edits_its_template_and_its_minimum():
    picky = deepcopy(TEMPLATE)
    picky["spec"]["nodeSelector"] = {"pool": "none"}
    remedies = engine_with(render(worker=picky), plugins=[Render]).why("film").remedies
    (edit,) = next(each for each in remedies if each.kind == "remove-selector").change.workloads
    assert edit.operations[0]["path"].startswith("/spec/worker/spec/nodeSelector")
    remedies = engine_with(render(workers=5), plugins=[Render]).why("film").remedies
    assert [edit.manifest["spec"]["least"] for each in remedies for edit in each.change.workloads] == [4]


@pytest.mark.parametrize(
    "spec, message",
    [
        ({"workers": "two"}, "spec.workers: found .*, but expected a whole number"),
        ({"worker": None}, "`spec.worker` is missing"),
        ({"worker": {"spec": {"containers": "x"}}}, "spec.worker.spec.containers: found"),
        ({"workers": 10**9}, "at most 100000"),
    ],
)
def test_a_bad_manifest_names_its_field(spec, message):
    with pytest.raises(InputError, match=f"Render/film: .*{message}"):
        engine_with(render(**spec), plugins=[Render])


@pytest.mark.parametrize(
    "expand, message",
    [
        (lambda self, workload: workload.spec["absent"], "raised KeyError: 'absent'"),
        (lambda self, workload: None, "returned None, but must return a list"),
        (lambda self, workload: [{"kind": "Pod"}], "returned a dict in its list"),
        (lambda self, workload: [make_pod("p").obj()], "returned p, which is not the workload's"),
        (lambda self, workload: workload.role("w", TEMPLATE, 1) * 2, "returned Pod film-w-0 twice"),
        (lambda self, workload: workload.role("w", TEMPLATE, -1), "raised ValueError: the role w has -1 pods"),
        (lambda self, workload: as_gang(workload, [], Gang("g", -1)), "raised ValueError: the gang g has a minimum"),
    ],
)
def test_a_faulty_kind_is_named_with_the_object(expand, message):
    engine = engine_with(plugins=[type("Faulty", (Render,), {"expand": expand})])
    with pytest.raises(PluginError, match=f'workload kind "Render": expand of Render/default/film {message}'):
        engine.apply(render())
    assert engine.why() == []


def drained_under(rule):
    engine = engine_with(render(workers=3), plugins=[type("Mine", (Render,), {"on_lost_pod": staticmethod(rule)})])
    engine.run()
    engine.api_server.drain(engine.core.node(engine.bindings["default/film-worker-0"]))
    return engine


@pytest.mark.parametrize(
    "rule, message",
    [
        (lambda loss: "restart", "a str, but must return a Reaction"),
        (lambda loss: Reaction(restarts=True), "a Reaction with a bool in restarts, which must be a list"),
        (lambda loss: Reaction(restarts=loss.pods), "a Reaction with a method in restarts"),
        (lambda loss: Reaction(restarts=["film-worker-1"]), "a Reaction that restarts a str"),
        (lambda loss: Reaction(restarts=[make_pod("p").obj()]), "a Reaction that restarts p, which is none of"),
        (lambda loss: Reaction(fails="no"), "a Reaction with a str in fails, which must be a bool"),
        (lambda loss: Reaction(uses="retries"), "a Reaction with a str in uses, which must be a list"),
        (lambda loss: Reaction(uses=[1]), "a Reaction with an int in uses"),
        (lambda loss: Reaction(timeout=1e9), "a Reaction with a float in timeout, which must be an int"),
        (lambda loss: Reaction(timeout=-1), "a Reaction with a negative timeout"),
    ],
)
def test_a_faulty_failure_rule_is_named_with_the_object(rule, message):
    with pytest.raises(PluginError, match=f"on_lost_pod of Render/default/film returned {message}"):
        drained_under(rule)


def test_a_pod_that_a_reaction_lists_twice_restarts_once():
    engine = drained_under(lambda loss: Reaction(rule="all", restarts=iter(loss.pods() * 2)))
    assert engine.bindings == {}
    assert "restarts 3 of its pods (all)" in engine.api_server.eviction_effects.restarted["Render/default/film"].text()


@pytest.mark.parametrize(
    "members, message",
    [
        ({"api": "example.com"}, "api: found 'example.com', but expected an apiVersion"),
        ({"kueue_quota": "all"}, "kueue_quota: found 'all', but expected one of 'none', 'whole'"),
        ({"short_names": "rn"}, "short_names: found 'rn', but expected a tuple"),
        ({"is_servise": True}, 'is_servise is never used; did you mean "is_service"'),
        ({"expand": WorkloadKind.expand}, "the class creates no pods"),
        ({"kind": "JobSet"}, "jobset.x-k8s.io has a kind JobSet too, .*; use another kind"),
    ],
)
def test_a_mistake_in_the_class_is_named(members, message):
    with pytest.raises(ConfigurationError, match=f'workload kind "Mine": {message}'):
        Engine(plugins=[type("Mine", (Render,), members)])


@pytest.mark.parametrize("name", ["member_annotation", "member_annotations"])
def test_an_internal_setting_takes_no_name_from_a_users_class(name):
    mine = type("Mine", (Render,), {name: {"example.com/team": "film"}})
    assert len(engine_with(render(workers=3), plugins=[mine]).cluster.pods) == 3


def test_it_may_replace_a_built_in_kind():
    mine = type("Mine", (Render,), {"api": "ray.io/v1", "kind": "RayJob"})
    engine = engine_with({**render(workers=3), "apiVersion": "ray.io/v1", "kind": "RayJob"}, plugins=[mine])
    assert engine.why("rayjob/film").pods == 3
