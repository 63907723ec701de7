"""For a dump, ``why`` gives the cluster's state, quotes its messages, and knows the jobs that have no pods yet."""

import pytest

from gangsched import Engine
from gangsched.live.client.resources import SNAPSHOT
from gangsched.manifests.dumps.snapshots import Unread, snapshot_item
from gangsched_framework.durations import DURATION, TIME_LIMIT
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    queue,
    quota,
    vcjob,
)

REFUSED = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "node is too hot"}
KUEUE = "kueue.x-k8s.io/v1beta2"


def event(kind, name, message, minute=0, reason="FailedScheduling", uid=None):
    subject, time = {"kind": kind, "name": name, "uid": uid or name}, f"2026-03-01T10:{minute:02}:00Z"
    return obj("v1", "Event", f"e{minute}", involvedObject=subject, reason=reason, message=message, lastTimestamp=time)


def pending_vcjob(size=2):
    spec = {"minMember": size, "minResources": {GPU: 8 * size}, "queue": "a"}
    group = obj(VOLCANO, "PodGroup", "train-1", owned_by("batch.volcano.sh/v1alpha1", "Job", "train"), spec=spec)
    said = {"type": "Unschedulable", "status": "True", "message": "queue resource quota insufficient"}
    return dumped(vcjob("train", size, queue="a")), dumped(group, phase="Pending", conditions=[said])


def test_a_pod_that_only_the_model_starts_is_waiting():
    engine = loaded(node("n"), dumped(pod("p"), conditions=[REFUSED]))
    answer = engine.why("p")
    assert (answer.state, answer.bound, answer.cause, answer.remedies) == ("waiting", 0, "unknown", ())
    assert answer.reported == ("pod/p: Unschedulable: node is too hot",)
    assert all(words in answer.text(200) for words in ("model would start", "not running", "not modelled", "too hot"))
    assert [each.cause for each in engine.why()] == ["unknown"]


def test_a_new_manifest_beside_a_dump_is_simulated_and_its_victim_still_runs():
    engine = loaded(node("n"), dumped(pod("old", nodeName="n"), phase="Running"), pod("new", priority=5))
    assert (engine.why("new").state, engine.why("new").observed) == ("running", False)
    old = engine.why("old")
    assert (old.state, old.details) == ("running", ("The model would evict 1 pod of it for pod/default/new.",))


def test_bound_counts_are_the_clusters_even_if_the_model_binds_more():
    pods = [dumped(pod(name, meta=owned_by("apps/v1", "ReplicaSet", "web"))) for name in "pq"]
    answer = loaded(node("n"), *pods).why("web")
    assert (answer.state, answer.bound, answer.cause) == ("waiting", 0, "capacity")


def test_the_newest_event_of_the_same_object_is_quoted():
    events = event("Pod", "p", "new", 9), event("Pod", "p", "old", 1), event("Pod", "q", "stale", 2, uid="earlier")
    engine = loaded(node("n", 16), *events, dumped(pod("p")), dumped(pod("q")))
    assert [each.reported for each in engine.why()] == [("pod/p: FailedScheduling: new",), ()]


def test_a_dump_without_nodes_is_not_a_cluster_without_nodes():
    answer = loaded(dumped(pod("p"), conditions=[REFUSED])).why("p")
    assert (answer.cause, len(answer.reported)) == ("unknown", 1)


def test_a_volcano_job_that_is_not_admitted_is_expanded(tmp_path):
    loaded(*map(node, "mno"), queue("a", capability={GPU: 16}), *pending_vcjob(3)).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    answer = engine.why("job/train")
    assert (answer.state, answer.pods, answer.cause, engine.warnings) == ("waiting", 3, "queue", [])
    assert answer.reported == ("podgroup/train-1: Unschedulable: queue resource quota insufficient",)
    assert [(each.kind, each.count) for each in answer.remedies] == [("raise-queue-limit", 24), ("lower-minimum", 2)]
    assert answer.remedies[1].change.workloads[0].operations == (
        {"op": "add", "path": "/spec/minAvailable", "value": 2},
    )


def test_a_pending_group_without_its_job_is_refused_by_the_queue():
    answer = loaded(*map(node, "mn"), queue("a", capability={GPU: 8}), pending_vcjob()[1]).why("train")
    assert (answer.cause, answer.pods) == ("queue", 0)


def test_a_job_whose_pods_the_dump_left_out_is_not_expanded():
    engine = loaded(node("n"), quota(8), dumped(job("train"), active=2))
    assert (engine.why(), engine.why("train").state) == ([], "unknown")


@pytest.mark.parametrize("created", [0, 1])
def test_a_dumped_job_whose_pods_a_quota_refuses(created):
    pods = [dumped(pod("train-x7", meta=owned_by("batch/v1", "Job", "train"), nodeName="n"))] * created
    full = dumped(quota(8), used={f"requests.{GPU}": 8})
    said = event("Job", "train", "exceeded quota: team", reason="FailedCreate")
    answer = loaded(node("n", 32), full, dumped(job("train", scheduling=None), active=created), *pods, said).why(
        "train"
    )
    assert (answer.cause, answer.bound, answer.pods) == ("quota", created, 2)
    assert answer.reported == ("job/train: FailedCreate: exceeded quota: team",)
    assert answer.remedies[0].text.startswith(f"raise ResourceQuota team to requests.{GPU}={24 - 8 * created} (")


def test_kueues_workload_is_reported_beside_its_quota():
    def flavors(**amount):
        return [{"name": "a100", "resources": [{"name": name, **amount} for name in ("cpu", GPU)]}]

    spec = {"namespaceSelector": {}, "resourceGroups": [{"flavors": flavors(nominalQuota=24)}]}
    shared = obj(KUEUE, "ClusterQueue", "shared", spec=spec)
    workload = obj(KUEUE, "Workload", "w", owned_by("batch/v1", "Job", "train"), spec={"queueName": "team"})
    train = dumped(job("train", suspend=True))
    train["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "team"}
    engine = loaded(
        node("n", 36),
        train,
        obj(KUEUE, "LocalQueue", "team", spec={"clusterQueue": "shared"}),
        dumped(shared, flavorsReservation=flavors(total="20")),
        dumped(workload, conditions=[{"type": "QuotaReserved", "status": "False", "message": "12 more needed"}]),
    )
    answer = engine.why("train")
    assert (answer.state, answer.cause, len(engine.why())) == ("waiting", "queue", 1)
    (remedy,) = answer.remedies
    assert remedy.text == f"raise the nominalQuota of ClusterQueue shared to {GPU}=36 in flavor a100"
    assert answer.reported == ("workload/w: QuotaReserved=False: 12 more needed",)
    assert answer.summary == (
        "Kueue keeps it suspended: it needs 16 GPUs, and ClusterQueue shared has 4 free; its status counts 20 GPUs that"
        " no running Workload of the input holds (the input lacks other namespaces, or Kueue's count is stale)."
    )
    assert answer.details[0].endswith("has a quota of 24 with 20 in use (the job needs 16).")
    assert answer.not_modelled == ()


@pytest.mark.parametrize(
    "junk", [None, 3, "x", [1], {"conditions": 5, "template": 1, "resourceGroups": [{"flavors": 2}]}]
)
def test_objects_that_nobody_checks_may_have_any_shape(junk):
    kinds = ("v1", "Event"), ("batch/v1", "CronJob"), (KUEUE, "Workload"), (KUEUE, "ClusterQueue")
    odd = [
        obj(*kind, "x", spec=junk, status=junk, involvedObject=junk, reason=junk, lastTimestamp=junk) for kind in kinds
    ]
    odd[-1]["metadata"]["resourceVersion"] = "1"  # a user's own ClusterQueue is checked
    assert loaded(node("n"), *odd, job("train")).why("train").remedies[0].kind == "add-nodes"


@pytest.mark.parametrize(
    ("annotations", "spec", "seconds"),
    [
        ({DURATION: "1h"}, {}, 2400),
        ({TIME_LIMIT: "30m"}, {}, 600),
        ({TIME_LIMIT: "10m"}, {}, None),  # it has passed its estimate
        ({DURATION: "1h"}, {"activeDeadlineSeconds": 1500}, 300),
        ({}, {}, None),
    ],
)
def test_a_forecast_counts_from_the_newest_time_of_the_dump(annotations, spec, seconds):
    old = dumped(pod("old", meta={"annotations": annotations}, nodeName="n", **spec), startTime="2026-03-01T10:00:00Z")
    forecast = loaded(node("n"), old, dumped(pod("p")), event("Pod", "p", "full", 20)).why("p").forecast
    assert (forecast.starts_in_seconds, bool(forecast.reason)) == (seconds, seconds is None)
    assert forecast.after == (("pod/default/old",) if seconds else ())


def test_a_jobs_deadline_ends_its_pods_and_the_job_ahead_goes_first():
    first = job("a", 1, activeDeadlineSeconds=600, completions=5, scheduling=None)
    second = pod("b", meta={"annotations": {DURATION: "100s"}})
    forecast = loaded(node("n"), first, second, pod("c")).why("c").forecast
    assert (forecast.position, forecast.waiting, forecast.starts_in_seconds) == (2, 2, 700)
    assert forecast.text().endswith("it starts in 11m 40s, after the end of pod/default/b, job/default/a.")


@pytest.mark.parametrize(
    ("train", "expected"),
    [
        (job("train", suspend=True), ("waiting", "gated")),
        (job("train", suspend=True, scheduling=None), ("waiting", "gated")),
        (dumped(job("train", suspend=True)), ("waiting", "gated")),
        (dumped(job("train"), completionTime="2026-03-01T10:00:00Z"), ("finished", None)),
    ],
)
def test_a_workload_without_pods_is_known(train, expected):
    answer = loaded(node("n", 32), train).why("job/train")
    assert (answer.state, answer.cause) == expected


def of_snapshot(objects, unread):
    return loaded(snapshot_item("2026-03-01T10:00:00Z", (each.kind for each in SNAPSHOT), [], unread), *objects)


@pytest.mark.parametrize("unread", [[], [Unread("PersistentVolumeClaim", "persistentvolumeclaims", "other")]])
def test_a_snapshot_that_listed_claims_is_not_asked_for_them(unread):
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]
    engine = of_snapshot([node("n"), dumped(pod("p", volumes=volumes))], unread)
    [warning] = (text for text in engine.decoder.warnings if '"data" not found' in text)
    assert ("Add the output of" in warning) == bool(unread)


def test_a_user_who_sees_one_namespace_is_not_told_that_the_pod_fits():
    unread = Unread("Pod", "pods", "default"), Unread("ResourceSlice", "resourceslices")
    engine = of_snapshot([node("n"), dumped(pod("p"), conditions=[REFUSED])], unread)
    answer = engine.why("p")
    assert (answer.state, answer.cause, len(answer.reported)) == ("waiting", "unknown", 1)
    assert "would start" not in answer.summary
    assert answer.not_modelled == ("what could not be listed in the cluster: pods of other namespaces",)


@pytest.mark.parametrize("also_unread", [[], ["Node"]])
@pytest.mark.parametrize(
    "kind, spec",
    [
        ("PodGroup", {"schedulingGroup": {"podGroupName": "g"}}),
        ("PersistentVolumeClaim", {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}]}),
        ("ResourceClaim", {"resourceClaims": [{"name": "r", "resourceClaimName": "c"}]}),
    ],
)
def test_a_group_or_claim_that_may_not_be_listed_is_not_called_missing(kind, spec, also_unread):
    waiting = dumped(pod("p"), conditions=[REFUSED])
    waiting["spec"] |= spec
    engine = of_snapshot([node("n"), waiting], [Unread(each, f"{each.lower()}s") for each in (kind, *also_unread)])
    answer = engine.why("p")
    assert (answer.cause, len(answer.reported)) == ("unknown", 1)
    assert f"{kind} objects could not be listed" in answer.summary
