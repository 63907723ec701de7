"""The check of the queues, as ``whatif`` shows it, and the queues that ``compare`` gathers for it."""

import json

import pytest

from gangsched import Engine
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.queue_check import edits
from tests.scheduler.why.manifests import as_list, node, obj, pod, queue

FINANCE, FLAVOR = "ClusterQueue/finance", "spec resourceGroups 0 flavors 0"
MISTYPED = (FINANCE, f"{FLAVOR} name", "a10")
REPOINTED = ("LocalQueue/finance", "spec clusterQueue", "vision")
HELD = (FINANCE, "spec stopPolicy", "Hold")
UNREADABLE = (FINANCE, f"{FLAVOR} resources 0 borrowingLimit", 1)
NODES = [node(f"{pool}-{index}", labels={"pool": pool}) for pool in ("a100", "h100") for index in range(2)]
CHECK = ("--fail-on", "evicted")
GOAL = ("--require", "queued_p90<=1h")


def edited(*steps):
    """Without the taint of the flavor, so that the one job can run."""
    return edits.edited(("ResourceFlavor/a100", "spec nodeTaints", None), *steps)


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.csv").write_text("name,submit,duration,gpus,queue\na,0,60,1,vision\n")

    def write(name, manifests):
        (tmp_path / name).write_text(as_list(list(manifests)))
        return name

    write("main.json", edited().values())
    write("nodes.json", NODES)
    return write


def whatif(file, *steps):
    return "whatif", "-f", "nodes.json", "-f", "main.json", "--add", file("pr.json", edited(*steps).values())


def compare(file, *steps):
    policies = (f"--policy=kueue+queues={name}" for name in ("main.json", file("pr.json", edited(*steps).values())))
    return "compare", "jobs.csv", "--nodes", "nodes.json", "-j", "1", *policies


def test_a_broken_queue_without_jobs_fails_and_is_named(file):
    for output in ("table", "markdown"):
        result = gangsched(*whatif(file, MISTYPED), *CHECK, "-o", output)
        assert result.exit_code == 1
        assert "ResourceFlavor a10 does not exist" in " ".join(result.stdout.split())


def test_without_a_check_it_is_a_warning(file):
    result = gangsched(*whatif(file, MISTYPED))
    assert result.exit_code == 0
    assert "ClusterQueue finance would admit nothing" in result.stderr


def test_a_doubt_stands_beside_the_verdict(file):
    result = gangsched(*whatif(file, HELD), *CHECK)
    assert result.exit_code == 0
    assert "has stopPolicy: Hold" in " ".join(result.stdout.split())


def test_an_object_that_cannot_be_loaded_fails_a_check_and_is_else_bad_input(file):
    document = gangsched_json(*whatif(file, UNREADABLE), *CHECK, code=1)
    [failure] = document["queueCheck"]["failures"]
    assert failure["object"] == FINANCE
    assert failure["message"].startswith("pr.json")
    assert gangsched(*whatif(file, UNREADABLE), *CHECK, "-o", "markdown").stdout.startswith("**The check FAILS")
    assert gangsched(*whatif(file, UNREADABLE)).exit_code == 2


def test_an_earlier_report_does_not_pass_for_that_of_a_change_that_cannot_be_loaded(file):
    result = gangsched(*compare(file, UNREADABLE), *GOAL, "--report", file("report.html", []))
    assert result.exit_code == 1
    assert "report.html was not written" in result.stderr
    assert "is not about this change" in result.stderr


def test_a_bad_file_before_the_change_stays_bad_input(file):
    file("main.json", edited(UNREADABLE).values())
    assert gangsched(*whatif(file), *CHECK).exit_code == 2
    assert gangsched(*compare(file), *GOAL).exit_code == 2


def test_an_immutable_field_fails_whatif_and_is_a_doubt_in_compare(file):
    document = gangsched_json(*whatif(file, REPOINTED), "--fail-on", "stranded", code=1)
    assert document["failOn"] == {"queues": ["LocalQueue/default/finance"], "stranded": []}
    found = gangsched_json(*compare(file, REPOINTED), *GOAL)["queue_check"]
    assert "immutable" in [each["kind"] for each in found["doubts"]]


def test_an_object_that_is_deleted_and_added_may_change_an_immutable_field(file):
    recreated = (*whatif(file, REPOINTED), "--delete", "localqueue/finance", "--fail-on", "evicted")
    assert not gangsched_json(*recreated)["queueCheck"]["failures"]


def test_the_engines_whatif_checks_the_queues():
    engine = Engine(on_warning=lambda _text: None)
    engine.apply(list(edited().values()))
    assert not engine.whatif(add=edited(MISTYPED)[FINANCE], fail_on="evicted").passes
    assert not engine.whatif(delete="resourceflavor/a100", fail_on="evicted").passes


def workloads(*others):
    times = {"QuotaReserved": "00:00", "Admitted": "00:00", "Finished": "00:01"}
    conditions = [
        {"type": name, "status": "True", "lastTransitionTime": f"2026-09-07T{time}:00Z"} for name, time in times.items()
    ]
    spec = {"queueName": "vision", "podSets": [{"name": "main", "count": 1, "template": {"spec": pod("a", 1)["spec"]}}]}
    meta = {"namespace": "default", "creationTimestamp": "2026-09-07T00:00:00Z"}
    workload = obj("kueue.x-k8s.io/v1beta2", "Workload", "a", meta, spec=spec, status={"conditions": conditions})
    return [workload, *NODES, *others]


def test_one_run_is_compared_with_the_queues_of_its_history(file):
    def failures(history, queues):
        arguments = (file("history.json", workloads(*history)), "--format", "workloads", "--policy", "kueue", *GOAL)
        result = gangsched("compare", *arguments, "--queues", file("pr.json", queues), "-o", "json")
        return [each["object"] for each in json.loads(result.stdout)["queue_check"]["failures"]]

    assert failures(edited().values(), edited(MISTYPED).values()) == [FINANCE]
    assert failures(edited(MISTYPED).values(), edited(MISTYPED).values()) == []
    without_local_queues = [each for each in edited((FINANCE, "", None)).values() if each["kind"] != "LocalQueue"]
    assert failures(edited().values(), without_local_queues) == ["LocalQueue/default/finance"]


def test_volcanos_queues_are_checked_too(file):
    file("main.json", [queue("vision")])
    file("pr.json", [queue("vision"), queue("finance", guarantee={"resource": {"cpu": 1}})])
    policies = ("--policy=volcano+queues=main.json", "--policy=volcano+queues=pr.json")
    assert gangsched("compare", "jobs.csv", "--nodes", "1x8gpu", "-j", "1", *policies, *GOAL).exit_code == 1
    assert gangsched("whatif", "-f", "main.json", "--add", "pr.json", "--fail-on", "evicted").exit_code == 1


def test_the_queues_and_nodes_of_a_dump_count_too(file):
    meta = {"namespace": "default", "uid": "1", "resourceVersion": "1", "creationTimestamp": "2026-09-07T00:00:00Z"}
    dump = file("dump.json", [*NODES, pod("a", 1, meta=meta), *edited(HELD).values()])
    huge = (FINANCE, f"{FLAVOR} resources 0 nominalQuota", 6400)
    queues = file("pr.json", edited(HELD, huge).values())
    found = json.loads(gangsched("compare", dump, "--policy", "kueue", "--queues", queues, *GOAL, "-o", "json").stdout)
    assert ["100 times" in each["message"] for each in found["queue_check"]["doubts"]] == [True]
