"""An answer says what the model leaves out, and which other scheduler has a say."""

import json
import subprocess
import sys

import pytest

from gangsched import Engine
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import (
    GPU,
    as_list,
    conf,
    dumped,
    job,
    loaded,
    node,
    obj,
    pod,
    quota,
    template,
    vcjob,
)
from tests.scheduler.why.situations import (
    REFUSED,
    as_json,
    pending,
    running,
    started,
    waiting,
)


def coscheduled(scheduler):
    meta = {"labels": {"scheduling.x-k8s.io/pod-group": "g"}}
    gang = obj("scheduling.x-k8s.io/v1alpha1", "PodGroup", "g", spec={"minMember": 2})
    return gang, *(pod(name, meta=meta, schedulerName=scheduler) for name in "ab")


def stderr(folder, arguments):
    command = [sys.executable, "-m", "gangsched", *arguments.split()]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stderr


# --- other projects -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("name", "granted"), [("nvidia.com/gpumem", False), ("example.com/slice", True)])
def test_a_resource_that_an_extender_grants_is_not_called_absent(name, granted):
    pods = json.loads(json.dumps([waiting(), *[started()] * granted]).replace(GPU, name))
    answer = loaded(node("n"), *pods).why("p")
    assert (answer.cause, answer.remedies, name in answer.summary) == ("unknown", (), True)


@pytest.mark.filterwarnings("ignore:.*is not modelled")
def test_a_vendors_plugins_share_one_sentence():
    answer = loaded(node("n"), vcjob("j", 1), config=conf(second="predicates vendor-npu vendor-rdma")).why("j")
    assert len(answer.not_modelled) == 2
    assert answer.text().endswith("Not judged: Volcano's plugins vendor-npu, vendor-rdma are not modelled.")


def test_an_edited_copy_of_a_dumped_workload_draws_a_warning():
    copies = (dumped(job("j", size), active=1) for size in (1, 2))
    assert any("the edit changes no pod" in each for each in loaded(node("n"), started(), *copies).decoder.warnings)


def test_a_caveat_goes_only_to_the_job_that_it_touches():
    managed = [job(name, 1, managedBy="example.com/other") for name in "ab"]
    managed[1]["metadata"]["namespace"] = "lab"
    config = conf(second="predicates usage deviceshare")
    engine = loaded(node("n", 64), *managed, job("b", 1), vcjob("v"), config=config, on_warning=len)
    assert engine.why("lab/b").not_modelled == ("Job/b: spec.managedBy is not modelled, so it has no effect here",)
    assert engine.why("default/b").not_modelled == ()
    assert engine.why("v").not_modelled == ("Volcano's plugin usage is not modelled",)


@pytest.mark.parametrize("command", ["why train", "run", "whatif --add-nodes 1"])
def test_caveats_are_part_of_the_output(command):
    text = as_list([node("n"), pod("train", meta={"annotations": {"yunikorn.apache.org/task-group-name": "a"}})])
    (rule,) = as_json(*command.split(), "-f", "-", stdin=text)["notModelled"]
    assert rule.startswith("YuniKorn")
    assert rule in gangsched(*command.split(), "-f", "-", stdin=text).stdout


@pytest.mark.parametrize("command", ["why", "run", "whatif --add-nodes 1", "explain p", "top jobs"])
def test_every_question_takes_a_policy(command):
    text = as_list([node("n"), pod("p")])
    assert gangsched(*command.split(), "-f", "-", "--policy", "fifo", stdin=text).exit_code == 0


def test_no_advice_to_leave_a_scheduler_whose_marks_the_pod_has():
    marked = pod("p", meta={"labels": {"kai.scheduler/queue": "q"}}, schedulerName="kai-scheduler")
    assert loaded(node("a"), marked).why("p").remedies == ()


@pytest.mark.filterwarnings("ignore:.*is not modelled")
def test_left_out_plugins_are_caveats_for_the_pods_that_they_judge(tmp_path):
    enabled = [{"name": "Coscheduling"}, {"name": "NodeResourceTopologyMatch"}]
    profiles = [
        {"schedulerName": "default-scheduler"},
        {"schedulerName": "co", "plugins": {"multiPoint": {"enabled": enabled}}},
    ]
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": profiles,
    }
    lone_pods = pod("lone", schedulerName="co"), pod("other", priority=-1)
    loaded(*coscheduled("co"), *lone_pods, config=config).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    named = [[rule.split()[1] for rule in engine.why(name).not_modelled] for name in ("g", "lone", "other")]
    assert named == [["Coscheduling", "NodeResourceTopologyMatch", "preemption"], ["NodeResourceTopologyMatch"], []]


def test_a_coscheduler_that_has_refused_the_gang_exists():
    gang, *pods = coscheduled("co")
    answer = loaded(node("n"), dumped(gang), *(dumped(each, conditions=REFUSED) for each in pods)).why("g")
    assert (answer.cause, answer.remedies[0].kind, answer.remedies[0].count) == ("capacity", "add-nodes", 1)
    assert "is assumed" in answer.not_modelled[0]


def test_a_gang_is_sent_only_to_a_scheduler_that_reads_its_group():
    assert loaded(node("n", 16), *coscheduled("co")).why("g").remedies == ()
    answer = loaded(node("n", 16), vcjob("j", schedulerName="vulcano")).why("j")
    assert [remedy.text for remedy in answer.remedies] == ["set schedulerName to volcano"]


@pytest.mark.slow
def test_a_configuration_may_serve_only_the_job_that_whatif_adds(tmp_path):
    (tmp_path / "nodes.json").write_text(as_list([node("n")]))
    (tmp_path / "job.json").write_text(as_list([vcjob("j", 1)]))
    (tmp_path / "conf.json").write_text(json.dumps(conf()))
    assert stderr(tmp_path, "whatif -f nodes.json -c conf.json --fit job.json") == ""


@pytest.mark.slow
def test_a_replay_names_the_admission_rules_that_it_skips(tmp_path):
    listed = obj("v1", "Pod", "p", spec=template(1, 2)["spec"])
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "max": {"cpu": 1}}]})
    lines = [{"gangsched_trace": 1}, *({"t": 0, "add": one} for one in (node("n"), quota(1), bounds, listed))]
    (tmp_path / "trace.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    assert stderr(tmp_path, "replay trace.jsonl").count("creates the pods that the trace lists") == 2


def test_a_quota_on_the_number_of_groups_is_a_caveat():
    limit = obj("v1", "ResourceQuota", "q", spec={"hard": {"count/podgroups.scheduling.volcano.sh": 0}})
    assert "count/podgroups" in loaded(node("n"), limit, vcjob("j", 1), config=conf()).why("j").not_modelled[0]


def test_a_scheduler_that_has_bound_pods_is_not_replaced():
    answer = loaded(node("n"), running(gpus=1, schedulerName="other"), pending(gpus=1, schedulerName="other")).why("j")
    assert (answer.cause, answer.remedies) == ("no-scheduler", ())


def test_a_gang_that_bypasses_the_given_volcano_configuration_says_so():
    as_gang = {"labels": {"ray.io/gang-scheduling-enabled": "true"}}
    spec = {"headGroupSpec": {"template": template()}}
    manifests = node("n"), obj("ray.io/v1", "RayCluster", "j", as_gang, spec=spec)
    said = [
        "schedulerName: volcano" in str(loaded(*manifests, config=each).why("j").not_modelled)
        for each in (conf(), None)
    ]
    assert said == [True, False]
