"""A dump sets the present, and Kueue goes on from it by its ordinary rules."""

import pytest

from gangsched import Engine, GangschedError
from tests.dump_manifests import admitted_job, at, condition, dumped, pending_job, pod
from tests.kueue_manifests import after, cluster, job, node, priority_class, queue, queued, template

SECOND = 10**9
MINUTE = 60 * SECOND
NEW = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new"}, "spec": template()["spec"]}
OF_TEAM = {"namespaceSelector": {"matchLabels": {"team": "ml"}}}


def created(engine, name):
    return engine.cluster.pods[f"default/{name}"].creation_timestamp


@pytest.mark.parametrize("year", [2024, 2027])
@pytest.mark.parametrize("reads", ["one", "two", "each object", "the new pod first"])
def test_a_new_pod_is_younger_than_all_of_a_dump(year, reads):
    old, last = pod("old", at(0, year)), pod("last", at(10, year))
    calls = {
        "one": [[NEW, old, last]],
        "two": [[old, last], [NEW]],
        "each object": [[old], [last], [NEW]],
        "the new pod first": [[NEW], [old, last]],
    }
    engine = Engine()
    engine.run_until(5 * SECOND)
    for objects in calls[reads]:
        engine = engine.fork()
        engine.apply(*objects)
    assert engine.now == 5 * SECOND
    assert created(engine, "last") - created(engine, "old") == 10 * MINUTE
    assert created(engine, "new") == created(engine, "last") + 1


def test_a_heartbeat_of_an_earlier_read_counts_as_the_present():
    beating = dumped(node(), **node()["status"], conditions=[condition("Ready", lastHeartbeatTime=at(30))])
    engine = Engine()
    engine.apply(beating)
    engine.apply(pod("old", on="n"))
    assert created(engine, "old") == engine.cluster.pods["default/old"].status.start_time == -30 * MINUTE - 1


@pytest.mark.parametrize("last", ["2026-03-02T09:10:00Z", "2026-03-02T08:10:00-01:00", "2026-03-02t09:10:00.0z"])
def test_the_newest_time_is_found_in_any_form(last):
    engine = Engine()
    engine.apply(pod("old", at(5)), pod("last", last), pod("east", "2026-03-02T11:00:00+02:00"), pod("next", at(6)))
    ages = [-1 - created(engine, name) for name in ("last", "next", "old", "east")]
    assert ages == [0, 4 * MINUTE, 5 * MINUTE, 10 * MINUTE]


def test_a_refused_dump_sets_no_date():
    engine = Engine()
    with pytest.raises(GangschedError):
        engine.apply(pod("old", at(0, 2020)), {**NEW, "spec": {}})
    engine.apply(pod("old"))
    assert created(engine, "old") == -1


def test_a_forecast_counts_the_time_since_the_dump_was_read():
    engine = Engine()
    engine.apply(node(gpus=1), pod("old", on="n", activeDeadlineSeconds=900), pod("last", at(10)))
    assert engine.why("last").forecast.starts_in_seconds == 300
    engine.run_until(100 * SECOND)
    assert engine.why("last").forecast.starts_in_seconds == 200


def test_a_new_job_waits_behind_the_dumped_head():
    engine = cluster(queue("x", 3, queueingStrategy="StrictFIFO"), admitted_job("a", 2), pending_job("b", 2, at(9)))
    assert after(engine, job("new", "x")) == {"a": 2}


def test_hold_and_drain_evicts_a_dumped_job_until_it_is_lifted():
    engine = cluster(queue("x", 2), admitted_job("a", 2))
    assert after(engine, queue("x", 2, stopPolicy="HoldAndDrain")) == {}
    assert after(engine, queue("x", 2)) == {"a": 2}


def test_a_dumped_job_that_grows_is_evicted():
    assert after(cluster(queue("x", 2), admitted_job("a", 2)), job("a", "x", 3)) == {}


def test_a_dumped_job_returns_quota_as_its_pods_succeed():
    engine = cluster(queue("x", 2), admitted_job("a", 2), pending_job("b", 1))
    assert after(engine) == {"a": 2}
    engine.finish("pod/a-0")
    assert after(engine) == {"a": 1, "b": 1}


def test_the_timeout_of_a_dumped_workload_runs_on():
    starting = admitted_job("a", 2, condition("PodsReady", "False", reason="WaitForStart"), on="")
    engine = cluster(queue("x", 2), starting, pending_job("b", 1, at(10)), gpus=1)
    engine.run_until(19 * MINUTE)
    assert after(engine) == {"a": 1}
    engine.run_until(20 * MINUTE + 30 * SECOND)
    assert after(engine) == {"b": 1}


def test_the_backoff_of_a_dumped_workload_runs_on():
    engine = cluster(queue("x", 2), pending_job("a", 1, requeueState={"count": 2, "requeueAt": at(2)}))
    assert after(engine, job("new", "x")) == {"new": 1}
    engine.run_until(2 * MINUTE)
    assert after(engine) == {"new": 1, "a": 1}


@pytest.mark.parametrize("pods", [1, 2])
def test_a_deleted_pod_returns_no_quota(pods):
    engine = cluster(queue("x", pods))
    after(engine, job("a", "x", pods), job("b", "x"))
    engine.delete(engine.cluster.jobs["job/default/a"].pods[0])
    engine = engine.fork()
    assert "b" not in after(engine)
    assert after(engine, job("a", "x", pods)) == {"a": pods}


@pytest.mark.parametrize("end", [Engine.finish, Engine.delete])
def test_the_quota_of_a_deleted_pod_returns_with_its_job(end):
    engine = cluster(queue("x", 2))
    after(engine, job("a", "x", 2), job("b", "x", 2))
    engine.delete(engine.cluster.jobs["job/default/a"].pods[0])
    end(engine, "job/a")
    assert after(engine) == {"b": 2}


def test_an_evicted_replica_goes_to_the_end_of_the_line():
    replica = {"metadata": {"labels": {"app": "web"}}, "spec": {**template()["spec"], "restartPolicy": "Always"}}
    web = queued("apps/v1", "Deployment", "web", "x", selector={"matchLabels": {"app": "web"}}, template=replica)
    engine = cluster(queue("x", 1, preemption={"withinClusterQueue": "LowerPriority"}), priority_class(9))
    for each in (web, job("batch", "x"), job("urgent", "x", priority=9)):
        engine.advance(60)
        after(engine, each)
    engine.finish("urgent")
    assert after(engine) == {"batch": 1}


def test_a_missing_namespace_is_assumed_to_match_and_that_is_said():
    engine = cluster(queue("x", 1, **OF_TEAM))
    assert after(engine, job("a", "x")) == {"a": 1}
    assert "the input has no Namespace default" in engine.warnings[0]
    assert after(engine, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}, job("b", "x"))
    assert "does not match namespace default" in engine.why("b").summary


def test_the_name_of_a_missing_namespace_is_known():
    engine = cluster(queue("x", 1, namespaceSelector={"matchLabels": {"kubernetes.io/metadata.name": "lab"}}))
    assert (after(engine, job("a", "x")), engine.warnings) == ({}, [])


def test_dumped_workloads_show_whether_a_missing_namespace_matches():
    queues = list(map(dumped, queue("x", 2, **OF_TEAM)))
    matching = cluster(queues, admitted_job("a", 1))
    assert (after(matching, job("new", "x")), matching.warnings) == ({"a": 1, "new": 1}, [])
    refusal = condition("QuotaReserved", "False", message="workload namespace doesn't match ClusterQueue selector")
    assert after(cluster(queues, pending_job("a", 1, conditions=[refusal])), job("new", "x")) == {}


@pytest.mark.parametrize("name", ["localqueue/x", "lq/default/x", "clusterqueues.kueue.x-k8s.io/x", "resourceflavor/a"])
def test_kueues_objects_are_deleted_by_name(name):
    engine = cluster(queue("x", 2))
    engine.delete(name)
    assert after(engine, job("a", "x")) == {}


def test_a_job_whose_workload_is_deleted_loses_its_quota():
    engine = cluster(queue("x", 2), admitted_job("a", 2), pending_job("b", 2, at(5)))
    engine.delete("workload/job-a")
    assert after(engine) == {"b": 2}
