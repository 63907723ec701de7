"""What the check says about a change of Kueue's queues."""

import pytest

from gangsched import Engine
from gangsched.queue_check import QueueCheck, check_queues
from tests.scheduler.queue_check.edits import check_of, edited, queue_set
from tests.scheduler.why.manifests import node, obj

API, GPU = "kueue.x-k8s.io/v1beta2", "nvidia.com/gpu"
FINANCE, SPEECH = "ClusterQueue/finance", "ClusterQueue/speech"
FLAVOR = "spec resourceGroups 0 flavors 0"
STRATEGY = "spec admissionChecksStrategy"


def found(problems):
    return [(each.kind, each.object) for each in problems]


def between(before, after):
    return check_queues(queue_set(edited(*before).values()), queue_set(edited(*before, *after).values()))


def check(name, controller="kueue.x-k8s.io/multikueue", **parts):
    manifest = obj(API, "AdmissionCheck", name, spec={"controllerName": controller}, **parts)
    return f"AdmissionCheck/{name}", "", manifest


def using(*names, **rule):
    return {"admissionChecks": [{"name": name, **rule} for name in names]}


def groups(count, flavors=1, resources=1):
    def group(index):
        names = [f"example.com/r{index}-{each}" for each in range(resources)]
        quotas = [{"name": name, "nominalQuota": 1} for name in names]
        listed = [{"name": f"f{index}-{each}", "resources": quotas} for each in range(flavors)]
        return {"coveredResources": names, "flavors": listed}

    return list(map(group, range(count)))


@pytest.mark.parametrize(
    ("step", "reason"),
    [
        ((FINANCE, "spec resourceGroups", groups(17)), "17 groups"),
        ((FINANCE, "spec resourceGroups", groups(1, flavors=65)), "65 flavors"),
        ((FINANCE, "spec resourceGroups", groups(5, flavors=52)), "260 flavors"),
        ((FINANCE, "spec resourceGroups", groups(1, flavors=9, resources=57)), "513 quotas"),
        ((FINANCE, "spec resourceGroups 0 coveredResources", None), "coveredResources` is missing"),
        ((FINANCE, "spec resourceGroups 0 coveredResources", ["memory", "cpu"]), "the order of coveredResources"),
        ((FINANCE, "spec cohort", "research"), "calls it cohortName"),
        ((FINANCE, "spec admissionChecks", ["scale-up"]), "list the checks in admissionChecksStrategy"),
        ((FINANCE, "spec borrowingLimit", 4), "check its indentation"),
        ((FINANCE, "spec fairSharing weight", "1n"), "more than 1n"),
        ((FINANCE, "spec flavorFungibility whenCanBorrow", "Borrow"), "MayStopSearch"),
        ((FINANCE, STRATEGY, using("scale-up", "scale-up")), "is already in"),
        ((FINANCE, STRATEGY, ["scale-up"]), "expected an object"),
        (("Cohort/company", "spec parent", "top"), "calls it parentName"),
        (("Cohort/research", "spec parentName", "research"), "form a cycle"),
        (("Cohort/company", "spec fairSharing weight", 0.5), '"0.5" in quotes'),
        (("AdmissionCheck/scale-up", "spec", "text"), "expected an object"),
        (("WorkloadPriorityClass/urgent", "description", "x" * 2049), "2,048 characters"),
    ],
)
def test_a_refused_object_fails_with_the_reason(step, reason):
    assert any(reason in each.message and each.object == step[0] for each in check_of(step).failures)


def test_only_a_new_cluster_queue_may_have_a_fraction_without_quotes():
    fraction = (FINANCE, "spec fairSharing weight", 0.5)
    assert found(check_of(fraction).failures) == [("refused", FINANCE)]
    assert not check_queues(
        queue_set(edited((FINANCE, "", None)).values()), queue_set(edited(fraction).values())
    ).failures


def test_v1beta1_keeps_its_own_words():
    fields = {"cohort": "research", "admissionChecks": ["scale-up"], "flavorFungibility": {"whenCanBorrow": "Borrow"}}
    steps = [(FINANCE, f"spec {name}", value) for name, value in fields.items()]
    [only] = check_of((FINANCE, "apiVersion", "kueue.x-k8s.io/v1beta1"), *steps).problems
    assert (only.kind, "has the version v1beta1" in only.message) == ("doubt", True)


def test_a_mistyped_flavor_is_named_with_the_one_that_was_meant():
    [failure] = check_of((FINANCE, f"{FLAVOR} name", "a10")).failures
    assert failure.message == (
        'ClusterQueue finance would admit nothing, because ResourceFlavor a10 does not exist; did you mean "a100"?'
    )


def test_a_removed_flavor_is_one_failure_that_names_its_queues():
    [failure] = check_of(("ResourceFlavor/a100", "", None)).failures
    assert failure.object == "ResourceFlavor/a100"
    assert "ClusterQueue vision, ClusterQueue speech, ClusterQueue finance" in failure.message


INACTIVE = {"conditions": [{"type": "Active", "status": "False"}]}


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ([check("a"), check("b"), (FINANCE, STRATEGY, using("a", "b"))], "more than one MultiKueue check"),
        ([check("a"), (FINANCE, STRATEGY, using("a", "scale-up"))], "both the MultiKueue check"),
        ([check("a"), ("ClusterQueue/vision", STRATEGY, using("a", onFlavors=["a100"]))], "only some of its flavors"),
        ([check("a", "example.com/x", status=INACTIVE), (FINANCE, STRATEGY, using("a"))], "as inactive"),
        ([("AdmissionCheck/scale-up", "spec parameters", None)], "name no ProvisioningRequestConfig"),
    ],
)
def test_admission_checks_can_make_a_queue_unusable(steps, reason):
    [failure] = check_of(*steps).failures
    assert failure.kind == "unusable"
    assert reason in failure.message


def test_a_queue_under_multikueue_needs_no_topology():
    before = [check("a"), ("ClusterQueue/vision", STRATEGY, using("a"))]
    assert not between(before, [("Topology/racks", "", None)]).failures


def test_a_fault_from_before_the_change_counts_for_nothing_and_hides_no_new_one():
    before = [(FINANCE, f"{FLAVOR} name", "gone"), (FINANCE, "spec cohort", "x"), (FINANCE, "spec stopPolicy", "Hold")]
    assert between(before, [(FINANCE, f"{FLAVOR} resources 0 nominalQuota", 1)]) == QueueCheck()
    assert found(between(before, [(FINANCE, "spec fairSharing weight", "1n")]).failures) == [("refused", FINANCE)]
    assert found(between(before, [("ClusterQueue/vision", f"{FLAVOR} name", "gone")]).failures) == [
        ("unusable", "ClusterQueue/vision")
    ]


def test_a_kind_that_is_kept_elsewhere_is_only_a_doubt():
    elsewhere = [("AdmissionCheck/scale-up", "", None)]
    assert between(elsewhere, [(FINANCE, STRATEGY, using("scale-up"))]) == QueueCheck()
    result = between(elsewhere, [(FINANCE, STRATEGY, using("budget"))])
    assert (result.failures, found(result.doubts)) == ((), [("doubt", FINANCE)])
    never_named = [*elsewhere, (SPEECH, STRATEGY, None)]
    assert found(between(never_named, [(FINANCE, STRATEGY, using("budget"))]).failures) == [("unusable", FINANCE)]


def test_an_active_queue_of_a_dump_shows_that_its_flavor_exists():
    before = [
        (FINANCE, f"{FLAVOR} name", "unlisted"),
        (FINANCE, "status conditions", [{"type": "Active", "status": "True"}]),
    ]
    assert between(before, [("ClusterQueue/vision", f"{FLAVOR} name", "unlisted")]) == QueueCheck()


def test_an_edited_export_that_the_reader_leaves_out_fails():
    steps = [(FINANCE, "metadata resourceVersion", "7"), (FINANCE, f"{FLAVOR} resources 0 borrowingLimit", 1)]
    assert found(check_of(*steps).failures) == [("refused", FINANCE)]


@pytest.mark.parametrize(
    "step",
    [
        ("Topology/racks", "spec levels", [{"nodeLabel": "example.com/row"}]),
        ("ResourceFlavor/h100", "spec topologyName", None),
        ("AdmissionCheck/scale-up", "spec controllerName", "example.com/other"),
        (FINANCE, "spec concurrentAdmissionPolicy migration mode", "TryPreferredFlavors"),
    ],
)
def test_an_immutable_field_fails_an_edit_and_is_a_doubt_between_two_layouts(step):
    assert found(check_of(step).failures) == [("immutable", step[0])]
    assert not between([], [step]).failures
    assert ("immutable", step[0]) in found(between([], [step]).doubts)


@pytest.mark.parametrize(
    ("step", "doubt"),
    [
        ((FINANCE, "spec stopPolicy", "HoldAndDrain"), "evicts its running jobs"),
        (("LocalQueue/finance", "spec stopPolicy", "Hold"), "LocalQueue default/finance has stopPolicy: Hold"),
        ((FINANCE, "spec namespaceSelector", None), "the jobs of no namespace"),
        ((FINANCE, "spec resourceGroups", None), "has no resourceGroups"),
        ((FINANCE, f"{FLAVOR} resources", [{"name": each, "nominalQuota": 0} for each in ("cpu", "memory")]), "of 0"),
        ((SPEECH, "spec cohortName", "reserch"), "alone in the cohort reserch"),
        (("Cohort/research", f"{FLAVOR} name", "a10"), "has quota in ResourceFlavor a10"),
        (("LocalQueue/finance", "", None), "loses its last LocalQueue"),
        ((FINANCE, "spec futureField", 1), "which Kueue 0.19 does not have"),
        (("Cohort/company", "apiVersion", "kueue.x-k8s.io/v1alpha1"), "does not serve"),
    ],
)
def test_a_doubt_fails_nothing(step, doubt):
    result = check_of(step)
    assert not result.failures
    assert [doubt in each.message for each in result.doubts] == [True]


def test_a_selector_that_drops_the_namespace_of_a_local_queue_is_a_doubt():
    namespace = ("Namespace/default", "", obj("v1", "Namespace", "default", {"labels": {"team": "finance"}}))
    result = between([namespace], [(FINANCE, "spec namespaceSelector matchLabels team", "other")])
    assert found(result.problems) == [("doubt", "LocalQueue/default/finance")]


def test_a_new_check_of_another_controller_is_a_doubt():
    result = check_of(check("budget", "example.com/budget"), (FINANCE, STRATEGY, using("budget")))
    assert found(result.problems) == [("doubt", FINANCE)]


def test_quotas_are_compared_with_the_nodes_of_their_flavor():
    engine = Engine()
    engine.apply([node(f"{pool}-{index}", labels={"pool": pool}) for pool in ("a100", "h100") for index in range(2)])

    def doubts(*steps):
        return [each.message for each in check_of(*steps, nodes=list(engine.core.world.nodes.values())).problems]

    quota = f"{FLAVOR} resources 1"
    assert doubts((SPEECH, f"{quota} nominalQuota", 32)) == []
    assert doubts((SPEECH, f"{quota} nominalQuota", 80)) == [
        f"ClusterQueue speech has a nominalQuota of {GPU} that is 5 times what the nodes of flavor a100 have"
    ]
    assert doubts(
        (SPEECH, f"{quota} name", "amd.com/gpu"), (SPEECH, "spec resourceGroups 0 coveredResources 1", "amd.com/gpu")
    ) == [
        "ClusterQueue speech has a quota for amd.com/gpu, which no node has",
        f"ClusterQueue speech has no quota of {GPU} and can borrow none, so it admits no job that needs it",
    ]
    assert doubts(("ResourceFlavor/a100", "spec nodeLabels pool", "a10")) == [
        "ResourceFlavor a100 has nodeLabels that no node has: pool=a10"
    ]


@pytest.mark.parametrize(("limit", "is_doubted"), [(0, True), (8, False)])
def test_a_queue_in_a_cohort_needs_no_quota_unless_it_may_not_borrow(limit, is_doubted):
    quota = {"name": GPU, "nominalQuota": 0, "borrowingLimit": limit}
    problems = check_of((SPEECH, f"{FLAVOR} resources 1", quota)).problems
    assert any("can borrow none" in each.message for each in problems) == is_doubted
