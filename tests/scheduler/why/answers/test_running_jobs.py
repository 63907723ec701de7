"""A pod that runs: ``why`` answers for the rest of its job, or says why the pod has its node."""

import re

import pytest

from tests.scheduler.cli.command import gangsched_json
from tests.scheduler.why.loss_records import snapshot
from tests.scheduler.why.manifests import as_list, dumped, job, loaded, node, owned_by, pod
from tests.scheduler.why.situations import OF_TRAIN, started, waiting

OF_DRIVER = owned_by("v1", "Pod", "driver")
IN_GANG = {
    "labels": {"kueue.x-k8s.io/pod-group-name": "g"},
    "annotations": {"kueue.x-k8s.io/pod-group-total-count": "2"},
}


@pytest.mark.quick(only=["None-of_other0-pod/driver"])
@pytest.mark.parametrize(
    ("of_driver", "of_other", "name"),
    [
        (None, OF_DRIVER, "pod/driver"),
        (OF_TRAIN, OF_DRIVER, "pod/driver"),
        (OF_TRAIN, OF_DRIVER, "job/train"),
        (OF_TRAIN, OF_TRAIN, "pod/driver"),
        (IN_GANG, IN_GANG, "pod/driver"),
    ],
)
def test_any_name_leads_to_the_pods_that_wait(of_driver, of_other, name):
    engine = loaded(node("n"), started("driver", meta=of_driver), waiting(meta=of_other))
    answer = engine.why(name)
    assert (answer.state, answer.bound, answer.pods, answer.cause) == ("partly running", 1, 2, "capacity")
    assert all(engine.why(each.job).cause == "capacity" for each in engine.why())


def test_executors_have_an_answer_although_the_input_lacks_their_driver():
    assert loaded(node("n", 4), waiting(meta=OF_DRIVER)).why("pod/driver").cause == "pod-too-large"


def test_a_pod_of_a_manifest_leads_to_its_job_too():
    engine = loaded(node("n"), job("j", scheduling=None))
    states = {engine.why(f"pod/{key}").state for key in engine.cluster.pods}
    assert states == {"partly running", "waiting"}


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_the_scores_that_decide_are_those_of_the_explain_command(scheduler, tmp_path):
    small = node("small", 0)
    small["status"]["allocatable"]["cpu"] = 8
    objects = [node("n"), node("other"), small, started("p", 0, cpu=4, schedulerName=scheduler)]
    comparison, caveat = loaded(*objects).why("p").details
    (tmp_path / "in.json").write_text(as_list(objects))
    command = caveat.partition("gangsched ")[2].split()
    totals = {
        each["node"]: each["total"] for each in gangsched_json(*command, "-f", str(tmp_path / "in.json"))["nodes"]
    }
    assert f"p scores {totals['n']:,} on n and {totals['small']:,} on small: " in comparison
    assert caveat.startswith("The cluster may have differed")


def test_no_scores_are_given_where_no_modelled_scheduler_has_chosen():
    nodes = node("n"), node("other")
    assert loaded(*nodes, started("p", schedulerName="yunikorn")).why("p").details == ()
    assert loaded(*nodes, pod("p", nodeName="n")).why("p").details == ()


def test_a_node_that_would_refuse_the_pod_today_is_said_to():
    answer = loaded(dumped(node("n", unschedulable=True)), node("other"), started("p")).why("p")
    assert answer.details[0] == "Placed alone today, p would not get n: node(s) were unschedulable."


def test_a_pod_that_has_ended_leads_to_its_job():
    engine = loaded(
        node("n", 4), dumped(pod("old", meta=OF_TRAIN, nodeName="n"), phase="Failed"), waiting(meta=OF_TRAIN)
    )
    assert engine.why("pod/old").details == ("Its job has 1 pod without a node; see gangsched why job/default/train",)


def test_a_template_that_names_the_node_gets_no_scores():
    owner = dumped(job("train", 1, scheduling=None), active=1)
    owner["spec"]["template"]["spec"]["nodeName"] = "n"
    answer = loaded(node("n"), node("other"), owner, started(meta=OF_TRAIN)).why("train")
    assert answer.details == ("Its pod template sets nodeName, so no scheduler has chosen n.",)


def test_a_claim_that_the_input_lacks_is_not_held_against_the_node():
    mounting = started("p", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    assert not any("would not get" in line for line in loaded(node("n"), node("other"), mounting).why("p").details)


@pytest.mark.parametrize("is_on_pod", [False, True])
def test_a_protection_is_not_misplaced_if_the_pods_have_it_too(is_on_pod):
    protection = {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}
    owner = dumped(job("train", 1, scheduling=None), active=1)
    owner["metadata"] |= protection
    answer = loaded(node("n"), owner, started(meta=OF_TRAIN | (protection if is_on_pod else {}))).why("train")
    assert any("does not look" in line for line in answer.details) != is_on_pod


def with_cpus(name, cpus, gpus=0, **more):
    manifest = node(name, gpus)
    manifest["status"]["allocatable"] |= {"cpu": cpus, **more}
    return manifest


SCRATCH = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
EPHEMERAL = [{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": SCRATCH}}}]
TODAY = "The cluster may have differed when it was placed. For all scores of today: gangsched explain pod/default/p"


@pytest.mark.parametrize(
    ("objects", "comparison"),
    [
        ([node("n"), node("small", 4), started("p")], r"fits no other node than n\."),
        ([node("n"), node("other"), started("p")], r"scores \d+ on both n and other\."),
        (
            [with_cpus("n", 4), with_cpus("big", 8), started("p", 0, cpu=2)],
            r"scores \d+ on n and \d+ on big: NodeResourcesFit -25\.",
        ),
        (  # huge pages are no devices, so the best other node is compared
            [
                with_cpus("n", 4, 8),
                with_cpus("big", 8, **{"hugepages-2Mi": "1Gi"}),
                with_cpus("small", 2),
                started("p", 0, cpu=2),
            ],
            r"scores \d+ on n and \d+ on big: NodeResourcesFit -25\.",
        ),
    ],
)
def test_a_running_pod_is_compared_with_the_best_other_node(objects, comparison):
    first, second = loaded(*objects).why("p").details
    assert re.fullmatch(f"Placed alone today, p {comparison}", first), first
    assert second == f"{TODAY} --no-run"


@pytest.mark.parametrize(
    ("objects", "details"),
    [
        ([started("p", meta=owned_by("apps/v1", "DaemonSet", "d"))], ()),
        ([dumped(pod("p", nodeName="absent"), phase="Running")], ()),
        ([started("p", meta={"deletionTimestamp": "2026-03-01T10:00:00Z"})], ()),
        ([started("p"), snapshot("Pod")], ()),
        ([started("p", volumes=EPHEMERAL)], (f"{TODAY} --no-run",)),
    ],
    ids=["daemon", "node is not in the input", "deleted", "pods are not in the input", "claim is not in the input"],
)
def test_no_scores_are_given_if_the_pod_has_no_choice_or_the_input_is_incomplete(objects, details):
    assert loaded(node("n"), node("other"), *objects, on_warning=len).why("p").details == details


def test_the_pod_that_is_explained_is_one_beside_devices_that_it_does_not_use():
    pods = (
        dumped(pod(name, 0, meta=OF_TRAIN, nodeName=on), phase="Running") for name, on in (("a", "cpu"), ("p", "n"))
    )
    assert (
        loaded(node("n"), node("cpu", 0), started("0-gpu", meta=OF_TRAIN), *pods).why("train").details[-1]
        == f"{TODAY} --no-run"
    )
