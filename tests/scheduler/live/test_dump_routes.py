"""A file from ``gangsched dump`` gives the answers of ``--context``, and claims no more than it knows."""

import json
from pathlib import Path

import pytest

from gangsched import Engine, GangschedError
from gangsched.builder.exchange import import_sources
from gangsched.live.client.resources import SNAPSHOT
from gangsched.live.recording import snapshot
from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.reading.sources import open_sources
from gangsched.traces.events import CLUSTER_WIDE
from tests.claim_manifests import manifest
from tests.docs.pages import ROOT
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.live.objects import VOLCANO, job, nodes, pod
from tests.scheduler.live.scripted import stored

LIVE, FILE = ("--context", "prod"), ("-f", "d.json")
GROUPS = "/podgroups"
ASKS_FOR_CLAIMS = "the input holds no pvc"


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    monkeypatch.setattr(snapshot, "_now", lambda: "2026-03-01T12:00:00Z")


def cluster():
    """A gang that is too large, a pod whose claim does not exist, and a pod that has been leaving for an hour."""
    leaving = pod("leaving", nodeName="n1", cpu=3)
    leaving["metadata"] |= {"deletionTimestamp": "2026-03-01T11:00:00Z", "labels": {"hash": "12e3", "rank": "08"}}
    admitted = pod("mounts", pvcs=["data"], priority=0)
    objects = [*nodes(2), *job("train", 3, cpu=3), admitted, leaving]
    for each in objects:
        each["metadata"]["creationTimestamp"] = "2026-03-01T10:00:00Z"
    return objects


def dump(name="d.json", *options):
    Path(name).write_text(gangsched("dump", *LIVE, *options).stdout)


def edit(change, name="d.json"):
    document = json.loads(Path("d.json").read_text())
    document["items"] = change(document["items"])
    Path(name).write_text(json.dumps(document, indent=1))


def without(name):
    return lambda items: [each for each in items if each["metadata"]["name"] != name]


def applied(*reads):
    engine = Engine()
    for files in reads:
        engine.apply(files)
    return engine


def facts_of(engine):
    return Facts(engine.decoder.context.facts)


@pytest.mark.quick(only=["why-forbidden0", "run-forbidden0"])
@pytest.mark.parametrize("forbidden", [(), (GROUPS, "/persistentvolumeclaims", "/events")])
@pytest.mark.parametrize(
    "question",
    ["why", "why podgroup/train", "why pod/mounts", "run", "explain pod/train-0", "top jobs", "whatif --add-nodes 1"],
)
def test_both_routes_give_the_same_answer(serve, question, forbidden):
    serve(*cluster(), forbidden=forbidden)
    dump()
    question = question.replace("podgroup/train", "pod/train-0") if forbidden else question
    live, of_file = (gangsched(*question.split(), *route, "-o", "json") for route in (LIVE, FILE))
    assert json.loads(live.stdout)
    assert (live.exit_code, live.stdout, live.stderr) == (of_file.exit_code, of_file.stdout, of_file.stderr)


@pytest.mark.parametrize("forbidden, cause", [((), "capacity"), ((GROUPS,), "unknown")])
def test_an_engine_its_fork_and_its_checkpoint_answer_as_the_cluster_does(serve, forbidden, cause):
    serve(*cluster(), forbidden=forbidden)
    dump()
    live = gangsched_json("why", "pod/train-0", *LIVE, code=0)
    assert live["cause"] == cause
    engine = applied("d.json")
    engine.save("saved")
    for each in (engine, engine.fork(), Engine.load("saved"), applied(json.loads(Path("d.json").read_text()))):
        assert json.loads(json.dumps(each.why("pod/train-0").document())) == live


def test_yaml_and_another_order_of_the_items_change_nothing(serve):
    serve(*cluster(), forbidden=("/resourcequotas",))
    dump()
    dump("d.yaml", "-o", "yaml")
    edit(lambda items: [*items[1:], items[0]], "last.json")
    answers = [gangsched("why", "-f", name, "-o", "json").stdout for name in ("d.json", "d.yaml", "last.json")]
    assert "resourcequotas" in answers[0]
    assert answers[0] == answers[1] == answers[2]
    assert applied("d.yaml").cluster.pods["default/leaving"].labels == {"hash": "12e3", "rank": "08"}


def test_the_present_is_the_time_of_the_listing(serve):
    serve(*cluster())
    dump()
    assert applied("d.json").cluster.pods["default/mounts"].creation_timestamp == -2 * 3600 * 10**9 - 1


def test_only_the_pods_of_a_cluster_go_to_the_first_profile(serve):
    template = {"spec": pod("p", restartPolicy="Never")["spec"]}
    serve(*cluster(), manifest("batch/v1", "Job", "later", spec={"template": template}, status={}))
    dump()
    engine = applied("d.json", pod("written"), stored(pod("alone")))
    names = {pod.name: pod.scheduler_name for pod in engine.fork().cluster.pods.values()}
    assert names.pop("written") == "gangsched"
    assert (len(names), set(names.values())) == (7, {"default-scheduler"})


def test_the_item_names_no_user_and_no_server(serve):
    serve(*cluster(), forbidden=(GROUPS,))
    dump()
    item = json.loads(Path("d.json").read_text())["items"][0]
    assert {"kind": "PodGroup", "resource": "podgroups.scheduling.x-k8s.io", "forbidden": True} in item["spec"][
        "unread"
    ]
    assert not [word for word in ('"ann', "api.example", "scripted", "prod", '"test"') if word in json.dumps(item)]


def test_a_kind_that_was_listed_in_one_namespace_is_unknown_in_the_others(serve):
    theirs = job("theirs", 1)
    for each in theirs:
        each["metadata"]["namespace"] = "vision"
    serve(*cluster(), *theirs, forbidden=("v1alpha1/podgroups",))
    dump()
    engine = applied("d.json")
    assert "PodGroup objects could not be listed" in engine.why("pod/theirs-0", namespace="vision").summary
    assert "could not be listed" not in engine.why("podgroup/train").text()


def test_a_kind_of_a_plugin_that_the_dump_did_not_know_is_unread(serve):
    serve(*cluster())
    dump()
    result = gangsched("why", *FILE, "--plugin", f"{ROOT}/examples/app_wrapper.py:AppWrapper")
    assert "lacks appwrappers.workload.codeflare.dev" in result.stderr


def test_a_filtered_dump_is_not_taken_to_be_whole(serve):
    serve(*cluster(), forbidden=("/resourcequotas",))
    dump()
    assert ASKS_FOR_CLAIMS not in gangsched("why", "pod/mounts", *FILE, "-o", "json").stdout
    edit(without("leaving"))
    result = gangsched("why", "pod/mounts", *FILE, "-o", "json")
    assert (
        "d.json: the file holds only a part of its snapshot, so answers may miss objects: Pod (4 of 5)" in result.stderr
    )
    assert ASKS_FOR_CLAIMS in result.stdout
    assert "resourcequotas" in result.stdout


@pytest.mark.parametrize(
    "other, is_whole", [("again.json", True), ("job.json", True), ("cut.json", False), ("kubectl.json", False)]
)
def test_an_input_is_whole_only_if_each_of_its_dumps_is(serve, other, is_whole):
    serve(*cluster(), forbidden=("/resourcequotas",))
    dump()
    edit(list, "again.json")
    edit(without("leaving"), "cut.json")
    edit(without("snapshot"), "kubectl.json")
    Path("job.json").write_text(json.dumps(pod("written")))
    for reads in ([["d.json", other]], [[other, "d.json"]], ["d.json", other], [other, "d.json"]):
        facts = facts_of(applied(*reads))
        assert (facts.is_snapshot, facts.unread(())) == (is_whole, {"resourcequotas": "ResourceQuota"})


def test_whatif_adds_to_a_dump_as_to_the_cluster(serve):
    serve(*cluster(), forbidden=("/resourcequotas",))
    dump()
    Path("job.json").write_text(json.dumps(pod("written", schedulerName="default-scheduler")))
    live, of_file = (gangsched("whatif", *route, "--add", "job.json").stdout for route in (LIVE, FILE))
    assert "written" in live
    assert live == of_file


def test_a_profile_of_the_other_configuration_keeps_its_pods(serve):
    serve(*nodes(1), pod("p"))
    dump()
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    Path("own.json").write_text(json.dumps(config | {"profiles": [{"schedulerName": "gangsched"}]}))
    for route in (LIVE, FILE):
        assert "1 started" in gangsched("whatif", *route, "--with-config", "own.json").stdout


def test_a_read_that_fails_leaves_no_fact(serve):
    serve(*cluster(), forbidden=("/resourcequotas",))
    dump()
    Path("bad.json").write_text(json.dumps(pod("bad", cpu="much")))
    engine = Engine()
    with pytest.raises(GangschedError, match="much"):
        engine.apply("d.json", "bad.json")
    assert (facts_of(engine).is_snapshot, facts_of(engine).unread(())) == (False, {})


@pytest.mark.parametrize(
    "patch, message",
    [
        ({"time": "noon"}, "spec.time: found"),
        ({"time": None}, "dump again, or remove this item"),
        ({"counts": []}, "spec.counts: found"),
        ({"counts": {"Pod": -1}}, "expected 0 or more"),
        ({"unread": [{"kind": "Pod"}]}, "spec.unread[0].resource"),
        ({"unread": [None]}, "spec.unread[0]"),
        ({"unraed": []}, "did you mean unread"),
    ],
)
def test_a_malformed_item_is_one_error(serve, patch, message):
    serve(*nodes(1))
    dump()
    edit(lambda items: [items[0] | {"spec": items[0]["spec"] | patch}, *items[1:]])
    result = gangsched("why", *FILE)
    assert (result.exit_code, result.stderr.count("\n")) == (2, 1)
    assert result.stderr.startswith("d.json:")
    assert message in result.stderr


@pytest.mark.parametrize("option", ["--nodes", "--queues", "trace"])
def test_the_item_does_not_disturb_a_replay(serve, option):
    queue = manifest(VOLCANO, "Queue", "default", spec={"weight": 1})
    serve(*{"--nodes": nodes(2), "--queues": [queue], "trace": cluster()[:-2]}[option], forbidden=("/events",))
    dump()
    Path("jobs.csv").write_text("submit,duration,cpu\n0,10,1\n")
    arguments = ["d.json"] if option == "trace" else ["jobs.csv", option, "d.json"]
    arguments += ["--nodes", "1x8gpu"] * (option == "--queues")
    with_item = gangsched("replay", *arguments)
    edit(without("snapshot"))
    plain = gangsched("replay", *arguments)
    assert with_item.exit_code != 2, with_item.stderr
    assert (with_item.stdout, with_item.stderr) == (plain.stdout, plain.stderr)


def test_the_builder_imports_the_objects_alone(serve):
    serve(*cluster())
    dump()
    edit(without("snapshot"), "plain.json")
    assert import_sources(open_sources(["d.json"])) == import_sources(open_sources(["plain.json"]))


def test_a_failure_at_the_last_kind_prints_nothing(serve):
    client = serve(*cluster())
    answer = client.fallback
    client.fallback = lambda request: 401 if request.path.endswith("/pods") else answer(request)
    result = gangsched("dump", *LIVE)
    assert (result.exit_code, result.stdout, result.stderr.count("\n")) == (2, "", 1)


def test_a_cluster_wide_kind_is_never_listed_in_a_namespace():
    assert {each.kind for each in SNAPSHOT if each.namespaced}.isdisjoint(CLUSTER_WIDE)
