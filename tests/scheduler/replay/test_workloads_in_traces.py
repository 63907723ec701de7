"""A trace's workloads go through the API server, so their controllers act as in an ``Engine``."""

import json
from unittest.mock import patch

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.host.admission import Rules
from gangsched_framework.testing import make_node, make_pod
from gangsched_plugins.pod_topology_spread.constraints import OwnerIndex

DURATION, GPU = "gangsched.dev/duration", "nvidia.com/gpu"
KUEUE = "kueue.x-k8s.io/v1beta2"


def manifest(api, kind, name, labels=None, **fields):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, "labels": labels or {}}, **fields}


def template(seconds=100, gpus=1, **spec):
    container = {"name": "main", "image": "app", "resources": {"limits": {GPU: gpus}}}
    meta = {"labels": {"app": "a"}, "annotations": {DURATION: f"{seconds}s"} if seconds else {}}
    return {"metadata": meta, "spec": {"containers": [container], "restartPolicy": "Never", **spec}}


def job(name="train", labels=None, gpus=1, pod=None, **spec):
    return manifest("batch/v1", "Job", name, labels, spec={"template": template(gpus=gpus, **(pod or {})), **spec})


def service(kind, replicas):
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "a"}}}
    return manifest("apps/v1", kind, "web", spec={**spec, "template": template(0, restartPolicy="Always")})


def pod(name, **spec):
    body = template(**spec)
    return {"apiVersion": "v1", "kind": "Pod", **body, "metadata": {**body["metadata"], "name": name}}


def queues(gpus, **more):
    flavors = [{"name": "any", "resources": [{"name": GPU, "nominalQuota": gpus}]}]
    spec = {"namespaceSelector": {}, "resourceGroups": [{"coveredResources": [GPU], "flavors": flavors}], **more}
    return [
        manifest(KUEUE, "ResourceFlavor", "any"),
        manifest(KUEUE, "ClusterQueue", "main", spec=spec),
        manifest(KUEUE, "LocalQueue", "lab", spec={"clusterQueue": "main"}),
    ]


def named(kind, name):
    return {"kind": kind, "name": name}


@pytest.fixture
def replay(tmp_path):
    def play(*events, nodes="1x8gpu", **options):
        lines = [{"gangsched_trace": 1}, *({"t": time, verb: body} for time, verb, body in events)]
        (tmp_path / "t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
        return replay_trace(tmp_path / "t.jsonl", nodes, check=True, **{"quiet": True, **options})

    return play


def runs(result):
    return sorted((row["bound"], row["finished"], row["deleted"]) for row in result.pods if row["bound"] is not None)


def test_a_job_runs_every_completion(replay):
    result = replay((0, "add", job(parallelism=2, completions=6)))
    assert runs(result) == [(start, start + 100, None) for start in (0, 0, 100, 100, 200, 200)]


def test_a_suspended_job_runs_once_it_is_resumed(replay):
    assert runs(replay((0, "add", job(suspend=True)), (50, "update", job(suspend=False)))) == [(50, 150, None)]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_service_grows_shrinks_and_goes(replay, kind):
    sizes = [(0, "add", service(kind, 1)), (10, "update", service(kind, 3)), (20, "update", service(kind, 2))]
    result = replay(*sizes, (30, "delete", named(kind, "web")))
    assert [(bound, deleted) for bound, _, deleted in runs(result)] == [(0, 30), (10, 20), (10, 30)]


def test_a_trace_that_deletes_a_workloads_pods_by_name_deletes_only_those(replay):
    sizes = [(0, "add", service("StatefulSet", 3)), (10, "update", service("StatefulSet", 1))]
    result = replay(*sizes, (25, "delete", named("Pod", "web-2")))
    assert {row["pod"]: row["deleted"] for row in result.pods} == {
        "default/web-0": None,
        "default/web-1": None,
        "default/web-2": 25,
    }


def test_a_pod_that_the_trace_lists_replaces_that_of_a_daemon_set(replay):
    daemons, notes = service("DaemonSet", 0), []
    del daemons["spec"]["replicas"]
    (name,) = (row["pod"].partition("/")[2] for row in replay((0, "add", daemons)).pods)
    result = replay((0, "add", daemons), (10, "add", pod(name)), on_note=notes.append, quiet=False)
    assert runs(result) == [(0, None, 10), (10, 110, None)]
    assert any("this one replaces it" in note for note in notes)
    with pytest.raises(GangschedError, match="already exists"):
        replay((0, "add", daemons), (10, "add", pod(name)), (20, "add", pod(name)))


def test_a_pod_that_is_updated_by_name_stays_in_its_workload(replay):
    result = replay((0, "add", job(completions=2)), (10, "update", pod("train-00000")))
    assert runs(result) == [(0, 100, None), (100, 200, None)]


def test_a_missing_pod_only_warns_if_its_workload_was_changed(replay):
    notes, deletion = [], (20, "delete", named("Pod", "train-00007"))
    with pytest.raises(GangschedError, match="does not exist"):
        replay((0, "add", job()), deletion)
    replay((0, "add", job()), (10, "add", job()), deletion, on_note=notes.append, quiet=False)
    assert any("t.jsonl:4" in note and "the event is skipped" in note for note in notes)


@pytest.mark.parametrize(
    ("workload", "counted"),
    [
        (job(suspend=True), (Rules, "obstacle")),
        (service("StatefulSet", 2), (Rules, "obstacle")),
        (service("StatefulSet", 1), (OwnerIndex, "_add")),
    ],
    ids=["suspended", "in order", "selectors"],
)
def test_a_new_workload_does_not_check_all_earlier_ones(replay, workload, counted):
    events = [(n, "add", {**workload, "metadata": {"name": f"w{n}"}}) for n in range(60)]
    with patch.object(*counted, autospec=True, side_effect=getattr(*counted)) as calls:
        replay(*events, nodes="8x8gpu" if counted[0] is OwnerIndex else "1x8gpu")
    assert 60 <= calls.call_count <= 6 * 60


def test_a_stateful_set_comes_back_although_a_later_line_names_its_pod(replay):
    web, notes = service("StatefulSet", 1), []
    events = (0, "add", web), (10, "delete", named("StatefulSet", "web")), (50, "add", web)
    result = replay(*events, (60, "delete", named("Pod", "web-0")), on_note=notes.append, quiet=False)
    assert runs(result) == [(0, None, 50), (50, None, 60)]
    assert any("has outlived its workload" in note for note in notes)


@pytest.mark.parametrize(("time", "warns"), [(150, True), (350, False)])
def test_a_job_that_is_added_again_before_its_last_completion_warns(replay, time, warns):
    notes = []
    replay((0, "add", job(completions=3)), (time, "add", job(completions=3)), on_note=notes.append, quiet=False)
    assert any("before it has ended" in note for note in notes) == warns


def test_a_missing_queue_of_kueue_is_no_unknown_kind(replay):
    with pytest.raises(GangschedError, match="LocalQueue/default/lba: the object does not exist"):
        replay(*((0, "add", each) for each in queues(4)), (1, "delete", named("LocalQueue", "lba")), policy="kueue")


def test_a_job_that_is_added_again_runs_again(replay):
    assert runs(replay((0, "add", job()), (50, "add", job()), (500, "add", job()))) == [
        (start, start + 100, None) for start in (0, 50, 500)
    ]


def test_a_workload_reads_the_classes_of_the_trace(replay):
    urgent = manifest("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=9)
    result = replay((0, "add", urgent), (0, "add", job(pod={"priorityClassName": "urgent"})))
    assert [row["priority"] for row in result.jobs] == [9]


@pytest.mark.parametrize(
    "event, message",
    [
        ((5, "update", job("other")), r":3: Job/default/other: update: the object does not exist"),
        ((5, "update", job(gpus=2)), r":3: Job/default/train: update: its pod template cannot change"),
        ((5, "delete", named("Job", "other")), r":3: Job/default/other: the object does not exist"),
        ((5, "add", job("other", parallelism=-1)), r":3: Job/other: add.spec.parallelism"),
    ],
)
def test_a_request_that_cannot_be_carried_out_names_its_line(replay, event, message):
    with pytest.raises(GangschedError, match=message):
        replay((0, "add", job()), event)
    assert replay((0, "add", job()), event, lenient=True).summary["pods"]["finished"] == 1


PREEMPTED = [(0, "add", job(gpus=8, backoffLimit=0)), (40, "add", pod("urgent", gpus=8, priority=9))]


def test_a_job_without_retries_fails_when_it_is_preempted(replay):
    summary = replay(*PREEMPTED).summary
    assert (summary["failed"], summary["pods"]["finished"], summary["gpu_seconds"]["lost"]) == (1, 1, 320)


@pytest.mark.parametrize("option", [{"evicted": "restart"}, {"restart_cost": 5}, {"checkpoint": 10}])
def test_an_option_on_victims_overrides_the_jobs_own_rules(replay, option):
    summary = replay(*PREEMPTED, **option).summary
    assert (summary["failed"], summary["pods"]["finished"]) == (0, 2)


def test_a_failed_node_uses_a_retry(replay):
    outage = [{"node": "n1", "down": 10, "up": 20}]
    node = make_node("n1").capacity(gpu=8, pods=110).obj()
    failed = [replay((0, "add", job(backoffLimit=n)), nodes=[node], failures=outage).summary["failed"] for n in (0, 1)]
    assert failed == [1, 0]


def test_a_quota_holds_back_only_the_pods_of_workloads(replay):
    quota = manifest("v1", "ResourceQuota", "q", spec={"hard": {"pods": 1}})
    result = replay((0, "add", quota), (0, "add", pod("a")), (0, "add", pod("b")), (0, "add", job()))
    assert [bound for bound, _, _ in runs(result)] == [0, 0, 100]


def test_a_pod_that_a_quota_never_allows_says_so(replay):
    quota = manifest("v1", "ResourceQuota", "q", spec={"hard": {"pods": 0}})
    (row,) = replay((0, "add", quota), (0, "add", job())).jobs
    assert row["why"] == "not created: it would exceed pods of ResourceQuota q"


IN_LAB = {"kueue.x-k8s.io/queue-name": "lab"}
RAISED = [
    *((0, "add", each) for each in queues(2)),
    (0, "add", job(labels=IN_LAB, gpus=4)),
    (70, "update", queues(4)[1]),
]


def test_kueue_follows_the_queues_of_the_trace_unless_others_are_given(replay):
    assert runs(replay(*RAISED, policy="kueue")) == [(70, 170, None)]
    assert runs(replay(*RAISED, policy="kueue", queues=queues(8))) == [(0, 100, None)]
    assert runs(replay(*RAISED)) == [(0, 100, None)]


def test_a_trace_deletes_a_queue_of_kueue(replay):
    setup = [(0, "add", each) for each in queues(8)]
    events = [*setup, (5, "delete", named("ClusterQueue", "main")), (9, "add", job(labels=IN_LAB))]
    other = {**queues(8)[1], "metadata": {"name": "other"}}
    assert runs(replay((0, "add", other), *events, policy="kueue")) == []


def test_kueues_configmap_may_be_added_and_deleted(replay):
    data = {"config": "apiVersion: config.kueue.x-k8s.io/v1beta2\nkind: Configuration"}
    events = [(0, "add", manifest("v1", "ConfigMap", "kueue", data=data)), (1, "delete", named("ConfigMap", "kueue"))]
    for policy in ("kube", "kueue"):
        assert runs(replay(*events, (2, "add", job()), policy=policy)) == [(2, 102, None)]


def test_the_ledger_hears_of_what_hooks_add(replay):
    def add_node(engine):
        engine.apply(make_node("late").capacity(gpu=8, pods=110).obj())

    def at_first_instant(player):
        if player.engine.now == 0:
            add_node(player.engine)
            player.engine.apply(make_pod("extra").annotation(DURATION, "7s").obj())

    jobs = [(0, "add", job(name, gpus=8)) for name in "ab"]
    at_start = replay(*jobs[:1], on_start=add_node)
    assert at_start.summary["gpu_utilisation"] == 0.5
    later = replay(*jobs, policy="fifo", on_instant=at_first_instant)
    assert runs(later) == [(0, 7, None), (0, 100, None), (0, 100, None)]


def test_a_node_that_is_down_for_good_does_not_keep_the_replay_going():
    nodes = [make_node(name).capacity(gpu=8, pods=110, cpu=64, memory="1Ti").obj() for name in "ab"]
    jobs = [{"submit": 0, "duration": 3600, "gpus": gpus} for gpus in (16, 1)]
    result = replay_trace(
        jobs, nodes, failures=[{"node": "b", "down": 0, "up": ""}], mtbf="90d", policy="fifo", quiet=True
    )
    assert result.figures.result.evictions.engine.now == 3600 * 10**9


def nightly(kind, *, times_pods=False):
    """A job of 100 seconds, whose PodGroup Volcano's controller or the operator deletes at its end."""
    each = template(100 if times_pods else 0, schedulerName="volcano")
    each["spec"]["containers"][0]["name"] = "pytorch"
    if kind == "Job":
        spec = {"minAvailable": 1, "tasks": [{"name": "worker", "replicas": 1, "template": each}]}
        workload = manifest("batch.volcano.sh/v1alpha1", kind, "nightly", spec=spec)
    else:
        roles = {"Worker": {"replicas": 2, "template": each}}
        spec = {"pytorchReplicaSpecs": roles, "runPolicy": {"schedulingPolicy": {"minAvailable": 2}}}
        workload = manifest("kubeflow.org/v1", kind, "nightly", spec=spec)
    workload["metadata"]["annotations"] = {} if times_pods else {DURATION: "100s"}
    return workload


def added_twice(workload, again, policy):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": workload}, {"t": again, "add": workload}]
    return replay_trace(events, "1x8gpu", policy=policy, quiet=True)


@pytest.mark.quick(only=["Job-kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "volcano"])
@pytest.mark.parametrize("kind", ["Job", "PyTorchJob"])
def test_a_job_that_its_duration_has_ended_may_be_added_again(kind, policy):
    runs = added_twice(nightly(kind), 1000, policy).whole_jobs
    assert [(run["created"], run["outcome"]) for run in runs] == [(0, "succeeded"), (1000, "succeeded")]


@pytest.mark.parametrize("policy", ["kube", "volcano"])
@pytest.mark.parametrize(("again", "times_pods"), [(50, False), (1000, True)])
def test_one_that_runs_or_whose_pods_have_the_durations_may_not(again, times_pods, policy):
    with pytest.raises(GangschedError, match="already exists"):
        added_twice(nightly("Job", times_pods=times_pods), again, policy)
