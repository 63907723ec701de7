"""Parquet as Spark, Dask and pandas write it."""

import json
from datetime import datetime
from pathlib import Path

import pandas as pd
import pytest

from gangsched import GangschedError, replay_trace, sweep
from tests.scheduler.cli.command import gangsched_json

arrow = pytest.importorskip("pyarrow")
parquet = pytest.importorskip("pyarrow.parquet")

JOBS = {"name": ["a", "b"], "submit": [0, 10], "duration": [100, 5], "gpus": [8, 8]}


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(path, columns, **options):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    parquet.write_table(arrow.table(columns), path, **options)


def jobs(path, *columns, nodes="1x8gpu", **options):
    replay = replay_trace(path, nodes, policy="fifo", quiet=True, **options)
    return [tuple(job[column] for column in columns) for job in replay.jobs]


def test_the_folders_of_a_partitioned_table_are_a_column():
    frame = pd.DataFrame(JOBS | {"queue": ["007", "r&d/x"], "note": [None, "late"]})
    frame.to_parquet("jobs", partition_cols=["queue", "note"])
    Path("jobs/_SUCCESS").touch()
    write("jobs/_temporary/part-0.parquet", JOBS)
    assert jobs("jobs/", "name", "queue", "note", "wait") == [("a", "007", None, 0), ("b", "r&d/x", "late", 90)]


def test_parts_are_read_in_the_order_of_their_numbers_and_may_differ_in_columns():
    job = {"submit": [0], "duration": [1]}
    write("jobs/part.10.parquet", job | {"name": ["second"], "gpus": [8.0], "user": ["u"]})
    write("jobs/part.2.parquet", job | {"name": ["first"], "gpus": [4]})
    write("jobs/part.3.parquet", arrow.table(JOBS).slice(0, 0))
    Path("jobs/README.md").touch()
    notes = []
    assert jobs("jobs", "gpus", "user", on_note=notes.append) == [(4, None), (8, "u")]
    assert "warning: the folder has files that are not read as part of the Parquet table: jobs/README.md" in notes
    assert any("part.2.parquet lacks columns" in note and note.endswith("user") for note in notes)


def test_a_cut_part_and_a_versioned_table_are_refused():
    write("jobs/part-0.parquet", JOBS)
    Path("jobs/part-1.parquet").touch()
    with pytest.raises(GangschedError, match=r"part-1\.parquet: this Parquet file is damaged"):
        jobs("jobs")
    Path("jobs/_delta_log").mkdir()
    with pytest.raises(GangschedError, match="a Delta Lake table"):
        jobs("jobs")


@pytest.mark.usefixtures("sweeps_without_workers")
def test_folders_work_for_nodes_run_folders_compare_and_sweep():
    write("jobs/2026/01/0.parquet", JOBS)
    write("nodes/model=a100/0.parquet", {"name": ["n"], "gpus": [8]})
    assert jobs("jobs", "wait", nodes="nodes", out="run") == [(0,), (90,)]
    inputs = json.loads(Path("run/run.json").read_text())["inputs"]
    assert [each["path"] for each in inputs] == ["jobs", "nodes/model=a100/0.parquet"]
    write("run/mine.parquet", JOBS)
    compared = gangsched_json("compare", "jobs", "run", "--nodes", "nodes", "--policy", "fifo")
    assert [row["wait_max"] for row in compared["runs"]] == [90, 90]

    def swept():
        result = sweep("jobs", "nodes", policies="fifo", cache="cache", quiet=True)
        return result.reused, result.runs[0]["jobs"]

    assert [swept(), swept()] == [(0, 2), (1, 2)]
    write("jobs/2026/02/0.parquet", JOBS)
    assert swept() == (0, 4)


def odd_columns():
    return {
        "far": arrow.array([2**62, 0], arrow.timestamp("ms")),
        "zone": arrow.array([1, 2], arrow.timestamp("ns", "Mars/Olympus")),
        "day": arrow.array([2**31 - 1, -(10**6)], arrow.date32()),
        "span": arrow.array([2**63 - 1, 1], arrow.duration("s")),
        "clock": arrow.array([1, 25 * 3600 * 10**9], arrow.time64("ns")),
        "text": arrow.array([b"caf\xe9", b"ok"]).view(arrow.string()),
        "coded": arrow.array([2**62, 0], arrow.timestamp("ms")).dictionary_encode(),
        "nothing": arrow.nulls(2),
        "name.first": [float("inf"), float("nan")],
    }


@pytest.mark.parametrize("name", odd_columns())
def test_an_odd_value_in_an_unused_column_does_not_matter(name):
    write("jobs", {name: odd_columns()[name], **JOBS})
    assert jobs("jobs", "name", "wait") == [("a", 0), ("b", 90)]


def test_an_odd_value_in_a_used_column_is_an_error_of_its_row():
    write("jobs", JOBS | {"submit": arrow.array([0, 2**62], arrow.timestamp("ms"))})
    with pytest.raises(GangschedError, match=rf"jobs:2: submit: .*{2**62}"):
        jobs("jobs")


def test_a_late_time_of_spark_does_not_wrap_around():
    write("jobs", JOBS | {"valid_to": [datetime(9999, 12, 31)] * 2}, use_deprecated_int96_timestamps=True)
    assert jobs("jobs", "valid_to")[0] == ("9999-12-31 00:00:00",)


def test_a_repeated_column_matters_only_if_it_is_read():
    write("notes", arrow.table(JOBS).append_column("x", [[1, 2]]).append_column("x", [[3, 4]]))
    assert jobs("notes", "wait") == [(0,), (90,)]
    write("gpus", arrow.table(JOBS).append_column("gpus", [[1, 2]]))
    with pytest.raises(GangschedError, match="gpus"):
        jobs("gpus")


def unnamed_jobs(index):
    return pd.DataFrame({"submit": 0, "duration": 1, "gpus": 1}, index=index)


def test_an_index_that_is_only_in_the_metadata_names_the_jobs_of_each_batch_and_part(monkeypatch):
    monkeypatch.setattr("gangsched.traces.tables.files.parquet._ROWS_AT_ONCE", 2)
    Path("jobs").mkdir()
    unnamed_jobs(pd.RangeIndex(1001, 1007, 2, name="job_id")).to_parquet("jobs/part-0.parquet")
    unnamed_jobs(pd.Index([7, 9, 8], name="job_id")).to_parquet("jobs/part-1.parquet")
    assert jobs("jobs", "name") == [("1001",), ("1003",), ("1005",), ("7",), ("9",), ("8",)]


def test_an_index_of_submit_times_is_read():
    unnamed_jobs(pd.RangeIndex(0, 20, 10, name="submit")).drop(columns="submit").to_parquet("jobs.parquet")
    assert jobs("jobs.parquet", "created") == [(0,), (10,)]


def test_an_index_without_a_name_or_of_other_rows_is_not_read():
    unnamed_jobs(pd.RangeIndex(5, 6)).to_parquet("plain.parquet")
    whole = arrow.Table.from_pandas(unnamed_jobs(pd.RangeIndex(5, 7, name="job_id")))
    parquet.write_table(whole.slice(1), "cut.parquet")
    assert jobs("plain.parquet", "name") == jobs("cut.parquet", "name") == [("job-000001",)]


def test_a_32_bit_column_keeps_its_cpus():
    write("jobs.parquet", {"submit": [0], "duration": [1], "cpu": arrow.array([0.8], arrow.float32())})
    assert jobs("jobs.parquet", "cpus") == [(0.8,)]
