"""``Engine.why`` where causes are easily confused. examples/why has the plain case of each."""

from pathlib import Path

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError
from gangsched.cli.views.run_summary import run_summary
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from tests import claim_manifests as claims

EXAMPLES = Path(__file__).parents[4] / "examples"
both = pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
FAIR = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"queueSort": {"enabled": [{"name": "DRF"}, {"name": "Proportion"}]}}}],
}


def cluster(*objects):
    """Two nodes of 4 CPUs, shared by proportion."""
    engine = Engine(FAIR)
    engine.apply(*(make_node(name).capacity(cpu=4, pods=9).obj() for name in "mn"), *objects)
    return engine


def gang(name, size, scheduler="default-scheduler", queue="default", **fields):
    pods = make_pods(size, name).in_group(name).requests(cpu=2).scheduler(scheduler).obj()
    return make_pod_group(name).min_count(size).annotation(QUEUE_NAME, queue).obj(), *(
        evolve(p, **fields) for p in pods
    )


@both
@pytest.mark.parametrize(
    ("size", "queue", "cause", "remedy"),
    [
        (5, Queue("a"), "capacity", ("add-nodes", 1)),
        (5, Queue("a", capability={"cpu": 4 * 10**9}), "capacity", ("pair", None)),
        (3, Queue("a", capability={"cpu": 4 * 10**9}), "queue", ("raise-queue-limit", 6)),
        (3, Queue("a", state="Closed"), "queue", ("open-queue", None)),
        (3, Queue("other"), "queue", ("create-queue", None)),
    ],
)
def test_queue_or_capacity(scheduler, size, queue, cause, remedy):
    answer = cluster(queue, *gang("g", size, scheduler, "a")).why("g")
    assert (answer.cause, (answer.remedies[0].kind, answer.remedies[0].count)) == (cause, remedy)


@pytest.mark.quick(only=["b-queue-default-scheduler", "a-capacity-volcano"])
@both
@pytest.mark.parametrize(("holder", "cause"), [("b", "queue"), ("a", "capacity")])
def test_a_full_cluster_is_the_queues_fault_only_if_another_has_borrowed(scheduler, holder, cause):
    engine = cluster(Queue("a"), Queue("b"), *gang("old", 4, scheduler, holder))
    engine.run()
    engine.apply(*gang("g", 2, scheduler, "a"))
    answer = engine.why("g")
    assert answer.cause == cause
    assert ("Borrowed: queue b holds 8 CPUs and deserves 4." in answer.details) == (holder == "b")
    assert "wait for podgroup/default/old to end" in [remedy.text for remedy in answer.remedies]


@both
def test_missing_parts(scheduler):
    group, *pods = gang("g", 3, scheduler)
    assert cluster(*pods).why("pod/g-0").brief == "invalid: podgroup/default/g is not there."
    assert cluster(group).why("g").brief == "quorum: needs 3 pods and has 0; 3 missing."
    assert cluster(group, pods[0]).why("g").brief == "quorum: needs 3 pods and has 1; 2 missing."
    engine = Engine()
    engine.apply(group, *pods)
    assert engine.why("g").brief == "capacity: needs 3 pods of 2 CPUs, and the cluster has no nodes."


def test_a_circle_of_parents_is_invalid():
    group, pod = gang("g", 1)
    circle = [make_composite_pod_group(name).parent(parent).obj() for name, parent in ("ab", "ba")]
    engine = cluster(*circle, evolve(group, parent_name="a"), pod)
    assert {answer.cause for answer in engine.why()} == {engine.why("a").cause} == {"invalid"}
    assert engine.why("g").details[0].startswith("Remove parentCompositePodGroupName")


def test_a_composite_counts_the_child_groups_that_it_lacks():
    group, pod = gang("g", 1)
    engine = cluster(make_composite_pod_group("r").min_group_count(3).obj(), evolve(group, parent_name="r"), pod)
    assert engine.why("r").brief == "quorum: needs 3 child groups and has 1; 2 missing."


def test_a_gang_without_children_names_no_failed_child():
    answer = cluster(*gang("g", 5)).why("g")
    assert (answer.cause, "Child" in answer.text()) == ("capacity", False)


def test_a_gang_whose_pods_differ_in_priority_is_invalid():
    group, one, other = gang("g", 2)
    answer = cluster(group, one, evolve(other, priority=5)).why("g")
    assert (answer.cause, "priority" in answer.summary) == ("invalid", True)


@both
def test_two_causes_take_a_pair_of_changes(scheduler):
    (pair,) = cluster(*gang("g", 5, scheduler, scheduling_gates=("hold",))).why("g").remedies
    assert [(step.kind, step.count) for step in pair.steps] == [("remove-gates", None), ("add-nodes", 1)]


@pytest.mark.quick(only=["default-scheduler"])
@both
def test_three_causes_take_three_changes(scheduler):
    (pair,) = cluster(*gang("g", 5, scheduler, "missing", scheduling_gates=("hold",))).why("g").remedies
    assert sorted(part.kind for part in pair.parts) == ["add-nodes", "create-queue", "remove-gates"]


@both
def test_a_search_without_result_says_so_and_names_the_next_cause(scheduler):
    group, *pods = gang("g", 2, scheduler, scheduling_gates=("hold",))
    windows = evolve(pods[0].spec, node_selector={"kubernetes.io/os": "windows"})  # no remedy removes this
    answer = cluster(group, *(evolve(pod, spec=windows) for pod in pods)).why("g")
    assert "the next cause is constraint" in answer.text(200)
    assert answer.text(200).endswith(f"no safe change or pair of changes that starts it ({answer.trials} tried).")


def test_a_child_that_fits_is_told_which_sibling_failed():
    engine = Engine()
    engine.apply(EXAMPLES / "walkthrough")
    answer = engine.why("pg/pg2")
    assert (answer.cause, answer.failed_group) == ("capacity", "podgroup/default/pg3")
    assert answer.rolled_back == ("podgroup/default/pg2",)
    whole = engine.why("pg1")  # it runs, so the answer is for its tree
    assert (whole.job, whole.state) == ("compositepodgroup/default/root", "partly running")


@both
def test_the_ungrouped_pods_of_a_workload_are_one_job(scheduler):
    pods = make_pods(7, "web", "shop").requests(cpu=2).scheduler(scheduler).obj()
    answer = cluster(*(evolve(pod, workload=("Deployment", "web")) for pod in pods)).why("deploy/web")
    assert (answer.state, answer.bound, answer.cause, answer.remedies[0].count) == ("partly running", 4, "capacity", 2)


def test_preemptor_and_victim():
    low = [make_pod(name).requests(cpu=4).node(name).obj() for name in "mn"]
    high = make_pod("high").requests(cpu=4).priority(9)
    engine = cluster(*low, high.obj())
    assert engine.why("high").details[0] == "It evicts 1 pod: default/m."
    assert engine.why("pod/m").state == "evicted"
    assert "preemptionPolicy is Never" in cluster(*low, high.preemption_policy("Never").obj()).why("high").preemption


def test_a_gang_that_is_evicted_in_full_does_not_wait_for_members():
    high = make_pods(2, "high").requests(cpu=4).priority(9).obj()
    engine = cluster(*gang("low", 2, node_name="m"), *high)
    assert (engine.why(), engine.why("low").state) == ([], "evicted")


def test_a_bare_pod_that_is_evicted_is_gone_and_does_not_wait():
    engine = cluster(
        make_pod("low").requests(cpu=4).node("m").obj(), *make_pods(2, "high").requests(cpu=4).priority(9).obj()
    )
    assert (engine.why(), engine.why("pod/low").state) == ([], "evicted")
    engine.run()
    assert (list(engine.evicted), "default/low" in engine.cluster.pods) == (["default/low"], False)


def test_run_shows_a_group_that_is_its_own_parent():
    assert "invalid" in run_summary(cluster(make_composite_pod_group("a").parent("a").obj()), (), 120)


@both
def test_a_missing_volume_claim_is_a_constraint(scheduler):
    answer = claims.cluster(claims.node("n", "a"), claims.pod("p", pvcs=["data"], schedulerName=scheduler)).why("p")
    assert answer.cause == "constraint"
    assert 'persistentvolumeclaim "data" not found' in answer.summary


def test_a_name_in_two_namespaces_is_ambiguous():
    engine = cluster(make_pod("p", "a").obj(), make_pod("p", "b").obj())
    with pytest.raises(GangschedError, match="name one of pod/a/p, pod/b/p"):
        engine.why("p")
    assert engine.why("b/p").job == engine.why("p", namespace="b").job == "pod/b/p"
