"""``why`` explains a loan, a guarantee, a queue's own priorities and a capability, and its remedies start the job."""

import json

import pytest
from attrs import evolve

from gangsched import Engine, make_node, make_pod, make_pods, make_queue, replay_trace, to_manifest
from tests.plugins.queue_sort.elastic import by_job, gang, node, play, queue

WITHOUT_SHARES = ["drf", "hdrf", "fairshare"]


def remedies_that_start(engine, name):
    """Try each remedy on a fork, and return their kinds."""
    remedies = engine.why(name).remedies
    for remedy in remedies:
        fork = engine.fork()
        remedy.apply(fork)
        fork.run()
        assert by_job(fork.bindings)[name] > by_job(engine.bindings)[name], remedy.text
    return [remedy.kind for remedy in remedies]


def about_loans(answer):
    return [line for line in answer.details if " loan " in line]


# --- loans ------------------------------------------------------------------------------------------------------------


def test_a_job_waits_for_a_loan_while_another_queues_share_is_not_free():
    running = [node("n", 12), queue("a"), queue("b", 4), queue("c"), *gang("old", "c", 6, 6)]
    engine, _ = play(running, [*gang("j", "a", 6, 6), *gang("rival", "b", 8, 8)], policy="proportion")
    answer = engine.why("j")
    assert answer.cause == "queue"
    assert about_loans(answer) == [
        "It needs a loan beyond the share of queue a, and gets none until the other queues' unused shares are free:"
        " queue b is due 8 GPUs more (6 free)."
    ]
    assert "raise-queue-weight" in remedies_that_start(engine, "j")


def test_a_job_that_may_borrow_lacks_only_free_resources():
    running = [node("n", 8), queue("a"), queue("b"), *gang("old", "b", 4, 4)]
    engine, _ = play(running, gang("j", "a", 6, 6), policy="proportion")
    answer = engine.why("j")
    assert answer.cause == "capacity"
    assert about_loans(answer) == [
        "It needs a loan beyond the share of queue a, so it takes only free resources, after the jobs that are within"
        " their shares."
    ]
    assert {"add-nodes", "wait-for-jobs"} <= set(remedies_that_start(engine, "j"))


def test_a_job_that_needs_a_loan_and_a_cleared_node_is_told_that_a_loan_evicts_nothing():
    cluster = [node("x", 8), node("y", 8), queue("a"), queue("b", 4), queue("c")]
    running = [*gang("old", "b", 2, 2, gpu=5), *gang("rival", "c", 1, 2, gpu=8)]
    urgent = gang("j", "a", 1, 1, priority=1000, gpu=4)
    engine, _ = play(cluster, running, urgent, policy="proportion", plugins=["DefaultPreemption"])
    answer = engine.why("j")
    assert answer.cause == "fragmentation"
    assert "It needs a loan beyond the share of queue a" in about_loans(answer)[0]
    assert "a loan evicts nothing" in answer.preemption
    assert remedies_that_start(engine, "j")


def beside_a_nominee(*, gpus, priority=0, old_gpus=2):
    """Queue a deserves 8 GPUs. Its pod of 2 GPUs and priority 100 waits for a victim when the pod j comes."""

    def pod(name, team, count):
        return make_pod(name).requests(gpu=count).in_queue(team)

    engine = Engine(policy="proportion", plugins=["DefaultPreemption"], on_warning=lambda _: None)
    engine.apply(make_node("x").capacity(gpu=2).obj(), make_node("y").capacity(gpu=14).obj(), queue("a"), queue("b"))
    victim = (
        pod("victim", "b", 2).node("x").terminating().condition("DisruptionTarget", "True", "PreemptionByScheduler")
    )
    nominee = pod("nominee", "a", 2).priority(100).node_selector("kubernetes.io/hostname", "x").nominated("x")
    engine.apply(pod("old", "b", old_gpus).node("y").obj(), pod("huge", "b", 20).obj(), victim.obj(), nominee.obj())
    engine.apply(pod("j", "a", gpus).priority(priority).obj())
    engine.run_until("20s")
    return engine


def test_the_nominated_job_counts_when_a_job_is_told_why_it_does_not_preempt():
    engine = beside_a_nominee(gpus=7, priority=50, old_gpus=8)
    assert "it would pass its queue's share, and a loan evicts nothing" in engine.why("pod/j").preemption


def test_a_nominated_job_whose_victims_have_ended_is_not_told_to_wait_for_them():
    engine = beside_a_nominee(gpus=9, priority=200)
    assert "waits for the victims" in engine.why("pod/nominee").preemption
    engine.apply(make_pod("unrelated").node("y").terminating().obj())
    engine.delete("pod/victim")
    engine.apply(make_pod("intruder").requests(gpu=2).priority(200).node("x").obj())
    assert "a loan evicts nothing" in engine.why("pod/nominee").preemption


@pytest.mark.parametrize("gpus", [7, 9], ids=["within the share by itself", "above the share"])
def test_a_job_gets_a_loan_beside_the_nominated_job_of_its_queue(gpus):
    engine = beside_a_nominee(gpus=gpus)
    assert engine.bindings["default/j"] == "y"
    engine.delete("pod/victim")
    engine.run_until("21s")
    assert engine.bindings["default/nominee"] == "x"


def test_a_gang_that_has_begun_is_told_of_no_loan():
    """Queue a deserves 4 GPUs. Its gang of 6 has lost a node, and another queue's pods have the rest."""
    teams = [queue("a"), queue("b")]
    group, *members = gang("j", "a", 6, 6)
    holding = [evolve(pod, node_name="n") for pod in members[:5]]
    others = make_pods(3, "other").requests(gpu=1).in_queue("b").node("n").obj()
    objects = [node("n", 8), *teams, group, *holding, members[5], *others, *gang("huge", "b", 9, 9)]
    answer = play(objects, policy="proportion")[0].why("j")
    assert (answer.cause, about_loans(answer)) == ("capacity", [])


def test_a_queue_at_its_share_gets_no_loan():
    running = [node("n", 8), queue("a"), queue("b"), *gang("old", "a", 4, 4), *gang("huge", "b", 9, 9)]
    engine, _ = play(running, gang("j", "a", 2, 2), policy="proportion")
    assert about_loans(engine.why("j")) == [
        "Queue a gets no loan beyond its share, because it has no share of nvidia.com/gpu left."
    ]
    assert about_loans(engine.why("huge")) == []  # no loan would make the cluster large enough
    assert remedies_that_start(engine, "j")


@pytest.mark.parametrize(
    ("own_queue", "options"),
    [
        (queue("a", capability=5), {"policy": "proportion"}),
        (queue("a", 9), {"policy": "proportion"}),
        (queue("a"), {"policy": "proportion", "plugin_args": "Proportion.borrow=true"}),
        (queue("a"), {"policy": "drf"}),
    ],
    ids=["a capability binds", "within its share", "queues borrow", "no limit by shares"],
)
def test_no_loan_is_mentioned_where_none_decides(own_queue, options):
    engine, _ = play([node("n", 8), own_queue, queue("b"), *gang("old", "b", 4, 4)], gang("j", "a", 6, 6), **options)
    assert engine.why("j").state == "waiting"
    assert about_loans(engine.why("j")) == []


# --- guarantees -------------------------------------------------------------------------------------------------------

TWO_GANGS = [
    *(node("n0", 8), node("n1", 8), queue("a"), queue("b"), queue("c", guarantee=4)),
    *gang("first", "a", 8, 8),
    *gang("second", "b", 8, 8),
]
RESTORES = "Reclaim restores the guarantee of queue c, 4 GPUs, even if that breaks a queue's only job."


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["proportion", "drf", "hdrf"])
def test_a_job_that_a_guarantee_will_start_is_told_so(policy):
    engine, _ = play(TWO_GANGS, policy=policy, plugins=["Reclaim"])
    engine.apply(gang("j", "c", 4, 4))
    answer = engine.why("j")
    assert answer.state == "running"
    assert answer.details[0].startswith("It evicts 8 pods")
    assert RESTORES in answer.details


def test_a_job_that_reclaims_beyond_its_guarantee_is_not_told_so():
    running = [node("n", 16), queue("a"), queue("c", guarantee=4), *gang("old", "a", 16, 1)]
    engine, _ = play(running, policy="proportion", plugins=["Reclaim"])
    engine.apply(gang("j", "c", 6, 6))
    answer = engine.why("j")
    assert answer.details[0].startswith("It evicts")
    assert "guarantee" not in str(answer)


@pytest.mark.quick(only=["4-hdrf"])
@pytest.mark.parametrize("policy", ["proportion", "drf", "hdrf"])
@pytest.mark.parametrize("size", [4, 5])
def test_reclaim_is_advised_for_a_guarantee_exactly_if_it_restores_it(policy, size):
    without, _ = play(TWO_GANGS, gang("j", "c", size, size), policy=policy)
    with_reclaim, _ = play(TWO_GANGS, gang("j", "c", size, size), policy=policy, plugins=["Reclaim"])
    is_advised = "to restore its queue's guarantee of 4 GPUs" in without.why("j").preemption
    assert is_advised == (by_job(with_reclaim.bindings)["j"] == size) == (size == 4)


def test_a_guarantee_that_waits_for_the_age_of_its_victim_has_that_reason_and_a_forecast():
    options = {"policy": "proportion", "plugins": ["Reclaim"], "plugin_args": "Reclaim.minRuntime=30m"}
    engine, _ = play(TWO_GANGS, **options)
    engine.apply(gang("j", "c", 4, 4))
    engine.run_ready()
    answer = engine.why("j")
    assert "minRuntime" in answer.preemption
    assert answer.forecast.starts_in_seconds == 1800


def test_a_guarantee_that_no_victim_may_restore_names_the_protection():
    queues = [evolve(each, reclaimable=False) for each in (queue("a"), queue("b"))]
    engine, _ = play(TWO_GANGS, queues, gang("j", "c", 4, 4), policy="drf", plugins=["Reclaim"])
    assert "queue a holds more than its guarantee of nvidia.com/gpu, but" in engine.why("j").preemption
    assert "allow-reclaim" in remedies_that_start(engine, "j")


def test_a_guarantee_of_another_resource_explains_nothing():
    of_cpus = make_queue("c").guarantee(cpu=8).obj()
    engine, _ = play(TWO_GANGS, [of_cpus], gang("j", "c", 4, 4, gpu=1, cpu=1), policy="proportion", plugins=["Reclaim"])
    assert "no better off" in engine.why("j").preemption
    without, _ = play(TWO_GANGS, [of_cpus], gang("j", "c", 4, 4, gpu=1, cpu=1), policy="proportion")
    assert "guarantee" not in without.why("j").preemption


# --- priorities -------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", [*WITHOUT_SHARES, "proportion"])
def test_a_job_is_told_of_the_urgent_job_of_its_own_queue_only(policy):
    running = [node("n", 8), queue("a"), queue("b"), *gang("old", "a", 8, 8)]
    waiting = [*gang("j", "a", 2, 2), *gang("urgent", "a", 2, 2, priority=1000), *gang("other", "b", 2, 2)]
    engine, _ = play(running, waiting, policy=policy)
    ahead = "In queue a, podgroup/default/urgent goes first, because its priority of 1000 is above this job's 0."
    assert {answer.job for answer in engine.why() if ahead in answer.details} == {"podgroup/default/j"}
    assert not any("goes first" in line for name in ("urgent", "other") for line in engine.why(name).details)
    assert remedies_that_start(engine, "j")


def test_an_urgent_job_that_lacks_a_pod_is_ahead_of_nobody():
    running = [node("n", 8), queue("a"), *gang("old", "a", 8, 8)]
    engine, _ = play(running, [*gang("j", "a", 2, 2), *gang("urgent", "a", 1, 2, priority=1000)], policy="drf")
    assert "goes first" not in str(engine.why("j"))


@pytest.mark.parametrize(("policy", "own_queue"), [("drf", queue("a", capability=4)), ("proportion", queue("a"))])
def test_an_urgent_job_above_its_queues_whole_limit_is_ahead_of_nobody(policy, own_queue):
    running = [node("n", 8), own_queue, queue("b"), *gang("old", "b", 8, 8)]
    waiting = [*gang("j", "a", 2, 2), *gang("urgent", "a", 6, 6, priority=1000)]
    engine, _ = play(running, waiting, policy=policy)
    assert "goes first" not in str(engine.why("j"))


def test_a_higher_priority_starts_a_job_that_backfill_keeps_behind_its_queues_urgent_one():
    old = make_pod("old").requests(gpu=4).in_queue("a").annotation("gangsched.dev/duration", "1h").obj()
    waiting = [*gang("j", "a", 2, 2), *gang("urgent", "a", 8, 8, priority=1000)]
    engine, _ = play([node("n", 8), queue("a"), old], waiting, policy="drf", plugins=["EasyBackfill"])
    assert "podgroup/default/urgent goes first" in str(engine.why("j").details)
    assert "raise-priority" in remedies_that_start(engine, "j")


# --- capabilities -----------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["0-drf-on-release"])
@pytest.mark.parametrize("retry", ["on-release", "backoff"])
@pytest.mark.parametrize("policy", WITHOUT_SHARES)
@pytest.mark.parametrize("held_by_others", [0, 4])
def test_a_capability_that_binds_is_the_cause_even_on_a_full_cluster(policy, held_by_others, retry):
    others = gang("other", "b", held_by_others, held_by_others) if held_by_others else []
    running = [node("n", 8), queue("a", capability=4), queue("b"), *gang("old", "a", 4, 4), *others]
    engine, _ = play(running, gang("j", "a", 4, 4), policy=policy, retry=retry)
    answer = engine.why("j")
    assert answer.cause == "queue"
    assert answer.summary.endswith("queue a would hold 8 GPUs, above its capability of 4.")
    assert "Reclaim" not in answer.preemption
    kinds = remedies_that_start(engine, "j")
    assert "wait-for-jobs" in kinds
    assert held_by_others or "raise-queue-limit" in kinds


def test_a_parents_capability_is_not_blamed_where_it_does_not_bind():
    queues = [queue("lab", capability=2), queue("a", parent="lab", capability=4)]
    engine, _ = play([node("n", 8), *queues, *gang("j", "a", 6, 6)], policy="hdrf")
    assert engine.why("j").summary.endswith("queue a would hold 6 GPUs, above its capability of 4.")


def test_a_capability_is_not_blamed_under_a_policy_that_ignores_it():
    old = make_pod("old").requests(gpu=4).annotation("gangsched.dev/duration", "1h").obj()
    running = [node("n", 8), queue("a", capability=1), old]
    engine, _ = play(running, gang("first", "a", 8, 8), gang("j", "a", 2, 2), policy="strict-fifo")
    assert "NoBackfill" in engine.why("j").summary


# --- the causes of a replay -------------------------------------------------------------------------------------------


def seconds_by_cause(jobs, queues, **options):
    rows = [dict(zip(("name", "queue", "submit", "duration", "gpus"), job, strict=True)) for job in jobs]
    causes = replay_trace(rows, "1x12gpu", queues=queues, causes=True, quiet=True, **options).summary["causes"]
    return {cause: figures["job_seconds"] for cause, figures in causes.items() if figures["job_seconds"]}


@pytest.mark.parametrize("full", [False, True], ids=["job-level path", "engine"])
@pytest.mark.parametrize("policy", WITHOUT_SHARES)
def test_a_wait_for_a_capability_has_the_cause_queue(policy, full):
    jobs = [("old", "a", 0, 100, 4), ("j", "a", 10, 100, 4)]
    assert seconds_by_cause(jobs, [queue("a", capability=4)], policy=policy, full_engine=full) == {"queue": 90}


@pytest.mark.parametrize("full", [False, True], ids=["job-level path", "engine"])
def test_a_wait_for_a_loan_has_the_cause_queue_only_while_the_job_fits(full):
    """Job j fits until rival starts at 100, and then lacks room until 150. Rival lacks room until 100."""
    jobs = [("old", "c", 0, 100, 6), ("rival", "b", 10, 50, 8), ("j", "a", 20, 100, 6)]
    queues = [queue("a"), queue("b", 4), queue("c")]
    causes = seconds_by_cause(jobs, queues, policy="proportion", full_engine=full)
    assert causes == {"queue": 80, "capacity": 50 + 90}


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", [*WITHOUT_SHARES, "proportion"])
def test_a_capability_that_is_set_during_a_wait_becomes_its_cause(policy, tmp_path):
    def lasting(name, to, seconds):
        return make_pod(name).requests(gpu=4).in_queue(to).annotation("gangsched.dev/duration", f"{seconds}s").obj()

    start = queue("a"), lasting("old", "a", 1000), lasting("other", "default", 100)
    events = [{"gangsched_trace": 1}, *({"t": 0, "add": each} for each in start)]
    events += [{"t": 10, "add": lasting("j", "a", 10)}, {"t": 50, "update": queue("a", capability=4)}]
    (trace := tmp_path / "t.jsonl").write_text("".join(json.dumps(each, default=to_manifest) + "\n" for each in events))
    causes = replay_trace(trace, "1x8gpu", policy=policy, causes=True, quiet=True).summary["causes"]
    assert [causes[cause]["job_seconds"] for cause in ("capacity", "queue")] == [90, 900]
