"""Kueue's atomic ProvisioningRequests: which pods they ask room for, and how the autoscaler answers them."""

import pytest

from tests import pool_manifests
from tests.dump_manifests import admitted_job
from tests.kueue_manifests import GPU, configuration, flavor, job, kueue, node, priority_class, queue, queued, template
from tests.pool_manifests import member, pool
from tests.scheduler.host.engines import engine_with
from tests.scheduler.host.pool_runs import at, atomic, changes, counts, settled, stuck

ATOMIC = "best-effort-atomic-scale-up.autoscaling.x-k8s.io"
IN_FLAVOR = pool(labels={"pool": "a"})


def checked(name="q", quotas=64, *more, on=None, **spec):
    checks = [{"name": "nodes", **({"onFlavors": on} if on else {})}, *({"name": each} for each in more)]
    return queue(name, quotas, admissionChecksStrategy={"admissionChecks": checks}, **spec)


def config(**spec):
    return kueue("ProvisioningRequestConfig", "all", **{"provisioningClassName": ATOMIC, **spec})


def check(name="nodes", controller="example.com/budget"):
    return kueue("AdmissionCheck", name, controllerName=controller, parameters={"name": "all"})


def created(engine):
    return sorted(pod.workload[1] for pod in engine.core.world.pods.values())


def is_warned(engine):
    return any("admission checks are not modelled" in text for text in engine.warnings)


@pytest.mark.parametrize(
    ("objects", "is_requested", "is_modelled"),
    [
        ([], True, True),
        (checked(on=["a"]), True, True),
        (checked(on=["b"]), False, True),
        ([config(managedResources=["example.com/nic", GPU])], True, True),
        ([config(managedResources=["example.com/nic"])], False, True),
        ([config(provisioningClassName="check-capacity.autoscaling.x-k8s.io")], False, False),
        ([check()], False, False),
        ([check("budget"), *checked("q", 64, "budget")], True, False),
    ],
)
def test_which_checks_make_a_request(objects, is_requested, is_modelled):
    """A request gets its node ordered at 10, and a pod only at 30."""
    engine = engine_with(*atomic(), *objects, job("a", "q", 1, 8))
    assert any("admission checks" in text for text in engine.why("job/a").not_modelled) != is_modelled
    assert changes(engine) == {70 if is_requested else 90: "+gpu-1"}
    assert is_warned(engine) != is_modelled


def test_the_warning_stays_while_another_queue_has_a_check_that_is_not_modelled():
    assert is_warned(engine_with(*atomic(), check("budget"), *checked("other", 1, "budget")))


def test_a_request_leaves_out_the_pod_sets_without_a_managed_resource():
    """No node of the pool would take the master."""
    master = template(0)
    master["spec"]["nodeSelector"] = {"role": "head"}
    roles = {"Master": {"template": master}, "Worker": {"template": template(8)}}
    work = queued("kubeflow.org/v1", "PyTorchJob", "t", "q", pytorchReplicaSpecs=roles)
    assert changes(engine_with(*atomic(), work), 100) == {}
    assert changes(engine_with(*atomic(), config(managedResources=[GPU]), work), 100) == {70: "+gpu-1"}


def test_a_request_asks_only_for_the_admitted_pods_and_in_their_flavor():
    engine = engine_with(*atomic(), pool("cheaper", cpu=1), *checked(quotas=16), job("a", "q", 4, 8, minimum=1))
    assert changes(engine) == {70: "+gpu-1 +gpu-2"}


def test_a_request_that_fits_the_nodes_is_granted_at_the_next_scan_even_by_a_fixed_pool():
    engine = engine_with(*atomic(min=1, max=1), member("n1", IN_FLAVOR), job("a", "q", 1, 8))
    assert [at(engine, time) for time in (9, 10)] == [(1, 0), (1, 1)]


def test_a_request_gets_only_the_nodes_that_it_lacks():
    assert changes(engine_with(*atomic(), member("n1", IN_FLAVOR), job("a", "q", 2, 8))) == {70: "+gpu-1"}


def test_a_scan_orders_for_one_request_and_the_next_uses_what_that_leaves():
    engine = engine_with(*atomic(), job("a", "q", 1, 6), job("b", "q", 1, 2), job("c", "q", 1, 8))
    at(engine, 10)
    assert created(engine) == ["a"]
    assert changes(engine) == {70: "+gpu-1", 80: "+gpu-2"}


def test_a_request_is_served_before_the_waiting_pods():
    plain = pool_manifests.job("plain", gpus=0, nodeSelector={"pool": "cpu"})
    engine = engine_with(*atomic(), pool("cpu", gpus=0), plain, job("a", "q", 1, 8))
    assert changes(engine) == {70: "+gpu-1", 80: "+cpu-1"}


def test_a_failed_request_holds_no_room():
    engine = engine_with(*atomic(min=1, max=1), member("n1", IN_FLAVOR), job("a", "q", 2, 8), job("b", "q", 1, 8))
    at(engine, 10)
    assert created(engine) == ["b"]


def test_the_room_of_a_granted_request_is_held_for_ten_minutes():
    gated = [job(name, "q", 1, 8) for name in "ab"]
    for each in gated:
        each["spec"]["template"]["spec"]["schedulingGates"] = [{"name": "example.com/data"}]
    assert changes(engine_with(*atomic(), *gated), 800) == {70: "+gpu-1", 80: "+gpu-2", 710: "-gpu-2", 720: "-gpu-1"}


def test_a_pod_that_is_bound_needs_no_more_room_from_its_request():
    engine = engine_with(*atomic(), member("n1", IN_FLAVOR), member("n2", IN_FLAVOR), job("a", "q", 1, 8))
    assert changes(engine) == {110: "-n2"}


def test_a_job_asks_only_once_for_each_admission():
    """Its second completion starts at once, after the booking has ended."""
    engine = engine_with(*atomic(), job("a", "q", 1, 8, completions=2))
    at(engine, 700)
    engine.apply(node("tiny", 0, "other"))
    at(engine, 715)
    engine.finish(*engine.bindings)
    assert at(engine, 715) == (2, 1)


def test_an_edit_of_a_waiting_job_does_not_reset_the_pause_of_its_request():
    engine = engine_with(*atomic(max=1), job("a", "q", 2, 8))
    at(engine, 20)
    engine.apply(job("a", "q", 2, 8), atomic(max=2)[0])
    assert changes(engine) == {130: "+gpu-1 +gpu-2"}


def test_a_job_that_is_deleted_or_evicted_withdraws_its_request():
    preempts = checked(quotas=16, preemption={"withinClusterQueue": "LowerPriority"})
    engine = engine_with(*atomic(), *preempts, priority_class(9), job("deleted", "q", 1, 8), job("low", "q", 1, 8))
    engine.delete("job/deleted")
    engine.apply(job("high", "q", 2, 8, priority=9))
    assert (changes(engine), created(engine)) == ({70: "+gpu-1 +gpu-2"}, ["high", "high"])


def test_a_job_that_its_cluster_has_admitted_makes_no_request():
    owner, workload, _ = admitted_job("a", 1)
    engine = settled(*atomic(max=0), *checked("x"), owner, workload)
    assert stuck(engine) == {}


def test_the_answer_says_that_a_job_has_its_quota_and_waits_for_its_request():
    assert settled(*atomic(max=1), job("a", "q", 2, 8)).why("job/a").summary == (
        "Kueue has reserved its quota, and waits until a pool can add all nodes of its ProvisioningRequest."
    )


@pytest.mark.parametrize("change", [pool_manifests.job("new", gpus=99), IN_FLAVOR], ids=["a pod", "the pool"])
def test_pools_that_have_flapped_grow_again_after_a_change(change):
    ready = configuration(
        waitForPodsReady={"timeout": "5s", "requeuingStrategy": {"backoffBaseSeconds": 200, "backoffMaxSeconds": 200}}
    )
    engine = engine_with(ready, *atomic(), flavor(), job("a", "q", 1, 8))
    at(engine, 6000)
    assert counts(engine) == {"gpu": (21, 21, 0)}
    engine = engine.fork()
    engine.apply(change)
    at(engine, 6700)
    assert counts(engine)["gpu"][0] > 21
