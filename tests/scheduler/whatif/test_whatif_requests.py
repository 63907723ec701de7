"""``whatif`` only sends requests, so the controllers' rules decide what a change does."""

import json

import pytest

from tests.dump_manifests import admitted_job, dumped, pod
from tests.kueue_manifests import configuration, flavor, job, node, queue
from tests.scheduler.cli.command import gangsched, gangsched_json


@pytest.fixture
def file(tmp_path):
    def write(*items):
        path = tmp_path / f"{len(list(tmp_path.iterdir()))}.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return str(path)

    return write


def running_job(**spec):
    owner = dumped(job("a", "x", 2, **spec), active=2)
    del owner["metadata"]["labels"]
    return owner, pod("a-0", None, owner, "n"), pod("a-1", None, owner, "m")


def jobs(result, effect):
    return [each["job"] for each in result[effect]]


@pytest.mark.parametrize("change", [("--drain", "n"), ("--delete", "node/n")])
def test_a_drain_ends_a_job_without_retries(file, change):
    args = "whatif", "-f", file(node(), node("m"), *running_job(backoffLimit=0)), *change
    (effect,) = gangsched_json(*args)["evicted"]
    assert (effect["boundBefore"], effect["bound"], effect["pods"], effect["fails"]) == (2, 0, 2, True)
    assert "backoffLimit" in effect["summary"]
    text = gangsched(*args).stdout
    assert "Of the evicted, 1 fails." in text
    assert "restarts" not in text


def test_a_job_with_retries_survives_a_drain(file):
    result = gangsched_json("whatif", "-f", file(node(), node("m"), *running_job()), "--drain", "n")
    assert [(each["bound"], "fails" in each) for each in result["evicted"]] == [(2, False)]
    assert result["notModelled"] == []


def test_a_drain_says_that_it_does_not_know_the_job(file):
    result = gangsched_json("whatif", "-f", file(node(), node("m"), *running_job()[1:]), "--drain", "n")
    assert "the input lacks Job/default/a" in result["notModelled"][0]


def test_a_terminating_pod_uses_up_no_retry(file):
    owner, leaving, staying = running_job(backoffLimit=0)
    leaving["metadata"]["deletionTimestamp"] = leaving["metadata"]["creationTimestamp"]
    dump = file(node(), node("m"), owner, leaving, staying)
    result = gangsched_json("whatif", "-f", dump, "--drain", "n", "--fail-on", "failed")
    assert result["evicted"] == []


def test_nothing_is_admitted_before_the_change(file, tmp_path):
    given = "whatif", "-f", file(node(), flavor(), *queue("x", 2), job("a", "x", 2))
    cut = "--add", file(*queue("x", 1))
    (config := tmp_path / "kueue.json").write_text(json.dumps(configuration()))
    for change in (cut, (*cut, "--with-config", str(config)), ("--delete", "lq/x"), ("--delete", file(flavor()))):
        result = gangsched_json(*given, *change)
        assert (jobs(result, "displaced"), result["evicted"]) == (["job/default/a"], [])


def test_another_configuration_keeps_the_dumped_admissions(file, tmp_path):
    owner, workload, *_ = admitted_job("a", 2)  # the dump lacks its pods
    given = file(node(), flavor(), *queue("x", 2), owner, workload, job("b", "x"))
    (config := tmp_path / "kueue.json").write_text(json.dumps(configuration()))
    result = gangsched_json("whatif", "-f", given, "--with-config", str(config))
    assert (jobs(result, "starts"), jobs(result, "waiting")) == ([], ["job/default/b"])


def test_a_name_is_looked_up_in_every_namespace(file):
    def in_namespace(namespace, **spec):
        return {**job("a", "x", **spec), "metadata": {"name": "a", "namespace": namespace}}

    assert gangsched_json("whatif", "-f", file(node(), in_namespace("lab", suspend=True)), "--delete", "job/a")
    both = "whatif", "-f", file(node(), in_namespace("lab"), in_namespace("web")), "--delete", "job/a"
    assert jobs(gangsched_json(*both, "-n", "web"), "deleted") == ["job/web/a"]
    assert "name one of Job/lab/a, Job/web/a" in gangsched(*both).stderr
