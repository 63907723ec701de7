"""The plugin on the command line."""

import pytest

from tests.docs.pages import ROOT, assert_shown, follow
from tests.scheduler.cli.command import gangsched, gangsched_json

EXAMPLE = ROOT / "examples" / "reclaim.yaml"
RECLAIM = ("--policy", "proportion", "--plugin", "Reclaim")


def test_the_manuals_example(monkeypatch):
    monkeypatch.chdir(ROOT)
    (step,) = follow("docs/reference/reclaim.md")
    assert_shown(*step)


def test_run_says_for_which_queue_it_reclaimed():
    document = gangsched_json("run", "-f", str(EXAMPLE), *RECLAIM, code=1)
    assert document["reclaimedFor"] == dict.fromkeys(document["evicted"], "research") != {}
    for command in (("run", "-o", "wide"), ("explain", "podgroup/train")):
        assert "(reclaim for queue research)" in gangsched(*command, "-f", str(EXAMPLE), *RECLAIM).stdout


def test_a_configuration_without_shares_is_refused_when_it_loads():
    result = gangsched("config", "view", "--policy", "fairshare", "--plugin", "Reclaim")
    assert (result.exit_code, result.stdout) == (2, "")
    assert "enable Proportion, Capacity" in result.stderr


def test_schedule_refuses_the_plugin_before_it_reads_a_kubeconfig(tmp_path):
    result = gangsched("schedule", *RECLAIM, "--kubeconfig", str(tmp_path / "none"))
    assert result.exit_code == 2
    assert "does not run the plugin Reclaim" in result.stderr


@pytest.mark.parametrize(
    ("edit", "reason", "remedy"),
    [
        (("{weight: 1}", "{weight: 1, reclaimable: false}"), "but is not reclaimable", "allow-reclaim"),
        (("minGroupCount: 1", "minGroupCount: 2"), "no better off than queue research", "add"),
        (("  nodeName:", "  schedulerName: other\n  nodeName:"), "It spares pods with the schedulerName other.", "add"),
        (("{name: research}", "{name: research}\nstatus: {state: Closed}"), "its queue would still refuse it", "open"),
    ],
)
def test_why_says_what_keeps_a_job_from_reclaiming(edit, reason, remedy, tmp_path):
    (tmp_path / "cluster.yaml").write_text(EXAMPLE.read_text().replace(*edit))
    result = gangsched("why", "podgroup/train", "-f", str(tmp_path / "cluster.yaml"), *RECLAIM, "-o", "json")
    assert reason in result.stdout
    assert f'"kind": "{remedy}' in result.stdout


@pytest.mark.parametrize(
    ("policy", "gpus", "reason"),
    [
        ("proportion", 3, "queue research would then hold more than its share of nvidia.com/gpu: 6, but it deserves 4"),
        ("drf", 4, "the job lacks nvidia.com/gpu, and no other queue holds more of that than the share that research"),
    ],
)
def test_why_names_the_sentence_of_the_rule_that_stops_a_job(policy, gpus, reason, tmp_path):
    before, name, train = EXAMPLE.read_text().partition("  name: train\n")
    (tmp_path / "cluster.yaml").write_text(before + name + train.replace("gpu: 2", f"gpu: {gpus}"))
    arguments = "-f", str(tmp_path / "cluster.yaml"), "--policy", policy, "--plugin", "Reclaim", "-o", "json"
    assert reason in gangsched("why", "podgroup/train", *arguments).stdout


@pytest.mark.parametrize("plugins", [(), ("--plugin", "Reclaim")])
def test_only_without_reclaim_is_a_guarantee_called_unhonoured_under_drf(plugins, tmp_path):
    guarantee = "{weight: 1, guarantee: {resource: {nvidia.com/gpu: 2}}}"
    (tmp_path / "cluster.yaml").write_text(EXAMPLE.read_text().replace("{weight: 1}", guarantee))
    result = gangsched("why", "podgroup/train", "-f", str(tmp_path / "cluster.yaml"), "--policy", "drf", *plugins)
    assert ("spec.guarantee is not honoured" in result.stdout + result.stderr) == (not plugins)
