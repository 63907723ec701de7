"""What the queues of ``--queues`` mean for a history's jobs and for a table's, and what they replace."""

import json
import random
import re
import shlex
from pathlib import Path

import pytest
import yaml

from gangsched import Engine, GangschedError, compare, replay_trace, sweep
from gangsched.experiments.report.page import replay_command
from gangsched.experiments.run import read_run
from gangsched.host.kueue.by_weight import queues_by_weight
from gangsched.traces.cluster.nodes import nodes_of
from gangsched_framework.objects import Queue
from gangsched_framework.quantity import UNIT
from tests import kueue_manifests as kueue
from tests import queue_histories as histories
from tests.kueue_manifests import GPU
from tests.queue_histories import local_queue, volcano_queue
from tests.scheduler.cli.command import gangsched, gangsched_json

GOOD = histories.kueues_queues()
ALL_START = {"maps/main": 0, "audio/main": 0, "lab": 0}
FORMS = ["workloads", "jobs", "dump", "recording"]


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def saved(name, content):
    Path(name).write_text(content if isinstance(content, str) else yaml.safe_dump_all(content))
    return name


def history(form, scheduler="kueue"):
    reading = {"format": "workloads"} if (scheduler, form) == ("kueue", "dump") else {}
    return {"trace": saved("history.json", histories.history(scheduler, form)), "quiet": True, **reading}


def without(kind, manifests=GOOD):
    return [each for each in manifests if each["kind"] != kind]


def waits(run):
    return {job["queue"]: job["wait"] and round(job["wait"]) for job in run.jobs}


def started(run):
    return {job["queue"] for job in run.jobs if job["wait"] is not None}


def warnings(run):
    return "\n".join(run.summary.get("warnings", ()))


def rows(*queues, gpus=8):
    return [{"submit": 0, "duration": 3600, "gpus": gpus, "queue": queue} for queue in queues]


# --- Kueue ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("form", FORMS)
def test_jobs_without_their_local_queue_keep_their_row_and_get_a_warning(form):
    moved = [
        local_queue("other", "main", "audio") if each == local_queue("audio", "main", "audio") else each
        for each in GOOD
    ]
    run = replay_trace(**history(form), policy="kueue", queues=[*moved, local_queue("other", "lab", "lab")])
    assert waits(run) == ALL_START | {"audio/main": None}
    cause = "its namespace has no LocalQueue main (that name exists in namespaces maps, other); "
    cause += "add that LocalQueue to namespace audio"
    assert f"1 job of queue audio/main can never start: {cause}" in warnings(run)


@pytest.mark.parametrize("form", ["jobs", "recording"])
def test_a_job_without_kueues_label_needs_no_queue_if_its_cluster_ran_kueue(form):
    text = histories.history("kueue", form).replace('"kueue.x-k8s.io/queue-name": "lab"', '"app": "backup"')

    def started_under(queues, text=text):
        return started(replay_trace(saved("history.json", text), policy="kueue", queues=queues, quiet=True))

    assert started_under(GOOD) == {"maps/main", "audio/main", "default"}
    assert started_under([*GOOD, local_queue("lab", "default", "gone")]) == {"maps/main", "audio/main"}
    assert started_under(GOOD, text.replace("kueue.x-k8s.io/queue-name", "team")) == set()


def test_a_table_ignores_namespaces_and_may_name_a_cluster_queue():
    queues = [kueue.flavor(), kueue.queue("x", 8, namespaceSelector=None)[0], local_queue("team", "own", "x")]
    run = replay_trace(rows("own", "x", gpus=4), [kueue.node()], policy="kueue", queues=queues, quiet=True)
    assert (waits(run), warnings(run)) == ({"own": 0, "x": 0}, "")


def test_a_namespace_that_the_history_lacks_is_assumed_to_match():
    listed = json.loads(histories.history("kueue", "workloads"))
    trace = saved("list.json", json.dumps(listed | {"items": without("Namespace", listed["items"])}))
    run = replay_trace(trace, policy="kueue", queues=GOOD, quiet=True)
    assert waits(run) == ALL_START
    assert "no Namespace audio, so the namespaceSelector of ClusterQueue audio is assumed" in warnings(run)


@pytest.mark.parametrize("form", FORMS)
def test_a_given_namespace_outranks_that_of_the_history(form):
    unlabelled = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "audio"}}
    run = replay_trace(**history(form), policy="kueue", queues=[*GOOD, unlabelled])
    assert waits(run) == ALL_START | {"audio/main": None}


@pytest.mark.quick(only=["workloads", "dump"])
@pytest.mark.parametrize("form", FORMS)
def test_local_queues_without_a_namespace_serve_all_even_beside_a_file_that_places_them(form):
    unplaced = [kueue.kueue("LocalQueue", name, clusterQueue="maps") for name in ("main", "lab")]
    policies = {"main": {"queues": GOOD}, "export": {"queues": [*without("LocalQueue"), *unplaced]}}
    _, run = compare(**history(form), policy="kueue", policies=policies, processes=1).runs
    assert started(run) == set(ALL_START)
    assert "LocalQueue lab has no namespace, so it is assumed to serve every namespace" in warnings(run)


@pytest.mark.parametrize("form", ["dump", "recording"])
def test_a_file_without_local_queues_keeps_those_of_the_history(form):
    policies = {"today": {}, "change": {"queues": without("LocalQueue")}}
    today, change = compare(**history(form), policy="kueue", policies=policies, processes=1).runs
    assert waits(today) == waits(change) == ALL_START
    assert "assumed" not in warnings(today)
    assert "no LocalQueue, so the replay assumes that the LocalQueues of the history still exist" in warnings(change)


@pytest.mark.parametrize("form", ["workloads", "jobs"])
def test_without_any_local_queue_a_job_goes_to_the_cluster_queue_of_that_name(form):
    run = replay_trace(**history(form), policy="kueue", queues=without("LocalQueue"))
    assert started(run) == {"lab"}
    assert "each job is assumed to reach the ClusterQueue of its queue's name" in warnings(run)


@pytest.mark.quick(only=["1-workloads"])
@pytest.mark.parametrize("form", ["workloads", "dump", "recording"])
@pytest.mark.parametrize("order", [1, -1])
def test_neither_fallback_applies_beside_a_file_with_local_queues(form, order):
    policies = dict([("main", {"queues": GOOD}), ("change", {"queues": without("LocalQueue")})][::order])
    main, change = compare(**history(form), policy="kueue", policies=policies, processes=1).runs[::order]
    assert (waits(main), waits(change)) == (ALL_START, dict.fromkeys(ALL_START))


@pytest.mark.parametrize(("value", "last"), [(10, "audio/main"), (-1, "lab")])
def test_a_given_class_orders_the_jobs_of_a_list_of_workloads(value, last):
    one_line = [local_queue(job.namespace, job.queue, "maps") for job in histories.JOBS]
    queues = [*GOOD[:3], *one_line, GOOD[-1] | {"value": value}]
    waited = waits(replay_trace(**history("workloads"), policy="kueue", queues=queues))
    assert max(waited, key=waited.get) == last


def test_a_change_that_adds_a_class_does_not_take_it_from_the_earlier_run():
    policies = {"main": {"queues": without("WorkloadPriorityClass")}, "change": {"queues": GOOD}}
    main, _ = compare(**history("jobs"), policy="kueue", policies=policies, processes=1).runs
    assert waits(main) == ALL_START


@pytest.mark.usefixtures("sweeps_without_workers")
def test_the_cache_of_a_sweep_tells_a_file_alone_from_one_beside_local_queues():
    main, change = saved("main.yaml", GOOD), saved("change.yaml", without("LocalQueue"))
    trace = history("recording")["trace"]

    def never_placed(*files):
        policies = [f"kueue+queues={file}" for file in files]
        return [run["never_placed"] for run in sweep(trace, policies=policies, cache="cache", quiet=True).runs]

    assert (never_placed(change), never_placed(main, change)) == ([0], [0, 3])


def test_the_command_in_the_report_and_a_run_folder_repeat_what_a_change_has_removed():
    files = saved("main.yaml", GOOD), saved("change.yaml", without("LocalQueue"))
    _, change = compare(**history("recording"), policies=[f"kueue+queues={each}" for each in files], processes=1).runs
    assert started(change) == set()
    command = shlex.split(replay_command(change.options))[1:]
    assert gangsched_json(*command, "--out", "run")["decisions_hash"] == change.summary["decisions_hash"]
    assert shlex.split(replay_command(read_run("run").options)).count("--removed-objects") == 3


@pytest.mark.parametrize("key", ["main", "LocalQueue/main", "ClusterQueue/default/x", "Topology/team/x", 5])
def test_a_removed_object_that_would_change_nothing_is_refused(key):
    with pytest.raises(GangschedError, match="expected LocalQueue/NAMESPACE/NAME"):
        replay_trace(rows("x"), "1x8gpu", policy="kueue", removed_objects=key)


def one_queue(flavor="a", **spec):
    """All jobs of the history go to one ClusterQueue."""
    queue = kueue.kueue("ClusterQueue", "x", namespaceSelector={}, resourceGroups=kueue.groups({flavor: 16}), **spec)
    return [queue, *(local_queue(job.namespace, job.queue, "x") for job in histories.JOBS)]


def exported(manifests, reported):
    """As `kubectl get` prints them. The status of a ClusterQueue lists the flavors ``reported``."""
    status = {
        "conditions": [{"type": "Active", "status": "True"}],
        "flavorsReservation": [{"name": name, "resources": []} for name in reported],
    }
    dumped = [each | {"metadata": each["metadata"] | {"resourceVersion": "7"}} for each in manifests]
    return [each | {"status": status} if each["kind"] == "ClusterQueue" else each for each in dumped]


def after_change(main, change):
    policies = {"main": {"queues": main}, "change": {"queues": change}}
    before, after = compare(**history("workloads"), policy="kueue", policies=policies, processes=1).runs
    assert started(before) == set(ALL_START)
    return after


@pytest.mark.parametrize(("flavors", "reported"), [([kueue.flavor()], "a"), ([kueue.flavor()], ""), ([], "a")])
def test_the_status_of_an_exported_queue_does_not_hide_a_misspelt_flavor(flavors, reported):
    run = after_change(*(exported([*flavors, *one_queue(name)], reported) for name in ("a", "typo")))
    assert (started(run), "has no ResourceFlavor typo" in warnings(run)) == (set(), True)


def test_an_exported_file_without_flavors_is_assumed_to_have_them_unless_a_change_removed_them():
    alone = exported(one_queue(), "a")
    assert "no ResourceFlavor a; it is assumed to exist" in warnings(after_change(alone, alone))
    assert started(after_change(exported([kueue.flavor(), *one_queue()], "a"), alone)) == set()


def test_a_topology_that_a_change_removes_from_an_exported_file_is_missing():
    topology = kueue.topology([kueue.HOST])
    flavor = kueue.kueue("ResourceFlavor", "a", topologyName=topology["metadata"]["name"])
    rest = exported([flavor, *one_queue()], "a")
    assert "is inactive: the input has no Topology" in warnings(after_change([topology, *rest], rest))


def test_a_queue_whose_admission_check_is_misspelt_or_removed_admits_nothing():
    def checked_by(name):
        return [kueue.flavor(), *one_queue(admissionChecksStrategy={"admissionChecks": [{"name": name}]})]

    check = kueue.kueue("AdmissionCheck", "gate", controllerName="example.com/gate")
    for change in ([check, *checked_by("typo")], checked_by("gate")):
        run = after_change([check, *checked_by("gate")], change)
        assert (started(run), "is inactive: the input has no AdmissionCheck" in warnings(run)) == (set(), True)
    without_any = after_change(checked_by("gate"), checked_by("gate"))
    assert started(without_any) == set(ALL_START)
    assert "no AdmissionCheck gate; it is assumed to exist" in warnings(without_any)


@pytest.mark.parametrize(("version", "field"), [("v1beta2", "cohort"), ("v1beta1", "cohortName")])
def test_the_cohort_field_of_the_other_version_draws_a_warning(version, field):
    queue, *rest = one_queue(**{field: "all"})
    change = [kueue.flavor(), queue | {"apiVersion": f"kueue.x-k8s.io/{version}"}, *rest]
    expected = f"spec.{field}: the field is honoured here, but a cluster drops or refuses it"
    assert expected in warnings(after_change(GOOD, change))


@pytest.mark.quick(only=["kueue-False", "volcano-True"])
@pytest.mark.parametrize("is_file", [False, True])
@pytest.mark.parametrize("scheduler", ["kueue", "volcano"])
def test_the_jobs_and_namespaces_of_a_rendered_chart_change_nothing(scheduler, is_file):
    queues = GOOD if scheduler == "kueue" else histories.volcanos_queues()
    sample = histories.submitted(histories.JOBS[0]._replace(name="sample"), scheduler)
    priority = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "p"}, "value": 5}
    chart = [*histories.NAMESPACES, priority, sample, *queues]
    given = (queues, saved("chart.yaml", chart) if is_file else chart)
    plain, run = (replay_trace(**history("dump", scheduler), policy=scheduler, queues=each) for each in given)
    assert run.jobs == plain.jobs
    assert re.search("--queues skips its objects of the kind .*Job", warnings(run))


def test_a_resource_quota_among_the_queues_is_said_not_to_count():
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "none", "namespace": "lab"}}
    run = after_change(GOOD, [*GOOD, quota | {"spec": {"hard": {"pods": 0}}}])
    assert (started(run), "does not apply the ResourceQuotas of --queues" in warnings(run)) == (set(ALL_START), True)


def test_a_fork_keeps_the_options_of_its_replay():
    engines = []
    queues = [kueue.flavor(), kueue.queue("x", 8, namespaceSelector=None)[0]]
    replay_trace(rows("x"), [kueue.node()], policy="kueue", queues=queues, on_start=engines.append, quiet=True)
    engines[0].save("saved")
    for copy in (engines[0].fork(), Engine.load("saved")):
        assert kueue.after(copy, kueue.job("later", "x")) == {"later": 1}


# --- files without queues ---------------------------------------------------------------------------------------------

KUSTOMIZATION = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "resources": ["a.yaml"]}


@pytest.mark.parametrize("policy", ["kueue", "volcano", "drf"])
@pytest.mark.parametrize(
    ("content", "problem"),
    [
        ([KUSTOMIZATION], "found no queue"),
        ([{"apiVersion": "v1", "kind": "List", "items": []}], "found no"),
        (without("ClusterQueue"), "found a LocalQueue and no ClusterQueue"),
        (GOOD[:1], "found a ResourceFlavor and no ClusterQueue"),
        (GOOD[1:2], "found a Cohort and no ClusterQueue"),
    ],
)
def test_a_file_without_queues_is_refused(policy, content, problem):
    with pytest.raises(GangschedError, match=f"q.yaml.*{problem}"):
        replay_trace(rows("x"), "1x8gpu", policy=policy, queues=saved("q.yaml", content), quiet=True)


@pytest.mark.parametrize("queues", [[], (), set(), [kueue.topology([kueue.HOST])]])
def test_no_queues_or_a_lone_topology_share_by_weight(queues):
    run = replay_trace(rows("x", "y"), "2x8gpu", policy="kueue", queues=queues, quiet=True)
    assert waits(run) == {"x": 0, "y": 0}


def test_kueues_queues_may_be_given_to_another_policy():
    assert waits(replay_trace(rows("x"), "1x8gpu", policy="fifo", queues=saved("q.yaml", GOOD), quiet=True)) == {"x": 0}


# --- Volcano's Queues -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("policy", ["volcano", "kueue", "proportion"])
@pytest.mark.parametrize("form", ["dump", "recording"])
def test_given_queues_replace_the_recorded_ones_for_the_whole_replay(policy, form):
    queues = [volcano_queue("maps"), volcano_queue("audio", capability={GPU: 2})]
    run = replay_trace(**history(form, "volcano"), policy=policy, queues=queues)
    assert (len(run.jobs), started(run)) == (3, {"maps"})
    assert "1 job of queue lab can never start" in warnings(run)
    assert "already exists" not in warnings(run)


@pytest.mark.parametrize("policy", ["volcano", "kueue"])
def test_a_closed_queue_closes_those_below_it(policy):
    closed = volcano_queue("top") | {"status": {"state": "Closed"}}
    queues = [volcano_queue("x", parent="middle"), volcano_queue("middle", parent="top"), closed, volcano_queue("y")]
    run = replay_trace(rows("x", "y"), "2x8gpu", policy=policy, queues=queues, quiet=True)
    assert (started(run), "1 job of queue x can never start" in warnings(run)) == ({"y"}, True)
    viewed = gangsched_json("config", "view", "--policy", "kueue", "--queues", saved("q.yaml", queues))
    held = {each["metadata"]["name"] for each in viewed["kueue"]["objects"] if each.get("spec", {}).get("stopPolicy")}
    assert held == {"x", "middle", "top"}


def test_config_view_skips_the_other_objects_of_a_chart():
    chart = saved("chart.yaml", [*histories.NAMESPACES, volcano_queue("x")])
    result = gangsched("config", "view", "--policy", "kueue", "--queues", chart)
    assert (result.exit_code, "skips its objects of the kind Namespace" in result.stderr) == (0, True)


def test_a_queue_that_is_not_given_has_the_weight_1_only_in_a_table():
    queues = [volcano_queue("lab")]
    assert started(replay_trace(rows("x"), "1x8gpu", policy="volcano", queues=queues, quiet=True)) == {"x"}
    assert started(replay_trace(**history("workloads"), policy="volcano", queues=queues)) == {"lab"}


def test_the_recorded_default_queue_stays_and_so_do_the_others_of_a_written_trace():
    def queues_after(text):
        engines, notes = [], []
        options = {"queues": [volcano_queue("maps", weight=5)], "on_start": engines.append, "on_note": notes.append}
        replay_trace(saved("trace.jsonl", text), policy="volcano", **options)
        return {name: each.weight for name, each in engines[0].core.world.queues.items()}, "\n".join(notes)

    recording = histories.history("volcano", "recording").replace('"research"', '"default"')
    assert queues_after(recording)[0] == {"maps": 5, "default": 1}
    queues, notes = queues_after(recording.replace('"recorded": true', '"recorded": false'))
    assert queues == {"maps": 5, "default": 1, "audio": 1, "lab": 1}
    assert "no Queue lab, so the replay assumes that the trace's Queue of that name still exists" in notes


@pytest.mark.parametrize(
    ("queues", "longest"),
    [
        ([volcano_queue("x", capability={GPU: 8})], 7200),
        ([volcano_queue("x"), volcano_queue("idle", guarantee={"resource": {GPU: 16}})], 7200),
        ([volcano_queue("x"), volcano_queue("idle", weight=9, capability={GPU: 1, "cpu": 0})], 0),
    ],
)
def test_kueue_keeps_their_limits_and_so_does_the_export(queues, longest):
    view = ["config", "view", "--policy", "kueue", "--nodes", "3x8gpu", "--queues", saved("q.yaml", queues)]
    exported = json.loads(gangsched(*view, "-o", "json").stdout)["kueue"]["objects"]
    for policy, given in (("volcano", queues), ("kueue", queues), ("kueue", exported)):
        run = replay_trace(rows(*"xxx"), "3x8gpu", policy=policy, queues=given, quiet=True)
        assert max(job["wait"] for job in run.jobs) == pytest.approx(longest, abs=10)
        assert "these are not honoured" not in warnings(run)


def test_the_quotas_keep_within_their_bounds_and_add_up_to_the_cluster():
    draw, nodes = random.Random(1).randint, nodes_of("8x8gpu")
    for _ in range(200):
        bounds = {name: sorted((draw(0, 16) * draw(0, 1), draw(0, 40))) for name in "abcd"}
        queues = [
            Queue(name, weight=draw(1, 9), guarantee={GPU: least * UNIT}, capability={GPU: most * UNIT})
            for name, (least, most) in bounds.items()
        ]
        cohort, cluster_queues = queues_by_weight(queues, nodes)
        quotas = {each.name: each.quotas["default", GPU] for each in cluster_queues}
        of_queues = sum(each.nominal for each in quotas.values())
        left_over = cohort.quotas["default", GPU].nominal if ("default", GPU) in cohort.quotas else 0
        all_capabilities = sum(most for _, most in bounds.values())
        assert of_queues + left_over == 64 or (of_queues, left_over) == (all_capabilities, 0)
        assert left_over < len(queues)
        for name, quota in quotas.items():
            kept = 0 if quota.lending_limit is None else quota.nominal - quota.lending_limit
            assert kept <= quota.nominal
            assert quota.borrowing_limit >= 0
            assert [kept, quota.nominal + quota.borrowing_limit] == bounds[name]


def test_what_kueue_cannot_take_over_is_named():
    queues = [
        volcano_queue("x", deserved={GPU: 4}, parent="open", priority=2, reclaimable=False),
        volcano_queue("open"),
        volcano_queue("y", parent="root") | {"status": {"state": "Closed"}},
    ]
    run = replay_trace(rows("x", "y"), "2x8gpu", policy="kueue", queues=queues, quiet=True)
    viewed = gangsched("config", "view", "--policy", "kueue", "--queues", saved("q.yaml", queues)).stderr
    for field in ("deserved", "parent", "priority", "reclaimable: false"):
        assert all(f"drops the spec.{field} of Queue x\n" in text + "\n" for text in (warnings(run), viewed))
    assert started(run) == {"x"}
    assert "Queue y is not open; open it" in warnings(run)


@pytest.mark.parametrize("policy", ["volcano", "kueue"])
def test_the_queues_are_not_blamed_for_a_job_that_outgrows_the_cluster(policy):
    run = replay_trace(rows("x", gpus=16), "1x8gpu", policy=policy, queues=[volcano_queue("x")], quiet=True)
    assert started(run) == set()
    assert "can never start" not in warnings(run)
