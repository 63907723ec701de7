"""What a trial counts as a start, what it reports of other jobs, and how many trials an answer takes."""

import pytest

from tests import kueue_manifests as kueue
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    conf,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    queue,
    quota,
    template,
    vcjob,
)
from tests.scheduler.why.offers import offer, remedy
from tests.scheduler.why.situations import EARLY, HOST, LATE, plain, quota_refusal, running_on

FIRST = priority_class("first", 9) | {"preemptionPolicy": "Never"}
GOES_FIRST = {"priorityClassName": "first"}
FULL = node("a"), running_on("old", priority=10**9)


@pytest.fixture
def large(monkeypatch):
    """Makes every cluster count as a large one."""
    return lambda: monkeypatch.setattr("gangsched.why.remedies.effort.SMALL_CLUSTER", 0)


def waits(name, gpus=8, created=LATE, **spec):
    return dumped(pod(name, gpus, meta={"creationTimestamp": created}, **spec), phase="Pending")


def new_nodes(*manifests, config=None):
    remedies = loaded(*manifests, config=config).why("j").remedies
    return next(part.count for each in remedies for part in each.parts if part.kind == "add-nodes")


# --- who goes first ---------------------------------------------------------------------------------------------------


def test_a_pod_that_is_created_again_comes_after_those_that_wait_in_the_cluster():
    mine = {"nodeSelector": {"pool": "x"}, **GOES_FIRST}
    assert offer("remove-selector", node("a"), FIRST, waits("j", **mine), waits("rival")) == []
    assert offer("remove-selector", node("a"), FIRST, pod("j", **mine), pod("rival"))[0] == (
        "remove the nodeSelector pool=x; it takes the place of pod/default/rival"
    )


def test_a_pod_that_exists_keeps_its_priority_for_a_new_node():
    assert new_nodes(*FULL, FIRST, waits("j", **GOES_FIRST), waits("rival")) == 1


def test_a_pod_that_a_quota_has_refused_comes_after_those_that_exist():
    mine = dumped(plain(each=template(**GOES_FIRST)), ready=0)
    assert new_nodes(*FULL, FIRST, quota(16), mine, quota_refusal("Job", "j"), waits("rival")) == 2


def test_a_job_that_volcano_has_not_admitted_keeps_its_place():
    def held(name, created):
        owner = dumped(vcjob(name, 1, minAvailable=1), state={"phase": "Pending"})
        meta = {"creationTimestamp": created, **owned_by("batch.volcano.sh/v1alpha1", "Job", name)}
        group = obj(VOLCANO, "PodGroup", f"{name}-g", meta, spec={"minMember": 1, "minResources": {GPU: 8}})
        return owner, dumped(group, phase="Pending")

    config = conf(second="overcommit predicates")
    config["tiers"][1]["plugins"][0]["arguments"] = {"overcommit-factor": 1.9}
    assert new_nodes(*FULL, *held("j", EARLY), *held("rival", LATE), config=config) == 1


def test_a_small_cluster_finds_the_few_nodes_that_a_larger_gang_ahead_cannot_use():
    manifests = *FULL, pod("b"), pod("c"), job("gang", 2), pod("j")
    assert new_nodes(*manifests) == 3  # with 4 nodes, the gang would take two and leave it none


def test_a_small_cluster_ends_the_jobs_in_more_steps(large):
    manifests = node("n", 4), *(pod(name, 1, nodeName="n") for name in "abcd"), pod("j", 4), pod("rival", 3)
    assert offer("wait-for-jobs", *manifests) == []
    large()
    assert offer("wait-for-jobs", *manifests) == [
        "wait for pod/default/a, pod/default/b, pod/default/c and 1 more to end"
    ]


# --- other jobs -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("ahead", "caveat"), [(1, ""), (2, " (it uses 1 of the new nodes; other waiting jobs go first)")]
)
def test_a_remedy_says_if_other_jobs_take_most_of_the_new_nodes(ahead, caveat):
    elsewhere = node("b", 1), pod("small", 1)
    manifests = *FULL, *(pod(f"ahead-{n}") for n in range(ahead)), pod("j"), *elsewhere
    assert offer("add-nodes", *manifests) == [f"add {ahead + 1} nodes like a (8 GPUs, 32 CPUs){caveat}"]


def test_a_pod_that_another_job_evicts_anyway_is_not_a_victim_of_the_remedy():
    urgent = pod("earlier", priorityClassName="high", nodeSelector={HOST: "a"})
    manifests = node("a"), node("b"), priority_class("high", 9), running_on("x"), running_on("y", on="b"), urgent
    found = remedy("raise-priority", *manifests, pod("j"))
    assert (found.evicts, found.displaces) == (("default/y",), ())


def test_a_pod_that_the_job_evicts_is_its_victim_even_if_another_job_would():
    classes = priority_class("low", 5), priority_class("high", 9)
    found = remedy(
        "raise-priority", node("a"), *classes, running_on("x"), pod("earlier", priorityClassName="low"), pod("j")
    )
    assert (found.count, found.evicts, found.displaces) == (9, ("default/x",), ("pod/default/earlier",))


def test_a_pod_that_a_displaced_job_evicts_is_a_victim_of_the_remedy():
    classes = priority_class("low", 5), priority_class("high", 9)
    others = running_on("x", on="b"), pod("earlier", priorityClassName="low")
    found = remedy("raise-priority", node("a"), node("b"), *classes, *others, pod("j", nodeSelector={HOST: "a"}))
    assert (found.count, found.evicts, found.displaces) == (9, ("default/x",), ())


@pytest.mark.parametrize(
    ("last", "offered"),
    [({}, True), ({"cpu": 2}, False), ({"meta": {"labels": {"volcano.sh/task-spec": "z"}}}, False)],
    ids=["alike", "other requests", "another role"],
)
def test_a_lower_minimum_leaves_out_no_kind_of_pod(last, offered):
    group = obj(VOLCANO, "PodGroup", "j", spec={"minMember": 3})
    pods = [pod(name, 4, schedulerName="volcano", **(last if name == "c" else {})) for name in "abc"]
    for each in pods:
        each["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": "j"}
    assert bool(offer("lower-minimum", node("n"), group, *pods)) == offered


def test_an_eviction_loop_of_other_jobs_rules_out_no_remedy():
    lax = dict.fromkeys(("enabledOverused", "enablePreemptive", "enabledAllocatable", "enableQueueOrder"), False)
    first = [{"name": name} for name in ("priority", "conformance", "predicates")]
    config = {
        "actions": "allocate, reclaim",
        "tiers": [{"plugins": first}, {"plugins": [{"name": "proportion", **lax}]}],
    }
    on_b = template(nodeSelector={HOST: "b"})
    engine = loaded(
        node("a", 0), node("b"), queue("red"), queue("blue"), vcjob("old", 1, on_b, queue="blue"), config=config
    )
    engine.run()
    engine.apply(vcjob("rival", 1, on_b, queue="red"), pod("j", 0, nodeSelector={"pool": "x"}))
    assert [each.text for each in engine.why("pod/j").remedies] == ["remove the nodeSelector pool=x"]
    assert {each.kind for each in engine.why("rival").remedies} <= {"add-nodes"}


# --- the number of trials ---------------------------------------------------------------------------------------------

IN_A = vcjob("j", 1, template(5), queue="a")
IN_KUEUE = kueue.node(), kueue.flavor()
AHEAD = [kueue.job(name, "x", 2) for name in "abc"]
GROUP = obj("scheduling.k8s.io/v1beta1", "PodGroup", "j", spec={"schedulingPolicy": {"gang": {"minCount": 9}}})
CASES = {
    "one node": [*FULL, pod("j")],
    "many nodes": [node("a", 4), job("j", 9, template(2))],
    "a backlog": [*FULL, *(waits(f"p{n}", 4) for n in range(6)), waits("j", 4, EARLY)],
    "several jobs to end": [node("n"), *(pod(name, 2, nodeName="n") for name in "abcd"), pod("j", 6)],
    "priorities": [
        node("a"),
        *(priority_class(f"c{n}", n) for n in (3, 0, 2, 1)),
        running_on("x", priority=1),
        pod("j"),
    ],
    "too few members": [node("a"), GROUP, *(pod(name, 1, schedulingGroup={"podGroupName": "j"}) for name in "abcd")],
    "two causes": [*FULL, pod("j", nodeSelector={"pool": "x"})],
    "a capability": [node("n"), queue("a", capability={GPU: 2}), IN_A],
    "a guarantee": [node("n"), queue("a"), queue("b", guarantee={"resource": {GPU: 6}}), IN_A],
    "a closed queue": [node("n"), dumped(queue("a"), state="Closed"), IN_A],
    "Kueue": [*IN_KUEUE, *kueue.queue("x", 2), *AHEAD, kueue.job("j", "x")],
    "a blocked head": [
        *IN_KUEUE,
        *kueue.queue("x", 5, queueingStrategy="StrictFIFO"),
        kueue.job("head", "x", 6),
        *AHEAD[:2],
        kueue.job("j", "x"),
    ],
    "a strict queue": [*IN_KUEUE, *kueue.queue("x", 3, queueingStrategy="StrictFIFO"), *AHEAD, kueue.job("j", "x")],
}


@pytest.mark.quick(only=["one node-3-2", "two causes-5-5"])
@pytest.mark.parametrize(
    ("case", "if_small", "if_large"),
    [
        ("one node", 3, 2),
        ("many nodes", 11, 4),
        ("a backlog", 8, 9),
        ("several jobs to end", 6, 3),
        ("priorities", 5, 4),
        ("too few members", 9, 6),
        ("two causes", 5, 5),
        ("a capability", 5, 4),
        ("a guarantee", 6, 5),
        ("a closed queue", 3, 3),
        ("Kueue", 2, 2),
        ("a blocked head", 6, 4),
        ("a strict queue", 7, 6),
    ],
)
def test_a_large_cluster_gets_the_same_remedies_and_no_trial_is_wasted(case, if_small, if_large, large):
    """A right guess costs two trials, or one for a count of 1. A small cluster also tries each lower count."""
    small = loaded(*CASES[case]).why("j")
    large()
    answer = loaded(*CASES[case]).why("j")
    assert [each.text for each in answer.remedies] == [each.text for each in small.remedies]
    assert (small.trials, answer.trials) == (if_small, if_large)
