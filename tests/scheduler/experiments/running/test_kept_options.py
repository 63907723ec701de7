"""Each run of a comparison or a sweep gets the configuration, nodes, seeds and columns that the user gave."""

import json
from pathlib import Path

import pytest

from gangsched import GangschedError, compare, load_config, sweep, to_manifest
from gangsched_framework.testing import make_pod
from tests.scheduler.config.test_late_plugins import KUBE
from tests.scheduler.traces.histories import FORMS, Job, written

QUIET = {"quiet": True, "processes": 1}


def waits(rows):
    return [row["wait_mean"] for row in rows]


def test_the_file_in_a_policys_text_joins_the_common_configuration():
    Path("jobs.csv").write_text("submit,duration,gpus,cpus\n0,200,1,8\n1,200,1,8\n2,200,8,8\n")
    packs = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
    Path("pack.yaml").write_text(json.dumps(KUBE | {"profiles": [{"pluginConfig": [packs]}]}))
    Path("kueue.yaml").write_text("apiVersion: config.kueue.x-k8s.io/v1beta2\nkind: Configuration\n")

    def compared(config, policies):
        return compare("jobs.csv", "2x8gpu", config=config, policies=policies, **QUIET)

    texts = ["kueue", "kueue+kueue.yaml"]
    assert waits(compared("pack.yaml", texts).table) == [0, 0]
    assert waits(sweep("jobs.csv", "2x8gpu", config="pack.yaml", policies=texts, **QUIET).runs) == [0, 0]
    assert "is not used" not in compared("pack.yaml", "pack.yaml").text()
    assert waits(compared(load_config("pack.yaml"), texts).table)[1] > 60
    assert waits(compared("pack.yaml", {"own": {"policy": "kueue", "config": "kueue.yaml"}}).table)[0] > 60


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("is_named", [False, True])
def test_a_sweep_takes_mixed_clusters(is_named):
    Path("nodes.csv").write_text("name,gpus\na,8\n")
    clusters = {"1x8gpu and 1x4gpu": ["1x8gpu", "1x4gpu"], "nodes.csv and 2x8gpu": [Path("nodes.csv"), "2x8gpu"]}
    runs = sweep("jobs.csv", clusters if is_named else list(clusters.values()), **QUIET).runs
    assert [run["nodes"] for run in runs] == list(clusters)
    assert waits(runs) == waits(compare("jobs.csv", nodes, **QUIET).table[0] for nodes in clusters.values())


@pytest.mark.usefixtures("sweeps_without_workers")
def test_the_rows_of_a_node_table_are_one_cluster():
    (run,) = sweep("jobs.csv", [["name", "gpus"], ["8xa100", "8"]], **QUIET).runs
    assert (run["nodes"], run["never_placed"]) == ("<nodes 1>", 1)


@pytest.mark.usefixtures("sweeps_without_workers")
def test_only_a_policy_with_a_pool_can_clear_the_sweeps_nodes():
    clusters, policies = ["1x8gpu", "2x8gpu"], ["fifo+nodes=+pool=0..2x8gpu", "fifo+nodes=", "fifo+pool=0..2x8gpu"]
    runs = sweep("jobs.csv", clusters, policies=policies, **QUIET).runs
    assert [run["nodes"] for run in runs] == [None, *clusters, *clusters]
    assert waits(runs[:1]) == waits(compare("jobs.csv", "2x8gpu", policies=policies[0], **QUIET).table)


@pytest.mark.quick(only=["recording"])
@pytest.mark.parametrize("form", FORMS)
def test_all_policies_get_a_seeds_estimated_durations(tmp_path, form):
    runs = [(0, 600), (600, 4200), (4200, 24_000)]
    ended = [Job(f"ran-{start}", "q", start, 1, [(start, end)]) for start, end in runs]
    waiting = [Job(f"waits-{number}", "q", 23_000 + number, 1, [(None, None)]) for number in range(4)]
    history, policies = written([*ended, *waiting], form, tmp_path), ["fifo", "fifo+mtbf=36500d"]
    rows = compare(history, "1x8gpu", policies=policies, seeds=3, **QUIET).resamples
    assert len(rows) == 6
    assert len({(row["seed"], row["queued_mean"]) for row in rows}) == 3
    assert len({row["queued_mean"] for row in rows}) > 1


@pytest.mark.parametrize("form", ["objects", "generator", "manifests", "events", "folder"])
def test_by_finds_the_columns_of_objects(form):
    builders = {team: make_pod(team).requests(gpu=8).annotation("gangsched.dev/duration", "1m") for team in "ab"}
    pods = [builder.annotation("column.gangsched.dev/team", team).obj() for team, builder in builders.items()]
    Path("pods").mkdir()
    for pod in pods:
        Path("pods", f"{pod.name}.json").write_text(json.dumps(to_manifest(pod)))
    traces = {
        "objects": pods,
        "generator": iter(pods),
        "manifests": list(map(to_manifest, pods)),
        "events": [{"gangsched_trace": 1}, {"t": 0, "add": pods}],
        "folder": "pods",
    }
    rows = compare(traces[form], "1x8gpu", policy="fifo", by="team", **QUIET).by
    assert {row["value"]: row["wait_mean"] for row in rows} == {"a": 0, "b": 60}


@pytest.mark.parametrize(
    ("text", "meant"), [("fifo,drf", ["fifo", "drf"]), ("fifo, kube+gangs=none", ["fifo", "kube+gangs=none"])]
)
def test_policies_with_commas_get_the_flags_that_compare_them(text, meant):
    with pytest.raises(GangschedError, match="repeat the flag") as refusal:
        compare("jobs.csv", "1x8gpu", policies=text, **QUIET)
    advised = str(refusal.value).partition("as in")[2].split(" --policy ")[1:]
    assert [run.name for run in compare("jobs.csv", "1x8gpu", policies=advised, **QUIET).runs] == meant
