"""No file or link that people share holds a secret, apart from what SECURITY.md names. All values are made up.

A field that decides nothing loses any secret. A field that stays loses each credential that its form gives away.
"""

import csv
import json
import re
from copy import deepcopy
from pathlib import Path

import pytest

from gangsched import Engine, compare, replay_trace, sweep
from gangsched.builder.exchange import export, import_sources
from gangsched.builder.scenario import expand
from gangsched.config.plugin_texts import texts_in_plugins
from gangsched.experiments.report.page import replay_command
from gangsched.live.client.resources import AUTOSCALER_STATUS, RECORDED, SNAPSHOT
from gangsched.live.recording.demand import Demand
from gangsched.live.recording.record import Recorder
from gangsched.manifests.reading.kinds import _by_api
from gangsched.manifests.reading.sources import source_of
from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.redaction.redact import _types, redacted, type_name
from tests.scheduler.cli.command import gangsched
from tests.scheduler.live.scripted import changed, stored
from tests.scheduler.live.test_wanted_fields import FIELDS, with_markers, workloads
from tests.scheduler.why.autoscaler_records import status
from tests.scheduler.why.manifests import job, node, obj, pod, template, with_meta

SECRET = "madeup"
"""A short word in lower case passes for a name, so no guess from its form can find it."""
CREATED = "2026-03-01T10:00:00Z"
PLUGIN = """
from gangsched.kinds import CustomKind, Gang, WorkloadKind, as_gang

class Budgets:
    custom_kinds = (CustomKind("example.com/v1", "Budget"),)

    def filter(self, state, pod, node):
        return None

class Render(WorkloadKind):
    api, kind = "example.com/v1", "Render"

    def expand(self, workload):
        workers = {"draft": 1, "final": 2}[workload.spec["quality"]]
        pods = workload.role("worker", workload.spec["worker"], workers, "spec", "worker")
        return as_gang(workload, pods, Gang(workload.name))
"""
RENDER = ("--plugin", "render.py:Render", "--plugin", "render.py:Budgets")
DECIDE = {
    "PodSpec": "containers initContainers volumes resources resourceClaims overhead nodeName nodeSelector affinity"
    " tolerations topologySpreadConstraints os runtimeClassName schedulerName schedulingGates schedulingGroup"
    " priorityClassName preemptionPolicy restartPolicy",
    "Container": "name image ports resources restartPolicy restartPolicyRules",
    "Volume": "name persistentVolumeClaim ephemeral emptyDir image gcePersistentDisk awsElasticBlockStore iscsi rbd"
    " azureDisk cinder portworxVolume",
}
"""The fields whose text gangsched reads. Every other field of these types gets a secret."""
REFUSED = ("ephemeralContainers", "evictionResponders")
"""No new pod may have these fields."""


def planted(kind, path):
    """A value of the type with a secret in each text, which names its field. None if the type has no text."""
    if kind[0] in "[{":
        inner = planted(kind[1:-1], path)
        return inner and ([inner] if kind[0] == "[" else {"a": inner})
    if kind in FIELDS:
        values = {name: planted(inner, f"{path}-{name}") for name, inner in FIELDS[kind].items()}
        return {name: value for name, value in values.items() if value}
    return f"{SECRET}{path.lower()}" if kind == "str" else None


def unread_fields(kind):
    fields = planted(kind, "")
    return {name: value for name, value in fields.items() if name not in (*DECIDE[kind].split(), *REFUSED)}


def annotations():
    applied = json.dumps({"spec": {"env": [{"value": f"{SECRET}-applied"}]}})
    keys = ("login", "example.com/owner", "gangsched.dev/note", "provreq.kueue.x-k8s.io/a", "huawei.com/a")
    return dict.fromkeys(keys, f"{SECRET}-annotation") | {"kubectl.kubernetes.io/last-applied-configuration": applied}


def with_secrets(value):
    """A copy of a manifest with a secret in each unread field of its pods, and in the annotations of its metadata."""
    if isinstance(value, list):
        return list(map(with_secrets, value))
    if not isinstance(value, dict):
        return value
    copy = {name: with_secrets(each) for name, each in value.items()}
    if "metadata" in copy:
        copy["metadata"]["annotations"] = annotations() | copy["metadata"].get("annotations", {})
    if "containers" in copy:
        copy |= unread_fields("PodSpec")
        copy["containers"] = [each | unread_fields("Container") for each in copy["containers"]]
        sources = unread_fields("Volume").items()
        copy["volumes"] = [{"name": name.lower(), name: source} for name, source in sources]
    return copy


def render():
    """A user's kind with a secret under usual keys, and under each key that gangsched reads elsewhere."""
    keys = "run login licence user userName name namespace image uid kind type status state phase reason message value"
    words = {key: f"{SECRET}-{key.lower()}" for key in keys.split()}
    parts = {**words, "vars": words, "params": [words], "config": {"deep": [[words]]}, "steps": [f"{SECRET}-step"]}
    spec = {"quality": "final", "worker": template(1), **parts}
    status = {"phase": "Running", "outputs": parts, "url": f"{SECRET}-url"}
    return with_secrets(obj("example.com/v1", "Render", "film", spec=spec, status=status, extra=parts))


def secrets_in(*texts):
    return sorted(set(re.findall(rf"{SECRET}[\w-]*", " ".join(texts))))


def imported(*manifests):
    return import_sources([source_of("a.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))])


def test_the_secrets_are_in_the_usual_places():
    usual = ("env-value", "command", "args", "workingdir", "livenessprobe-httpget-path", "csi-volumeattributes")
    assert {f"{SECRET}-{place}" for place in usual} <= set(secrets_in(json.dumps(with_secrets(pod("p")))))


# --- builder links ----------------------------------------------------------------------------------------------------


def test_a_link_holds_no_secret_and_the_same_pods():
    manifests = with_secrets([node("n"), pod("p"), *workloads()])
    rows = imported(*manifests, render())["rows"]
    assert secrets_in(json.dumps(rows)) == []
    full, kept = Engine(), Engine()
    full.apply(*manifests)
    kept.apply(*(entry.manifest for entry in expand(rows)))
    assert len(kept.cluster.pods) == len(full.cluster.pods) > len(manifests)


def test_every_kind_that_the_builder_imports_has_its_list_of_fields():
    """Another kind would count as a user's, and lose the text that gangsched reads."""
    assert {f"{api.rpartition('/')[0]}/{kind}" for api, kind in _by_api(BUILT_IN)} <= set(_types())


def test_an_import_keeps_the_times_of_a_pool_and_the_template_of_a_compute_domain():
    sizes = {"status": {"allocatable": {"cpu": "8", "pods": "110"}}}
    pool = obj("gangsched.dev/v1alpha1", "Pool", "a", spec={"max": 2, "boot": "1m30s", "template": sizes})
    channel = {"resourceClaimTemplate": {"name": "channel"}}
    domain = obj("resource.nvidia.com/v1beta1", "ComputeDomain", "d", spec={"numNodes": 2, "channel": channel})
    entries = expand(imported(pool, domain)["rows"])
    assert [entry.manifest["spec"] for entry in entries] == [pool["spec"], domain["spec"]]


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_an_import_keeps_what_decides_in_kueues_configuration(is_wrapped):
    read = {"apiVersion": "config.kueue.x-k8s.io/v1beta2", "kind": "Configuration"}
    read["waitForPodsReady"] = {"timeout": "1h30m", "requeuingStrategy": {"timestamp": "Creation"}}
    given = read | {"webhook": {"certDir": SECRET}}
    if is_wrapped:
        given = obj("v1", "ConfigMap", "kueue", data={"config.yaml": json.dumps(given), "other": SECRET})
    entries = expand(imported(node("n"), given)["rows"])
    assert entries[1].manifest == read | {"metadata": {}}
    assert "timestamp: Creation" in export(entries)["yaml"]


# --- dumps and recordings ---------------------------------------------------------------------------------------------


@pytest.fixture
def cluster(serve):
    Path("render.py").write_text(PLUGIN)
    manifests = [*with_secrets([node("n"), pod("p", 1), *workloads()]), render(), render() | {"kind": "Budget"}]
    manifests = [with_meta(each, creationTimestamp=CREATED) for each in manifests]
    serve(*deepcopy(manifests))
    return manifests


@pytest.mark.parametrize("output", ["json", "yaml"])
def test_a_dump_holds_no_secret(cluster, output):
    dumped = gangsched("dump", "--context", "prod", "-o", output, *RENDER)
    assert (dumped.exit_code, secrets_in(dumped.stdout, dumped.stderr)) == (0, [])
    assert all(word in dumped.stdout for word in ("Render", "Budget", "final", "PyTorchJob", "SparkApplication"))


def test_a_recording_holds_no_secret(cluster):
    engine = Engine(plugins=RENDER[1::2])
    kinds, read = engine.decoder.context.kinds, texts_in_plugins(engine.registry)
    recorder = Recorder(Path("r.jsonl"), "test", CREATED, pytest.fail, kinds=kinds, read_by_plugins=read)
    recorded = [each for each in cluster if each["kind"] in ("Node", "Pod", "Job", "JobSet", "PyTorchJob", "Budget")]
    for each in recorded:
        recorder.write(changed(redacted(stored(each))), 0)
    recorder.close()
    assert (recorder.events, secrets_in(Path("r.jsonl").read_text())) == (len(recorded), [])


# --- credentials in the fields that stay ------------------------------------------------------------------------------

CREDENTIALS = {
    "signed URL": f"https://data.example.com/a.csv?sig={SECRET}",
    "login": f"s3://ann:{SECRET}@bucket",
    "option": f"db --password={SECRET}",
    "token with a label's form": f"hf_{SECRET}AbCdEfGhIjKlMnOp",
}
credentials = pytest.mark.parametrize("credential", CREDENTIALS.values(), ids=CREDENTIALS)


def in_every_text(value, credential):
    """A copy of a part of a manifest in which each text is the credential."""
    if isinstance(value, dict):
        return {name: in_every_text(each, credential) for name, each in value.items()}
    if isinstance(value, list):
        return [in_every_text(each, credential) for each in value]
    return credential if isinstance(value, str) else value


def in_every_wanted_field(keep, credential):
    """An object with the credential in each field of a type of wanted_fields.txt, as a key and as a text."""
    if not hasattr(keep, "args"):  # the field is kept whole, or is a map such as annotations
        return {"a": [credential], credential: 1, "gangsched.dev/job-name": credential}
    fields = keep.args[0]
    if not isinstance(fields, dict):
        return {credential: in_every_wanted_field(fields, credential)}
    return {name: in_every_wanted_field(inner, credential) for name, inner in fields.items()}


def own_kind(kind, credential):
    """A user's kind with the credential under each name that makes a filter keep a field."""
    names = "labels testLabels sourceSelector tolerations taints matchExpressions image name quality message managedBy"
    fields = dict.fromkeys(names.split(), credential)
    worker = template(1, meta={"labels": fields}, nodeSelector=fields)
    nested = {name: {"a": credential, credential: "a", "b": [fields]} for name in fields}
    spec = {**fields, "nested": nested, "worker": worker, "annotations": {credential: "1"}, credential: 1}
    state = {"phase": credential, "conditions": [fields], "terminated": {"reason": credential}}
    return obj("example.com/v1", kind, "film", {"labels": fields}, spec=spec, status=state)


def of_every_kind(resources, credential):
    """Objects of each resource that have the credential in every text but their identity."""
    manifests = []
    for resource in resources:
        head = {"apiVersion": resource.api_versions[0], "kind": resource.kind}
        of_api = in_every_text(with_markers(resource), credential)
        wanted = in_every_wanted_field(_types()[f"{resource.group}/{resource.kind}"], credential)
        for name, fields in (("of-api", of_api), ("wanted", wanted)):
            identity = {"name": f"{name}-{len(manifests)}", "namespace": "default", "uid": f"uid-{len(manifests)}"}
            manifests.append(fields | head | {"metadata": fields["metadata"] | identity})
            if resource.kind == "Event":
                manifests[-1] |= {"type": "Warning", "involvedObject": {"kind": "Node", "name": credential}}
    return manifests


@credentials
def test_a_dump_holds_no_credential_in_any_text_of_any_kind(serve, credential):
    Path("render.py").write_text(PLUGIN)
    manifests = [own_kind("Render", credential), own_kind("Budget", credential), *of_every_kind(SNAPSHOT, credential)]
    client = serve(*manifests)
    lists = client.fallback
    backoff = status(0, 1, 4, name=credential, status="Backoff", backoffInfo={"errorMessage": credential})

    def answer(request):
        if request.path == AUTOSCALER_STATUS:
            return backoff
        request.path = re.sub("(?<=topolog|capacit)ies$", "ys", request.path)  # serve knows only regular plurals
        return lists(request)

    client.fallback = answer

    dumped = gangsched("dump", "--context", "prod", *RENDER)

    assert (dumped.exit_code, secrets_in(dumped.stdout, dumped.stderr)) == (0, [])
    kinds = {each["kind"] for each in json.loads(dumped.stdout)["items"]}
    assert kinds == {"Snapshot", "ConfigMap", *(each["kind"] for each in manifests)}


@credentials
def test_a_recording_holds_no_credential_in_any_text_of_any_kind(tmp_path, monkeypatch, credential):
    # No such object is valid, so the recorder would write none and prove nothing.
    monkeypatch.setattr(Demand, "_changed", lambda self, ref, manifest, time: [("add", manifest)])
    manifests = [own_kind("Budget", credential), *of_every_kind(RECORDED, credential)]
    path = tmp_path / "r.jsonl"
    recorder = Recorder(path, "test", CREATED, pytest.fail)
    for each in manifests:
        time = 1 if each["kind"] == "Job" else 0  # a Job that had ended before the start is not recorded
        recorder.write(changed(redacted(stored(each))), time)
    recorder.close()
    assert secrets_in(path.read_text()) == []
    added = [json.loads(line)["add"] for line in path.read_text().splitlines()[1:]]
    assert {type_name(each) for each in added} >= set(map(type_name, manifests))


def with_credential(value, credential):
    """A copy of a valid manifest with the credential in each image, and in labels and annotations that stay."""
    if isinstance(value, list):
        return [with_credential(each, credential) for each in value]
    if not isinstance(value, dict):
        return value
    copy = {name: credential if name == "image" else with_credential(each, credential) for name, each in value.items()}
    if "metadata" in copy:
        copy["metadata"]["labels"] = {"source": credential} | copy["metadata"].get("labels", {})
        copy["metadata"]["annotations"] = {"kueue.x-k8s.io/workload": credential}
    return copy


@credentials
def test_a_recording_holds_no_credential_and_replays(tmp_path, credential):
    machine = node("n") | {"spec": {"providerID": credential}}
    selecting = pod("p", 1, nodeSelector={"source": credential})
    path, told = tmp_path / "r.jsonl", []
    recorder = Recorder(path, "test", CREATED, told.append)
    for each in with_credential([machine, selecting, job("j")], credential):
        recorder.write(changed(redacted(stored(each))), 0)
    recorder.close()
    assert (recorder.events, told, secrets_in(path.read_text())) == (3, [], [])
    replayed = gangsched("replay", str(path), "--out", str(tmp_path / "run"))
    assert replayed.exit_code == 0, replayed.stderr
    (row,) = csv.DictReader((tmp_path / "run" / "pods.csv").read_text().splitlines())
    assert row["node"] == "n"  # its selector still matches


def under_telling_names():
    """A label, an annotation of ours and a device's attribute whose names alone give their values away."""
    meta = {"annotations": {"column.gangsched.dev/api_key": f"{SECRET}-column"}}
    device = {"name": "gpu-0", "attributes": {"bmcPassword": {"string": f"{SECRET}-attribute"}}}
    pool = {"name": "n", "generation": 1, "resourceSliceCount": 1}
    devices = {"driver": "gpu.example.com", "nodeName": "n", "pool": pool, "devices": [device]}
    return [
        node("n", labels={"db-password": f"{SECRET}-label"}),
        pod("p", 1, meta=meta, nodeSelector={"db-password": f"{SECRET}-label"}),
        obj("resource.k8s.io/v1", "ResourceSlice", "gpus", spec=devices),
    ]


def test_no_shared_file_holds_a_value_whose_name_tells_that_it_is_secret(serve, tmp_path):
    manifests = [with_meta(each, creationTimestamp=CREATED) for each in under_telling_names()]
    serve(*deepcopy(manifests))
    dumped = gangsched("dump", "--context", "prod")
    recorder = Recorder(tmp_path / "r.jsonl", "test", CREATED, pytest.fail)
    for each in manifests:
        recorder.write(changed(redacted(stored(each))), 0)
    recorder.close()
    link = json.dumps(imported(*under_telling_names())["rows"])
    for text in (dumped.stdout, (tmp_path / "r.jsonl").read_text(), link):
        assert secrets_in(text) == []
        assert all(key in text for key in ("db-password", "api_key", "bmcPassword"))


def test_a_link_holds_no_credential():
    manifests = with_credential([node("n"), pod("p"), job("j")], CREDENTIALS["token with a label's form"])
    assert secrets_in(json.dumps(imported(*manifests)["rows"])) == []


# --- reports and run folders, whose input is not filtered -------------------------------------------------------------


def test_a_report_and_a_run_folder_hold_no_secret(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("render.py").write_text(PLUGIN)
    timed = {"annotations": {"gangsched.dev/duration": "60s"}}
    jobs = [with_meta(each, **timed) for each in (pod("p", 1), job("j", each=template(1)), job("too-wide", 3))]
    jobs[0]["spec"]["containers"][0]["image"] = CREDENTIALS["login"]
    film = render()
    film["metadata"]["annotations"] |= timed["annotations"]
    events = [{"t": 0, "add": each} for each in (*with_secrets([node("n"), *jobs]), film)]
    Path("t.jsonl").write_text("\n".join(map(json.dumps, [{"gangsched_trace": 1}, *events])))
    result = gangsched("replay", "t.jsonl", *RENDER, "--out", "out/run", "--report", "out/report.html")
    assert result.exit_code == 0, result.stderr
    texts = {file.name: file.read_text(encoding="utf-8") for file in Path("out").rglob("*.*")}
    assert {"report.html", "run.json", "pods.csv", "groups.csv"} <= set(texts)
    assert "film" in texts["pods.csv"]
    assert secrets_in(*texts.values()) == []


def test_a_run_folder_holds_no_secret_of_any_kind_of_workload(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    machine = node("n") | {"spec": {"providerID": CREDENTIALS["login"]}}
    manifests = with_secrets(with_credential([machine, *workloads()], f"{SECRET}-text"))
    lines = [{"gangsched_trace": 1, "name": "test"}, *({"t": 0, "add": each} for each in manifests)]
    Path("trace.jsonl").write_text("\n".join(map(json.dumps, lines)))
    result = gangsched("replay", "trace.jsonl", "--out", "out/run", "--report", "out/report.html")
    assert result.exit_code == 0, result.stderr
    texts = {file.name: file.read_text(encoding="utf-8") for file in Path("out").rglob("*.*")}
    assert all(name in texts["pods.csv"] for name in ("deploy", "vcjob", "lws", "ray", "torch", "spark", "tune"))
    assert secrets_in(*texts.values()) == []


PRICES = """
from pathlib import Path

class Prices:
    def __init__(self, args, handle):
        with Path("received.txt").open("a") as file:
            print(dict(args), file=file)

    def filter(self, state, pod, node):
        return None

class Reclaim(Prices):
    pass

class Budget:
    __init__ = Prices.__init__

    def on_session_open(self, session):
        pass
"""
SECRET_ARGUMENTS = {
    "apiToken": f"{SECRET}-named+1",
    "url": CREDENTIALS["login"],
    "service": {"headers": {"Authorization": f"{SECRET}-nested"}, "mirrors": [CREDENTIALS["signed URL"]]},
    "env": [{"name": "DB_PASSWORD", "value": f"{SECRET}-pair"}],
    "client": ["psql", "--password", f"{SECRET}-option"],
}
HARMLESS_ARGUMENTS = {"region": "north-7", "labelKey": "example.com/tier", "tokenRate": 5, "useToken": True}
HARMLESS_ARGUMENTS |= {"rackKey": "example.com/rack", "tokenWeight": 0.5}
ARGUMENTS = SECRET_ARGUMENTS | HARMLESS_ARGUMENTS


@pytest.fixture
def prices(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("prices.py").write_text(PRICES)
    Path("jobs.csv").write_text("submit,duration,gpus\n0,60,8\n")


def shared_files():
    return {file.name: file.read_text(encoding="utf-8") for file in Path("out").rglob("*.*")}


def has_received_its_secrets():
    return secrets_in(Path("received.txt").read_text()) == secrets_in(str(SECRET_ARGUMENTS))


@pytest.mark.usefixtures("prices")
def test_a_run_folder_and_a_report_hold_no_credential_of_a_plugins_argument():
    texts = (f"Prices.{name}={each if isinstance(each, str) else json.dumps(each)}" for name, each in ARGUMENTS.items())
    first, *others = texts
    flags = ["--plugin-arg", first, *(f"--plugin-arg={text}" for text in others)]
    outputs = ("--out", "out/run", "--report", "out/report.html")
    result = gangsched("replay", "jobs.csv", "--nodes", "1x8gpu", "--plugin", "prices.py:Prices", *flags, *outputs)
    assert result.exit_code == 0, result.stderr
    files = shared_files()
    assert secrets_in(*files.values()) == []
    assert has_received_its_secrets()
    stored = json.loads(files["config.json"])["profiles"]["default-scheduler"]["args"]["Prices"]
    assert stored == HARMLESS_ARGUMENTS | dict.fromkeys(SECRET_ARGUMENTS, "[dropped]")
    for name in ("run.json", "report.html"):
        assert all(text in files[name] for text in ("Prices.apiToken=[dropped]", "Prices.labelKey=example.com/tier"))


def kube_configuration(plugin):
    profile = {"pluginConfig": [{"name": plugin, "args": ARGUMENTS}]}
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


def volcano_configuration(plugin):
    return {"actions": "allocate", "tiers": [{"plugins": [{"name": "gang"}, {"name": plugin, "arguments": ARGUMENTS}]}]}


@pytest.mark.usefixtures("prices")
@pytest.mark.parametrize(
    ("configuration", "plugin", "policy"),
    [
        (kube_configuration, "Prices", "kube"),
        (kube_configuration, "Reclaim", "kube"),  # it replaces the built-in plugin of that name
        (volcano_configuration, "Budget", "volcano"),
    ],
)
def test_a_run_folder_holds_no_credential_of_a_configuration(configuration, plugin, policy):
    options = {"config": configuration(plugin), "plugins": [f"prices.py:{plugin}"], "policy": policy}
    replay_trace("jobs.csv", "1x8gpu", out="out", quiet=True, **options)
    files = shared_files()
    assert secrets_in(*files.values()) == []
    assert "north-7" in files["config.json"]
    assert has_received_its_secrets()


@pytest.mark.usefixtures("prices", "sweeps_without_workers")
@pytest.mark.parametrize("command", [pytest.param("compare", marks=pytest.mark.slow), "sweep"])
def test_the_names_of_runs_hold_no_credential_and_still_differ(command):
    policies = ("--policy", f"kube+Prices.region=north-7+Prices.url={CREDENTIALS['signed URL']}")
    tokens = ("--plugin", "prices.py:Prices", "--plugin-arg", f"Prices.token={SECRET}-a+{SECRET}-b,{SECRET}-c")
    outputs = ("--report", "out/report.html", "-o", "json", "--processes", "1")
    result = gangsched(command, "jobs.csv", "--nodes", "1x8gpu", *policies, *tokens, *outputs)
    assert result.exit_code == 0, result.stderr
    assert secrets_in(result.stdout, result.stderr, *shared_files().values()) == []
    names = [run.get("policy") or run["run"] for run in json.loads(result.stdout)["runs"]]
    stem = "kube+Prices.region=north-7+Prices.url=[dropped]+Prices.token="
    assert names == [f"{stem}[dropped]", f"{stem}[dropped 2]"]
    assert {f"{SECRET}-{each}" for each in "abc"} <= set(secrets_in(Path("received.txt").read_text()))


@pytest.mark.usefixtures("prices", "sweeps_without_workers")
def test_a_comma_in_a_password_makes_no_second_run():
    urls = f"Prices.url=https://bob:{SECRET}-a,{SECRET}-b@prices.example,https://open.example"
    arguments = ("--policy", "kube", "--plugin", "prices.py:Prices", "--plugin-arg", urls, "-o", "json")
    result = gangsched("sweep", "jobs.csv", "--nodes", "1x8gpu", *arguments, "--processes", "1")
    names = [run["policy"] for run in json.loads(result.stdout)["runs"]]
    assert names == ["kube+Prices.url=[dropped]", "kube+Prices.url=https://open.example"]


QUOTING = """
from gangsched_framework.status import error

class Quotes:
    def __init__(self, args, handle):
        self.problem = f"cannot reach {args['url']}/prices with {args['apiToken']} in {args['region']} by priority"

    def filter(self, state, pod, node):
        return error(self.problem)

class Raises(Quotes):
    def filter(self, state, pod, node):
        raise OSError(self.problem)
"""


@pytest.mark.usefixtures("prices")
def test_a_status_that_quotes_an_argument_reaches_no_shared_file():
    Path("quoting.py").write_text(QUOTING)
    options = {"plugins": ["quoting.py:Quotes"], "plugin_args": {"Quotes": ARGUMENTS | {"key": "priority"}}}
    replay = replay_trace("jobs.csv", "1x8gpu", out="out", quiet=True, **options)
    files = shared_files()
    assert secrets_in(*files.values(), repr(replay.jobs)) == []  # a report shows these rows
    assert "with [dropped] in north-7 by priority" in files["groups.csv"]


@pytest.mark.slow
@pytest.mark.slow_in_ci
@pytest.mark.usefixtures("prices")
def test_the_error_of_a_swept_run_quotes_no_credential():
    Path("quoting.py").write_text(QUOTING)
    policies = {"flag": {"plugin_args": {"Raises": ARGUMENTS}}, "file": {"config": kube_configuration("Raises")}}
    runs = sweep("jobs.csv", "1x8gpu", policies=policies, plugins=["quoting.py:Raises"], quiet=True).runs
    assert secrets_in(json.dumps(runs)) == []
    assert ["with [dropped] in north-7" in run["error"] for run in runs] == [True, True]


@pytest.mark.usefixtures("prices")
def test_a_report_repeats_no_credential_from_an_older_run_folder():
    replay_trace("jobs.csv", "1x8gpu", out="old", quiet=True)
    record = json.loads(Path("old/run.json").read_text())
    record["options"]["plugin_args"] = [f"Prices.apiToken={SECRET}"]
    Path("old/run.json").write_text(json.dumps(record))
    (run,) = compare(runs=["old"]).runs
    assert " --plugin-arg 'Prices.apiToken=[dropped]'" in replay_command(run.options)


FREE_TEXT_OF_SACCT = "SubmitLine Comment AdminComment SystemComment Extra WorkDir StdIn StdOut StdErr Container"


def sacct_export(columns):
    header = "|".join(["JobID", "JobName", "User", "Submit", "Elapsed", "AllocTRES", *columns])
    row = "|".join(["7", "train", "ann", CREATED, "01:00:00", "gres/gpu=8", *(f"{SECRET}-{name}" for name in columns)])
    Path("jobs.txt").write_text(f"{header}\n{row}\n")


def run_folder_of_sacct(*options):
    outputs = ("--out", "out/run", "--report", "out/report.html")
    result = gangsched("replay", "jobs.txt", "--nodes", "1x8gpu", *outputs, *options)
    assert result.exit_code == 0, result.stderr
    return " ".join(file.read_text(encoding="utf-8") for file in Path("out").rglob("*.*"))


@pytest.mark.parametrize("spelling", [str, str.lower])
def test_a_run_folder_holds_no_free_text_of_sacct_but_the_names(tmp_path, monkeypatch, spelling):
    monkeypatch.chdir(tmp_path)
    sacct_export(spelling(FREE_TEXT_OF_SACCT).split())
    text = run_folder_of_sacct()
    assert secrets_in(text) == []
    assert "train,ann" in text


def test_free_text_of_sacct_is_kept_if_its_column_is_renamed_or_given_to_a_field(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    sacct_export(["Project", "WorkDir", "SubmitLine"])
    text = run_folder_of_sacct("--columns", "name=WorkDir")
    assert secrets_in(text) == [f"{SECRET}-Project", f"{SECRET}-WorkDir"]


JOB = {"name": "train", "user": "ann", "submit": CREATED, "start": CREATED, "duration": 60, "gpus": 8}
FREE_TEXT_OF_DATABASE = (
    "submit_line admin_comment system_comment derived_es extra container work_dir std_in std_out std_err batch_script"
    " env_vars"
)


@pytest.mark.parametrize(
    ("others", "free_text"),
    [
        pytest.param({"tres_alloc": "1=8"}, FREE_TEXT_OF_DATABASE, id="database"),
        pytest.param({}, FREE_TEXT_OF_SACCT, id="cleaned export of sacct"),
        pytest.param({"tres_req": "1=8"}, "comment", id="resources of the database"),
        pytest.param({"qos": "normal", "partition": "gpu"}, "comment command", id="qos and partition"),
        pytest.param({"qos": "normal", "partition": "gpu", "start": None}, "comment command", id="no start"),
    ],
)
def test_no_result_holds_free_text_of_slurm_from_a_plain_table(tmp_path, others, free_text):
    row = {name: value for name, value in (JOB | others).items() if value is not None}
    row |= {name: f"{SECRET}-{name}" for name in free_text.split()}
    notes = []
    replay = replay_trace([row], "1x8gpu", policy="fifo", out=tmp_path / "run", on_note=notes.append)
    texts = [file.read_text(encoding="utf-8") for file in (tmp_path / "run").iterdir()]
    assert secrets_in(str(replay.jobs), str(replay.whole_jobs), *texts) == []
    assert replay.whole_jobs[0]["user"] == "ann"
    assert f"unless you rename them: {', '.join(free_text.split())}" in " ".join(notes)


def test_a_table_of_other_origin_keeps_its_comment():
    (row,) = replay_trace([JOB | {"comment": "baseline", "container": "torch"}], "1x8gpu", quiet=True).whole_jobs
    assert (row["comment"], row["container"]) == ("baseline", "torch")
