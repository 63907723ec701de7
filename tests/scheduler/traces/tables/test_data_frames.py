"""DataFrames are read as their authors meant them."""

import pandas as pd
import pytest

from gangsched import replay_trace
from gangsched.traces.tables.cells import Notation

NODE = [{"name": "n", "cpu": 8, "gpus": 1}]


def jobs_of(count, **columns):
    return pd.DataFrame({"submit": [0] * count, "duration": 60, **columns})


def test_each_32_bit_tenth_of_a_cpu_is_read_exactly():
    tenths = [count / 10 for count in range(1, 81)]
    replay = replay_trace(jobs_of(80, cpu=tenths).astype({"cpu": "float32"}), NODE, policy="fifo", quiet=True)
    assert [job["cpus"] for job in replay.jobs] == tenths


@pytest.mark.parametrize("cpu, read", [(700 * 0.001, 0.7), (0.8004, 0.801), (1e-9, 0.001), (7.0001, 7.001)])
def test_only_a_real_fraction_of_a_millicore_rounds_up(cpu, read):
    assert replay_trace(jobs_of(1, cpu=cpu), NODE, quiet=True).jobs[0]["cpus"] == read


@pytest.mark.parametrize("column, each, count, node", [("memory_g", 0.8, 10, 8), ("memory_gib", 25.6, 1, 25.6)])
def test_32_bit_memory_fills_the_node_that_its_csv_fills(column, each, count, node):
    jobs = jobs_of(count, **{column: each}).astype({column: "float32"})
    replay = replay_trace(jobs, [{"name": "n", "cpu": 8, column: node}], policy="fifo", quiet=True)
    assert [job["wait"] for job in replay.jobs] == [0] * count


def test_whole_mebibytes_stay_exact_as_gibibytes():
    mebibytes = range(600_000, 601_000)  # some of them are the 32-bit float of a shorter number
    assert [Notation("point").memory(str(each / 1024), 2**30) / 2**20 for each in mebibytes] == list(mebibytes)


def test_five_32_bit_fifths_share_one_gpu():
    jobs = jobs_of(5, gpus=0.2).astype({"gpus": "float32"})
    replay = replay_trace(jobs, NODE, policy="fifo", plugins=["GPUSharing"], quiet=True)
    assert [job["wait"] for job in replay.jobs] == [0] * 5


def test_fractions_that_add_up_to_just_over_one_gpu_still_fit_their_pods():
    replay = replay_trace(jobs_of(1, gpus=1.0000000000000002, pods=2), "1x8gpu", quiet=True)
    assert [pod["bound"] for pod in replay.pods] == [0, 0]


class PolarsFrame:
    """The parts of polars' DataFrame that a reader may meet. Unlike that of pandas, it iterates over its columns."""

    def __init__(self, **columns):
        self.columns = list(columns)
        self._values = list(columns.values())

    def __iter__(self):
        return iter(self._values)

    def iter_rows(self):
        return zip(*self._values, strict=True)


def test_frames_of_polars_are_read_by_their_rows():
    jobs = PolarsFrame(name=["a", "b"], submit=[0, 10], duration=[100, 5], gpus=[8, 8])
    replay = replay_trace(jobs, PolarsFrame(name=["n"], gpus=[8]), policy="fifo", quiet=True)
    assert [(job["name"], job["wait"]) for job in replay.jobs] == [("a", 0), ("b", 90)]
