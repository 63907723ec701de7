"""Model-labelled cases of jobs that a controller, another scheduler or an incomplete dump makes hard to judge."""

import json
import subprocess
import sys

import pytest

from gangsched import Engine
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    as_list,
    conf,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    queue,
    quota,
    template,
    vcjob,
    with_change,
)

REFUSED = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no"}]
KUEUE = "kueue.x-k8s.io/v1beta2"
OWNED = owned_by("batch.volcano.sh/v1alpha1", "Job", "j")


def member(name, role="worker"):
    marks = {"scheduling.k8s.io/group-name": "g", "volcano.sh/task-spec": role}
    return dumped(pod(name, 1, meta={**OWNED, "annotations": marks}, schedulerName="volcano"), conditions=REFUSED)


def group(minimum, **spec):
    return dumped(obj(VOLCANO, "PodGroup", "g", OWNED, spec={"minMember": minimum, **spec}), phase="Inqueue")


def with_late_master(minimum):
    manifest = vcjob("j", 2, template(1), minAvailable=minimum)
    master = {"name": "master", "replicas": 1, "template": template(1), "dependsOn": {"name": ["worker"]}}
    manifest["spec"]["tasks"].append(master)
    return manifest


@pytest.mark.parametrize(("minimum", "stuck"), [(3, True), (2, False)])
def test_a_minimum_that_counts_a_dependent_task_is_a_deadlock(minimum, stuck):
    text = loaded(node("n"), with_late_master(minimum)).why("j").text()
    assert ("never forms" in text, "Nothing waits" in text) == (stuck, not stuck)


def test_a_dumped_job_names_the_dependency_that_hides_a_pod():
    gang = group(2, minTaskMember={"worker": 1, "master": 1})
    answer = loaded(node("n"), dumped(with_late_master(2)), gang, member("a"), member("b")).why("j")
    assert answer.brief == "quorum: lacks 1 pod for the minimums of its tasks."
    assert "master is created only after" in answer.details[0]
    assert "dependsOn" in answer.not_modelled[0]


def test_no_second_master_is_advised():
    assert loaded(node("n"), group(3), member("a", "master")).why("j").remedies == ()


@pytest.mark.parametrize(("rest", "kind"), [([], "podgroups"), ([group(1, queue="a")], "queues")])
def test_a_kind_that_the_dump_leaves_out_is_not_called_missing(rest, kind):
    answer = loaded(node("n"), member("a"), *rest).why("j")
    assert (answer.cause, answer.remedies) == ("unknown", ())
    assert f"kubectl get {kind}" in answer.not_modelled[0]


def test_an_aborted_job_does_not_wait():
    engine = loaded(node("n"), dumped(vcjob("j"), state={"phase": "Aborted"}), group(2))
    assert (engine.why("j").state, engine.why()) == ("finished", [])


def test_the_names_of_the_cluster_view_tell_two_kinds_of_job_apart():
    batch = obj("batch/v1", "Job", "j", spec={"template": job("j")["spec"]["template"]})
    engine = loaded(node("n"), batch, vcjob("j"))
    states = {name: engine.why(name).state for name in engine.cluster.jobs}
    assert states == {"job/default/j": "running", "vcjob/default/j": "waiting"}


def kueue(resource=GPU, **spec):
    flavors = [{"name": "f", "resources": [{"name": resource, "nominalQuota": 4}]}]
    manifest = job("j", 1, suspend=True)
    manifest["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "lq"}
    spec = {"namespaceSelector": {}, "resourceGroups": [{"flavors": flavors}], **spec}
    shared = obj(KUEUE, "ClusterQueue", "cq", spec=spec)
    return (
        node("n"),
        shared,
        obj(KUEUE, "LocalQueue", "lq", spec={"clusterQueue": "cq"}),
        obj(KUEUE, "ResourceFlavor", "f"),
        manifest,
    )


def test_a_job_that_kueue_cannot_admit_is_told_so():
    assert "8 GPUs, more than the whole quota" in loaded(*kueue()).why("j").summary
    assert "all that it may borrow" in loaded(*kueue(cohortName="all")).why("j").summary
    assert f"no quota for {GPU}" in loaded(*kueue("cpu")).why("j").summary


def test_the_workload_tells_why_a_job_is_still_suspended():
    def summary(*more):
        return loaded(*map(dumped, kueue()), *more).why("j").summary

    workload = obj(KUEUE, "Workload", "w", owned_by("batch/v1", "Job", "j"))
    assert "more than the whole quota" in summary()
    assert "holds no Workload" in loaded(*map(dumped, kueue())).why("j").details[0]
    assert "has admitted it" in summary(dumped(workload, conditions=[{"type": "Admitted", "status": "True"}]))
    assert "deactivated" in summary(dumped({**workload, "spec": {"active": False}}))


def coscheduled(scheduler):
    meta = {"labels": {"scheduling.x-k8s.io/pod-group": "g"}}
    gang = obj("scheduling.x-k8s.io/v1alpha1", "PodGroup", "g", spec={"minMember": 2})
    return gang, *(pod(name, meta=meta, schedulerName=scheduler) for name in "ab")


@pytest.mark.filterwarnings("ignore:.*is not modelled")
def test_left_out_plugins_are_caveats_for_the_pods_that_they_judge(tmp_path):
    enabled = [{"name": "Coscheduling"}, {"name": "CapacityScheduling"}]
    profiles = [
        {"schedulerName": "default-scheduler"},
        {"schedulerName": "co", "plugins": {"multiPoint": {"enabled": enabled}}},
    ]
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": profiles,
    }
    loaded(*coscheduled("co"), pod("lone", schedulerName="co"), pod("other"), config=config).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    named = [[rule.split()[1] for rule in engine.why(name).not_modelled] for name in ("g", "lone", "other")]
    assert named == [["Coscheduling", "CapacityScheduling"], ["CapacityScheduling"], []]


def test_a_coscheduler_that_has_refused_the_gang_exists():
    gang, *pods = coscheduled("co")
    answer = loaded(node("n"), dumped(gang), *(dumped(each, conditions=REFUSED) for each in pods)).why("g")
    assert (answer.cause, answer.remedies[0].kind, answer.remedies[0].count) == ("capacity", "add-nodes", 1)
    assert "is assumed" in answer.not_modelled[0]


def test_a_gang_is_sent_only_to_a_scheduler_that_reads_its_group():
    assert loaded(node("n", 16), *coscheduled("co")).why("g").remedies == ()
    answer = loaded(node("n", 16), vcjob("j", schedulerName="vulcano")).why("j")
    assert [remedy.text for remedy in answer.remedies] == ["set schedulerName to volcano"]


def test_reclaim_before_allocate_keeps_a_pod_pipelined():
    running = pod("old", 1, nodeName="n", schedulerName="volcano")
    running["status"] = {"phase": "Running"}
    manifests = [node("n"), queue("b"), running, vcjob("j", 1, template(1), queue="b")]
    config = conf("enqueue, reclaim, allocate")
    answer = loaded(*manifests, config=config).why("j")
    assert answer.summary.startswith("reclaim runs before allocate")
    manifests, config = with_change(manifests, config, answer.document()["remedies"][0]["change"])
    assert config["actions"] == "enqueue, allocate, reclaim"
    assert loaded(*manifests, config=config).why("j").state == "running"


def stderr(folder, arguments):
    command = [sys.executable, "-m", "gangsched", *arguments.split()]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stderr


def test_a_configuration_may_serve_only_the_job_that_whatif_adds(tmp_path):
    (tmp_path / "nodes.json").write_text(as_list([node("n")]))
    (tmp_path / "job.json").write_text(as_list([vcjob("j", 1)]))
    (tmp_path / "conf.json").write_text(json.dumps(conf()))
    assert stderr(tmp_path, "whatif -f nodes.json -c conf.json --fit job.json") == ""


def test_a_replay_names_the_admission_rules_that_it_skips(tmp_path):
    listed = obj("v1", "Pod", "p", spec=template(1, 2)["spec"])
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "max": {"cpu": 1}}]})
    lines = [{"gangsched_trace": 1}, *({"t": 0, "add": one} for one in (node("n"), quota(1), bounds, listed))]
    (tmp_path / "trace.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    assert stderr(tmp_path, "replay trace.jsonl").count("creates the pods that the trace lists") == 2
