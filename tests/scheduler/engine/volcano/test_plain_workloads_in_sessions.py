"""A session treats the ungrouped pods of one controller as one job, and shows them to others as pods."""

from collections import Counter
from pathlib import Path
from unittest.mock import Mock

import pytest
from attrs import evolve

from gangsched import Engine, Evict, replay_trace
from gangsched.engine.model.decisions import SetGroupPhase
from gangsched.engine.model.settings import SECOND
from gangsched.engine.volcano.actions import reclaim
from gangsched.why.state.next_jobs import order_once_freed
from gangsched_framework.objects import QUEUE_NAME, PodStatus
from gangsched_framework.testing import make_pod
from tests.scheduler.engine.volcano.cluster import conf
from tests.scheduler.host.running import app, lasting, ran, then
from tests.scheduler.why.manifests import GPU, job, node, queue, template

NODE = node("n")
SAVED_BY_1_12 = Path(__file__).parents[3] / "released/1.12.0/volcano-checkpoints/stored/PlainWorkloads.json.gz"


def one_gpu(name, queue_name="default", **meta):
    annotations = {QUEUE_NAME: queue_name, **meta.get("annotations", {})}
    return template(1, meta={"labels": {"app": name}, "annotations": annotations}, schedulerName="volcano")


def workload(kind, name, pods=8, queue_name="default", **meta):
    each = one_gpu(name, queue_name, **meta)
    if kind == "Job":
        return job(name, pods, each, scheduling=None)
    more = {"podManagementPolicy": "Parallel"} if kind == "StatefulSet" else {}
    return app(kind, name, each, replicas=pods, **more)


def running(engine):
    engine.run()
    return Counter(engine.cluster.pods[key].labels["app"] for key in engine.bindings)


def jobs_in_session(engine):
    with engine.core.volcano.dry_run() as session:
        return {key: len(each.tasks) for key, each in session.jobs.items()}


def owned(name, owner, **fields):
    return evolve(make_pod(name).scheduler("volcano").requests(gpu=1).obj(), owner=owner, **fields)


@pytest.mark.quick(only=["Deployment"])
@pytest.mark.parametrize("kind", ["Deployment", "ReplicaSet", "StatefulSet", "Job"])
def test_two_workloads_share_the_cluster_without_a_group(kind):
    engine = then(ran(workload(kind, "old")), workload(kind, "new"))
    engine.apply(NODE)
    assert running(engine) == {"old": 4, "new": 4}
    assert (list(engine.core.world.forest.groups()), engine.warnings) == ([], [])


def test_a_job_has_the_key_of_its_controller():
    engine = ran(NODE, workload("Job", "a", 2), workload("StatefulSet", "a", 3))
    engine.apply(owned(f"agent-{i}", ("DaemonSet", "agent")) for i in range(2))
    engine.apply(owned("executor", ("Pod", "driver"), workload=("Job", "a")))
    alone = {f"pod/default/{name}": 1 for name in ("agent-0", "agent-1", "executor")}
    assert jobs_in_session(engine) == {"job/default/a": 2, "statefulset/default/a": 3, **alone}


def test_reports_and_shares_name_pods():
    engine = Engine()
    engine.apply(NODE, workload("StatefulSet", "db", 10))
    reports = engine.run()
    pods = {f"pod/default/db-{i}" for i in range(10)}
    assert {key for report in reports for key in report.jobs} == pods
    assert {share.key for share in engine.shares().jobs} == pods
    assert set(engine.core.volcano.diagnose()) == {"pod/default/db-8", "pod/default/db-9"}
    assert engine.explain("db-9").waiting.reason.startswith("proportion: ")


@pytest.mark.parametrize("how", ["accelerated", "plain", "with questions"])
def test_a_job_has_one_decision_for_each_phase(how):
    engine = Engine(accelerators=how != "plain")
    engine.apply(NODE, workload("StatefulSet", "db", 20))
    decisions = []
    engine.on_report.append(lambda report: decisions.extend(report.decisions))
    for second in range(5):
        engine.run_until(second * SECOND)
        if how == "with questions":
            engine.shares()
    phases = [(each.group, each.phase) for each in decisions if isinstance(each, SetGroupPhase)]
    assert phases == [("pod/default/db-0", "Inqueue"), ("pod/default/db-0", "Running")]


def test_a_replay_keeps_a_row_for_each_pod_and_writes_each_reason_once():
    wide = workload("Job", "wide", 80, **lasting(60))
    replay = replay_trace([wide], [NODE], policy="volcano", quiet=True)
    assert len(replay.whole_jobs) == 80
    assert replay.summary["decisions"] < 3 * 80


def test_waiting_pods_get_a_new_reason_when_a_queue_changes():
    def reasons():
        waiting = (pod for pod in engine.cluster.pods.values() if not pod.node_name)
        return {pod.condition("PodScheduled").message for pod in waiting}

    engine = ran(NODE, queue("team", capability={GPU: 2}), workload("Deployment", "web", 12, "team"))
    (before,) = reasons()
    then(engine, queue("team", capability={GPU: 5}))
    (after,) = reasons()
    assert ("limit of 2" in before, "limit of 5" in after) == (True, True)


def test_a_job_is_as_old_as_its_first_pod_even_if_that_has_gone():
    first, rival, second = (
        owned(name, ("ReplicaSet", name[0]), labels={"app": name[0]}, creation_timestamp=age * SECOND)
        for age, name in enumerate(("z-0", "a-0", "z-1"))
    )
    engine = Engine()
    then(engine, first, rival, second)
    engine.delete(first)
    engine = engine.fork()
    engine.apply(node("n", 1))
    assert running(engine) == {"z": 1}


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "Job"])
def test_a_workload_that_is_deleted_and_applied_again_loses_its_age(kind):
    first = workload(kind, "z", 1)
    engine = ran(node("n", 1), first)
    engine.run_until(10 * SECOND)
    engine.apply(workload("StatefulSet", "older", 1))
    engine.run_until(20 * SECOND)
    engine.delete(first)
    assert running(then(engine, first)) == {"older": 1}


def test_a_job_keeps_its_place_in_the_file_when_its_first_pod_ends():
    jobs = [job(name, 1, one_gpu(name, **lasting(60)), scheduling=None, completions=2) for name in "za"]
    replay = replay_trace(jobs, [node("n", 1)], config=conf("allocate", "predicates"), quiet=True)
    in_order = sorted(replay.pods, key=lambda row: row["finished"])
    assert [row["pod"].removeprefix("default/")[0] for row in in_order] == list("zzaa")


def test_the_next_jobs_are_the_waiting_pods():
    engine = ran(NODE, workload("StatefulSet", "db", 10))
    assert order_once_freed(engine) == ["pod/default/db-8", "pod/default/db-9"]


def test_nothing_is_kept_of_workloads_that_have_gone():
    engine = ran(NODE, workload("Job", "batch", 2), workload("Deployment", "web", 2))
    engine.finish("job/batch")
    engine.delete("deployment/web")
    engine.run()
    records = engine.core.volcano.records
    assert (records.owned, records.phases) == ({}, {})


def test_a_status_on_an_outdated_copy_of_a_pod_reaches_the_sessions():
    engine = ran(NODE)
    first = owned("p", ("ReplicaSet", "a"), scheduling_gates=("hold",))
    then(engine, first, evolve(first, owner=("ReplicaSet", "b")))
    engine.core.update_status(first, "", PodStatus())
    assert jobs_in_session(engine) == {"replicaset/default/a": 1}


def test_the_pods_of_an_older_checkpoint_become_jobs_that_stay_admitted():
    engine = Engine.load(SAVED_BY_1_12)
    assert sorted(jobs_in_session(engine).values()) == [11, 12]
    assert list(engine.core.volcano.records.phases.values()) == ["Running", "Running"]


# --- evictions


def reclaiming(first_tier="priority gang conformance", **gang):
    config = conf("enqueue, allocate, reclaim", first_tier, "drf predicates proportion")
    next(plugin for plugin in config["tiers"][0]["plugins"] if plugin["name"] == "gang").update(gang)
    return ran(NODE, queue("x"), queue("y"), workload("Deployment", "web", 8, "x"), config=config)


def test_an_eviction_names_the_pod_that_needs_the_room():
    engine = reclaiming()
    engine.apply(workload("StatefulSet", "db", 4, "y"))
    evictions = [each for report in engine.run() for each in report.decisions if isinstance(each, Evict)]
    assert [each.by for each in evictions] == ["pod/default/db-0"]


@pytest.mark.parametrize("first_tier", ["priority gang conformance", "gang conformance"])
def test_gang_stops_reclaim_at_one_pod_unless_the_advice_of_why_is_followed(first_tier):
    late = workload("Deployment", "api", 4, "y")
    engine = then(reclaiming(first_tier), late)
    assert running(engine) == {"web": 7, "api": 1}

    answer = " ".join(str(engine.why("deployment/api")).split())

    assert "set enableJobStarving: false on that plugin" in answer
    assert ("let plugin priority decide" in answer) == ("priority" not in first_tier)
    advised = reclaiming("priority gang conformance", enableJobStarving=False)
    assert running(then(advised, late)) == {"web": 4, "api": 4}


LIMIT_OF_GANG = (
    "plugin gang lets a job evict only until it has its minimum; to lift that limit, set enableJobStarving: false on "
    "that plugin."
)
NOBODY_IN_ITS_QUEUE = "No preempt: no other job runs in its queue."
NOBODY_ELSEWHERE = "No reclaim: no job runs in another queue."


@pytest.mark.parametrize(
    ("queues_of_others", "said"),
    [
        ("", f"{NOBODY_IN_ITS_QUEUE} {NOBODY_ELSEWHERE}"),
        ("x", f"No preempt: {LIMIT_OF_GANG} {NOBODY_ELSEWHERE}"),
        ("y", f"{NOBODY_IN_ITS_QUEUE} No reclaim: {LIMIT_OF_GANG}"),
        ("xy", f"No preempt or reclaim: {LIMIT_OF_GANG}"),
    ],
    ids=["alone", "its queue", "another queue", "both"],
)
def test_why_advises_to_lift_the_limit_of_gang_once_and_only_where_another_job_runs(queues_of_others, said):
    config = conf("enqueue, allocate, preempt, reclaim", "priority gang conformance", "drf predicates proportion")
    others = [workload("Deployment", f"in-{name}", 1, name) for name in queues_of_others]
    engine = then(ran(NODE, queue("x"), queue("y"), *others, config=config), workload("Deployment", "web", 10, "x"))
    assert engine.why("deployment/web").preemption == said


def test_a_job_that_may_evict_for_all_its_pods_tries_only_one_of_the_equal_ones(monkeypatch):
    attempts = Mock(wraps=reclaim._reclaim)
    monkeypatch.setattr(reclaim, "_reclaim", attempts)
    engine = then(reclaiming(enableJobStarving=False), workload("Deployment", "api", 200, "y"))
    assert running(engine) == {"web": 4, "api": 4}
    assert attempts.call_count < 30


def test_why_does_not_blame_gang_if_its_limit_is_lifted():
    engine = then(reclaiming(enableJobStarving=False), workload("Deployment", "api", 6, "y"))
    assert running(engine) == {"web": 4, "api": 4}
    assert "enableJobStarving" not in str(engine.why("deployment/api"))


@pytest.mark.parametrize(("ending", "evicts"), [("finish", False), ("by the clock", False), ("anew", True)])
def test_a_succeeded_pod_counts_for_the_minimum_of_its_job(ending, evicts):
    config = conf("enqueue, allocate, reclaim", "priority gang conformance", "drf predicates proportion")
    batch = workload("Job", "batch", 1, "y", **lasting(60))
    batch["spec"]["completions"] = 2
    engine = Engine(config, finish_by_duration=ending == "by the clock")
    engine.apply(NODE, queue("x"), queue("y"), batch)
    engine.run_until(10 * SECOND)
    (first,) = engine.bindings
    engine.apply(workload("Deployment", "web", 7, "x"))
    engine.run_until(20 * SECOND)
    engine.apply(node("n", 7))  # so the Job's next pod finds no room
    if ending != "by the clock":
        engine.finish(first)
    if ending == "anew":
        engine.delete("job/batch")
        engine.apply(batch)
    engine.run_until(70 * SECOND)
    assert bool(engine.evicted) == evicts
