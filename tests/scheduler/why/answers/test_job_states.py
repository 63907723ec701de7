"""The name and the state that ``why`` gives a job: waiting, suspended, stuck or ended."""

import pytest
from click.testing import CliRunner

from gangsched.cli.main import main
from tests.scheduler.why.manifests import (
    as_list,
    dumped,
    job,
    loaded,
    node,
    obj,
    pod,
    vcjob,
)
from tests.scheduler.why.situations import (
    DNS,
    EARLY,
    LATE,
    QUEUED,
    group,
    job_set,
    running,
    running_on,
    starting,
)


def test_a_job_set_waits_if_its_jobs_are_suspended():
    answers = loaded(node("n", 32), *job_set(QUEUED, suspend=True)).why()
    assert [(each.job, each.cause) for each in answers] == [("jobset/default/s", "queue")]


def test_a_pod_that_has_ended_is_known(ask):
    answer = ask("why p", node("n"), dumped(pod("p", nodeName="n"), phase="Failed"))
    assert (answer["state"], answer["summary"]) == ("finished", "Its phase is Failed.")


def test_a_suspended_job_is_listed():
    assert [each.cause for each in loaded(node("n"), job("j", suspend=True, scheduling=None)).why()] == ["gated"]


@pytest.mark.parametrize(("created", "causes"), [(EARLY, ["not-started"]), (LATE, [])])
def test_a_pod_that_names_a_node_without_a_kubelet_is_stuck(created, causes):
    pinned = dumped(pod("p", meta={"creationTimestamp": created}, nodeName="a"), phase="Pending")
    dns = running_on("dns", 0, meta={"creationTimestamp": LATE})
    assert [answer.cause for answer in loaded(node("a"), dns, pinned).why()] == causes


@pytest.mark.parametrize(("since", "causes"), [(EARLY, ["not-started"]), (LATE, [])])
def test_a_start_without_a_fault_is_stuck_only_after_a_while(since, causes):
    assert [answer.cause for answer in loaded(node("a"), DNS, starting(since)).why()] == causes


def test_the_text_names_the_job_and_not_its_generated_group():
    engine = loaded(node("a"), vcjob("train"))
    (answer,) = engine.why()
    assert answer.job.startswith("podgroup/")
    assert answer.text().startswith("vcjob/default/train is waiting")
    assert "number 1 of 1" not in engine.why("train").text()


def test_an_aborted_job_does_not_wait():
    engine = loaded(node("n"), dumped(vcjob("j"), state={"phase": "Aborted"}), group(2))
    assert (engine.why("j").state, engine.why()) == ("finished", [])


def test_the_names_of_the_cluster_view_tell_two_kinds_of_job_apart():
    batch = obj("batch/v1", "Job", "j", spec={"template": job("j")["spec"]["template"]})
    engine = loaded(node("n"), batch, vcjob("j"))
    states = {name: engine.why(name).state for name in engine.cluster.jobs}
    assert states == {"job/default/j": "running", "vcjob/default/j": "waiting"}


def test_run_lists_a_suspended_job():
    text = CliRunner().invoke(main, ["run", "-f", "-"], input=as_list([node("n"), job("j", suspend=True)])).stdout
    assert "Jobs: 1 waiting." in text
    assert "gated: it is suspended" in text


def test_a_pod_on_a_lost_node_is_not_plainly_running():
    lost = node("n", taints=[{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}])
    assert "may not run" in loaded(lost, running()).why("x").text()


def test_whatif_does_not_call_a_group_deleted_that_never_had_pods(ask):
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 2}}})
    assert ask("whatif --add-nodes 1", node("n"), group)["deleted"] == []
