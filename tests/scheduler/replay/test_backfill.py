"""EASY backfilling on the job-level path, where the engine is the reference."""

import pytest

from gangsched import replay_trace


@pytest.mark.parametrize("full_engine", [False, True], ids=["job-level", "engine"])
@pytest.mark.parametrize(("limit", "wait"), [(98, 0), (99, 108)])
def test_a_job_passes_if_its_limit_ends_no_later_than_the_reservation(limit, wait, full_engine):
    running = {"submit": 0, "duration": 100, "time_limit": 100, "gpus": 4}
    blocked = {"submit": 1, "duration": 10, "time_limit": 10, "gpus": 8}
    passing = {"submit": 2, "duration": 10, "time_limit": limit, "gpus": 4}

    replay = replay_trace([running, blocked, passing], nodes="1x8gpu", policy="easy", full_engine=full_engine)

    assert [job["wait"] for job in replay.jobs] == [0, 99, wait]
