"""EASY backfilling on the job-level path, where the engine is the reference."""

import json

import pytest

from gangsched import replay_trace
from tests.scheduler.replay.noted import columns, noted, row


@pytest.mark.quick(only=["98-0-job-level"])
@pytest.mark.parametrize("full_engine", [False, True], ids=["job-level", "engine"])
@pytest.mark.parametrize(("limit", "wait"), [(98, 0), (99, 108)])
def test_a_job_passes_if_its_limit_ends_no_later_than_the_reservation(limit, wait, full_engine):
    running = {"submit": 0, "duration": 100, "time_limit": 100, "gpus": 4}
    blocked = {"submit": 1, "duration": 10, "time_limit": 10, "gpus": 8}
    passing = {"submit": 2, "duration": 10, "time_limit": limit, "gpus": 4}

    replay = replay_trace([running, blocked, passing], nodes="1x8gpu", policy="easy", full_engine=full_engine)

    assert [job["wait"] for job in replay.jobs] == [0, 99, wait]


class NewestFirst:
    """The job that arrives at 10 s then takes the room before the wide job is tried."""

    def sort_key(self, job):
        return -job.arrival


@pytest.mark.parametrize(
    ("policy", "plugins", "retries"), [("strict-fifo", [], 3), ("easy", [], 3), ("easy", [NewestFirst], 2)]
)
def test_a_job_that_fails_on_the_empty_cluster_blocks_nobody_and_is_tried_again_at_each_release(
    policy, plugins, retries
):
    """The GPUs add up for the wide job, but the node with the last four may run only one pod."""
    jobs = [row("wide", gpus=84, memory="84Gi"), row("a", 1, 9), row("b", 10, 5), row("c", 20, 5)]
    replay = noted(jobs, nodes=["9x8gpu", "1x12gpu,pods=1"], policy=policy, plugins=plugins)
    assert columns(replay.jobs, "name placed") == [("wide", None), ("a", 1), ("b", 10), ("c", 20)]
    assert (replay.summary["path"], replay.summary["cycles"]) == ("job-level", 4 + retries)


def test_a_job_that_is_refused_for_the_reservation_says_so(tmp_path):
    """Two GPUs are spare beside the reservation. The last job's first pod would take both."""
    jobs = [row("running", gpus=4, pods=2), row("first", 1, gpus=6, pods=6), row("last", 2, 500, 4, pods=2)]
    replay = noted(jobs, nodes="4x2gpu", policy="easy", until=50, out=tmp_path)
    assert replay.summary["path"] == "job-level"
    assert replay.jobs[2]["why"] == "0/4 nodes are available: the free nodes are reserved for the first waiting job."
    assert json.loads((tmp_path / "decisions.jsonl").read_text().splitlines()[-1])["pods"] == {
        "default/job-000003-0": {"code": "Unschedulable"},
        "default/job-000003-1": {"code": "Unschedulable", "plugins": ["EasyBackfill"]},
    }


def test_the_reservation_waits_until_the_small_pod_of_the_first_job_fits_too():
    """The pod of 8 GPUs fits at 50 s, and that of 4 at 100 s. So the last job may stay on the first node until 72 s."""
    jobs = [row("a", 0, 50, 6), row("b", 0, 100, 6), row("first", 1, 10, 12), row("last", 2, 70, 2)]
    replay = noted(jobs, nodes="2x8gpu", policy="easy")
    assert columns(replay.jobs, "placed") == [(0,), (0,), (100,), (2,)]
    assert replay.pods[-1]["node"] == "node-1"


def test_only_the_jobs_behind_the_first_are_said_to_be_passed_over():
    jobs = [row("long", gpus=4), row("short", 0, 5, 2), row("first", 1), row("behind", 2, gpus=1)]
    assert columns(noted(jobs, nodes="1x8gpu", policy="strict-fifo", until=50).jobs[2:], "why") == [
        ("0/1 nodes are available: 1 Insufficient nvidia.com/gpu.",),
        ("passed over: NoBackfill keeps it behind podgroup/job-000003",),
    ]


def test_a_job_may_take_all_the_cpus_that_the_reservation_leaves():
    jobs = [row("running", gpus=0, cpu=4), row("first", 1, gpus=0, cpu=6), row("beside", 2, 500, 0, cpu=2)]
    assert columns(noted(jobs, nodes="1xcpu=8", policy="easy").jobs, "placed") == [(0,), (100,), (2,)]


@pytest.mark.parametrize(("until", "finished"), [(100, 100), (99, None)])
def test_a_job_that_ends_at_the_cut_has_finished(until, finished):
    assert noted([row("a")], nodes="1x8gpu", policy="easy", until=until).jobs[0]["finished"] == finished
