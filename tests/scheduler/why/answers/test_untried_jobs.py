"""The causes that keep a job from being tried: its scheduler, its group, its gates, and pods that are not created."""

import pytest

from tests.scheduler.why.manifests import GPU, conf, dumped, job, loaded, node, obj, pod, queue, quota, template
from tests.scheduler.why.readings import (
    composite,
    diagnosis,
    gang,
    lines,
    members,
    only_answer,
    pod_group,
    volcano_group,
    volcano_pods,
)
from tests.scheduler.why.situations import pending, plain, running, waiting

GATES = {"schedulingGates": [{"name": "b"}, {"name": "a"}]}
SCHEDULERS = "The schedulers are default-scheduler, volcano. A configuration (-c) can add a profile of that name."
OTHER = {"schedulerName": "other"}
UNNAMED = "no-scheduler: no scheduler is named other, the schedulerName of 1 pod."
ANYWAY = "Under any scheduler, the nodes as they are do not hold it"


@pytest.mark.parametrize(
    ("manifests", "brief"),
    [
        ([node("n"), pod("p", **OTHER)], UNNAMED),
        ([pod("p", **OTHER)], UNNAMED),
        (
            [node("n"), pod("p", 9, **OTHER)],
            f"{UNNAMED} {ANYWAY} (pod-too-large): pod p needs 9 GPUs; the largest node has 8.",
        ),
        (
            [node("n"), pod("old", nodeName="n"), node("m", unschedulable=True), pod("p", **OTHER)],
            f"{UNNAMED} {ANYWAY} (constraint): needs 1 pod of 8 GPUs; 0 fit."
            " Ruled out: 1 node by a cordon (spec.unschedulable).",
        ),
        (
            [node("n"), pending(**OTHER)],
            "no-scheduler: its scheduler, other, does not exist in the cluster or is not modelled.",
        ),
        ([node("n"), waiting(**OTHER)], "no-scheduler: its scheduler, other, has refused it, and is not modelled."),
        (
            [node("n"), running(gpus=0, **OTHER), pending(**OTHER)],
            "no-scheduler: its scheduler, other, serves other pods of the cluster, and is not modelled.",
        ),
    ],
)
def test_an_unknown_scheduler_is_judged_by_its_traces_and_by_arithmetic(manifests, brief):
    answer = only_answer(*manifests)
    assert (answer.brief, answer.details[0], answer.preemption) == (brief, SCHEDULERS, "")


def test_a_scheduler_that_exists_is_not_the_cause_for_a_pod_that_fits_no_node():
    assert diagnosis(node("n"), waiting(gpus=9, **OTHER)) == [
        "pod-too-large: pod p needs 9 GPUs; the largest node has 8.",
        "Its scheduler, other, has refused it, and is not modelled.",
    ]


def test_a_scheduler_that_has_refused_another_pod_exists_too():
    answer = loaded(node("n"), waiting(**OTHER), pod("new", 9, **OTHER)).why()[0]
    assert lines(answer)[1:] == ["Its scheduler, other, serves other pods of the cluster, and is not modelled."]


@pytest.mark.parametrize(
    ("actions", "pods", "cause"),
    [
        ("allocate", volcano_pods("g", 0, 0, cpu=0), "no-scheduler"),
        ("allocate", volcano_pods("g", 0, 9, cpu=0), "pod-too-large"),
        ("backfill", volcano_pods("g", 0, 9, cpu=0), "no-scheduler"),
        ("backfill", members("g", 9, 9), "pod-too-large"),
    ],
)
def test_only_the_action_that_would_bind_its_pods_must_be_configured(actions, pods, cause):
    assert only_answer(node("n"), volcano_group("g", 2), *pods, config=conf(actions)).cause == cause


def test_arithmetic_says_nothing_on_a_resource_that_the_other_scheduler_may_grant():
    sharing = pod("p", **OTHER)
    sharing["spec"]["containers"][0]["resources"]["limits"]["nvidia.com/gpumem"] = 100
    assert only_answer(node("n"), sharing).brief == UNNAMED


def test_a_member_above_the_minimum_with_another_scheduler_makes_the_group_invalid():
    assert diagnosis(node("n"), *gang(9), *members("g", 1, first=1, **OTHER))[0] == (
        "invalid: its pods name different schedulers: default-scheduler, other. Give them all the same schedulerName."
    )


@pytest.mark.parametrize(
    ("manifests", "summary"),
    [
        (members("train", 1), "podgroup/default/train is not there."),
        (
            [*members("train", 1), *gang(1, name="trains")],
            'podgroup/default/train is not there; did you mean "trains"?',
        ),
        (
            [*members("train", 1), pod_group("train", 1) | {"metadata": {"name": "train", "namespace": "lab"}}],
            "podgroup/default/train is not there; there is podgroup/lab/train.",
        ),
        (gang(1, parent="root"), "compositepodgroup/default/root is not there."),
        ([pod_group("g", 1, "root")], "a group above it is not there, or is its own ancestor."),
    ],
)
def test_a_missing_group_is_named_with_the_one_that_was_probably_meant(manifests, summary):
    fix = "Create the missing group, or correct the name that refers to it."
    assert lines(loaded(node("n"), *manifests).why()[0]) == [f"invalid: {summary}", fix]


def tasks(*names, minimum):
    pods = (volcano_pods("g", 1, first=at, annotations={"volcano.sh/task-spec": name}) for at, name in enumerate(names))
    return [volcano_group("g", minimum, minTaskMember={"ps": 1, "worker": 1}), *(each for (each,) in pods)]


RESERVES = "If its job has ended, delete the group: it still reserves its minResources."


@pytest.mark.parametrize(
    ("manifests", "expected"),
    [
        (tasks("worker", minimum=2), ["needs 2 pods and has 1; 1 missing.", "Missing by task: 1 ps."]),
        (
            tasks("worker", "worker", minimum=2),
            ["lacks 1 pod for the minimums of its tasks.", "Missing by task: 1 ps."],
        ),
        (
            [composite("r", 1), *gang(1, name="x", minimum=4, parent="r"), *gang(1, name="y", minimum=3, parent="r")],
            ["child y needs 3 pods and has 1; 2 missing."],
        ),
        (
            [composite("r", 1), composite("c", 2, "r"), *gang(1, parent="c")],
            ["child c needs 2 child groups and has 1; 1 missing."],
        ),
        ([volcano_group("g", 1, "Inqueue", minResources={GPU: 1})], ["needs 1 pod and has 0; 1 missing.", RESERVES]),
        ([volcano_group("g", 1, "Inqueue")], ["needs 1 pod and has 0; 1 missing."]),
        ([volcano_group("g", 1, minResources={GPU: 1})], ["needs 1 pod and has 0; 1 missing."]),
        (
            [volcano_group("g", 2, "Inqueue", minResources={GPU: 1}), *volcano_pods("g", 1)],
            ["needs 2 pods and has 1; 1 missing."],
        ),
    ],
)
def test_quorum_says_what_is_missing_in_the_child_that_lacks_least(manifests, expected):
    answer = only_answer(node("n"), *manifests)
    assert (answer.cause, [answer.summary, *answer.details]) == ("quorum", expected)


@pytest.mark.parametrize(
    ("manifests", "brief"),
    [
        ([pod("p", **GATES)], "gated: scheduling gates hold it: a, b."),
        ([pod("p", schedulerName="volcano", **GATES)], "gated: scheduling gates hold it: a, b."),
        (
            [*gang(1, minimum=2), *members("g", 1, first=1, **GATES)],
            "gated: scheduling gates hold 1 of its 2 pods: a, b.",
        ),
        (
            [volcano_group("g", 2), *volcano_pods("g", 1), *volcano_pods("g", 1, first=1, **GATES)],
            "gated: scheduling gates hold 1 of its 2 pods: a, b.",
        ),
        (
            [volcano_group("g", 1), *volcano_pods("g", 9), *volcano_pods("g", 1, first=1, **GATES)],
            "pod-too-large: pod g-0 needs 9 GPUs; the largest node has 8.",
        ),
    ],
)
def test_gates_are_the_cause_if_the_minimum_needs_the_gated_pods(manifests, brief):
    assert only_answer(node("n"), *manifests).brief == brief


REFUSES = "quota: ResourceQuota team refuses"


@pytest.mark.parametrize(
    ("manifests", "expected"),
    [
        (
            [quota(4), job("j", 1)],
            [f"{REFUSES} the pod it needs: requests.{GPU} would be 0 + 8, above the limit of 4."],
        ),
        (
            [quota(4), job("j", 3, scheduling={"schedulingPolicy": {"gang": {"minCount": 2}}})],
            [f"{REFUSES} the 2 pods it needs: requests.{GPU} would be 0 + 16, above the limit of 4."],
        ),
        (
            [quota(13), pod("a", 1, nodeName="n"), pod("b", 2, nodeName="n"), pod("c", 0, nodeName="n"), job("j", 3)],
            [
                f"{REFUSES} 2 of the 3 pods it needs: requests.{GPU} would be 11 + 16, above the limit of 13.",
                "The quota is used by pod/default/b (2), pod/default/a (1).",
            ],
        ),
    ],
)
def test_a_quota_counts_the_refused_pods_and_names_its_other_users(manifests, expected):
    answer = only_answer(node("n", 64), *manifests)
    assert (lines(answer), answer.preemption) == (expected, "")


@pytest.mark.parametrize(
    "workload", [job("j", 3, scheduling={"schedulingPolicy": {"gang": {"minCount": 2}}}), plain(size=3)]
)
def test_a_quota_is_not_the_cause_while_the_pods_that_it_admits_lack_room(workload):
    assert only_answer(node("n"), pod("old", nodeName="n"), quota(24), workload).cause == "capacity"


def test_a_limit_range_that_refuses_the_pods_makes_the_job_invalid():
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "max": {"cpu": 1}}]})
    assert diagnosis(node("n"), bounds, job("j", 2, template(1, 2))) == [
        "invalid: the API server refuses 2 pods: container main does not keep its cpu within the max of LimitRange l."
    ]


def test_a_group_that_volcano_does_not_admit_has_no_pods_yet():
    group = dumped(volcano_group("g", 1, queue="a", minResources={GPU: 8}), phase="Pending")
    assert diagnosis(node("n"), queue("a", capability={GPU: 4}), group, config=conf()) == [
        "queue: Volcano does not admit it, so it has no pods yet:"
        f" proportion: queue a would need 0 + 8 {GPU}, above its capability limit of 4.",
        "Add its workload to the input to get remedies.",
    ]


def test_a_child_below_its_quorum_is_named_in_a_tree_that_has_started():
    tree = composite("r", 1), *gang(1, name="x", parent="r"), *gang(1, minimum=2, parent="r")
    assert diagnosis(node("n"), *tree) == ["quorum: child g needs 2 pods and has 1; 1 missing."]


def test_a_gang_needs_the_pods_of_each_task_before_its_smallest_others():
    sizes = {"ps": (7, 8, 8), "worker": (1, 2, 3)}
    group = volcano_group("g", 4, minTaskMember={"ps": 2, "worker": 1})
    pods = (
        each
        for at, task in enumerate(sizes)
        for each in volcano_pods("g", *sizes[task], first=3 * at, annotations={"volcano.sh/task-spec": task})
    )
    assert only_answer(node("n"), group, *pods).summary.startswith("needs 4 pods with 18 GPUs in all;")


def test_without_its_gang_plugin_volcano_needs_only_the_smallest_pod():
    group = volcano_group("g", 3, minTaskMember={"ps": 1})
    pods = *volcano_pods("g", 2, 3), *volcano_pods("g", 8, first=2, annotations={"volcano.sh/task-spec": "ps"})
    config = {"actions": "allocate", "tiers": [{"plugins": [{"name": "predicates"}]}]}
    answer = only_answer(node("n"), pod("old", nodeName="n"), group, *pods, config=config)
    assert answer.summary.startswith("needs 1 pod of 2 GPUs;")


def test_under_a_kube_profile_one_gated_member_holds_its_whole_group():
    assert only_answer(node("n"), *gang(1), *members("g", 1, first=1, **GATES)).brief == (
        "gated: scheduling gates hold 1 of its 2 pods: a, b."
    )


def test_the_minimum_of_a_group_holds_under_a_scheduler_that_is_not_modelled():
    answer = only_answer(node("n"), *gang(8, 8, **OTHER))
    assert answer.summary.endswith(
        "(capacity): needs 2 pods of 8 GPUs; 1 fits. The cluster has 8 of 8 GPUs free, 8 too few."
    )
