"""A list of Kueue's Workloads is a job table."""

import json
import random
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from gangsched import GangschedError, compare, replay_trace
from tests import kueue_manifests as kueue
from tests.kueue_manifests import GPU, RACK
from tests.scheduler.cli.command import gangsched
from tests.scheduler.replay import traces

DAY = 86_400


def at(second):
    return (datetime(2026, 3, 1, tzinfo=UTC) + timedelta(seconds=second)).strftime("%Y-%m-%dT%H:%M:%SZ")


def condition(kind, second, status="True", reason=""):
    return {"type": kind, "status": status, "reason": reason or kind, "lastTransitionTime": at(second)}


def pod_set(pods=1, gpus=8, name="main", **spec):
    template = kueue.template(gpus)
    return {"name": name, "count": pods, "template": {**template, "spec": template["spec"] | spec}}


def workload(name, created, admitted=None, finished=None, *more, namespace="default", sets=None, **spec):
    manifest = kueue.kueue("Workload", name, **{"queueName": "x", "podSets": sets or [pod_set()], **spec})
    manifest["metadata"] |= {"namespace": namespace, "creationTimestamp": at(created)}
    times = {"Admitted": admitted, "Finished": finished}
    conditions = [condition(kind, second) for kind, second in times.items() if second is not None]
    return manifest | {"status": {"conditions": [*conditions, *more]}}


def as_list(items):
    return {"apiVersion": "v1", "items": items, "kind": "List"}


@pytest.fixture
def saved(tmp_path):
    def save(items, dump=json.dumps):
        path = tmp_path / f"list-{len(list(tmp_path.iterdir()))}"
        path.write_text(dump(as_list(items)))
        return path

    return save


def column(run, name="wait"):
    return {row["name"].rpartition("/")[2]: row[name] for row in run.jobs}


def warnings(run):
    return "\n".join(run.summary.get("warnings", ()))


def without_aliases(document):
    return yaml.safe_dump(json.loads(json.dumps(document)))


TWO = [workload("b", 110, 165, 185), workload("a", 100, 102, 162)]


@pytest.mark.parametrize("dump", [json.dumps, lambda each: json.dumps(each, indent=4), without_aliases])
@pytest.mark.parametrize("version", ["v1beta2", "v1beta1"])
def test_a_workload_arrives_at_its_creation_and_runs_from_admission_to_its_end(saved, dump, version):
    items = [each | {"apiVersion": f"kueue.x-k8s.io/{version}"} for each in TWO]
    run = replay_trace(saved(items, dump), "1x8gpu", policy="fifo", quiet=True)
    got = [[row[key] for key in ("name", "created", "duration", "wait", "recorded_wait")] for row in run.jobs]
    assert got == [["default/a", 0, 60, 0, 2], ["default/b", 10, 20, 50, 55]]
    assert not warnings(run)


def test_yaml_items_may_share_parts(saved):
    shared = [pod_set()]
    path = saved([workload("a", 0, 0, 60, sets=shared), workload("b", 10, 60, 70, sets=shared)], yaml.safe_dump)
    assert "*id001" in path.read_text()
    assert column(replay_trace(path, "1x8gpu", policy="fifo", quiet=True)) == {"a": 0, "b": 50}


@pytest.mark.parametrize("dump", [json.dumps, without_aliases])
def test_joined_exports_count_each_workload_once_in_its_latest_state(tmp_path, dump):
    exports = [TWO, [workload("a", 100, 102), workload("c", 90, 90, 95)]]
    (tmp_path / "all").write_text("".join(dump(as_list([*items, kueue.node(gpus=8)])) + "\n" for items in exports))
    assert column(replay_trace(tmp_path / "all", quiet=True), "duration") == {"c": 5, "a": 60, "b": 20}


def test_a_finished_workload_whose_admission_was_withdrawn_has_run(saved):
    """Kueue 0.15.0 writes these."""

    def finished(name, seconds, *more):
        manifest = workload(name, 0, None, 100, condition("Admitted", 100, "False", "Finished"), *more)
        manifest["status"]["accumulatedPastExecutionTimeSeconds"] = seconds
        return manifest

    items = [finished("once", 70), finished("twice", 50, condition("Evicted", 80, "False", "QuotaReserved"))]
    run = replay_trace(saved([*items, finished("unknown", None)]), "2x8gpu", quiet=True)
    assert column(run, "duration") == {"once": 70, "twice": 20}
    assert column(run, "recorded_wait") == {"once": 30, "twice": None}
    assert column(run, "recorded_queued") == {"once": 30, "twice": 50}


@pytest.mark.parametrize(
    ("ready", "duration", "wait", "warns"),
    [
        (condition("PodsReady", 40, reason="Started"), 60, 40, False),
        (condition("PodsReady", 13, reason="Started"), 90, 10, False),
        (condition("PodsReady", 14, reason="Started"), 86, 14, False),
        (condition("PodsReady", 40, reason="Recovered"), 90, 10, True),
        (condition("PodsReady", 0, "False", "WaitForStart"), 90, 10, True),
        (condition("PodsReady", 101, reason="Started"), 90, 10, False),
    ],
)
def test_a_run_starts_when_its_pods_are_ready(saved, ready, duration, wait, warns):
    run = replay_trace(saved([workload("a", 0, 10, 100, ready)]), "1x8gpu", quiet=True)
    assert (run.jobs[0]["duration"], run.jobs[0]["recorded_wait"]) == (duration, wait)
    assert ("waiting for nodes may count as run time" in warnings(run)) == warns


def test_what_a_table_cannot_say_is_named(saved):
    odd = workload("a", 0, 50, 60, condition("Evicted", 50, "False"), sets=[pod_set(runtimeClassName="kata")])
    odd["status"]["admission"] = {"podSetAssignments": [{"name": "main", "resourceUsage": {GPU: "8", "cpu": "1"}}]}
    told = warnings(replay_trace(saved([odd]), "1x8gpu", quiet=True))
    assert all(
        text in told for text in ("runtimeClassName, which is not modelled", "not show for how long", "LimitRange")
    )


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kueue", "kube", "volcano"])
def test_pod_sets_are_roles_that_start_together(saved, policy):
    sets = [pod_set(1, 0, "head"), pod_set(2, 8, "gpu-workers"), pod_set(0, 8, "spare")]
    path = saved([workload("a", 0, 0, 30), workload("ray", 1, 30, 50, namespace="ml", sets=sets)])
    run = replay_trace(path, "2x8gpu", policy=policy, quiet=True)
    starts = [row["bound"] for row in run.pods if row["pod"].startswith("ml/")]
    assert len(starts) == 3
    assert len(set(starts)) == 1
    assert 30 <= starts[0] <= 41


def test_pods_keep_their_selector_tolerations_and_other_resources(saved):
    tainted = kueue.node("tpu", 0, "b") | {"spec": {"taints": [{"key": "tpu", "effect": "NoSchedule"}]}}
    tainted["status"]["allocatable"]["google.com/tpu"] = "4"
    containers = [{"name": "c", "resources": {"limits": {"google.com/tpu": 4}}}]
    sets = [pod_set(containers=containers, nodeSelector={"pool": "b"}, tolerations=[{"operator": "Exists"}])]
    items = [kueue.node(), tainted, workload("a", 0, 0, 60, sets=sets), workload("b", 0, 60, 70, sets=sets)]
    run = replay_trace(saved(items), policy="fifo", quiet=True)
    assert (column(run), set(run.bindings.values())) == ({"a": 0, "b": 60}, {"tpu"})


def test_the_lists_own_queues_apply_unless_others_are_given(saved):
    path = saved([*TWO, kueue.node(), kueue.flavor(), *kueue.queue("x", 8)])
    assert column(replay_trace(path, policy="kueue", quiet=True)) == {"a": 0, "b": 50}
    larger = [kueue.flavor(), *kueue.queue("x", 16)]
    assert column(replay_trace(path, policy="kueue", queues=larger, quiet=True)) == {"a": 0, "b": 0}
    assert compare(path, policies="kueue", quiet=True).table[0]["wait_max"] == 50
    assert "no ClusterQueue" in warnings(replay_trace(saved(TWO), "2x8gpu", policy="kueue", quiet=True))


def test_local_queues_of_one_name_stay_apart(saved):
    items = [kueue.node(), kueue.flavor()]
    for team, gpus in (("one", 8), ("two", 16)):
        cluster_queue, local = kueue.queue(team, gpus)
        items += [cluster_queue, local | {"metadata": {"name": "x", "namespace": team}}]
        items += [workload(f"{team}-{n}", n, 0, 60, namespace=team) for n in range(2)]
    run = replay_trace(saved(items), policy="kueue", quiet=True)
    assert column(run) == {"one-0": 0, "one-1": 59, "two-0": 0, "two-1": 0}
    for each in (run, replay_trace(saved(items), policy="fifo", quiet=True)):
        assert [row["queue"] for row in each.queues] == ["one/x", "two/x"]


def test_a_queue_keeps_its_label_when_its_namesake_is_removed(saved):
    cluster_queue, local = kueue.queue("one", 8)
    queues = [kueue.flavor(), cluster_queue, local | {"metadata": {"name": "x", "namespace": "one"}}]
    items = [kueue.node(), *(workload(team, 0, 0, 60, namespace=team) for team in ("one", "two"))]
    run = replay_trace(saved(items), policy="kueue", queues=queues, quiet=True)
    assert (column(run, "queue"), column(run)) == ({"one": "one/x", "two": "two/x"}, {"one": 0, "two": None})


@pytest.mark.parametrize(("namespace", "wait"), [("one", 0), ("two", None), ("default", None)])
def test_a_job_finds_only_a_local_queue_of_its_own_namespace(saved, namespace, wait):
    cluster_queue, local = kueue.queue("one", 8)
    queues = [kueue.flavor(), cluster_queue, local | {"metadata": {"name": "x", "namespace": "one"}}]
    items = [kueue.node(), workload("a", 0, 0, 60, namespace=namespace)]
    run = replay_trace(saved(items), policy="kueue", queues=queues, quiet=True)
    assert [(job["queue"], job["wait"]) for job in run.jobs] == [("x", wait)]
    refusal = "has no LocalQueue x (that name exists in namespace one)"
    assert (f"{refusal}; add that LocalQueue to namespace {namespace}" in warnings(run)) == (wait is None)


@pytest.mark.parametrize(("spec", "wait"), [({}, 90), ({"priorityClassName": "high"}, 0)])
def test_only_the_pods_own_priority_class_evicts_for_nodes(saved, spec, wait):
    items = [workload("low", 0, 0, 100), workload("high", 10, 10, 20, sets=[pod_set(**spec)], priority=9)]
    options = {"policy": "kueue", "queues": [kueue.flavor(), *kueue.queue("x", 16)], "retry": "on-release"}
    assert column(replay_trace(saved([kueue.node(gpus=8), *items]), quiet=True, **options))["high"] == wait


def test_kueue_preempts_by_the_workloads_priority(saved):
    queues = kueue.queue("x", 8, preemption={"withinClusterQueue": "LowerPriority"})
    items = [workload("low", 0, 0, 100), workload("high", 10, 10, 20, priority=9), kueue.node(), kueue.flavor()]
    run = replay_trace(saved([*items, *queues]), policy="kueue", quiet=True)
    assert column(run, "queued") == {"low": 10, "high": 0}


def test_a_partial_admission_runs_as_long_as_it_did(saved):
    partial = workload("a", 0, 0, 100, sets=[pod_set(4) | {"minCount": 1}])
    partial["status"]["admission"] = {"podSetAssignments": [{"name": "main", "count": 2}]}
    path = saved([partial, kueue.node(), kueue.flavor(), *kueue.queue("x", 16)])
    assert column(replay_trace(path, policy="kueue", quiet=True), "finished") == {"a": 100}


def test_kueue_places_a_workload_in_the_domain_that_it_requires(saved):
    in_rack = [pod_set(2, 4) | {"topologyRequest": {"required": RACK}}]
    cluster = [*map(kueue.host, ("b-r1-1", "b-r2-1")), kueue.topology(), kueue.placing_flavor(), *kueue.queue("x", 8)]
    items = [workload("anywhere", 0, 0, 9, sets=[pod_set(2, 4)]), workload("rack", 20, 20, 29, sets=in_rack)]
    assert column(replay_trace(saved([*cluster, *items]), policy="kueue", quiet=True)) == {"anywhere": 0, "rack": None}


def test_nodes_are_added_to_those_of_the_list(saved):
    path = saved([*TWO, kueue.node(gpus=8)])
    assert column(replay_trace(path, "1x8gpu", quiet=True)) == {"a": 0, "b": 0}
    with pytest.raises(GangschedError, match="has the node n already"):
        replay_trace(path, [kueue.node()], quiet=True)


def test_days_are_shuffled_as_in_any_table(saved):
    items = [workload(f"d{day}", day * DAY, day * DAY, day * DAY + 60, namespace=f"n{day}") for day in range(6)]
    table = [{"name": f"d{day}", "submit": day * DAY, "duration": 60, "gpus": 8} for day in range(6)]
    runs = [replay_trace(each, "1x8gpu", seed=3, resample="days", quiet=True) for each in (saved(items), table)]
    assert column(runs[0], "created") == column(runs[1], "created") != {f"d{day}": day * DAY for day in range(6)}
    assert all(f"n{row['name'][-1]}/" in row["job"] for row in runs[0].jobs)


@pytest.mark.parametrize(
    ("broken", "message"),
    [
        (workload("c", 0, 0, 1, sets=[pod_set("two")]), r"Workload/default/c.*spec.podSets\[0\].count"),
        (
            workload("c", 0, 0, 1, sets=[pod_set(1, "lots")]),
            r"Workload/default/c.*podSets\[0\].template.spec.containers",
        ),
        (workload("c", 0, 0, 1) | {"apiVersion": "kueue.x-k8s.io/v2"}, "expected a Workload of kueue.x-k8s.io/v1beta2"),
        (workload("c", 0, 0, 1, podSets=[]), "Workload/default/c.*spec.podSets"),
        (workload("c", 0, 0, 1, {"type": "Evicted"}), r"status.conditions\[2\].lastTransitionTime"),
        (workload("c", 0) | {"metadata": {"name": "c"}}, "metadata.creationTimestamp"),
    ],
)
def test_a_bad_workload_is_named(saved, broken, message):
    path = saved([*TWO, broken])
    with pytest.raises(GangschedError, match=message):
        replay_trace(path, quiet=True)
    assert len(replay_trace(path, lenient=True, quiet=True).jobs) == 2


def test_options_and_lists_that_make_no_sense_are_refused(saved):
    for items, options, message in (
        ([workload("a", 0, None, 5)], {}, "no Workload that ran or waits"),
        ([kueue.node()], {"format": "workloads"}, "no Workload of Kueue"),
        (TWO, {"pod_per_gpu": True}, "states its pods"),
        (TWO, {"columns": "gpus=count"}, "--columns"),
    ):
        with pytest.raises(GangschedError, match=message):
            replay_trace(saved(items), quiet=True, **options)
    assert column(replay_trace(saved(TWO), columns="queue=namespace", quiet=True), "queue")["a"] == "default"


# --- the same jobs in each format -------------------------------------------------------------------------------------


def job_and_pods(name, created, duration, pods, gpus, queue):
    job = kueue.job(name, queue, pods, gpus)
    job["metadata"] |= {"uid": name, "resourceVersion": "1", "creationTimestamp": at(created)}
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": name, "controller": True}
    ended = {"name": "main", "state": {"terminated": {"finishedAt": at(created + 7 + duration)}}}
    status = {"phase": "Succeeded", "startTime": at(created + 7), "containerStatuses": [ended]}
    yield job
    for key in (f"{name}-{number}" for number in range(pods)):
        meta = {"name": key, "uid": key, "resourceVersion": "1", "creationTimestamp": at(created + 7)}
        spec = job["spec"]["template"]["spec"] | {"nodeName": "real"}
        meta["ownerReferences"] = [owner]
        yield {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, "status": status}


@pytest.mark.parametrize("seed", range(3))
def test_a_table_a_native_trace_and_both_lists_give_the_same_waits(saved, tmp_path, seed):
    draw = random.Random(seed)
    jobs = [
        (f"j{n:02}", 10 * n, draw.randint(5, 90), draw.randint(1, 3), draw.choice((1, 4)), draw.choice("xy"))
        for n in range(20)
    ]
    table = [
        dict(zip(("name", "submit", "duration", "pods", "gpus_per_pod", "queue"), job, strict=True)) for job in jobs
    ]
    events = [traces.add(t, kueue.job(name, to, pods, gpus, seconds=took)) for name, t, took, pods, gpus, to in jobs]
    workloads = [
        workload(name, t, t + 7, t + 7 + took, sets=[pod_set(pods, gpus)], queueName=to)
        for name, t, took, pods, gpus, to in jobs
    ]
    of_pods = [each for job in jobs for each in job_and_pods(*job)]
    queues = [kueue.flavor(), *kueue.queue("x", 12), *kueue.queue("y", 16)]

    def waits(trace, **options):
        run = replay_trace(trace, [kueue.node()], policy="kueue", queues=queues, quiet=True, **options)
        return {row["name"].removeprefix("default/")[:3]: row["wait"] for row in run.jobs}

    expected = waits(table)
    assert len(expected) == 20
    assert any(expected.values())
    assert waits(traces.write(tmp_path / "native.jsonl", events)) == expected
    assert waits(saved(of_pods)) == expected
    assert waits(saved(workloads)) == expected


def test_a_list_with_the_pods_of_jobs_is_read_by_them_and_says_so(saved):
    job, pod = job_and_pods("of-pods", 0, 5, 1, 1, "x")
    both = str(saved([*TWO, job, pod]))
    by_pods = gangsched("replay", both, "--nodes", "1x8gpu", "-o", "json")
    assert "read from the list's pods; use --format workloads" in by_pods.stderr
    assert list(json.loads(by_pods.stdout)["bindings"]) == ["default/of-pods-0"]
    for args in ((both, "--format", "workloads"), (str(saved([*TWO, job])),)):
        assert (
            "its jobs from the Workloads; these other objects are not read: Job (1)"
            in gangsched("replay", *args).stderr
        )


def test_why_takes_the_name_of_a_workload(saved):
    result = gangsched("replay", str(saved(TWO)), "--nodes", "1x8gpu", "--why", "default/b")
    assert (result.exit_code, "capacity" in result.stdout) == (0, True)
