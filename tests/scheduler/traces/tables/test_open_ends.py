"""A row of a plain table that has a start and no end holds its GPUs, unless the log has lost that end."""

import pytest

from gangsched import replay_trace

HOUR, DAY = 3600, 86_400


def row(name, start, end, **more):
    return {"name": name, "submit": start, "start": start, "end": end, "gpus": 8, **more}


def replayed(*rows):
    return replay_trace(list(rows), "1x8gpu", policy="fifo", quiet=True)


def durations(*rows):
    return {job["name"]: job["duration"] for job in replayed(*rows).jobs}


def test_a_job_without_an_end_runs_until_the_latest_time_and_delays_the_next():
    run = replayed(row("open", 0, None), row("next", HOUR, 2 * HOUR))
    assert [(job["name"], job["duration"], job["wait"]) for job in run.jobs] == [
        ("open", 2 * HOUR, 0),
        ("next", HOUR, HOUR),
    ]
    assert "1 job was still running at the export" in run.summary["warnings"][0]


@pytest.mark.parametrize("column", ["state", "Job Status", "phase"])
@pytest.mark.parametrize("state", ["RUNNING", "R", "RUN", "In Progress", "JOB_STATE_RUNNING", "active", "SUSPENDED"])
def test_it_runs_if_its_state_says_so(column, state):
    assert "open" in durations(row("open", 0, None, **{column: state}), row("done", 0, HOUR, **{column: "done"}))


@pytest.mark.parametrize("state", ["FAILED", "Killed", "", "inactive", "not running", "truncated", "overrun"])
def test_it_stays_out_if_its_state_does_not(state):
    run = replayed(row("lost", 0, None, state=state), row("done", 0, HOUR, state="done"))
    assert [job["name"] for job in run.jobs] == ["done"]
    assert "1 job has no end" in run.summary["warnings"][0]


def test_a_row_that_never_started_or_cannot_be_read_yet_stays_out():
    waiting, unfilled = row("waits", 0, None) | {"start": None}, row("unfilled", 0, None, gpus="?")
    assert durations(waiting, unfilled, row("done", 0, HOUR)) == {"done": HOUR}


@pytest.mark.parametrize(("limit", "usual"), [(10 * HOUR, 10 * HOUR), (None, HOUR), ("UNLIMITED", HOUR)])
@pytest.mark.parametrize("excess", [0, 1])
def test_it_may_run_for_a_day_plus_twice_its_limit_or_else_the_usual_duration(limit, usual, excess):
    latest = DAY + 2 * usual + excess
    kept = durations(row("open", 0, None, time_limit=limit), row("done", latest - HOUR, latest))
    assert kept.get("open") == (None if excess else latest)


def test_one_very_long_job_does_not_set_the_usual_duration():
    finished = [row("short", 0, HOUR) for _ in range(200)]
    assert "lost" not in durations(*finished, row("long", 0, 5 * DAY), row("lost", 0, None))
