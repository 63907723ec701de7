"""A column with one float has only floats, because polars takes a column's type from its first 100 rows."""

import pytest

from gangsched import compare, replay_trace, sweep

ON_TIME = [{"submit": 100 * number, "duration": 10, "gpus": 8} for number in range(100)]
JOBS = ON_TIME + [{"submit": 20_000, "duration": 10.5, "gpus": 8}] * 2


def mixed_columns(result, *tables):
    def is_mixed(rows, column):
        return {int, float} <= {type(row.get(column)) for row in rows}

    named = {table: getattr(result, table) for table in tables}
    assert all(named.values())
    return [(table, column) for table, rows in named.items() for column in rows[0] if is_mixed(rows, column)]


@pytest.mark.parametrize("full_engine", [False, True])
def test_the_tables_of_a_replay(full_engine):
    run = replay_trace(JOBS, "1x8gpu", policy="drf", causes=True, full_engine=full_engine, quiet=True)
    assert mixed_columns(run, "jobs", "whole_jobs", "pods", "queues", "shares", "causes") == []
    assert f"{run.whole_jobs[-1]['created']:d}" == "20000"


def test_polars_keeps_a_late_fraction():
    polars = pytest.importorskip("polars")
    run = replay_trace(JOBS, "1x8gpu", policy="fifo", quiet=True)
    assert polars.DataFrame(run.whole_jobs)["wait"][-1] == 10.5


def test_the_tables_of_a_comparison():
    policies = ["fifo+nodes=2x8gpu", "fifo"]
    result = compare(JOBS, "1x8gpu", policies=policies, by="duration", seeds=2, causes=True, quiet=True)
    assert mixed_columns(result, "table", "by", "by_size", "resamples", "effects", "causes") == []


@pytest.mark.usefixtures("sweeps_without_workers")
def test_the_tables_of_a_sweep():
    result = sweep({"rows": JOBS}, ["2x8gpu", "1x8gpu"], seeds=2, require="wait_max<=1", processes=1, quiet=True)
    assert mixed_columns(result, "table", "runs", "settings", "effects") == []
