"""The pods that Volcano's subgroups need, and the nodes outside its HyperNodes."""

import pytest

from tests.scheduler.engine.volcano.racks import RACK, after, manifest, racks, vcjob
from tests.scheduler.why.manifests import node
from tests.scheduler.why.readings import diagnosis, lines, volcano_group, volcano_pods


def parts(text, minimum, least=0):
    """Subgroups of 2 pods of 8 GPUs. A letter is a pod of that subgroup, a capital is bound, and ``-`` is in none."""
    policy = {"name": "p", "subGroupSize": 2, "minSubGroups": least, "matchLabelKeys": ["part"]}
    found = [volcano_group("g", minimum, subGroupPolicy=[policy])]
    for at, letter in enumerate(text):
        labels, placed = (
            {} if letter == "-" else {"part": letter.lower()},
            {"nodeName": "n"} if letter.isupper() else {},
        )
        (member,) = volcano_pods("g", 8, first=at, labels=labels, **placed)
        found.append(member | {"status": {"phase": "Running"}} if placed else member)
    return found


@pytest.mark.parametrize(
    ("group", "needs"),
    [
        (parts("aabbcc", 1), "2 pods"),
        (parts("aabbcc", 2), "2 pods"),
        (parts("aabbcc", 3), "4 pods"),
        (parts("aabbcc", 1, least=2), "4 pods"),
        (parts("aabb-", 3), "3 pods"),
        (parts("aabb-", 2, least=1), "2 pods"),
        (parts("aaabb", 1, least=1), "2 pods"),
        (parts("aabbc", 2, least=2), "4 pods"),
        (parts("bbAa", 2, least=1), "1 more pod"),
        (parts("bbAaa", 2, least=2), "3 more pods"),
    ],
)
def test_a_job_needs_whole_subgroups(group, needs):
    filler = [] if any(each["spec"].get("nodeName") for each in group) else volcano_pods("old", 8, nodeName="n")
    assert diagnosis(node("n"), *filler, *group)[0].startswith(f"capacity: needs {needs} of 8 GPUs; 0 fit.")


@pytest.mark.parametrize(
    ("group", "summary"),
    [
        (parts("aab", 1, least=2), "subGroupPolicy p needs 2 subgroups of 2 pods and has 1."),
        (parts("aab", 3), "subgroup p-b needs 2 pods and has 1."),
        (parts("AAb", 2), "subgroup p-b needs 2 pods and has 1."),
        (parts("ab", 2), "subgroup p-a needs 2 pods and has 1."),
    ],
)
def test_an_incomplete_subgroup_is_the_cause_if_the_minimum_needs_it_or_nothing_else_waits(group, summary):
    assert diagnosis(node("n", 16), *group)[0] == f"quorum: {summary}"


def test_an_incomplete_subgroup_that_the_minimum_does_not_need_is_no_cause():
    assert diagnosis(node("n"), *parts("aab", 2))[0].startswith("capacity: needs 2 pods of 8 GPUs; 1 fits.")


def roles(minimum, fronts, models):
    """A group that needs one subgroup of each role. Each number is the GPUs of a subgroup's only pod."""
    policies, pods = [], []
    for role, sizes in {"front": fronts, "model": models}.items():
        selection = {"labelSelector": {"matchLabels": {"role": role}}, "matchLabelKeys": ["replica"]}
        policies.append({"name": role, "subGroupSize": 1, "minSubGroups": 1, **selection})
        for replica, gpus in enumerate(sizes):
            pods += volcano_pods("g", gpus, first=len(pods), labels={"role": role, "replica": str(replica)})
    return [volcano_group("g", minimum, subGroupPolicy=policies), *pods]


@pytest.mark.parametrize("minimum", [2, 3])
def test_spare_pods_do_not_hide_a_subgroup_that_can_never_fit(minimum):
    too_large = "pod-too-large: pod g-3 needs 16 GPUs; the largest node has 8."
    assert diagnosis(node("n"), *roles(minimum, fronts=[1, 1, 1], models=[16]))[0] == too_large


def test_a_subgroup_that_can_never_fit_is_no_cause_if_another_can_replace_it():
    full = node("n"), *volcano_pods("old", 8, nodeName="n")
    summary = diagnosis(*full, *roles(3, fronts=[1, 1, 1], models=[16, 4]))[0]
    assert summary.startswith("capacity: needs 3 pods with 6 GPUs in all; 0 fit.")


def spare(name, cpu=1, **spec):
    return manifest("v1", "Node", name, spec=spec, status={"allocatable": {"cpu": cpu, "pods": 9}})


def test_only_the_nodes_outside_the_allowed_tiers_that_would_take_a_pod_are_named():
    others = spare("free"), spare("small", "500m"), spare("cordoned", unschedulable=True)
    (answer,) = after([*racks(a=1, b=1), *others, vcjob(2, RACK)]).why()
    assert answer.summary.endswith(
        "has free capacity for 1 of the 2 needed. "
        "These nodes have free capacity, but no such HyperNode selects them: free."
    )
    assert answer.details == ("Without its networkTopology it would find nodes.",)


def test_a_full_cluster_names_the_best_hypernode_too():
    (answer,) = after([*racks(a=1), vcjob(2, RACK)]).why()
    assert lines(answer) == [
        "capacity: needs 2 pods of 1 CPU; 1 fits. The cluster has 1 of 1 CPU free, 1 too few.",
        (
            "Also, the job must fit into one HyperNode of tier 1 or lower; "
            "the best, a, has free capacity for 1 of the 2 needed."
        ),
    ]
