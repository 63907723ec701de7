"""A history is what was submitted: every policy admits its jobs anew, and a restart is no second job."""

import json

import pytest

from gangsched import replay_trace
from tests.scheduler.replay.test_job_list import at, job, metadata, pod, replayed

KUEUE, GPU = "kueue.x-k8s.io", "nvidia.com/gpu"
TEMPLATE = {"spec": {"containers": [{"name": "main", "image": "work", "resources": {"limits": {GPU: "8"}}}]}}


def of_kueue(kind, name, **fields):
    return {"apiVersion": f"{KUEUE}/v1beta2", "kind": kind, "metadata": metadata(name, 0), **fields}


def queue(name, gpus, flavor="any"):
    flavors = [{"name": flavor, "resources": [{"name": GPU, "nominalQuota": gpus}]}]
    spec = {"namespaceSelector": {}, "resourceGroups": [{"coveredResources": [GPU], "flavors": flavors}]}
    in_use = {"flavorsReservation": [{"name": flavor, "resources": [{"name": GPU, "total": gpus}]}]}
    return [
        of_kueue("ResourceFlavor", flavor),
        of_kueue("ClusterQueue", name, spec=spec, status=in_use),
        of_kueue("LocalQueue", name, spec={"clusterQueue": name}),
    ]


def changed(manifest, spec=None, **meta):
    own = {name: manifest["metadata"].get(name, {}) | texts for name, texts in meta.items()}
    return manifest | {"metadata": manifest["metadata"] | own, "spec": manifest["spec"] | (spec or {})}


def queued(manifest, name="lab", **labels):
    return changed(manifest, labels={f"{KUEUE}/queue-name": name, **labels})


def starts(replay):
    return {row["pod"].partition("/")[2]: row["bound"] for row in replay.pods}


def warns(replay, words):
    return any(words in text for text in replay.summary["warnings"])


# --- lists ------------------------------------------------------------------------------------------------------------


def test_a_job_waits_in_the_queue_of_its_label_and_the_queues_status_uses_no_quota(tmp_path):
    jobs = [queued(job("a", 0)), queued(job("b", 1)), queued(job("c", 2), "closed")]
    pods = [pod("a-1", 0, 0, 60), pod("b-1", 1, 1, 9), pod("c-1", 2, 2, 9)]
    replay = replayed(tmp_path, [*queue("lab", 8), *queue("closed", 0, "other"), *jobs, *pods], policy="kueue")
    assert starts(replay) == {"a-1": 0, "b-1": 60, "c-1": None}


def test_a_job_is_admitted_whole_and_keeps_its_quota_for_later_completions(tmp_path):
    jobs = [queued(job("a", 0, parallelism=1, completions=2)), queued(job("b", 1, parallelism=2))]
    jobs.append(queued(job("c", 2)))
    pods = [pod("a-1", 0, 0, 10), pod("a-2", 10, 10, 20), pod("b-1", 1, 1, 6), pod("b-2", 1, 1, 6), pod("c-1", 2, 2, 7)]
    replay = replayed(tmp_path, [*queue("lab", 8), *jobs, *pods], policy="kueue")
    assert starts(replay) == {"a-1": 0, "a-2": 10, "c-1": 20, "b-1": None, "b-2": None}


@pytest.mark.parametrize("has_class", [True, False])
def test_a_job_has_its_workload_priority_or_else_a_warning(tmp_path, has_class):
    jobs = [queued(job("a", 0)), queued(job("b", 1)), queued(job("c", 2), **{f"{KUEUE}/priority-class": "urgent"})]
    pods = [pod("a-1", 0, 0, 10), pod("b-1", 1, 1, 11), pod("c-1", 2, 2, 12)]
    classes = [of_kueue("WorkloadPriorityClass", "urgent", value=9)] * has_class
    replay = replayed(tmp_path, [*queue("lab", 8), *classes, *jobs, *pods], policy="kueue")
    assert starts(replay)["c-1"] == (10 if has_class else 20)
    assert warns(replay, "no WorkloadPriorityClass urgent") != has_class


@pytest.mark.parametrize("policy", ["kube", "kueue"])
@pytest.mark.parametrize("own, start", [({}, 0), ({"pool": "spot"}, None), (None, None)])
def test_a_pod_loses_its_flavors_selector_if_the_workload_shows_it(tmp_path, policy, own, start):
    workload = of_kueue("Workload", "job-a", spec={"podSets": [{"template": {"spec": {"nodeSelector": own}}}]})
    workload["metadata"]["ownerReferences"] = [{"kind": "Job", "name": "a", "uid": "uid-a"}]
    admitted = changed(pod("a-1", 0, 0, 9), {"nodeSelector": {"pool": "spot"}})
    replay = replayed(tmp_path, [queued(job("a", 0)), admitted, *[workload] * (own is not None)], policy=policy)
    assert starts(replay) == {"a-1": start}
    assert warns(replay, "may come from a ResourceFlavor") == (own is None)


@pytest.mark.parametrize("policy", ["kube", "kueue-topology"])
def test_a_pod_loses_the_selector_of_its_place_in_a_topology(tmp_path, policy):
    host = "kubernetes.io/hostname"
    workload = of_kueue("Workload", "job-a", spec={"podSets": [{"template": {"spec": {}}}]})
    workload["metadata"]["ownerReferences"] = [{"kind": "Job", "name": "a", "uid": "uid-a"}]
    workload["status"] = {"admission": {"podSetAssignments": [{"topologyAssignment": {"levels": [host]}}]}}
    pinned = changed(pod("a-1", 0, 0, 9), {"nodeSelector": {host: "gone"}})
    replay = replayed(tmp_path, [*queue("lab", 8), queued(job("a", 0)), pinned, workload], policy=policy)
    assert starts(replay) == {"a-1": 0}


def volcano_job(name, created, replicas, listed):
    spec = {"queue": "default", "tasks": [{"name": "main", "replicas": replicas, "template": TEMPLATE}]}
    marks = {"volcano.sh/job-name": name, "volcano.sh/task-spec": "main"}
    annotations = marks | {"scheduling.k8s.io/group-name": f"{name}-uid"}
    pods = [changed(pod(f"{name}-{n}", 50, 50, 60), labels=marks, annotations=annotations) for n in range(listed)]
    return [job(name, created, **spec) | {"apiVersion": "batch.volcano.sh/v1alpha1"}, *pods]


@pytest.mark.quick(only=["3-volcano"])
@pytest.mark.parametrize("policy", ["kube", "volcano", "kueue"])
@pytest.mark.parametrize("replicas", [2, 3])
def test_a_finished_volcano_job_is_a_gang_without_its_pod_group(tmp_path, policy, replicas):
    replay = replayed(tmp_path, [*volcano_job("a", 0, 1, 1), *volcano_job("b", 2, replicas, 2)], policy=policy)
    assert [(row["created"], row["minimum"]) for row in replay.jobs] == [(0, 1), (2, 2)]
    assert 10 <= starts(replay)["b-0"] == starts(replay)["b-1"] <= 12
    assert warns(replay, "fewer pods in the list than its minimum") == (replicas == 3)
    assert not warns(replay, "pods are not scheduled as gangs")


def test_the_group_of_a_finished_job_without_pods_is_left_out_with_it(tmp_path):
    group = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "PodGroup", "spec": {"minMember": 1}}
    group["metadata"] = pod("gone-group", 0, 0, 0)["metadata"]
    replay = replayed(tmp_path, [job("gone", 0), group, pod("a-1", 0, 0, 9)], policy="volcano")
    assert len(replay.jobs) == 1
    assert warns(replay, "pods are gone and so")


@pytest.mark.parametrize("limit, options, failed", [(0, {}, 1), (1, {}, 0), (0, {"evicted": "resume"}, 0)])
def test_a_listed_jobs_own_rules_decide_about_its_victims(tmp_path, limit, options, failed):
    low = job("a", 0, backoffLimit=limit, completions=2)
    low["status"]["failed"] = 5
    urgent = [changed(pod(name, 5, 5, 9), {"priority": 9}) for name in ("b-1", "c-1")]
    replay = replayed(tmp_path, [low, pod("a-1", 0, 0, 50), pod("a-2", 50, 50, 60), *urgent], **options)
    assert replay.summary["failed"] == failed
    assert ("a-2" in starts(replay)) != failed


def test_the_pods_of_another_kind_of_job_arrive_with_it(tmp_path):
    torch = queued(job("a", 0) | {"apiVersion": "kubeflow.org/v1", "kind": "PyTorchJob"})
    torch["spec"] = {"pytorchReplicaSpecs": {"Worker": {"replicas": 2, "template": TEMPLATE}}}
    pods = [pod(name, 300, 300, 310, "PyTorchJob") for name in ("a-1", "a-2")]
    replay = replayed(tmp_path, [*queue("lab", 16), torch, *pods], policy="kueue")
    assert [(row["placed"], row["recorded_wait"]) for row in replay.jobs] == [(0, 300)]


# --- recordings -------------------------------------------------------------------------------------------------------


def waiting(name, uid="", **meta):
    manifest = changed(pod(name, 0, 0, 0), **meta)
    del manifest["spec"]["nodeName"], manifest["status"]
    manifest["metadata"]["uid"] += uid
    return manifest


def ran(manifest, seconds, **marks):
    observed = {"recorded-wait": "0", "duration": f"{seconds}s", **marks}
    return changed(manifest, annotations={f"gangsched.dev/{key}": text for key, text in observed.items()})


def recorded(tmp_path, events, is_recording=True, **options):
    lines = [{"gangsched_trace": 1, "start": at(0), "recorded": is_recording}]
    lines += [{"t": time, verb: body} for time, verb, body in sorted(events, key=lambda event: event[0])]
    (tmp_path / "trace.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    return replay_trace(tmp_path / "trace.jsonl", "2x8gpu", quiet=True, **options)


def life(manifest, start, seconds, **marks):
    return [(start, "add", manifest), (start + seconds, "update", ran(manifest, seconds, **marks))]


def test_kueue_waits_for_a_recorded_jobs_pods_and_tells_two_jobs_of_one_name_apart(tmp_path):
    events = []
    for start, run in ((0, "x"), (3, "y")):
        for number in range(2):
            member = waiting(f"a-{run}{number}", labels={f"{KUEUE}/local-queue-name": "lab"})
            member["metadata"]["ownerReferences"][0]["uid"] = run
            events += life(member, start + number, 10)
    replay = recorded(tmp_path, events, policy="kueue", queues=queue("lab", 16)[:2])
    assert starts(replay) == {"a-x0": 1, "a-x1": 1, "a-y0": 11, "a-y1": 11}
    assert len(replay.pods) == 4


@pytest.mark.parametrize("policy", ["kube", "kueue"])
def test_a_pod_does_not_wait_for_its_old_admission_or_get_its_old_flavor(tmp_path, policy):
    gated = changed(waiting("a-1"), {"schedulingGates": [{"name": f"{KUEUE}/admission"}]})
    admitted = changed(waiting("a-1"), {"nodeSelector": {"pool": "spot"}})
    ahead = [*life(waiting("b-1"), 0, 60), *life(waiting("c-1"), 0, 60)]
    events = [*ahead, (1, "add", gated), (30, "update", admitted), (99, "update", ran(admitted, 9))]
    assert starts(recorded(tmp_path, events, policy=policy))["a-1"] == 60


def test_kueue_holds_a_pod_with_a_uid_in_a_trace_that_is_no_recording(tmp_path):
    events = [(0, "add", queued(ran(waiting(name), 10))) for name in ("a-1", "b-1")]
    replay = recorded(tmp_path, events, False, policy="kueue", queues=queue("lab", 8)[:2])
    assert starts(replay) == {"a-1": 0, "b-1": 10}


def pod_group(name, uid, owner="uid-a", **fields):
    meta = waiting("a-group")["metadata"] | {"name": name, "uid": uid}
    meta["ownerReferences"][0]["uid"] = owner
    spec = {"minMember": 1, "minResources": {GPU: "8"}}
    return {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "PodGroup", "metadata": meta, "spec": spec, **fields}


def member_of(group, uid, owner="uid-a", job_set="set"):
    labels = {"jobset.sigs.k8s.io/jobset-uid": job_set}
    member = waiting("a-1", uid, annotations={"scheduling.k8s.io/group-name": group}, labels=labels)
    member["metadata"]["ownerReferences"][0]["uid"] = owner
    return member


def gone(kind, name):
    return {"kind": kind, "namespace": "ml", "name": name}


@pytest.mark.parametrize("name, owner, has_pods", [("g", "uid-a", True), ("g", "uid-a", False), ("h", "uid-b", True)])
def test_a_restart_is_no_second_job(tmp_path, name, owner, has_pods):
    events = [(0, "add", pod_group("g", "1")), *life(member_of("g", "1"), 0, 5, interrupted="evicted")]
    events += [(6, "delete", gone("PodGroup", "g")), (6, "add", pod_group(name, "2", owner))]
    if has_pods:
        events += [(7, "delete", gone("Pod", "a-1")), *life(member_of(name, "2", owner), 7, 20)]
    (row,) = recorded(tmp_path, events, policy="kube").jobs
    assert (row["placed"], row["finished"]) == (0, 20 if has_pods else 5.5)


def test_another_job_with_the_same_group_name_is_a_second_job(tmp_path):
    events = [(0, "add", pod_group("g", "1")), *life(member_of("g", "1"), 0, 5)]
    events += [(6, "delete", gone("PodGroup", "g")), (6, "add", pod_group("g", "2", "uid-b"))]
    events += [(7, "delete", gone("Pod", "a-1")), *life(member_of("g", "2", "uid-b", "other"), 7, 20)]
    assert [row["finished"] for row in recorded(tmp_path, events, policy="kube").jobs] == [5, 27]


def test_a_group_that_the_old_volcano_had_admitted_is_admitted_anew(tmp_path):
    events = [(0, "add", pod_group("g", "1", status={"phase": "Inqueue"})), *life(member_of("g", "1"), 0, 5)]
    groups = []
    watch = lambda player: groups.extend(each.group for each in player.ledger.gangs.values())  # noqa: E731
    recorded(tmp_path, events, policy="kube", on_instant=watch)
    assert groups[0].phase == ""


def test_an_event_that_cannot_be_carried_out_is_a_warning(tmp_path):
    replay = recorded(tmp_path, [*life(waiting("a-1"), 0, 5), (1, "delete", gone("Pod", "never"))])
    assert replay.summary["pods"]["finished"] == 1
    assert warns(replay, "does not exist")


# --- jobs of a list that have not ended -------------------------------------------------------------------------------


def unfinished(manifest, **status):
    return manifest | {"status": status}


@pytest.mark.quick(only=["kueue"])
@pytest.mark.parametrize("policy", ["kube", "volcano", "kueue"])
def test_a_volcano_job_that_waits_for_admission_gets_its_pods(tmp_path, policy):
    (waiting,) = volcano_job("b", 5, 2, 0)
    group = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "PodGroup", "spec": {"minMember": 2}}
    group["metadata"] = pod("b-group", 5, 0, 0)["metadata"]
    replay = replayed(tmp_path, [*volcano_job("a", 0, 1, 1), unfinished(waiting), group], policy=policy)
    assert [(row["created"], row["minimum"], row["duration"], row["estimated"]) for row in replay.jobs] == [
        (0, 1, 10, False),
        (5, 2, 10, True),
    ]
    assert replay.jobs[1]["placed"] >= 10


def test_a_suspended_job_waits_only_if_it_is_in_a_queue(tmp_path):
    paused, held = (unfinished(job(name, 5, suspend=True, template=TEMPLATE)) for name in ("paused", "held"))
    replay = replayed(tmp_path, [job("a", 0), pod("a-1", 0, 0, 9), paused, queued(held)])
    assert [(row["queue"], row["finished"]) for row in replay.jobs] == [("default", 9), ("lab", 14)]
    assert warns(replay, "1 job is suspended or deactivated, and so in no queue")


def test_a_running_completion_takes_as_long_as_the_jobs_earlier_ones(tmp_path):
    running = pod("a-2", 10, 10, 0)
    running["status"] = {"phase": "Running", "conditions": running["status"]["conditions"]}
    sweep = unfinished(job("a", 0, parallelism=1, completions=5))
    replay = replayed(tmp_path, [sweep, pod("a-1", 0, 0, 10), running, job("b", 0), pod("b-1", 0, 0, 14)])
    assert [(row["duration"], row["estimated"]) for row in replay.jobs if "a-2" in row["job"]] == [(10, True)]
    assert warns(replay, "1 Job has not finished. The replay leaves out the completions")


def test_the_wait_of_a_pod_whose_victim_is_gone_is_not_known(tmp_path):
    preempted = job("a", 0)
    preempted["status"]["failed"] = 1
    replay = replayed(tmp_path, [preempted, pod("a-1", 500, 500, 509), job("b", 0), pod("b-1", 0, 0, 9)])
    match = replay.summary["recorded"]["match"]
    assert match == "For the jobs with a recorded wait, the replay's mean wait is 0s, as recorded."
