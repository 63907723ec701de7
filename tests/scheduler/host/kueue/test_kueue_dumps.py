"""What Kueue takes over from a dump: the quota in use, the admitted pods, the timers, and edits of a Workload."""

import pytest

from gangsched import Engine
from tests.dump_manifests import admitted_job, at, condition, dumped, pending_job, pod
from tests.kueue_manifests import (
    GPU,
    after,
    cluster,
    configuration,
    flavor,
    job,
    kueue,
    node,
    priority_class,
    queue,
    template,
)
from tests.scheduler.host.engines import engine_with
from tests.scheduler.host.kueue_objects import HIGH, PREEMPTS, with_spec

MINUTE = 60 * 10**9
NOW = dumped({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "now"}}, at(10))
"""It makes 09:10 the present of a dump."""
GATES = [{"name": f"kueue.x-k8s.io/{name}"} for name in ("admission", "topology")]


def free(engine):
    """How many of 10 pods of one GPU queue x would admit."""
    copy = engine.fork()
    copy.apply(job("probe", "x", 10, minimum=1))
    return sum("/probe-" in key for key in copy.core.world.pods)


def minutes_left(engine):
    due = engine.lifecycle.next_due()
    return due and round((due - engine.now) / MINUTE)


def holding(name="w", declared=4, done=0, spec=None, conditions=(), **assignment):
    """An admitted Workload whose job is not in the dump."""
    assignment = {"name": "main", "count": 4, "flavors": {GPU: "a"}, "resourceUsage": {GPU: "4"}, **assignment}
    pod_sets = [{"name": "main", "count": declared, "template": template()}]
    return dumped(
        kueue("Workload", name, queueName="x", podSets=pod_sets, **spec or {}),
        admission={"clusterQueue": "x", "podSetAssignments": [assignment]},
        reclaimablePods=[{"name": "main", "count": done}],
        conditions=list(conditions),
    )


def reporting(total, field="flavorsReservation", **status):
    cluster_queue, local = queue("x", 10)
    return [
        dumped(cluster_queue, **{field: [{"name": "a", "resources": [{"name": GPU, "total": total}]}]}, **status),
        local,
    ]


def queued_pod(name, **fields):
    manifest = pod(name, **fields)
    manifest["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "x"}
    return manifest


# --- quota in use -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("fields", "used"),
    [
        ({}, 4),
        ({"resourceUsage": {GPU: "8"}, "done": 1}, 6),
        ({"done": 9}, 0),
        ({"declared": 6, "done": 2}, 4),
        ({"declared": 6, "done": 3}, 3),
        ({"count": None, "done": 1}, 3),
        ({"count": 3, "resourceUsage": None}, 3),
        ({"resourceUsage": {GPU: "lots"}}, 4),
        ({"count": 0}, 0),
        ({"flavors": None}, 0),
        ({"flavors": ["a"]}, 0),
        ({"conditions": [condition("Finished")]}, 0),
        ({"conditions": [condition("Finished", "False")]}, 4),
    ],
    ids=str,
)
def test_a_workload_holds_its_usage_less_that_of_its_reclaimable_pods(fields, used):
    assert free(cluster(queue("x", 10), holding(**fields))) == 10 - used


@pytest.mark.parametrize(("usage", "used"), [({GPU: "4"}, 4), (None, 0)])
def test_without_its_pod_sets_a_workload_holds_what_its_admission_says(usage, used):
    assert free(cluster(queue("x", 10), with_spec(holding(count=None, resourceUsage=usage), podSets=None))) == 10 - used


@pytest.mark.parametrize(
    ("field", "total", "before", "after_it"),
    [("flavorsReservation", 7, 3, 7), ("flavorsUsage", 5, 5, 9), ("flavorsUsage", 1, 6, 10)],
)
@pytest.mark.parametrize("reads", [1, 2])
def test_the_usage_that_no_workload_explains_never_returns(field, total, before, after_it, reads):
    engine = cluster(reporting(total, field), *[holding()] * (reads == 1))
    engine.apply([holding()] * (reads == 2))
    assert free(engine) == before
    engine.delete("workload/w")
    assert free(engine) == after_it


def test_a_job_that_runs_without_its_workload_explains_the_reported_usage_too():
    owner, _, *pods = admitted_job("a", 2)
    engine = cluster(reporting(3), owner, pods)
    assert free(engine) == 7
    engine.finish("pod/a-0")
    assert free(engine) == 8


def test_a_queue_that_reports_usage_may_be_deleted():
    engine = cluster(reporting(3), queue("y", 1))
    engine.delete("clusterqueue/x")
    assert after(engine, job("j", "y")) == {"j": 1}


@pytest.mark.parametrize(("selector", "left_in_a"), [("a", 9), ("b", 10)])
def test_a_pod_without_a_workload_is_charged_to_the_first_flavor_that_suits_it(selector, left_in_a):
    running = queued_pod("p", on="n", nodeSelector={"pool": selector})
    running["spec"]["containers"][0]["resources"]["limits"]["cpu"] = 1
    assert free(cluster(flavor("b"), queue("x", {"a": 10, "b": 1}), running)) == left_in_a


@pytest.mark.parametrize("queues", [queue("y", 1), queue("x", {"missing": 1, "a": 1})], ids=["no queue", "no flavor"])
@pytest.mark.parametrize("has_workload", [False, True])
def test_a_dumped_job_runs_on_in_a_queue_that_is_broken(queues, has_workload):
    owner, workload, *pods = admitted_job("a", 2)
    workload["status"]["admission"]["podSetAssignments"][0]["flavors"] = {GPU: "missing"}
    engine = cluster(queues, owner, *[workload] * has_workload, pods)
    engine.finish("pod/a-0")
    assert (after(engine), engine.why()) == ({"a": 1}, [])


@pytest.mark.parametrize(("status", "bound"), [("True", {"j": 1}), ("False", {})])
def test_a_flavor_that_a_dump_lacks_exists_if_its_queue_is_active(status, bound):
    engine = engine_with()
    assert (
        after(engine, node(), flavor("other"), reporting(0, conditions=[condition("Active", status)]), job("j", "x"))
        == bound
    )


# --- victims ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("minutes", "kept"), [((5, 1), "b"), ((1, 5), "a")])
def test_the_dumped_job_that_got_its_quota_last_is_evicted_first_but_after_a_new_one(minutes, kept):
    jobs = [
        admitted_job(name, 1, condition("QuotaReserved", since=at(n))) for name, n in zip("ab", minutes, strict=True)
    ]
    engine = cluster(queue("x", 3, **PREEMPTS), priority_class(9), *jobs)
    after(engine, job("new", "x"))
    assert after(engine, job("high", "x", 2, priority=9)) == {kept: 1, "high": 2}


def test_a_job_without_its_workload_has_the_priority_of_its_label():
    jobs = [admitted_job(name, 1, priority=priority) for name, priority in (("a", 9), ("b", None))]
    engine = cluster(
        queue("x", 2, **PREEMPTS), priority_class(5), priority_class(9), *((each[0], each[2]) for each in jobs)
    )
    assert after(engine, job("one", "x", priority=5), job("two", "x", priority=5)) == {"a": 1, "one": 1}


@pytest.mark.parametrize(("own", "node_name"), [({}, "m"), ({"pool": "a"}, None)])
def test_an_eviction_takes_back_the_labels_of_the_flavor_unless_the_user_wrote_them(own, node_name):
    objects = admitted_job("a", 1)
    objects[1]["spec"]["podSets"][0]["template"]["spec"]["nodeSelector"] = own
    engine = cluster(
        node("m", pool="b"), flavor("b"), queue("x", {"a": 1, "b": 0}, **PREEMPTS), priority_class(9), objects
    )
    after(engine, job("high", "x", priority=9))
    after(engine, queue("x", {"a": 1, "b": 1}))
    assert engine.bindings.get("default/a-0") == node_name


# --- pods -------------------------------------------------------------------------------------------------------------


def test_a_gated_pod_waits_until_something_changes_and_then_loses_only_kueues_gates():
    own = {"name": "example.com/data"}
    engine = cluster(queue("x", 1), queued_pod("p", schedulingGates=[*GATES, own]))
    assert len(engine.cluster.pods["default/p"].scheduling_gates) == 3
    engine.apply(queue("x", 2))
    admitted = engine.cluster.pods["default/p"]
    assert (admitted.scheduling_gates, admitted.spec.node_selector) == ((own["name"],), {"pool": "a"})


def test_the_pods_of_a_group_share_the_workload_that_they_own():
    pods, workload = [queued_pod(name, on="n") for name in "pq"], holding(declared=2, count=2, resourceUsage=None)
    owners = [{"apiVersion": "v1", "kind": "Pod", "name": name, "uid": f"Pod-{name}"} for name in "pq"]
    workload["metadata"]["ownerReferences"] = owners
    engine = cluster(queue("x", 10), workload, pods)
    assert free(engine) == 8
    engine.finish("pod/p")
    assert free(engine) == 9
    engine.finish("pod/q")
    assert free(engine) == 10


def test_a_dumped_job_may_have_more_pods_than_its_workload_counts():
    owner, workload, *pods = admitted_job("a", 1)
    engine = cluster(queue("x", 10), owner, workload, pods, pod("a-surplus", None, owner, "n"))
    assert (after(engine), engine.evicted, free(engine)) == ({"a": 2}, {}, 9)


def test_a_waiting_dumped_job_keeps_its_minimum():
    owner, workload = pending_job("a", 3)
    owner["metadata"]["annotations"]["kueue.x-k8s.io/job-min-parallelism"] = "2"
    engine = cluster(queue("x", 2), owner, workload, holding(count=1, resourceUsage=None))
    engine.delete("workload/w")
    assert after(engine) == {"a": 2}


def test_a_waiting_workload_without_its_job_takes_quota_by_its_own_minimum():
    waiting = dumped(
        kueue(
            "Workload",
            "waiting",
            queueName="x",
            podSets=[{"name": "main", "count": 9, "minCount": 2, "template": template()}],
        )
    )
    engine = cluster(queue("x", 4), waiting, holding())
    engine.delete("workload/w")
    assert free(engine) == 0


def test_a_pod_that_the_user_adds_to_an_admitted_job_does_not_get_the_job_evicted():
    owner, workload, running = admitted_job("a", 1)
    added = {
        **running,
        "metadata": {"name": "a-more", "ownerReferences": running["metadata"]["ownerReferences"]},
        "spec": {**running["spec"], "nodeName": ""},
        "status": {},
    }
    assert after(cluster(queue("x", 1), owner, workload, running, added)) == {"a": 2}


# --- timers -----------------------------------------------------------------------------------------------------------


def not_ready(reason):
    return condition("PodsReady", "False", at(2), reason=reason)


@pytest.mark.parametrize(
    ("conditions", "timeout", "minutes", "blocks"),
    [
        ([not_ready("WaitForStart")], "30m", 20, True),
        ([not_ready("WaitForRecovery")], "30m", 7, True),
        ([not_ready("WaitForStart")], "5m", None, True),
        ([condition("PodsReady")], "30m", None, False),
        ([not_ready("WaitForStart"), condition("Admitted", "False")], "30m", None, False),
    ],
    ids=["since the admission", "since the loss of a pod", "passed already", "ready", "only reserved"],
)
def test_the_timeout_that_is_left_to_a_dumped_job(conditions, timeout, minutes, blocks):
    config = configuration(waitForPodsReady={"timeout": timeout, "recoveryTimeout": "15m", "blockAdmission": True})
    engine = cluster(NOW, config, queue("x", 10), admitted_job("a", 1, *conditions, on=""), gpus=0)
    assert minutes_left(engine) == minutes
    engine.apply(job("new", "x"))
    assert ("default/new-00000" not in engine.core.world.pods) == blocks


def test_the_timeout_of_a_dumped_job_ends_when_its_last_pod_is_bound():
    owner, workload, _, second = admitted_job("a", 2, not_ready("WaitForStart"), on="")
    engine = cluster(NOW, queue("x", 2), owner, workload, pod("a-0", None, owner, "n"), second)
    assert minutes_left(engine) == 20
    engine.run_ready()
    assert minutes_left(engine) is None


@pytest.mark.parametrize(
    ("evicted", "timestamp", "first"),
    [
        ({"reason": "PodsReadyTimeout"}, "Eviction", "b"),
        ({"reason": "PodsReadyTimeout"}, "Creation", "a"),
        ({"reason": "PodsReadyTimeout", "status": "False"}, "Eviction", "a"),
        ({"reason": "Preempted"}, "Eviction", "a"),
    ],
)
def test_a_dumped_job_is_in_line_since_its_timeout(evicted, timestamp, first):
    config = configuration(waitForPodsReady={"requeuingStrategy": {"timestamp": timestamp}})
    jobs = pending_job("b", 4, at(5)), pending_job("a", 4, conditions=[condition("Evicted", since=at(8), **evicted)])
    engine = cluster(config, queue("x", 4), holding(), *jobs)
    engine.delete("workload/w")
    assert after(engine) == {first: 4}


@pytest.mark.parametrize(("count", "backoff"), [(None, 1), (-3, 1), (2, 4)])
def test_the_next_backoff_counts_the_timeouts_of_the_cluster(count, backoff):
    objects = admitted_job("a", 1, not_ready("WaitForStart"), on="")
    objects[1]["status"]["requeueState"] = {"count": count}
    engine = cluster(queue("x", 1), objects, gpus=0)
    engine.run_until(engine.lifecycle.next_due())
    assert minutes_left(engine) == backoff


# --- edits of a Workload ----------------------------------------------------------------------------------------------


def test_a_waiting_workload_follows_an_edit_of_its_backoff():
    engine = cluster(NOW, queue("x", 1), pending_job("a", 1, requeueState={"requeueAt": at(50)}))
    assert after(engine, pending_job("a", 1, requeueState={"requeueAt": at(12)})[1]) == {}
    assert minutes_left(engine) == 2
    assert after(engine, pending_job("a", 1, requeueState={"count": 1})[1]) == {"a": 1}


def test_a_workload_that_is_applied_again_unchanged_starts_nothing():
    owner, workload = pending_job("a", 1)
    assert after(cluster(queue("x", 1), owner, workload), workload) == {}


@pytest.mark.parametrize(
    ("status", "is_followed"),
    [({}, True), ({"conditions": [condition("Finished")]}, False), ({"admission": {"clusterQueue": "x"}}, False)],
    ids=["waiting", "finished", "admitted"],
)
def test_a_waiting_workload_is_deactivated_only_by_a_manifest_that_still_waits(status, is_followed):
    engine = cluster(queue("x", 4), holding(), pending_job("a", 1))
    engine.apply(with_spec(pending_job("a", 1, **status)[1], active=False))
    engine.delete("workload/w")
    assert after(engine) == ({} if is_followed else {"a": 1})


def test_an_admitted_workload_keeps_its_timer_if_its_manifest_comes_again_as_waiting():
    engine = cluster(NOW, queue("x", 1), admitted_job("a", 1, not_ready("WaitForStart"), on=""), gpus=0)
    engine.apply(pending_job("a", 1)[1])
    assert minutes_left(engine) == 20


def test_a_backoff_of_the_simulation_outlasts_the_dumped_manifest():
    engine = cluster(queue("x", 1), admitted_job("a", 1, not_ready("WaitForStart"), on=""), gpus=0)
    engine.run_until(engine.lifecycle.next_due())
    engine.apply(pending_job("a", 1)[1])
    assert minutes_left(engine) == 1


@pytest.mark.parametrize(
    ("holders", "bound"), [([], {"a": 4}), ([holding()], {"b": 4})], ids=["alone", "behind another"]
)
def test_a_waiting_job_whose_workload_is_deleted_gets_a_new_one_at_the_end_of_the_line(holders, bound):
    others = [pending_job("b", 4, at(5))] * len(holders)
    engine = cluster(queue("x", 4), pending_job("a", 4), *others, *holders)
    engine.delete("workload/job-a")
    for _ in holders:
        engine.delete("workload/w")
    assert after(engine) == bound


@pytest.mark.parametrize(
    ("spec", "status"), [({"active": False}, {}), ({}, {"requeueState": {"count": 5, "requeueAt": at(50)}})]
)
def test_the_new_workload_is_active_and_has_had_no_timeout(spec, status):
    owner, workload = pending_job("a", 1, **status)
    engine = cluster(queue("x", 1), owner, with_spec(workload, **spec), gpus=0)
    engine.delete("workload/job-a")
    assert minutes_left(engine) == 30
    engine.run_until(30 * MINUTE)
    assert minutes_left(engine) == 1


def test_a_refusal_in_another_queue_says_nothing_about_this_ones_selector():
    queues = map(dumped, queue("x", 2, namespaceSelector={"matchLabels": {"team": "ml"}}))
    refusal = condition("QuotaReserved", "False", message="workload namespace doesn't match ClusterQueue selector")
    refused = with_spec(pending_job("a", 1, conditions=[refusal])[1], queueName="y")
    assert after(cluster(queues, refused), job("new", "x")) == {"new": 1}


def test_a_dumped_job_has_the_priority_of_its_workload_and_not_that_of_its_pods():
    owner, workload, running = admitted_job("a", 1)
    running["spec"] |= {"priorityClassName": "high", "priority": 9}
    engine = cluster(HIGH, queue("x", 1, **PREEMPTS), priority_class(5), owner, workload, running)
    assert after(engine, job("new", "x", priority=5)) == {"new": 1}


def test_a_dumped_pod_is_charged_and_freed_in_the_flavor_that_its_selector_shows():
    owner, workload, in_a, in_b = admitted_job("a", 2)
    workload["status"]["admission"]["podSetAssignments"] = [
        {"name": name, "count": 1, "flavors": {GPU: name}, "resourceUsage": {GPU: 1}} for name in "ab"
    ]
    in_b["spec"] |= {"nodeSelector": {"pool": "b"}, "containers": template(0)["spec"]["containers"]}
    engine = cluster(flavor("b"), queue("x", {"a": 10, "b": 1}), owner, workload, in_a, in_b)
    assert free(engine) == 9
    engine.finish("pod/a-0")
    assert free(engine) == 10


def with_uid(dumped_job, uid):
    dumped_job[1]["metadata"]["uid"] = uid
    return dumped_job


@pytest.mark.parametrize(("uids", "admitted"), [("12", {"b": 4}), ("21", {"a": 3})])
def test_of_dumped_workloads_of_equal_age_the_one_with_the_lower_uid_is_admitted_first(tmp_path, uids, admitted):
    jobs = map(with_uid, (pending_job("b", 4), pending_job("a", 3)), uids)
    cluster(queue("x", 4), holding(), *jobs).save(tmp_path / "saved.json")
    engine = Engine.load(tmp_path / "saved.json")
    engine.delete("workload/w")
    assert after(engine) == admitted


@pytest.mark.parametrize(("uids", "kept"), [("12", "b"), ("21", "a")])
def test_of_dumped_workloads_that_got_their_quota_together_the_one_with_the_lower_uid_is_evicted_first(uids, kept):
    jobs = map(with_uid, (admitted_job("a", 1), admitted_job("b", 1)), uids)
    engine = cluster(queue("x", 2, **PREEMPTS), priority_class(9), *jobs)
    assert after(engine, job("high", "x", priority=9)) == {kept: 1, "high": 1}


@pytest.mark.parametrize(("created", "runs"), [(0, "admitted"), (1, "pending")])
def test_a_dumped_workload_of_the_same_second_is_not_newer(created, runs):
    admitted = with_uid(admitted_job("admitted", 1), "2")
    admitted[1]["metadata"]["creationTimestamp"] = at(created)
    preempts = {"withinClusterQueue": "LowerOrNewerEqualPriority"}
    engine = cluster(queue("x", 1), admitted, with_uid(pending_job("pending", 1), "1"))
    assert after(engine, queue("x", 1, preemption=preempts)) == {runs: 1}


def test_of_the_jobs_without_a_workload_the_youngest_is_evicted_first_but_after_a_new_one():
    young, old = ([each[0], each[2]] for each in (admitted_job("young", 1), admitted_job("old", 1)))
    young[1]["metadata"]["creationTimestamp"] = at(5)
    engine = cluster(queue("x", 3, **PREEMPTS), priority_class(9), young, old)
    after(engine, job("new", "x"))
    assert after(engine, job("one", "x", priority=9)) == {"young": 1, "old": 1, "one": 1}
    assert after(engine, job("two", "x", priority=9)) == {"old": 1, "one": 1, "two": 1}


def test_a_running_job_that_comes_in_a_later_read_is_charged_and_counts_as_having_been_ready():
    owner, _, waiting = admitted_job("a", 1, on="")
    engine = cluster(
        configuration(waitForPodsReady={"timeout": "30m", "recoveryTimeout": "5m"}), queue("x", 10), gpus=1
    )
    engine.apply(owner, waiting)
    assert (free(engine), minutes_left(engine)) == (9, None)
    engine.run_ready()
    engine.api_server.drain(engine.cluster.nodes["n"].node)
    assert minutes_left(engine) == 5


def test_a_written_pod_with_kueues_gate_is_admitted_at_once_beside_a_dump():
    written = {**queued_pod("p", schedulingGates=GATES[:1]), "status": {}}
    written["metadata"] = {"name": "p", "labels": written["metadata"]["labels"]}
    engine = cluster(queue("x", 10), holding(), written)
    engine.run_ready()
    assert engine.bindings == {"default/p": "n"}


def test_a_workload_and_a_queue_may_come_in_one_later_read():
    engine = cluster(queue("x", 1))
    engine.apply(queue("x", 10), holding())
    assert free(engine) == 6


def test_a_waiting_workload_without_a_minimum_is_admitted_whole_or_not_at_all():
    engine = cluster(queue("x", 4), pending_job("a", 5)[1], holding())
    engine.delete("workload/w")
    assert free(engine) == 4


def test_an_eviction_leaves_the_rest_of_a_dumped_pods_selector():
    owner, workload, running = admitted_job("a", 1)
    running["spec"]["nodeSelector"]["zone"] = "z"
    engine = cluster(queue("x", 1), owner, workload, running)
    after(engine, flavor("b"), queue("x", {"b": 1}, stopPolicy="HoldAndDrain"))
    after(engine, queue("x", {"b": 1}))
    assert engine.cluster.pods["default/a-0"].spec.node_selector == {"zone": "z", "pool": "b"}
