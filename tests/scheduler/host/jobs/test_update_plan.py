"""What applying a workload again does to its groups, its finished work and the pods of a dump."""

import pytest
from attrs import evolve

from gangsched import InputError
from gangsched_framework.claims.volumes import PersistentVolumeClaim
from tests.scheduler.host.running import HIGH, app, created, kept, places, ran, then, uids
from tests.scheduler.why.manifests import dumped, job, loaded, node, obj, owned_by, pod, quota, template, vcjob

GROUP = "podgroup/default/j"
BIG = node("a", 64)


def test_scaling_a_gang_updates_its_group_in_place():
    engine = ran(BIG, vcjob("j", 2))
    old = engine.cluster.groups[GROUP]
    new = then(engine, vcjob("j", 3)).cluster.groups[GROUP]
    assert (new.uid, new.minimum, new.generation) == (old.uid, 3, 2)


@pytest.mark.parametrize("suspended", [False, True])
def test_a_jobs_group_may_change_its_policy_only_while_the_job_is_suspended(suspended):
    engine, basic = ran(BIG, job("j", suspend=suspended)), job("j", scheduling={"schedulingPolicy": {"basic": {}}})
    if suspended:
        assert (then(engine, basic).cluster.groups[GROUP].gang, len(engine.bindings)) == (False, 2)
    else:
        with pytest.raises(InputError, match="cannot change"):
            engine.apply(basic)


def test_a_suspended_job_may_leave_its_group():
    engine = then(ran(BIG, job("j", suspend=True)), job("j", scheduling=None))
    assert ([each.group_name for each in engine.cluster.pods.values()], len(engine.bindings)) == (["", ""], 2)
    assert dict(engine.cluster.groups) == {}


def test_a_suspended_job_may_change_the_template_of_a_pod_that_was_deleted():
    engine = ran(BIG, job("j", completionMode="Indexed", suspend=True))
    engine.delete(next(iter(engine.cluster.pods.values())))
    then(engine, job("j", each=template(4), completionMode="Indexed"))
    assert engine.cluster.nodes["a"].free.get("nvidia.com/gpu") == 56


def test_a_rollout_replaces_a_group_that_cannot_be_updated():
    def served(**spec):
        group = {"size": 2, "workerTemplate": template(**spec)}
        spec = {"leaderWorkerTemplate": group, "scheduling": {"schedulingPolicy": {"gang": {}}}}
        return obj("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", "j", spec=spec)

    engine = then(ran(BIG, HIGH, served()), served(priorityClassName="high"))
    assert ({each.priority for each in engine.cluster.groups.values()}, len(engine.bindings)) == ({9}, 2)


def test_scaling_a_task_ignores_a_default_that_was_added_since():
    engine = ran(BIG, vcjob("j", 2))
    before = uids(engine)
    engine.apply(obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"memory": 1}}]}))
    assert (kept(then(engine, vcjob("j", 3)), before), len(created(engine))) == (sorted(before), 3)


def test_a_label_that_is_called_like_a_count_is_part_of_the_template():
    def web(text):
        return app("Deployment", "web", template(meta={"labels": {"replicas": text}}))

    engine = then(ran(BIG, web("few")), web("many"))
    assert [each.labels["replicas"] for each in engine.cluster.pods.values()] == ["many"]


def test_scaling_leaves_the_labels_that_a_user_has_given_a_pod():
    engine = ran(BIG, job("j", 1, completions=5, scheduling=None))
    engine.apply(evolve(engine.cluster.pods["default/j-00000"], labels={"mine": "yes"}))
    then(engine, job("j", 2, completions=5, scheduling=None))
    assert engine.cluster.pods["default/j-00000"].labels == {"mine": "yes"}


def test_on_delete_leaves_the_old_labels_to_the_pods_that_exist():
    def web(version):
        each = template(meta={"labels": {"version": version}})
        return app("StatefulSet", "web", each, updateStrategy={"type": "OnDelete"})

    assert then(ran(BIG, web("1")), web("2")).cluster.pods["default/web-0"].labels["version"] == "1"


def test_scaling_a_stateful_set_with_a_pending_pod_draws_no_warning():
    engine = then(ran(node("a"), app("StatefulSet", "db", replicas=2)), app("StatefulSet", "db", replicas=3))
    assert (created(engine), engine.warnings) == (["db-0", "db-1"], [])


def test_a_stateful_sets_claim_outlives_its_pod():
    request = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 5}}}
    engine = loaded(app("StatefulSet", "db", volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": request}]))
    engine.delete("sts/db")
    assert [each.name for each in engine.core.world.store.lister(PersistentVolumeClaim).all()] == ["data-db-0"]


def test_the_group_of_finished_pods_is_not_created_again():
    engine = ran(BIG, vcjob("j", 2))
    engine.finish("pg/j")
    assert (created(then(engine, vcjob("j", 2))), dict(engine.cluster.groups)) == ([], {})


def test_a_job_without_completions_keeps_its_other_pods_after_a_success_and_starts_none():
    queue_job = job("j", 2, completions=None, scheduling=None)
    engine = ran(BIG, queue_job)
    engine.finish("j-00000")
    assert places(then(engine, queue_job)) == {"j-00001": "a"}


def test_a_suspended_job_holds_its_next_completion():
    def three(**spec):
        return job("j", 1, completions=3, scheduling=None, **spec)

    engine = then(ran(BIG, three()), three(suspend=True))
    engine.finish("j-00000")
    assert places(then(engine)) == {"j-00001": ""}
    assert places(then(engine, three())) == {"j-00001": "a"}


def test_a_next_completion_replaces_a_pod_that_was_deleted_meanwhile():
    engine = ran(BIG, job("j", 2, completions=9, scheduling=None))
    engine.finish("j-00000")
    engine.delete("pod/j-00001")
    engine.finish("j-00002")
    assert created(engine) == ["j-00003", "j-00004"]


def dumped_job(*phases, **spec):
    meta = owned_by("batch/v1", "Job", "j")
    pods = (dumped(pod(f"j-{phase.lower()}", meta=meta, nodeName="a", **spec), phase=phase) for phase in phases)
    return loaded(dumped(BIG), *pods)


@pytest.mark.parametrize(("phase", "new"), [("Succeeded", 0), ("Failed", 1)])
def test_a_manifest_takes_over_the_completions_of_a_dump(phase, new):
    engine = then(dumped_job("Running", phase), job("j", scheduling=None))
    assert (len(created(engine)), "j-running" in created(engine), engine.warnings) == (1 + new, True, [])


def test_a_manifest_keeps_the_labels_of_a_dumped_jobs_pods():
    engine = then(dumped_job("Running"), job("j", 1, template(meta={"labels": {"new": "yes"}}), scheduling=None))
    assert "new" not in engine.cluster.pods["default/j-running"].labels


def test_a_manifest_keeps_the_dumped_group_that_its_template_names():
    spec = {"schedulingPolicy": {"gang": {"minCount": 1}}}
    group = dumped(obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", owned_by("batch/v1", "Job", "j"), spec=spec))
    member = {"schedulingGroup": {"podGroupName": "g"}}
    engine = dumped_job("Running", **member)
    engine.apply(group)
    then(engine, job("j", 2, template(**member), scheduling=None))
    assert (list(engine.cluster.groups), engine.cluster.jobs["job/default/j"].bound) == (["podgroup/default/g"], 2)


def test_a_manifest_takes_over_dumped_pods_whose_group_is_missing():
    member = {"schedulingGroup": {"podGroupName": "absent"}}
    engine = then(dumped_job("Running", **member), job("j", 1, template(**member), scheduling=None))
    assert places(engine) == {"j-running": "a"}


# --- a remedy's edit, and the changes of whatif -----------------------------------------------------------------------


@pytest.mark.parametrize("how", ["edit", "admitting later"])
def test_before_the_first_cycle_an_edit_counts_as_part_of_the_input(how):
    """The quota is too small for the first pod, so the second has taken it."""
    engine = loaded(BIG, quota(4), pod("first", 8), pod("second", 4))
    (raised,) = loaded(quota(8)).core.world.resource_quotas.values()
    assert created(engine) == ["second"]
    if how == "edit":
        engine.api_server.edit([], [raised], [])
    else:
        with engine.api_server.admitting_later():
            engine.apply(raised)
    assert created(engine) == ["first"]


def test_an_edit_deletes_a_workload_with_its_last_pod_but_no_daemon_set():
    engine = ran(BIG, job("j"), job("k"), app("DaemonSet", "logs", template(0)))
    doomed = [each for each in engine.cluster.pods.values() if each.name != "k-00001"]
    engine.api_server.edit([], [], doomed)
    assert list(engine.cluster.workloads) == ["Job/default/k"]
    assert created(then(engine, node("b"))) == ["k-00001", "logs-b"]


def test_a_class_that_an_edit_adds_can_be_named_afterwards():
    engine = loaded()
    engine.api_server.edit([], list(loaded(HIGH).core.world.priority_classes.values()), [])
    engine.apply(pod("p", priorityClassName="high"))
    assert engine.cluster.pods["default/p"].priority == 9


@pytest.mark.parametrize("is_dump", [False, True])
def test_later_evictions_follow_the_edited_manifest(is_dump):
    def limited(retries):
        manifest = job("j", 1, scheduling=None, backoffLimit=retries)
        return dumped(manifest) if is_dump else manifest

    engine = then(dumped_job("Running") if is_dump else loaded(BIG), limited(0))
    engine.api_server.edit([limited(1)], [], [])
    engine.api_server.drain(engine.core.node("a"))
    assert (len(created(engine)), engine.surprises) == (1, [])


def test_a_registered_workload_starts_afresh_and_its_rules_hold():
    once = job("j", 1, scheduling=None, backoffLimit=1)
    engine = ran(BIG, once)
    for left in (1, 1, 0):
        engine.api_server.drain(engine.core.node("a"))
        assert len(created(then(engine, BIG))) == left
        if engine.cluster.workloads:
            engine.api_server.register(once)
    assert dict(engine.cluster.workloads) == {}
