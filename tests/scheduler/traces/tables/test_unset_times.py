"""A log's mark for a start or an end that is not set counts as an empty cell."""

import pytest

from gangsched import GangschedError, replay_trace

UNIX = 1_772_438_400
NOTATIONS = {
    "seconds": lambda minute: 60 * minute,
    "Unix times": lambda minute: UNIX + 60 * minute,
    "Unix milliseconds": lambda minute: 1000 * (UNIX + 60 * minute),
    "dates": lambda minute: f"2026-03-22 08:{minute:02}:00",
    "American dates": lambda minute: f"3/22/26 8:{minute:02}",
}
MARKS = [
    ("seconds", "0"),
    ("seconds", "0.0"),
    ("seconds", "-1"),
    ("Unix times", "0"),
    ("Unix times", "-62135596800"),
    ("Unix milliseconds", "-1"),
    ("dates", "0"),
    ("dates", "1970-01-01 00:00:00"),
    ("dates", "1969-12-31 19:00:00"),
    ("dates", "1970-01-01 08:00:00"),
    ("dates", "0001-01-01T00:00:00Z"),
    ("dates", "19700101000000"),
    ("dates", "0000-00-00 00:00:00"),
    ("American dates", "12/31/69 19:00"),
    ("American dates", "1/0/1900 0:00"),
    ("American dates", "1/1/0001 12:00:00 AM"),
]


def replayed(*rows, header="name,submit,start,end", **options):
    jobs = [dict(zip(header.split(","), row, strict=True), gpus=1) for row in rows]
    return replay_trace(jobs, "1x8gpu", policy="fifo", quiet=True, **options)


def durations(run):
    return {job["name"]: job["duration"] for job in run.whole_jobs}


@pytest.mark.parametrize(("notation", "mark"), MARKS)
def test_a_mark_is_a_job_that_never_started_or_still_runs(notation, mark):
    at = NOTATIONS[notation]
    run = replayed(
        ("cancelled", at(1), mark, at(9)),
        ("pending", at(2), mark, mark),
        ("running", at(3), at(4), mark),
        ("done", at(0), at(0), at(30)),
    )
    assert durations(run) == {"done": 30 * 60, "running": 26 * 60}
    (warning,) = run.summary["warnings"]
    assert "1 job was still running" in warning


def test_a_job_that_is_submitted_at_0_may_start_and_end_then():
    run = replayed(("instant", 0, 0, 0), ("first", 0, 0, 60), ("running", 0, 20, 0))
    assert durations(run) == {"instant": 0, "first": 60, "running": 40}


def test_dates_that_count_from_1970_are_times():
    first = ("first", "1970-01-01 00:00:00", "1970-01-01 00:00:00", "1970-01-01 01:00:00")
    second = ("second", "1970-01-01 01:00:00", "1970-01-01 01:00:00", "1970-01-01 03:00:00")
    assert durations(replayed(first, second)) == {"first": 3600, "second": 7200}


@pytest.mark.parametrize("mark", [0, -1])
def test_a_row_with_a_mark_stays_if_it_has_a_duration(mark):
    run = replayed(("planned", 60, mark, 30), ("cancelled", 60, mark, 0), header="name,submit,start,duration")
    assert (durations(run), run.summary.get("warnings")) == ({"planned": 30}, None)


def test_starts_that_count_from_each_submission_can_be_read_as_waits():
    rows = [("prompt", 60, 0, 30), ("late", 60, 10, 20)]
    run = replayed(*rows, header="name,submit,start,duration", columns="wait=start")
    assert [job["recorded_wait"] for job in run.whole_jobs] == [0, 10]


def test_a_named_format_sees_the_empty_cells_too(tmp_path):
    log = tmp_path / "sacct.txt"
    log.write_text(
        "JobID|Submit|Start|End|AllocTRES\n"
        f"1|{UNIX}|{UNIX}|{UNIX + 600}|cpu=1\n"
        f"2|{UNIX}|0|{UNIX + 60}|cpu=1\n"
        f"3|{UNIX}|{UNIX + 100}|0|cpu=1\n"
    )
    assert durations(replay_trace(log, "1xcpu=8", quiet=True)) == {"1": 600, "3": 500}


@pytest.mark.parametrize(
    ("row", "problem"), [(("a", -1, 5, 9), "submit.*must not be negative"), (("a", 5, 9, 7), "not before the start")]
)
def test_any_other_impossible_time_is_refused(row, problem):
    with pytest.raises(GangschedError, match=problem):
        replayed(row)


def test_the_match_says_that_it_leaves_out_the_jobs_without_a_recorded_wait():
    run = replayed(("planned", 60, 0, 30), ("real", 60, 60, 30), header="name,submit,start,duration")
    assert run.summary["recorded"]["match"].startswith("For the jobs with a recorded wait, the replay's mean wait")
