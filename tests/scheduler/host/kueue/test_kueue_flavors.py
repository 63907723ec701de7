"""What a job is charged, which flavors suit it, and at what size Kueue admits it."""

import pytest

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
from tests.scheduler.host.engines import engine_with, flavor_of, reasons
from tests.scheduler.host.kueue_objects import covering, pytorch, with_pods

PREEMPTS = {"withinClusterQueue": "LowerPriority"}


def two_pools(*objects):
    return cluster(node("m", pool="b"), flavor("b"), priority_class(9), *objects)


def affinity(*terms):
    terms = [
        {"matchExpressions": [{"key": key, "operator": op, "values": [value]} for key, op, value in term]}
        for term in terms
    ]
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}


# --- what is charged --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("prefixes", "bound"), [([], {}), (["cp"], {"j": 1}), (["pu"], {})])
def test_a_resource_with_an_excluded_prefix_needs_no_quota(prefixes, bound):
    engine = cluster(configuration(resources={"excludeResourcePrefixes": prefixes}), queue("x", 1))
    assert after(engine, with_pods(job("j", "x"), {"cpu": 1})) == bound


def test_a_resource_that_only_an_init_container_requests_needs_quota_too():
    setup = [{"name": "setup", "image": "setup", "resources": {"requests": {"cpu": 1}}}]
    engine = cluster(queue("x", 1), with_pods(job("j", "x"), initContainers=setup))
    assert reasons(engine) == {"j": "ClusterQueue x has no quota for cpu, which the job requests"}


def test_the_pod_sets_in_one_flavor_add_up():
    engine = cluster(queue("x", 5))
    assert after(engine, pytorch(template(2), template(1), workers=2), job("two", "x", 2), job("one", "x")) == {
        "t": 3,
        "one": 1,
    }


def test_the_resources_of_a_group_come_from_one_flavor():
    engine = two_pools(covering("x", {"a": {GPU: 8, "cpu": 1}, "b": {GPU: 1, "cpu": 8}}))
    after(engine, with_pods(job("wide", "x", gpus=2), {"cpu": 2}), with_pods(job("cpu", "x"), {"cpu": 2}))
    assert engine.bindings == {"default/cpu-00000": "m"}


# --- which flavors ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("terms", "chosen"),
    [
        ([[("pool", "In", "b")]], "b"),
        ([[("pool", "NotIn", "a")]], "b"),
        ([[("pool", "In", "b")], [("pool", "In", "a")]], "a"),
        ([[("pool", "NotIn", "c"), ("pool", "NotIn", "a")]], "b"),
        ([[("pool", "In", "a"), ("zone", "In", "z")]], "a"),
        ([[("pool", "In", "b")], [("zone", "In", "z")]], "a"),
    ],
    ids=["in", "not in", "any term", "all lines", "another key", "a term of other keys"],
)
def test_a_required_affinity_rules_flavors_out_by_their_own_label_keys(terms, chosen):
    engine = engine_with(
        flavor(), flavor("b"), queue("x", {"a": 1, "b": 1}), with_pods(job("j", "x"), affinity=affinity(*terms))
    )
    assert [pod.spec.node_selector for pod in engine.core.world.pods.values()] == [{"pool": chosen}]


@pytest.mark.parametrize(
    ("rules", "why"),
    [
        ({"nodeSelector": {"pool": "b"}}, "its nodeLabels do not match the pods' nodeSelector"),
        ({"affinity": affinity([("pool", "In", "b")])}, "its nodeLabels do not match the pods' node affinity"),
    ],
)
def test_the_answer_says_which_rule_of_the_pods_leaves_no_flavor(rules, why):
    engine = cluster(queue("x", 1), with_pods(job("j", "x"), **rules))
    assert reasons(engine) == {"j": f"no flavor of ClusterQueue x suits its pods; for flavor a, {why}"}


def test_admission_adds_the_labels_and_tolerations_of_the_flavor_to_those_of_the_pod():
    own, spot = ({"key": key, "operator": "Exists"} for key in ("own", "spot"))
    engine = cluster(kueue("ResourceFlavor", "a", nodeLabels={"pool": "a"}, tolerations=[own, spot]), queue("x", 1))
    engine.apply(with_pods(job("j", "x"), nodeSelector={"zone": "z"}, tolerations=[own]))
    (pod,) = engine.core.world.pods.values()
    assert pod.spec.node_selector == {"zone": "z", "pool": "a"}
    assert [each.key for each in pod.spec.tolerations] == ["own", "spot"]


def test_an_edit_of_a_flavor_reaches_the_jobs_that_are_admitted_later():
    engine = two_pools(queue("x", 1))
    after(engine, job("j", "x"))
    engine.apply(kueue("ResourceFlavor", "a", nodeLabels={"pool": "b"}))
    after(engine, queue("x", 1, stopPolicy="HoldAndDrain"))
    after(engine, queue("x", 1))
    assert flavor_of("j", engine) == "b"


def test_a_job_reclaims_in_a_later_flavor_rather_than_evict_from_its_own_queue():
    own = queue("x", {"a": 1, "b": 1}, cohortName="c", preemption={**PREEMPTS, "reclaimWithinCohort": "Any"})
    engine = two_pools(own, queue("y", {"b": 0}, cohortName="c"))
    after(engine, job("own", "x"), job("borrower", "y"))
    assert after(engine, job("new", "x", priority=9)) == {"own": 1, "new": 1}


def test_of_two_flavors_that_need_victims_the_first_is_taken():
    engine = two_pools(queue("x", {"a": 1, "b": 1}, preemption=PREEMPTS))
    after(engine, job("in-a", "x"), job("in-b", "x"))
    assert after(engine, job("new", "x", priority=9)) == {"in-b": 1, "new": 1}


def test_a_job_that_lacks_two_resources_evicts_for_both():
    engine = two_pools(covering("x", {"a": {GPU: 2, "cpu": 2}}, preemption=PREEMPTS))
    after(engine, job("gpus", "x", gpus=2), with_pods(job("cpus", "x", gpus=0), {"cpu": 2}))
    assert after(engine, with_pods(job("new", "x", priority=9), {"cpu": 1})) == {"new": 1}


# --- partial admission ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("quota", [1, 2, 3, 4, 5, 6, 8])
def test_a_job_gets_the_largest_size_that_fits_down_to_its_minimum(quota):
    assert after(cluster(queue("x", quota)), job("j", "x", 7, minimum=2))["j"] == (min(quota, 7) if quota > 1 else 0)


@pytest.mark.parametrize("minimum", ["many", "-1", "9" * 5000], ids=["a word", "negative", "endless"])
def test_a_minimum_that_is_no_count_allows_no_partial_admission(minimum):
    assert after(cluster(queue("x", 2)), job("j", "x", 3, minimum=minimum)) == {}


def test_only_a_batch_job_is_admitted_in_part():
    manifest = pytorch(template(), template(), workers=3)
    del manifest["spec"]["pytorchReplicaSpecs"]["Master"]
    manifest["metadata"]["annotations"]["kueue.x-k8s.io/job-min-parallelism"] = "1"
    assert after(cluster(queue("x", 2)), manifest) == {}


def test_a_job_evicts_for_its_full_size_before_it_shrinks():
    engine = two_pools(queue("x", 3, preemption=PREEMPTS), job("low", "x"))
    assert after(engine, job("j", "x", 3, minimum=1, priority=9)) == {"j": 3}


def test_a_partial_admission_does_not_grow_and_the_answer_says_so():
    engine = cluster(queue("x", 2), job("j", "x", 3, minimum=1))
    assert after(engine, queue("x", 3)) == {"j": 2}
    assert [each.summary for each in engine.why()] == ["Kueue has admitted its job with only 2 of 3 pods at a time."]


@pytest.mark.parametrize(("completions", "follow", "runs"), [(3, "false", 3), (3, "True", 2), (None, "false", 2)])
def test_the_pods_that_were_left_out_run_later_only_if_the_job_needs_their_completions(completions, follow, runs):
    manifest = job("j", "x", 3, minimum=1, completions=completions)
    manifest["metadata"]["annotations"]["kueue.x-k8s.io/job-completions-equal-parallelism"] = follow
    engine, finished = cluster(queue("x", 2), manifest), 0
    while after(engine):
        engine.finish(min(engine.bindings))
        finished += 1
    assert (finished, engine.why()) == (runs, [])


def test_a_deleted_pod_of_a_partial_admission_is_not_taken_for_the_end_of_the_job():
    engine = cluster(queue("x", 2), job("j", "x", 3, minimum=1, completions=None))
    after(engine)
    engine.delete("pod/j-00000")
    assert after(engine) == {"j": 2}


# --- heads that compete -----------------------------------------------------------------------------------------------


def test_a_flavor_is_as_good_as_its_scarcest_resource():
    engine = two_pools(covering("x", {"a": {GPU: 8, "cpu": 1}, "b": {GPU: 8, "cpu": 1}}))
    after(engine, *(with_pods(job(name, "x"), {"cpu": 1}) for name in ("first", "second")))
    assert engine.bindings == {"default/first-00000": "n", "default/second-00000": "m"}


def test_a_head_that_need_not_borrow_goes_before_an_older_one_that_must():
    engine = cluster(
        queue("x", 0, cohortName="c"), queue("y", 1, cohortName="c"), job("borrower", "x"), job("owner", "y")
    )
    assert after(engine) == {"owner": 1}


def test_a_flavor_with_victims_beats_an_earlier_one_without_even_if_the_search_may_stop():
    fungibility = {"whenCanPreempt": "MayStopSearch"}
    engine = two_pools(queue("x", {"a": 1, "b": 1}, preemption=PREEMPTS, flavorFungibility=fungibility))
    after(engine, job("equal", "x", priority=9), job("low", "x"))
    assert after(engine, job("new", "x", priority=9)) == {"equal": 1, "new": 1}
