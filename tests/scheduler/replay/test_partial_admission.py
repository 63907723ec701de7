"""Under Kueue, a table's minimum allows a partial admission."""

import pytest

from gangsched import replay_trace


def role(name, pods, minimum, gpus_per_pod=8):
    sizes = {"pods": pods, "minimum": minimum, "gpus": pods * gpus_per_pod}
    return {"name": "wide", "role": name, "submit": 0, "duration": 600, **sizes}


def replay(rows, nodes, **options):
    return replay_trace(rows, nodes, **{"policy": "kueue", "quiet": True, "check": True, **options})


@pytest.mark.parametrize("gangs", ["tree", "none"])
def test_the_pods_that_are_left_out_stay_in_the_tables_and_slow_the_job(gangs):
    run = replay([role("", 4, 2)], "3x8gpu", gangs=gangs)
    assert [pod["bound"] for pod in run.pods] == [0, 0, 0, None]
    assert [(job["pods"], job["finished"]) for job in run.jobs] == [(4, 800)]


def test_a_job_is_not_admitted_below_its_minimum():
    (job,) = replay([role("", 4, 3)], "2x8gpu").jobs
    assert job["placed"] is None
    assert "it needs 24 GPUs" in job["why"]


@pytest.mark.quick(only=["1-tree"])
@pytest.mark.parametrize("gangs", ["tree", "flat", "none"])
@pytest.mark.parametrize("leaders", [1, 2])
def test_only_the_elastic_role_with_the_most_gpus_shrinks(gangs, leaders):
    run = replay([role("lead", 2, leaders), role("work", 4, 1)], "4x8gpu", gangs=gangs)
    started = [pod["pod"].split("-")[2] for pod in run.pods if pod["bound"] is not None]
    assert started == ["lead", "lead", "work", "work"]
    assert run.summary["end_seconds"] == 900
    assert any("only one pod set" in text for text in run.summary["warnings"]) == (leaders == 1)


def test_an_admission_after_a_repair_does_not_prolong_the_replay_if_no_pod_starts(tmp_path):
    nodes = [{"name": "a", "gpus": 4}, {"name": "b", "gpus": 4}, {"name": "c", "gpus": 8}]
    (tmp_path / "outages.csv").write_text("node,down,up\nc,0,9000\n")
    rows = [{"submit": 0, "duration": 100, "gpus": 1, "pods": 1}, {"submit": 5, "duration": 1, "gpus": 16, "pods": 2}]
    assert replay(rows, nodes, policy="volcano", failures=tmp_path / "outages.csv").summary["end_seconds"] <= 101
