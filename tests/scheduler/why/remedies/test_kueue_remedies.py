"""Remedies for a job that waits for Kueue."""

import re

import pytest

from tests import dump_manifests as dump
from tests.dump_manifests import admitted_job, at, pending_job
from tests.kueue_manifests import (
    API,
    BLOCK,
    GPU,
    RACK,
    after,
    asking,
    cluster,
    configuration,
    flavor,
    groups,
    host,
    job,
    kueue,
    node,
    places,
    placing_flavor,
    queue,
    queued,
    template,
    topology,
)
from tests.scheduler.host.kueue_objects import group_pod, with_spec
from tests.scheduler.why.manifests import dumped, loaded, obj, owned_by
from tests.scheduler.why.offers import HERE, add, expect, patches, remove, replace


def remedy_of(engine, kind, name="j"):
    (remedy,) = (each for each in engine.why(name).remedies if each.kind == kind)
    return remedy


def raises_quota(new, *tested):
    """The command for the GPUs of flavor a in ClusterQueue x."""
    of_flavor = "/spec/resourceGroups/0/flavors/0"
    quota = f"{of_flavor}/resources/0/nominalQuota"
    names = expect(f"{of_flavor}/name", "a"), expect(f"{of_flavor}/resources/0/name", GPU)
    return patches("clusterqueue/x", [*names, *(expect(quota, old) for old in tested), replace(quota, new)])


@pytest.mark.parametrize(
    ("written", "is_dumped", "tested"),
    [(4, True, [4]), ("4", True, ["4"]), ("4", False, ["4"]), (4, False, ["4"]), ("4000m", False, [])],
)
def test_a_quota_is_tested_as_a_dump_shows_it_or_as_the_webhook_writes_it(written, is_dumped, tested):
    objects = [dumped(each) if is_dumped else each for each in queue("x", written)]
    remedy = remedy_of(cluster(objects, job("j", "x", 6)), "raise-nominal-quota")
    assert remedy.shell_lines() == [raises_quota("6", *tested)]


def test_a_quota_is_raised_by_what_is_missing():
    objects = queue("x", 4)
    engine = cluster(objects, job("a", "x", 3), job("j", "x", 3))
    remedy = remedy_of(engine, "raise-nominal-quota")
    assert remedy.text == f"raise the nominalQuota of ClusterQueue x to {GPU}=6 in flavor a"
    assert (remedy.who, remedy.shell_lines()) == ("administrator", [raises_quota("6", "4")])
    patch = {"spec": {"resourceGroups": groups({"a": "6"})}}
    assert remedy.document()["change"]["patch"] == [{"kind": "ClusterQueue", "name": "x", "patch": patch}]
    assert after(engine) == {"a": 3}
    remedy.apply(engine)
    assert after(engine) == {"a": 3, "j": 3}


@pytest.mark.parametrize("strategy", ["BestEffortFIFO", "StrictFIFO"])
def test_the_new_quota_holds_the_jobs_that_take_it_first(strategy):
    engine = cluster(queue("x", 2, queueingStrategy=strategy), *(job(name, "x", 2) for name in "abj"))
    assert f"{GPU}=6 " in remedy_of(engine, "raise-nominal-quota").text


def test_in_a_large_cluster_too_the_quota_grows_only_by_what_the_job_needs(monkeypatch):
    monkeypatch.setattr("gangsched.why.remedies.effort.SMALL_CLUSTER", 0)
    engine = cluster(queue("x", 2), job("holder", "x", 2), job("wide", "x", 9), job("j", "x", 1))
    assert f"{GPU}=3 " in remedy_of(engine, "raise-nominal-quota").text


def test_a_job_that_runs_is_not_said_to_await_admission():
    engine = cluster(queue("x", 9), job("j", "x"))
    engine.run_ready()
    assert engine.why("j").forecast.reason == "it does not wait"


def test_the_flavor_that_lacks_the_least_is_raised():
    engine = cluster(node("m", pool="b"), flavor("b"), queue("x", {"a": 1, "b": 3}), job("j", "x", 4))
    assert remedy_of(engine, "raise-nominal-quota").text.endswith(f"{GPU}=4 in flavor b")


def test_each_borrowing_limit_in_the_way_is_raised():
    inner = kueue("Cohort", "inner", parentName="root", resourceGroups=groups({"a": 0}, borrowingLimit=2))
    queues = queue("x", 2, {"borrowingLimit": 1}, cohortName="inner"), queue("y", 8, cohortName="root")
    remedy = remedy_of(cluster(inner, *queues, job("j", "x", 5)), "raise-borrowing-limit")
    assert remedy.text == (
        f"raise the borrowingLimit of ClusterQueue x to {GPU}=3 in flavor a"
        f" and the borrowingLimit of Cohort inner to {GPU}=3 in flavor a"
    )
    assert [command[2] for command in remedy.commands] == ["clusterqueue/x", "cohort/inner"]


def test_no_limit_is_raised_if_nobody_lends():
    engine = cluster(queue("x", 2, {"borrowingLimit": 1}, cohortName="c"), job("j", "x", 5))
    assert [each.kind for each in engine.why("j").remedies] == ["raise-nominal-quota"]


def test_more_quota_than_nodes_needs_nodes_too():
    remedy = remedy_of(cluster(queue("x", 4), job("j", "x", 6), gpus=4), "pair")
    assert [step.kind for step in remedy.steps] == ["raise-nominal-quota", "add-nodes"]


def test_a_dumped_job_keeps_its_place_in_line_while_a_remedy_is_tried():
    jobs = [dumped(job(name, "x", gpus=gpus, suspend=True)) for name, gpus in (("head", 5), ("mine", 1))]
    pending = [{"type": "QuotaReserved", "status": "False", "reason": "Pending"}]
    workloads = [
        dumped(
            obj(API, "Workload", name, owned_by("batch/v1", "Job", name), spec={"queueName": "x"}), conditions=pending
        )
        for name in ("head", "mine")
    ]
    engine = loaded(node(), flavor(), *queue("x", 4, queueingStrategy="StrictFIFO"), *jobs, *workloads)

    kinds = [remedy.kind for remedy in engine.why("job/mine").remedies]
    assert kinds == ["raise-nominal-quota", "delete-jobs", "set-queueing-strategy"]


def test_a_quota_raised_in_plain_manifests_also_works_when_they_are_applied_anew():
    # A quota of 6 would do beside `small`, but a new run gives all of it to the older `large`.
    jobs = job("large", "q", gpus=6), job("small", "q", gpus=4), job("j", "q", gpus=2)
    remedy = remedy_of(cluster(*queue("q", 4), *jobs), "raise-nominal-quota")
    quota = int(re.search(r"gpu=(\d+)", remedy.text)[1])
    assert after(cluster(*queue("q", quota), *jobs))["j"] == 1


def offered(engine, kind, name="j"):
    remedy = remedy_of(engine, kind, name)
    return [remedy.text, *remedy.shell_lines()]


def test_a_quota_for_the_job_alone_is_found_although_one_for_the_jobs_ahead_would_fill_the_nodes():
    engine = cluster(queue("x", 2), job("holder", "x", 2), job("wide", "x", 9), job("j", "x", 1), gpus=11)
    assert offered(engine, "raise-nominal-quota") == [
        f"raise the nominalQuota of ClusterQueue x to {GPU}=3 in flavor a",
        raises_quota("3", "2"),
    ]


def with_cpus(manifest, cpus):
    manifest["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"] = {"cpu": cpus}
    return manifest


def of_resources(gpus, cpus, **limits):
    quotas = [{"name": name, "nominalQuota": amount, **limits} for name, amount in ((GPU, gpus), ("cpu", cpus))]
    return [{"coveredResources": [GPU, "cpu"], "flavors": [{"name": "a", "resources": quotas}]}]


@pytest.mark.parametrize(("cpus", "raised"), [(2, ""), (3, ", cpu=2 in flavor a")])
def test_only_the_resources_that_are_short_are_raised(cpus, raised):
    own = queue("x", 0, cohortName="c", resourceGroups=of_resources(1, 1, borrowingLimit=1))
    lender = queue("y", 0, cohortName="c", resourceGroups=of_resources(9, 9))
    engine = cluster(own, lender, with_cpus(job("j", "x", gpus=3), cpus))
    assert remedy_of(engine, "raise-nominal-quota").text == (
        f"raise the nominalQuota of ClusterQueue x to {GPU}=2 in flavor a{raised}"
    )
    assert remedy_of(engine, "raise-borrowing-limit").text == (
        f"raise the borrowingLimit of ClusterQueue x to {GPU}=2 in flavor a{raised}"
    )


def test_a_flavor_lacks_as_much_as_its_scarcest_resource():
    (group,), (other,) = of_resources(1, 9), of_resources(3, 3)
    group["flavors"].append(other["flavors"][0] | {"name": "b"})
    objects = node("m", pool="b"), flavor("b"), queue("x", 0, resourceGroups=[group])
    assert remedy_of(cluster(*objects, with_cpus(job("j", "x", gpus=4), 4)), "raise-nominal-quota").text == (
        f"raise the nominalQuota of ClusterQueue x to {GPU}=4 in flavor b, cpu=4 in flavor b"
    )


def test_each_pod_set_counts_in_the_flavor_that_the_earlier_ones_leave_best():
    roles = [{"name": name, "template": {"spec": {"template": template(4)}}} for name in "uv"]
    job_set = queued("jobset.x-k8s.io/v1alpha2", "JobSet", "j", "x", replicatedJobs=roles)
    engine = cluster(node("m", pool="b"), flavor("b"), queue("x", {"a": 4, "b": 3}), job_set)
    assert remedy_of(engine, "raise-nominal-quota", "jobset/j").text.endswith(f"x to {GPU}=4 in flavor b")


def test_a_resource_group_that_the_job_does_not_use_keeps_its_quota():
    unused = {
        "coveredResources": ["cpu"],
        "flavors": [{"name": "b", "resources": [{"name": "cpu", "nominalQuota": 0}]}],
    }
    engine = cluster(flavor("b"), queue("x", 0, resourceGroups=[*groups({"a": 1}), unused]), job("j", "x", 2))
    assert offered(engine, "raise-nominal-quota")[1] == raises_quota("2", "1")


def test_a_stopped_local_queue_is_patched_in_its_namespace():
    cluster_queue, local = queue("x", 9, stopPolicy="None")
    mine = job("j", "x")
    local["spec"]["stopPolicy"] = "Hold"
    local["metadata"]["namespace"] = mine["metadata"]["namespace"] = "lab"
    assert offered(cluster(cluster_queue, local, mine), "clear-stop-policy") == [
        "set the stopPolicy of LocalQueue x to None",
        patches("localqueue/x --namespace=lab", {"spec": {"stopPolicy": "None"}}),
    ]


def test_a_deactivated_workload_is_patched_by_its_own_name():
    owner, workload = pending_job("j", 1)
    workload["spec"]["active"] = False
    assert offered(loaded(node(), flavor(), *queue("x", 9), owner, workload), "reactivate-workload") == [
        "set active to true in Workload job-j",
        patches(f"workload.kueue.x-k8s.io/job-j {HERE}", {"spec": {"active": True}}),
    ]


def test_only_the_blocked_head_of_a_strict_queue_is_deleted_or_passed():
    engine = cluster(queue("x", 4, queueingStrategy="StrictFIFO"), job("head", "x", 5), job("next", "x"), job("j", "x"))
    assert offered(engine, "delete-jobs") == [
        "delete job/default/head (ahead of it in a StrictFIFO queue)",
        f"kubectl delete job/head {HERE}",
    ]
    assert offered(engine, "set-queueing-strategy") == [
        "set the queueingStrategy of ClusterQueue x to BestEffortFIFO"
        "; smaller jobs may then keep job/default/head waiting",
        patches("clusterqueue/x", {"spec": {"queueingStrategy": "BestEffortFIFO"}}),
    ]


@pytest.mark.parametrize(
    ("pods", "awaited"), [(1, "job/default/h0"), (9, "job/default/h0, job/default/h1, job/default/h2 and 6 more")]
)
def test_it_waits_for_as_many_holders_as_it_needs(pods, awaited):
    engine = cluster(queue("x", 9), *(job(f"h{n}", "x") for n in range(9)), job("j", "x", pods))
    assert offered(engine, "wait-for-jobs") == [f"wait for {awaited} to end"]


def deployment(name, replicas):
    each = template()
    each["metadata"]["labels"], each["spec"]["restartPolicy"] = {"app": name}, "Always"
    return queued(
        "apps/v1", "Deployment", name, "x", replicas=replicas, selector={"matchLabels": {"app": name}}, template=each
    )


def test_a_job_is_deleted_and_a_deployment_is_scaled_down_if_both_hold_the_quota():
    engine = cluster(queue("x", 4), job("a", "x", 2), deployment("web", 2))
    engine.run_ready()
    engine.apply(job("j", "x", 3))
    assert offered(engine, "delete-jobs") == [
        "delete job/default/a and scale deployment/default/web from 2 to 1 to free the quota",
        f"kubectl delete job/a {HERE}",
        f"kubectl scale deployment/web {HERE} --current-replicas=2 --replicas=1",
    ]


def test_a_holder_that_cannot_start_is_deleted_and_not_waited_for():
    stuck = job("stuck", "x", 1, gpus=8)
    assert offered(cluster(queue("x", 8), stuck, job("j", "x"), gpus=4), "delete-jobs") == [
        "delete job/default/stuck to free the quota",
        f"kubectl delete job/stuck {HERE}",
    ]


@pytest.mark.parametrize(
    ("quota", "expected"), [(0, []), (1, [(1, "scale deployment/default/j from 3 to 1, the number that Kueue admits")])]
)
def test_a_deployment_is_scaled_to_its_running_replicas_but_not_to_none(quota, expected):
    remedies = cluster(queue("x", quota), deployment("j", 3)).why("deploy/j").remedies
    assert [(each.count, each.text) for each in remedies if each.kind == "lower-replicas"] == expected


def test_the_blocked_head_of_a_lender_may_be_deleted():
    lender = queue("l", 4, cohortName="c", queueingStrategy="StrictFIFO")
    engine = cluster(lender, queue("x", 0, cohortName="c"), job("a", "l"), job("head", "l", 4))
    engine.run()
    engine.apply(job("j", "x"))
    assert offered(engine, "delete-jobs")[0] == "delete job/default/head (ahead of it in a StrictFIFO queue)"


def test_a_job_whose_pods_are_not_ready_is_deleted_to_unblock_admission():
    blocking = configuration(waitForPodsReady={"timeout": "5m", "blockAdmission": True})
    engine = cluster(blocking, queue("x", 99), job("stuck", "x", 1, gpus=8), job("j", "x"), gpus=4)
    assert offered(engine, "delete-jobs")[0] == "delete job/default/stuck to unblock admission"


@pytest.mark.parametrize("running", ["a", "z"])
def test_it_waits_for_a_job_that_runs_rather_than_for_one_that_only_the_model_has_admitted(running):
    jobs = *admitted_job(running, 1), *pending_job("m", 1), *pending_job("j", 1, at(5))
    engine = loaded(node(), flavor(), *queue("x", 1), *jobs)
    engine.apply(*queue("x", 2))
    assert offered(engine, "wait-for-jobs") == [f"wait for job/default/{running} to end"]


def test_it_waits_for_a_job_that_kueue_has_admitted_and_whose_pod_fits_but_is_not_bound_yet():
    jobs = *admitted_job("urgent", 1, on=""), *pending_job("j", 1, at(5))
    remedies = loaded(node(), flavor(), *queue("x", 1), *jobs).why("j").remedies
    assert "wait for job/default/urgent to end" in [each.text for each in remedies]
    assert "delete-jobs" not in [each.kind for each in remedies]


def test_a_terminating_replica_is_not_counted():
    web = dump.dumped(deployment("j", 2), replicas=2)
    replica_set = dump.dumped(obj("apps/v1", "ReplicaSet", "j-1", spec=web["spec"]), owner=web)
    gated = {"schedulingGates": [{"name": "kueue.x-k8s.io/admission"}]}
    pods = [
        dump.pod("a", None, replica_set, "n"),
        dump.pod("b", None, replica_set, "n"),
        dump.pod("c", None, replica_set, **gated),
    ]
    for each in pods:
        each["metadata"]["labels"] = {"app": "j", "kueue.x-k8s.io/queue-name": "x", "kueue.x-k8s.io/managed": "true"}
    pods[0]["metadata"]["deletionTimestamp"] = at(1)
    engine = loaded(node(), flavor(), *queue("x", 1), web, replica_set, *pods)
    assert offered(engine, "lower-replicas", "deploy/j") == [
        "scale deployment/default/j from 2 to 1, the number that Kueue admits",
        f"kubectl scale deployment/j {HERE} --current-replicas=2 --replicas=1",
    ]


# --- topology ---------------------------------------------------------------------------------------------------------


def in_hall(hosts, mine):
    return loaded(*hosts, topology(), placing_flavor(), *queue("x", 99), mine)


def in_rack(pods, level=RACK):
    return asking(job("j", "x", pods, 4), required_topology=level)


def test_a_required_level_becomes_a_preferred_one():
    path = "/spec/template/metadata/annotations/kueue.x-k8s.io~1podset-"
    remedy = remedy_of(in_hall([host("b-r1-1"), host("b-r2-1")], in_rack(2)), "soften-topology")
    assert remedy.text == (
        "change kueue.x-k8s.io/podset-required-topology to kueue.x-k8s.io/podset-preferred-topology,"
        f" so that its pods may span more than one {RACK}"
    )
    assert remedy.change.workloads[0].operations == (
        remove(f"{path}required-topology"),
        add(f"{path}preferred-topology", RACK),
    )


def test_a_pod_set_that_requires_another_level_keeps_it():
    pods = {
        "a": (2, asking(template(4), required_topology=RACK)),
        "b": (1, asking(template(1), required_topology=BLOCK)),
    }
    jobs = [
        {"name": name, "template": {"spec": {"parallelism": size, "completions": size, "template": each}}}
        for name, (size, each) in pods.items()
    ]
    job_set = queued("jobset.x-k8s.io/v1alpha2", "JobSet", "j", "x", replicatedJobs=jobs)
    (edit,) = remedy_of(
        in_hall([host("b-r1-1", 5), host("b-r2-1")], job_set), "soften-topology", "jobset/j"
    ).change.workloads
    assert [each["path"].split("/")[3] for each in edit.operations] == ["0", "0"]


def test_the_rack_with_the_most_room_is_uncordoned():
    cordoned = [host(name, unschedulable=True) for name in ("b-r1-1", "b-r1-2", "b-r2-2")]
    other_pool = host("b-r1-3", 64, unschedulable=True, taints=[{"key": "team", "effect": "NoSchedule"}])
    engine = in_hall([*cordoned, other_pool, host("b-r2-1"), host("b-r2-3", 8, unschedulable=True)], in_rack(2))
    assert offered(engine, "uncordon") == ["uncordon b-r2-3", "kubectl uncordon node/b-r2-3"]


@pytest.mark.parametrize(
    ("mine", "where"),
    [(in_rack(2), f" to {RACK} b/r1"), (in_rack(2, BLOCK), f" to {BLOCK} b"), (job("j", "x", 2, 4), "")],
)
def test_new_nodes_are_added_to_the_domain_that_the_job_requires(mine, where):
    assert offered(in_hall([host("b-r1-1")], mine), "add-nodes") == [
        f"add 1 node like b-r1-1 (4 GPUs, 256 CPUs, 1Ti memory){where}"
    ]


def test_a_service_that_kueue_has_placed_is_scaled_down_for_its_room():
    engine = in_hall([host("b-r1-1")], deployment("web", 4))
    places(engine)
    places(engine, asking(job("j", "x", 1, 2), required_topology=RACK))
    assert offered(engine, "scale-down") == [
        "scale deployment/default/web from 4 to 2 to free the capacity",
        f"kubectl scale deployment/web {HERE} --current-replicas=4 --replicas=2",
    ]


def test_no_uncordoning_and_no_nodes_are_offered_for_a_rack_that_the_job_may_not_use():
    kept = [{"key": "CriticalAddonsOnly", "effect": "NoSchedule"}]
    assert in_hall([host("b-r1-1", unschedulable=True, taints=kept)], in_rack(1)).why("j").remedies == ()


def test_a_group_of_bare_pods_frees_its_quota_only_with_its_workload():
    endless = [with_spec(group_pod(name), nodeName="n", restartPolicy="Always") for name in ("g-0", "g-1")]
    pods = [dump.dumped(pod, phase="Running") for pod in endless]
    workload = kueue("Workload", "g", queueName="x", podSets=[{"name": "main", "count": 2, "template": template()}])
    admission = {"clusterQueue": "x", "podSetAssignments": [{"name": "main", "count": 2, "flavors": {GPU: "a"}}]}
    workload = dump.dumped(workload, admission=admission)
    workload["metadata"]["ownerReferences"] = [
        {"apiVersion": "v1", "kind": "Pod", "name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]}
        for pod in pods
    ]
    engine = cluster(queue("x", 2), workload, pods, pending_job("j", 2))

    [command] = remedy_of(engine, "delete-jobs").commands

    assert command == ("kubectl", "delete", "workload.kueue.x-k8s.io/g", HERE)
    engine.delete(workload)
    engine.run()
    assert len([key for key in engine.bindings if key.startswith("default/j")]) == 2
