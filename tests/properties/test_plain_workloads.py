"""DRF and HDRF count the pods without a group of one plain workload as one job."""

import random

import pytest
from attrs import evolve

from gangsched import Engine, make_node, make_pod, make_pod_group, make_pods, make_queue, replay_trace, to_manifest
from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.accounting.vectors import share_of, total_of
from gangsched_framework.api import unschedulable
from gangsched_framework.durations import DURATION
from gangsched_framework.job_rules import queue_of
from gangsched_framework.objects import QUEUE_NAME
from gangsched_plugins.fairshare.dominant_book import DominantBook
from gangsched_plugins.queue_sort.drf import DRF
from gangsched_queue.fair.sibling_lines import SiblingLines
from tests.budget import seeds

SECOND = 10**9
SORTS = [*({"policy": name} for name in ("drf", "hdrf", "fairshare", "proportion")), {"plugins": ["DRF"]}]
BOTH_RETRIES = [{"policy": "drf", "retry": retry} for retry in ("on-release", "backoff")]


def node(name="n", **capacity):
    return make_node(name).capacity(pods=1000, **capacity).obj()


def workload(name, kind="Deployment", size=8, *, queue="default", image="x", **requests):
    pod = {"containers": [{"name": "c", "image": image, "resources": {"requests": requests or {"cpu": 1}}}]}
    annotations = {QUEUE_NAME: queue}
    version, spec = "apps/v1", {"replicas": size, "selector": {"matchLabels": {"app": name}}}
    if kind == "Job":
        version, spec = "batch/v1", {"parallelism": size, "completions": size}
        pod["restartPolicy"], annotations[DURATION] = "Never", "100s"
    elif kind == "StatefulSet":
        spec["podManagementPolicy"] = "Parallel"
    spec["template"] = {"metadata": {"labels": {"app": name}, "annotations": annotations}, "spec": pod}
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def started(*objects, **options):
    engine = Engine(**options)
    engine.apply(objects)
    engine.run()
    return engine


def held(engine, names="ab"):
    bound = [pod.name for pod in engine.cluster.pods.values() if pod.node_name]
    return [sum(each.startswith(f"{name}-") for each in bound) for name in names]


class RefusesFirst:
    """Refuses the first pod of each StatefulSet whose name begins with ``a``."""

    name = "RefusesFirst"

    def filter(self, state, pod, node):
        return unschedulable("not this pod") if pod.name.startswith("a") and pod.name.endswith("-0") else None


@pytest.mark.quick(only=["cluster0-demands0-expected0-options0"])
@pytest.mark.parametrize("options", SORTS)
@pytest.mark.parametrize(
    "cluster, demands, expected",
    [
        ((9, 18), [(1, 4), (3, 1)], [3, 2]),
        ((30, 30), [(1, 3), (1, 1)], [5, 15]),
    ],
)
def test_deployments_get_the_numbers_of_the_drf_paper(options, cluster, demands, expected):
    """Ghodsi et al. (NSDI 2011): the main example, and the one against asset fairness."""
    users = [
        workload(name, size=20, cpu=cpu, memory=f"{memory}Gi")
        for name, (cpu, memory) in zip("ab", demands, strict=True)
    ]
    engine = started(node(cpu=cluster[0], memory=f"{cluster[1]}Gi"), users, **options)
    assert held(engine) == expected


@pytest.mark.parametrize("options", BOTH_RETRIES)
def test_a_refused_pod_does_not_hold_up_its_siblings(options):
    rivals = [workload(name, "StatefulSet") for name in "ab"]
    assert held(started(node(cpu=8), rivals, plugins=[RefusesFirst], **options)) == [4, 4]


@pytest.mark.quick(only=["options0"])
@pytest.mark.parametrize("options", BOTH_RETRIES)
def test_a_fork_a_checkpoint_and_a_dump_go_on_fairly(options, tmp_path):
    engine = started(node(cpu=3), workload("a"), **options)
    engine.apply(workload("b"))
    engine.run_until(60 * SECOND)  # every backoff has expired
    engine.save(tmp_path / "saved")
    dumped = Engine(**options)
    dumped.apply(node(cpu=3), [to_manifest(pod) for pod in engine.cluster.pods.values()])
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), dumped):
        each.apply(node("m", cpu=7))
        each.run()
        assert held(each) == [5, 5]


def test_two_equal_jobs_of_a_replay_end_together():
    result = replay_trace([workload(name, "Job") for name in "ab"], [node(cpu=8)], policy="drf", quiet=True)
    starts = [pod["bound"] for pod in result.pods if pod["workload"].endswith("/a")]
    assert sorted(starts) == [0] * 4 + [100] * 4


def test_two_late_workloads_split_what_their_queue_reclaims():
    first = workload("c", size=16)
    engine = started(node(cpu=16), make_queue("late").obj(), first, policy="drf", plugins=["Reclaim"])
    engine.apply([workload(name, queue="late") for name in "ab"])
    engine.run_until(7200 * SECOND)
    assert held(engine, "abc") == [4, 4, 8]


def test_nominated_pods_count_while_their_victims_terminate():
    trace = [
        {"gangsched_trace": 1},
        {"t": 0, "add": [node(cpu=16), make_queue("late").obj(), workload("c", size=16)]},
        {"t": 10, "add": [workload(name, queue="late") for name in "ab"]},
    ]
    result = replay_trace(trace, policy="drf", plugins=["Reclaim"], grace="30s", until="1h", quiet=True)
    late_starts = [pod["workload"][-1] for pod in result.pods if pod["bound"]]
    assert (late_starts.count("a"), late_starts.count("b")) == (4, 4)


def elastic_group(name):
    return [make_pod_group(name).min_count(1).obj(), *make_pods(8, name).requests(cpu=1).in_group(name).obj()]


@pytest.mark.quick(only=["rival0-plugins0-expected0"])
@pytest.mark.parametrize(
    "rival, plugins, expected",
    [
        (elastic_group("b"), [], [4, 4]),
        (elastic_group("b"), ["EasyBackfill"], [1, 7]),
        (elastic_group("b"), ["Gang"], [7, 1]),
        (make_pods(8, "b").requests(cpu=1).obj(), [], [1, 7]),
        (workload("b"), ["EasyBackfill"], [4, 4]),
        (workload("b"), ["ConservativeBackfill"], [4, 4]),
    ],
)
def test_what_a_deployment_gets_beside_a_rival(rival, plugins, expected):
    assert held(started(node(cpu=8), workload("a"), rival, policy="drf", plugins=plugins)) == expected


@pytest.mark.parametrize("policy", [None, "drf", "hdrf"])
def test_a_subclass_of_drf_counts_each_pod_and_gets_the_warning(policy):
    class Own(DRF):
        name = "Own"

    engine = started(node(cpu=8), workload("a"), workload("b"), policy=policy, plugins=[Own])
    assert held(engine) == [8, 0]
    assert any("DRF does not share" in warning for warning in engine.warnings)


@pytest.mark.parametrize("options", BOTH_RETRIES)
def test_a_users_key_that_reads_the_clock_orders_siblings(options):
    class LaterPrefersLastPods:
        name = "LaterPrefersLastPods"

        def __init__(self, args, handle):
            self.clock = handle.clock

        def job_key(self, job):
            return (self.clock.time > 0 and job.key.name[-1] < "5",)

    engine = Engine(plugins=[LaterPrefersLastPods], **options)
    engine.apply(node(cpu=5), [workload(name, "StatefulSet") for name in "ab"])
    engine.step()
    engine.advance(SECOND)
    engine.run_ready()
    assert [key.removeprefix("default/") for key in engine.bindings] == ["a-0", "b-5", "a-5", "b-6", "a-6"]


@pytest.mark.parametrize("controller, expected", [("ReplicaSet", [4, 4]), ("Job", [8, 0])])
def test_below_an_operator_only_replica_sets_share(controller, expected):
    pods = [
        evolve(pod, workload=("InferenceService", name))
        for name in "ab"
        for pod in make_pods(8, name).requests(cpu=1).owner(controller, name).obj()
    ]
    assert held(started(node(cpu=8), pods, policy="drf")) == expected


def test_jobs_that_are_made_gangs_start_whole():
    jobs = [workload(name, "Job") for name in "ab"]
    for job in jobs:
        job["spec"]["scheduling"] = {"schedulingPolicy": {"gang": {}}}
    assert held(started(node(cpu=8), jobs, policy="drf")) == [8, 0]


@pytest.mark.parametrize("backfill, replicas", [("EasyBackfill", 1), ("ConservativeBackfill", 2)])
def test_conservative_backfill_keeps_small_jobs_from_starving_a_replica(backfill, replicas):
    engine = Engine(policy="drf", plugins=[backfill], finish_by_duration=True)
    engine.apply(node(cpu=8), workload("x", "Job", 5), workload("a", size=2, cpu=3))
    for number in range(1, 30):
        engine.run_until(10 * number * SECOND)
        engine.apply(workload(f"small{number}", "Job", 1))
    assert held(engine, "a") == [replicas]


def test_training_jobs_without_gangs_take_no_turns():
    def training(name):
        job = workload(name, "Job")
        template = job["spec"]["template"]
        roles = {"Master": {"replicas": 1, "template": template}, "Worker": {"replicas": 3, "template": template}}
        return {**job, "apiVersion": "kubeflow.org/v1", "kind": "PyTorchJob", "spec": {"pytorchReplicaSpecs": roles}}

    assert held(started(node(cpu=4), training("a"), training("b"), policy="drf")) == [4, 0]


@pytest.mark.quick(only=["options0"])
@pytest.mark.parametrize("options", BOTH_RETRIES)
def test_a_binding_does_not_sort_all_siblings_again(options, monkeypatch):
    calls, share = [], DominantBook.share
    monkeypatch.setattr(DominantBook, "share", lambda book, job: calls.append(job) or share(book, job))
    engine = started(node(cpu=200), [workload(name, "StatefulSet", 200) for name in "ab"], **options)
    assert held(engine) == [100, 100]
    assert len(calls) < 3 * 400


# --- the lines of siblings equal the plain rule -----------------------------------------------------------------------


def use_plain_rule(monkeypatch, engine):
    """Form no lines, sort every job again before each read, and count each share from the pods."""
    share, take_moved = DominantBook.share, Accounts.take_moved

    def counted_share(book, job):
        accounts, pods = book.accounts, engine.core.world.pods
        pod = pods.get(f"{job.namespace}/{job.name}")
        if pod is None or pod.owner is None or pod.status.nominated_node_name:
            return share(book, job)
        siblings = [each for each in pods.values() if (each.owner, queue_of(each)) == (pod.owner, queue_of(pod))]
        holding = [each for each in siblings if accounts.is_placed(each.key) or each.status.nominated_node_name]
        return share_of(total_of(map(accounts.vector, holding)), accounts.total)

    def every_pod_has_moved(accounts):
        accounts.moved.jobs.update(dict.fromkeys(accounts.owners.siblings))
        return take_moved(accounts)

    monkeypatch.setattr(DominantBook, "share", counted_share)
    monkeypatch.setattr(Accounts, "take_moved", every_pod_has_moved)
    monkeypatch.setattr(SiblingLines, "join", lambda lines, entry, bucket: None)
    monkeypatch.setattr(
        "gangsched_framework.fair_order.FairOrder.job_key_behind_siblings", lambda order, job: order.job_key(job)
    )


def change_something(engine, draw, services, name):
    what = draw.choice(["workload"] * 3 + ["scale", "roll", "node", "delete", "gang", "pod"])
    if what in ("scale", "roll") and services:
        service = draw.choice(services)
        service |= {"size": draw.randint(1, 12)} if what == "scale" else {"image": name, "cpu": draw.randint(1, 3)}
        engine.apply(workload(**service))
    elif what == "node":
        engine.apply(node(name, cpu=draw.randint(2, 8), memory=f"{draw.randint(4, 30)}Gi"))
    elif what == "delete" and engine.cluster.pods:
        engine.delete(draw.choice(list(engine.cluster.pods.values())))
    elif what == "gang":
        pods = make_pods(4, name).requests(cpu=1).in_group(name).annotation(DURATION, "70s")
        engine.apply(make_pod_group(name).min_count(2).obj(), pods.obj())
    elif what == "pod":
        engine.apply(make_pod(name).requests(cpu=2).priority(5).annotation(DURATION, "50s").obj())
    else:
        new = {
            "name": name,
            "kind": draw.choice(["Job", "Deployment", "StatefulSet"]),
            "size": draw.randint(1, 8),
            "queue": draw.choice(["default", "default", "other"]),
            "cpu": draw.randint(1, 3),
            "memory": f"{draw.randint(1, 4)}Gi",
        }
        engine.apply(workload(**new))
        if new["kind"] != "Job":
            services.append(new)


def story(engine, seed):
    """Return each attempt of a random program, and the queue's order after each change."""
    draw, seen, services = random.Random(seed), [], []

    def note(report):
        seen.append((report.time, {pod: verdict.node for pod, verdict in report.pods.items()}))
        if (backlog := engine.core.queue.waiting.backlog) is not None:  # a skipped retry counts as a rejection
            seen.append(sorted(job.key for job in backlog.rejections.jobs()))

    engine.on_report.append(note)
    engine.apply(node(cpu=16, memory="32Gi"), make_queue("other").obj())
    for step in range(20):
        change_something(engine, draw, services, f"{draw.choice('ab')}{step}")
        if draw.random() < 0.5:
            seen.append(engine.core.queue.in_order())
            engine.run_until(engine.now + draw.choice([1, 60, 900]) * SECOND)
            engine.core.queue._check()
            engine.core.world.accounts._check()
    return seen


@pytest.mark.quick(only=["options2-0"])
@pytest.mark.parametrize("seed", seeds(2, 12))
@pytest.mark.parametrize(
    "options",
    [
        {"policy": "drf", "plugins": [RefusesFirst]},
        {"policy": "hdrf", "plugins": ["Priority", "DefaultPreemption"]},
        {"policy": "proportion"},
        {"policy": "drf", "plugins": ["Reclaim"]},
        {"policy": "drf", "retry": "backoff"},
    ],
)
def test_the_lines_decide_as_if_every_sibling_had_its_owners_share(options, seed, monkeypatch):
    with_lines = story(Engine(finish_by_duration=True, **options), seed)
    plain = Engine(finish_by_duration=True, **options)
    use_plain_rule(monkeypatch, plain)
    assert story(plain, seed) == with_lines
    assert plain.bindings
