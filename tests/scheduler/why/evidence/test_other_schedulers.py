"""What ``why`` can say of a scheduler, or a part of one, that it does not model."""

import json

import pytest

from gangsched import load_config
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.why.manifests import as_list, loaded, node, pod
from tests.scheduler.why.situations import started, waiting

FOO = "example.com/foo"
WITH_EXTENDER = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "extenders": [{"urlPrefix": "https://x.invalid", "managedResources": [{"name": FOO, "ignoredByScheduler": True}]}],
}


@pytest.fixture
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "in.json").write_text(as_list([node("n"), pod("old", nodeName="n"), pod("p")]))
    (tmp_path / "config.json").write_text(json.dumps(WITH_EXTENDER))
    return "-f", "in.json", "-c", "config.json"


@pytest.mark.parametrize("command", [("why", "p"), ("why",), ("whatif", "--delete", "pod/old")])
def test_an_answer_lists_an_extender_as_not_judged(files, command):
    assert any("extenders are not called" in rule for rule in gangsched_json(*command, *files)["notModelled"])


def test_explain_warns_of_an_extender_and_run_refuses_it(files):
    explained, ran = gangsched("explain", "p", *files), gangsched("run", *files)
    assert (explained.exit_code, ran.exit_code) == (0, 2)
    assert "extenders are not called" in explained.stderr
    assert "extenders are not supported" in ran.stderr


def test_a_resource_that_only_an_extender_counts_keeps_no_pod_off_a_node():
    asking = pod("p")
    asking["spec"]["containers"][0]["resources"] = {"limits": {FOO: 1}}
    config = load_config(WITH_EXTENDER, skip_extenders=True)
    assert loaded(node("n"), asking).why("p").cause == "pod-too-large"
    assert loaded(node("n"), asking, config=config, on_warning=len).why("p").state == "running"


@pytest.mark.parametrize(
    ("gpus", "spec", "cause", "words"),
    [
        (16, {}, "pod-too-large", "needs 16 GPUs; the largest node has 8"),
        (8, {}, "no-scheduler", "4 of 8 GPUs free"),
        (1, {"nodeSelector": {"pool": "x"}}, "no-scheduler", "by nodeSelector pool=x"),
        (1, {}, "no-scheduler", "has refused it, and is not modelled.$"),
    ],
)
def test_plain_arithmetic_holds_under_any_scheduler(gpus, spec, cause, words):
    engine = loaded(node("n"), started(gpus=4), waiting(gpus=gpus, schedulerName="yunikorn", **spec))
    for answer in (engine.why("p"), *engine.why()):
        assert (answer.cause, words in f"{answer.summary}$") == (cause, True), answer.summary
