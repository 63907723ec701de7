"""What the names of a table's columns say about its values: the unit of a time, and whose priority it is."""

import pytest

from gangsched import GangschedError, replay_trace


def jobs_of(rows, columns=None):
    return replay_trace(rows, "1x8gpu", policy="fifo", columns=columns, quiet=True).jobs


@pytest.mark.parametrize(
    ("name", "seconds"),
    [
        *(("DurationInMinutes", 120), ("Run time, hours", 7200), ("daysRun", 172_800), ("TookMillis", 0.002)),
        *(("SecondsInDay", 2), ("min_took", 2), ("admins_took", 2), ("DurationInMinutes:s", 2)),
    ],
)
def test_a_named_column_has_the_unit_that_a_word_of_its_name_spells(name, seconds):
    (job,) = jobs_of([{"submit": 0, name.partition(":")[0]: 2, "gpus": 1}], {"duration": name})
    assert job["duration"] == seconds


def test_the_advice_for_a_header_in_minutes_gives_minutes():
    rows = [{"submit": 0, "DurationInMinutes": 30, "gpus": 1}]
    with pytest.raises(GangschedError, match=r"--columns duration=DurationInMinutes$") as caught:
        jobs_of(rows)
    assert jobs_of(rows, str(caught.value).rpartition(" ")[2])[0]["duration"] == 1800


@pytest.mark.parametrize(("name", "wait"), [("WaitedSeconds", 5), ("Queued", 300)])
def test_a_wait_takes_the_unit_of_the_duration_unless_it_spells_seconds(name, wait):
    (job,) = jobs_of([{"submit": 0, "TookMinutes": 1, name: 5, "gpus": 1}], f"duration=TookMinutes,wait={name}")
    assert job["recorded_wait"] == wait


@pytest.mark.parametrize("name", ["day", "SubmitHour", "EpochSeconds"])
def test_a_unix_time_keeps_its_own_unit(name):
    rows = [{name: 1_700_000_000 + at, "duration": 1, "gpus": 1} for at in (0, 60)]
    assert [job["created"] for job in jobs_of(rows, f"submit={name}")] == [0, 60]


@pytest.mark.parametrize("name", ["day", "submit_day"])
def test_a_column_of_days_may_hold_dates_without_separators(name):
    rows = [{name: day, "duration": 1, "gpus": 1} for day in (20240131, 20240201)]
    assert [job["created"] for job in jobs_of(rows, f"submit={name}")] == [0, 86_400]


def wait_of_urgent_job(more, columns=None):
    low = {"submit": 0, "duration": 1800, "gpus": 8, "priority": 1000}
    rows = [low | more, low | {"submit": 1, "priority": 2000} | more]
    return replay_trace(rows, "1x8gpu", policy="kube", columns=columns, quiet=True).jobs[1]["wait"]


@pytest.mark.parametrize("of_slurm", [{"tres_alloc": "1=4"}, {"tres_req": "1=4"}, {"qos": "a", "partition": "b"}])
@pytest.mark.parametrize("history", ["wait", "start"])
def test_the_priority_in_a_log_of_slurm_evicts_only_if_the_user_names_it(of_slurm, history):
    assert wait_of_urgent_job({history: 1, **of_slurm}) >= 1799
    assert wait_of_urgent_job({history: 1, **of_slurm}, "priority=priority") < 60


@pytest.mark.parametrize("more", [{"wait": 0, "qos": "Guaranteed"}, {"qos": "a", "partition": "b"}])
def test_the_priority_in_a_log_of_pods_or_in_a_plan_evicts(more):
    assert wait_of_urgent_job(more) < 60


def test_the_notes_name_the_priority_that_is_not_read():
    notes = []
    rows = [{"submit": 0, "wait": 0, "duration": 1, "gpus": 1, "priority": 5, "tres_req": "1=4"}]
    replay_trace(rows, "1x8gpu", on_note=notes.append)
    assert any("not read" in note and "priority" in note for note in notes), notes
