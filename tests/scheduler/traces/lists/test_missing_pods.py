"""A finished job keeps its listed pods, and gets those that its Workload shows beyond them. Each job lasts an hour."""

import json
import random
from pathlib import Path

import pytest

from gangsched import GangschedError, replay_trace
from tests.kueue_manifests import flavor
from tests.scheduler.traces.lists.test_whole_jobs import (
    DRIVER,
    HOUR,
    IN_ORDER,
    TRAINER,
    dumped,
    its_workload,
    job,
    job_set,
    labels_of,
    listed,
    mpi_job,
    node,
    pod,
    replay,
)
from tests.scheduler.traces.lists.test_workload_list import as_list, condition, pod_set
from tests.scheduler.why.manifests import VOLCANO, priority_class, template


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def batch_job(name, size, start=0, owner=None, labels=None):
    made, _ = job(name, 1, start, owner=owner, labels=labels)
    made["spec"] |= {"parallelism": size, "completions": size}
    return made


def failed(manifest):
    return manifest | {"status": manifest["status"] | {"phase": "Failed"}}


def admitted_at(second, workload):
    workload["status"]["conditions"] = [condition("Admitted", second), condition("Finished", HOUR, reason="Succeeded")]
    return workload


def runs(*items, **options):
    """The GPUs and the run time of each pod."""
    return sorted((each["gpus"], each["finished"] - each["bound"]) for each in replay(*items, **options).pods)


@pytest.mark.parametrize("seed", range(6))
def test_the_pods_that_remain_after_random_removals_keep_their_durations(seed):
    rng, items, kept, total = random.Random(seed), [], {}, 0
    for number in range(8):
        size, gpus = rng.randint(2, 8), rng.randint(0, 1)
        owner = batch_job(f"j{number}", size)
        workload = its_workload(owner, [pod_set(size, gpus)], rng.choice(["Succeeded", "Failed"]))
        workload["metadata"] |= {"name": f"w{number}", "uid": f"w{number}"}
        items += [owner, workload]
        total += size
        ends = [HOUR, *(rng.randint(600, HOUR) for _ in range(size - 1))]
        for index in rng.sample(range(size), rng.randint(1, size)):
            name, start = f"j{number}-{index}", rng.choice([0, 300])
            items.append(pod(name, owner, gpus, start, ends[index]))
            kept[f"{owner['metadata']['namespace']}/{name}"] = ends[index] - start
    # Kueue's quota counts no pod slots. On too few nodes, it would evict a job that it has admitted.
    items += [dumped(node("n3")), dumped(node("n4"))]
    run = replay(*items, **[{}, {"policy": "volcano"}, {"policy": "kueue"}][seed % 3])
    durations = {each["pod"]: each["finished"] - each["bound"] for each in run.pods}
    assert {name: durations[name] for name in kept} == kept
    assert len(durations) == total


SWEEP = batch_job("sweep", 4)


def ran(start, end):
    return pod(f"sweep-{start}-{end}", SWEEP, 1, start, end)


ADDED = {
    "in turn": ("Succeeded", [ran(0, 900), ran(0, HOUR)], [900, HOUR]),
    "two waves": ("Succeeded", [ran(0, 1800), ran(1800, HOUR)], [1800, 1800]),
    "one explains the end": ("Succeeded", [ran(100, 900)], [800, 800, HOUR]),
    "a replaced pod is no example": ("Succeeded", [failed(ran(0, 100)), ran(100, HOUR)], [3500] * 3),
    "a first attempt goes before a retry": ("Succeeded", [failed(ran(0, 90)), ran(90, HOUR), ran(0, 900)], [900] * 2),
    "a missing retry copies a run": ("Succeeded", [failed(ran(0, 90)), ran(0, 900), ran(0, HOUR)], [900, HOUR]),
    "a pod stopped at the end counts": ("Succeeded", [ran(0, HOUR), failed(ran(9, HOUR))], [HOUR - 9, HOUR]),
    "a failure stops the others": ("Failed", [ran(0, 900), failed(ran(0, HOUR))], [HOUR] * 2),
    "a retry counts once": ("Failed", [failed(ran(0, 900)), failed(ran(910, HOUR))], [HOUR] * 3),
}


@pytest.mark.parametrize("case", ADDED)
def test_the_run_times_of_the_added_pods(case):
    outcome, pods, durations = ADDED[case]
    run = replay(SWEEP, its_workload(SWEEP, [pod_set(4, 1)], outcome), *pods)
    added = [each for each in run.pods if "admission" in each["pod"]]
    assert sorted(each["finished"] - each["bound"] for each in added) == durations


def test_workers_run_from_the_last_admission_although_their_launcher_came_later():
    train, workload, *_ = mpi_job()
    launcher = job("launcher", 0, 1800, owner=train)
    assert runs(train, admitted_at(600, workload), *launcher) == [(0, 1800), (8, 3000), (8, 3000)]


def test_a_master_that_waited_for_admission_arrives_with_its_added_workers():
    roles = {role: {"replicas": 1, "template": template(4)} for role in ("Master", "Worker")}
    train = listed("kubeflow.org/v1", "PyTorchJob", "train", spec={"pytorchReplicaSpecs": roles})
    workload = admitted_at(600, its_workload(train, [pod_set(1, 4, "master"), pod_set(1, 4, "worker")]))
    run = replay(train, workload, pod("master", train, 4, 600, HOUR))
    assert [(each["bound"], each["finished"]) for each in run.pods] == [(0, 3000)] * 2


def one_of_two_replicas(admitted):
    """A JobSet whose two Jobs fill a node each. The list lacks the second Job, and ends with the first one's pod."""
    parent = job_set("s", TRAINER | {"replicas": 2})
    labels = labels_of(parent, "trainer")
    first = batch_job("first", 1, 0, parent, labels)
    workload = admitted_at(admitted, its_workload(parent, [pod_set(2, 8, "trainer")]))
    return [parent, workload, first, pod("first-0", first, 8, admitted, HOUR, labels | {"job-key": "first"})]


@pytest.mark.parametrize("policy", ["kube", "kueue"])
def test_a_copy_arrives_with_a_job_set_that_waited_for_admission(policy):
    run = replay(*one_of_two_replicas(admitted=600), policy=policy)
    assert [(each["bound"], each["finished"]) for each in run.pods] == [(0, 3000)] * 2


HOST = "kubernetes.io/hostname"
WITH_ITS_JOB = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"job-key": "first"}}}
EXCLUSIVE = {
    "leader": {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [WITH_ITS_JOB]}}},
    "follower": {"nodeSelector": {HOST: "n1"}},
}


@pytest.mark.parametrize("role", EXCLUSIVE)
def test_a_copy_is_not_tied_to_the_domain_of_the_pod_that_it_copies(role):
    items = one_of_two_replicas(admitted=0)
    items[-1]["spec"] |= EXCLUSIVE[role]
    assert [each["bound"] for each in replay(flavor(), *items).pods] == [0, 0]


@pytest.mark.parametrize("outcome", ["Succeeded", "Failed"])
@pytest.mark.parametrize("sizes", [(3, 2, 3), (2, 3, 1)])
def test_each_job_of_a_job_set_gets_the_pods_that_its_own_gang_lacks(sizes, outcome):
    parent = job_set("s", TRAINER | {"replicas": 3})
    labels = labels_of(parent, "trainer")
    items = [parent, its_workload(parent, [pod_set(9, 1, "trainer")], outcome)]
    for name, size in zip("abc", sizes, strict=True):
        owner = batch_job(name, 3, 0, parent, labels)
        pods = [pod(f"{name}-{index}", owner, 1, 0, HOUR, labels) for index in range(size)]
        for each in pods:
            each["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": name}
        items += [owner, listed(VOLCANO, "PodGroup", name, 0, owner, spec={"minMember": 3}), *pods]
    assert [each["bound"] for each in replay(*items).pods] == [0] * 9


def test_a_retry_still_follows_its_failed_pod_beside_the_copies():
    run = replay(SWEEP, its_workload(SWEEP, [pod_set(4, 1)]), failed(ran(0, 900)), ran(900, HOUR))
    assert max(each["finished"] for each in run.pods) == HOUR
    assert [each["bound"] for each in run.pods if "admission" in each["pod"]] == [0] * 3


def failed_sweep(**spec):
    status = {"conditions": [condition("Failed", HOUR, reason="BackoffLimitExceeded")]}
    return [SWEEP | {"spec": SWEEP["spec"] | spec, "status": status}, its_workload(SWEEP, [pod_set(4, 1)], "Failed")]


@pytest.mark.parametrize("policy", ["kube", "kueue"])
def test_a_failed_job_gets_the_retry_that_it_has_deleted(policy):
    attempts = [(0, 900), (900, 1800), (0, HOUR)]
    run = replay(*failed_sweep(), *(failed(ran(*each)) for each in attempts), policy=policy)
    deleted = [(1800, HOUR), (0, HOUR), (0, HOUR)]
    assert sorted((each["bound"], each["finished"]) for each in run.pods) == sorted(attempts + deleted)


@pytest.mark.parametrize(("spec", "ends"), [({"backoffLimitPerIndex": 0}, [900, HOUR]), ({}, [3400, 3450, 3500, HOUR])])
def test_a_job_gets_no_retry_that_it_may_never_have_created(spec, ends):
    assert len(runs(*failed_sweep(**spec), *(failed(ran(0, end)) for end in ends))) == 4


@pytest.mark.parametrize("in_job_set", [False, True])
@pytest.mark.parametrize("outcome", ["Succeeded", "Failed"])
@pytest.mark.parametrize("has_its_retry", [False, True])
def test_a_retry_makes_no_job_too_large_for_its_quota(in_job_set, outcome, has_its_retry):
    parent = job_set("s", TRAINER) if in_job_set else None
    labels = parent and labels_of(parent, "trainer")
    owner = batch_job("train", 4, 0, parent, labels)
    pods = [failed(pod("first", owner, 4, 0, 900, labels)), pod("other", owner, 4, 0, HOUR, labels)]
    if has_its_retry:
        pods.append(pod("retry", owner, 4, 900, HOUR, labels))
    if outcome == "Failed":
        owner["status"] = {"conditions": [condition("Failed", HOUR)]}
        pods = map(failed, pods)
    workload = its_workload(parent or owner, [pod_set(4, 4, "trainer")], outcome)
    run = replay(*filter(None, [parent, owner]), workload, *pods, policy="kueue")
    assert sorted((each["bound"], each["finished"]) for each in run.pods) == [(0, 900), *[(0, HOUR)] * 3, (900, HOUR)]


@pytest.mark.parametrize("outcome", ["Succeeded", "Failed"])
def test_a_pod_that_the_kubelet_rejected_keeps_no_copy_from_arriving_with_its_job(outcome):
    owner = failed_sweep()[0] if outcome == "Failed" else SWEEP
    rejected = ran(900, 900) | {"status": {"phase": "Failed", "reason": "UnexpectedAdmissionError"}}
    run = replay(owner, its_workload(owner, [pod_set(4, 1)], outcome), rejected, ran(900, HOUR), policy="kueue")
    assert [each["bound"] for each in run.pods] == [0] * 4


STEPS = job_set("s", DRIVER, TRAINER, **IN_ORDER)


def step(role, gpus, start, end):
    """A Job of two pods, and one of them."""
    owner = batch_job(role, 2, start, STEPS, labels_of(STEPS, role))
    return [owner, pod(f"{role}-0", owner, gpus, start, end, labels_of(STEPS, role))]


def test_the_last_step_explains_the_end_and_starts_no_earlier_than_its_job():
    workload = its_workload(STEPS, [pod_set(2, 1, "driver"), pod_set(2, 4, "trainer")])
    steps = [*step("driver", 1, 0, 3000), *step("trainer", 4, 3000, 3300)]
    assert runs(STEPS, workload, *steps) == [(1, 3000), (1, 3000), (4, 300), (4, 600)]


@pytest.mark.parametrize(("outcome", "trainers"), [("Succeeded", 2), ("Failed", 0)])
def test_a_step_is_called_left_out_only_if_it_gets_no_pods(outcome, trainers):
    workload = its_workload(STEPS, [pod_set(2, 1, "driver"), pod_set(2, 4, "trainer")], outcome)
    run = replay(STEPS, workload, *step("driver", 1, 0, 900), step("trainer", 4, 900, HOUR)[0])
    assert sum(each["gpus"] == 4 for each in run.pods) == trainers
    assert any("pods are gone" in line for line in run.summary["warnings"]) == (not trainers)


@pytest.mark.parametrize(
    ("labels", "container", "gpus"),
    [
        ({"kueue.x-k8s.io/podset": "large", "role": "small"}, "main", 4),
        ({"role": "large"}, "main", 4),
        ({}, "main", 1),
        ({}, "big", 4),
    ],
)
def test_a_listed_pod_counts_towards_its_own_pod_set(labels, container, gpus):
    sets = [pod_set(1, 0, "cpu"), pod_set(1, 1, "small"), pod_set(1, 4, "large")]
    only = pod("only", SWEEP, gpus, 0, HOUR, labels)
    only["spec"]["containers"][0]["name"] = sets[2]["template"]["spec"]["containers"][0]["name"] = container
    sets[1]["template"]["spec"]["containers"][0]["name"] = "main"
    assert runs(SWEEP, its_workload(SWEEP, sets), only) == [(0, HOUR), (1, HOUR), (4, HOUR)]


def test_pods_without_labels_fill_one_pod_set_after_the_other():
    workload = its_workload(SWEEP, [pod_set(1, 1, "master"), pod_set(1, 1, "worker")])
    assert runs(SWEEP, workload, ran(0, 900), ran(0, HOUR)) == [(1, 900), (1, HOUR)]


@pytest.mark.parametrize(
    "workers",
    [
        {"schedulingGates": [{"name": "example.com/data"}]},
        {"priorityClassName": "unlisted"},
        {"tolerations": [{"key": "gpu", "operator": "Exists", "value": "yes"}]},
    ],
)
def test_a_template_runs_as_the_server_has_accepted_it(workers):
    assert runs(*mpi_job(**workers)) == [(0, HOUR), (8, HOUR), (8, HOUR)]


@pytest.mark.parametrize(("workers", "is_evicted"), [({}, False), ({"priorityClassName": "low"}, True)])
def test_a_template_has_the_listed_pods_priority_unless_it_names_another_class(workers, is_evicted):
    items = mpi_job(**workers)
    items[-1]["spec"] |= {"priority": 100, "priorityClassName": "standard"}
    run = replay(priority_class("low", 5), *items, *job("rival", 8, 600, 900, priority=50))
    assert bool(run.evictions) == is_evicted


@pytest.mark.parametrize("fault", [{"count": "2"}, {"template": {"spec": {"containers": []}}}])
def test_a_bad_pod_set_adds_no_pod_and_is_warned_of(fault):
    items = mpi_job()
    items[1]["spec"]["podSets"][1] |= fault
    run = replay(*items)
    assert len(run.pods) == 1
    assert any("bad podSets" in line for line in run.summary["warnings"])
    with pytest.raises(GangschedError, match=r"podSets\[1\]"):
        replay(*items, format="workloads")


def test_added_workers_wait_in_the_gang_of_their_launcher():
    train, *items, launcher = mpi_job()
    launcher["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": "gang"}
    group = listed(VOLCANO, "PodGroup", "gang", 0, train, spec={"minMember": 3})
    run = replay(*job("earlier", 8, -600, 600), train, *items, launcher, group, policy="volcano")
    assert sorted(each["bound"] for each in run.pods) == pytest.approx([0, 1200, 1200, 1200], abs=2)


# --- joined exports ---------------------------------------------------------------------------------------------------

EARLY_JOB = job("report", 0, 500, 600)
"""Its end is the last change that the first export shows."""


def joined(*exports, **options):
    """The replay of these exports, joined as with ``cat``."""
    lists = (as_list([dumped(node("n1")), dumped(node("n2")), *EARLY_JOB, *items]) for items in exports)
    Path("exports.json").write_text("\n".join(map(json.dumps, lists)))
    return replay_trace("exports.json", quiet=True, **options)


def run_times_on_gpus(run):
    return {each["pod"].partition("/")[2]: each["finished"] - each["bound"] for each in run.pods if each["gpus"]}


def running_mpi_job(workers):
    train, workload, *_ = mpi_job(outcome="")
    pods = [pod(f"worker-{number}", train, 8, 0, None) for number in range(workers)]
    return [train, workload, *job("launcher", 0, end=None, owner=train), *pods]


@pytest.mark.parametrize("workers", [1, 2])
def test_workers_that_were_cleaned_up_between_two_exports_end_with_their_workload(workers):
    run = joined(running_mpi_job(workers), mpi_job())
    assert list(run_times_on_gpus(run).values()) == [HOUR, HOUR]
    assert run.pods == joined(mpi_job()).pods
    assert not any(each["estimated"] for each in run.jobs)


IN_GANG = {"scheduling.k8s.io/group-name": "gang"}


def exports_of_a_cleaned_up_gang(*, pods=2, start=0):
    """A PyTorchJob of two workers runs in the first export, and has neither pods nor a PodGroup in the second."""
    roles = {"Worker": {"replicas": 2, "template": template(8)}}
    train = listed("kubeflow.org/v1", "PyTorchJob", "train", spec={"pytorchReplicaSpecs": roles})
    sets = [pod_set(2, 8, "worker")]
    group = listed(VOLCANO, "PodGroup", "gang", 0, train, spec={"minMember": 2})
    workers = [pod(f"worker-{number}", train, 8, start, None) for number in range(pods)]
    for worker in workers:
        worker["metadata"]["annotations"] = IN_GANG
    return [train, its_workload(train, sets, outcome=""), group, *workers], [train, its_workload(train, sets)]


@pytest.mark.parametrize("policy", ["kube", "volcano"])
@pytest.mark.parametrize("pods", [1, 2, 3], ids=["too few", "all", "with a replacement"])
def test_a_gang_that_was_cleaned_up_stays_a_gang_and_ends_with_its_workload(pods, policy):
    first, second = exports_of_a_cleaned_up_gang(pods=pods)
    on_one_node = job("earlier", 8, -600, 500)
    run = joined([*first, *on_one_node], [*second, *on_one_node], policy=policy)
    starts = sorted(each["bound"] for each in run.pods if each["gpus"])
    assert starts == pytest.approx([0, 1100, 1100], abs=15)
    assert sorted(run_times_on_gpus(run).values()) == [1100, HOUR, HOUR]
    assert not any(each["estimated"] for each in run.jobs)


def test_a_cleaned_up_gang_runs_although_it_was_last_listed_as_pending():
    first, second = exports_of_a_cleaned_up_gang()
    for worker in first[-2:]:
        del worker["spec"]["nodeName"]
        worker["spec"]["schedulingGates"] = [{"name": "example.com/data"}]
        worker["status"] = {"phase": "Pending"}
    assert list(run_times_on_gpus(joined(first, second)).values()) == [HOUR, HOUR]


def test_a_cleaned_up_gang_is_not_charged_for_its_wait_after_admission():
    run = joined(*exports_of_a_cleaned_up_gang(start=300))
    assert list(run_times_on_gpus(run).values()) == [HOUR - 300, HOUR - 300]


def test_cleaned_up_workers_still_count_for_the_minimum_of_their_task():
    first, second = running_mpi_job(workers=2), mpi_job()
    for each in (*first, *second):
        if each["kind"] == "Pod":
            task = each["metadata"]["name"].partition("-")[0]
            each["metadata"]["annotations"] = IN_GANG | {"volcano.sh/task-spec": task}
    minimums = {"minMember": 3, "minTaskMember": {"launcher": 1, "worker": 2}}
    group = listed(VOLCANO, "PodGroup", "gang", 0, first[0], spec=minimums)
    run = joined([*first, group], second, policy="volcano")
    assert list(run_times_on_gpus(run).values()) == [HOUR, HOUR]


@pytest.mark.parametrize("lists_job_set", [True, False])
def test_each_cleaned_up_gang_of_a_job_set_gets_its_pods(lists_job_set):
    parent, sets, children = job_set("set", TRAINER | {"replicas": 2}), [pod_set(4, 4, "trainer")], []
    labels = labels_of(parent, "trainer")
    for name in ("a", "b"):
        child, first = job(name, 4, end=None, owner=parent, labels=labels)
        child["spec"] |= {"parallelism": 2, "completions": 2}
        pods = [first, pod(f"{name}-y", child, 4, 0, None, labels)]
        for each in pods:
            each["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": name}
        children += [child, listed(VOLCANO, "PodGroup", name, 0, child, spec={"minMember": 2}), *pods]
    top = [parent] if lists_job_set else []
    run = joined([*top, its_workload(parent, sets, outcome=""), *children], [*top, its_workload(parent, sets)])
    assert list(run_times_on_gpus(run).values()) == [HOUR] * 4
    assert sorted(each["group"].rpartition("/")[2] for each in run.pods if each["gpus"]) == ["a", "a", "b", "b"]


@pytest.mark.parametrize("annotations", [{}, IN_GANG], ids=["lone pods", "gang"])
def test_a_ray_job_that_has_shut_its_cluster_down_ends_with_its_workload(annotations):
    workers = {"groupName": "workers", "replicas": 2, "template": template(8)}
    spec = {"headGroupSpec": {"template": template(0)}, "workerGroupSpecs": [workers]}
    ray = listed("ray.io/v1", "RayJob", "ray", spec={"rayClusterSpec": spec, "submissionMode": "HTTPMode"})
    cluster = listed("ray.io/v1", "RayCluster", "ray-cluster", 0, ray, spec=spec)
    sets = [pod_set(1, 0, "head"), pod_set(2, 8, "workers")]
    pods = [pod("head", cluster, 0, 0, None), *(pod(f"worker-{number}", cluster, 8, 0, None) for number in range(2))]
    for each in pods:
        each["metadata"]["annotations"] = annotations
    run = joined([ray, its_workload(ray, sets, outcome=""), cluster, *pods], [ray, its_workload(ray, sets)])
    assert list(run_times_on_gpus(run).values()) == [HOUR, HOUR]


def test_vanished_workers_keep_their_estimate_while_their_workload_has_not_finished():
    run = joined(running_mpi_job(workers=2), running_mpi_job(workers=0))
    assert run_times_on_gpus(run).keys() == {"worker-0", "worker-1"}


def test_the_vanished_pods_of_an_owner_with_a_pod_left_do_not_last_until_its_end():
    sets = [pod_set(4, 1)]
    pods = [pod(f"sweep-{number}", SWEEP, 1, 0, None) for number in range(4)]
    first = [SWEEP, its_workload(SWEEP, sets, outcome=""), *pods]
    second = [SWEEP, its_workload(SWEEP, sets), pod("sweep-0", SWEEP, 1, 0, HOUR)]
    run_times = run_times_on_gpus(joined(first, second))
    assert run_times.pop("sweep-0") == HOUR
    assert len(run_times) == 3
    assert max(run_times.values()) < HOUR
