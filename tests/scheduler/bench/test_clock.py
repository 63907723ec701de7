"""Benchmarks run on a system that has a coarse CPU clock and no peak memory, such as Windows."""

import ctypes
import runpy
import sys
import time
from itertools import chain, count

import pytest

from gangsched.bench import clock, outcome, plugin_table
from gangsched.cli import bench
from tests.scheduler.cli.command import gangsched, gangsched_json

CASE = ("bench", "GangScheduling/4Nodes_1x2", "--rounds", "1")

pytestmark = pytest.mark.usefixtures("no_full_collections")


@pytest.mark.parametrize(
    "platform, step, of_rounds, of_calls",
    [
        ("linux", 1e-6, "process_time", "process_time"),
        ("linux", 0.004, "process_time", "perf_counter"),  # under ulimit -t
        ("win32", 1 / 64, "perf_counter", "perf_counter"),
    ],
)
def test_a_coarse_cpu_clock_still_times_rounds_except_on_windows(monkeypatch, platform, step, of_rounds, of_calls):
    readings = count()
    with monkeypatch.context() as patch:
        patch.setattr(time, "process_time", lambda: next(readings) // 5 * step)
        patch.setattr(sys, "platform", platform)
        chosen = runpy.run_path(clock.__file__)
        assert (chosen["ROUND_CLOCK"], chosen["round_time"]) == (of_rounds, getattr(time, of_rounds))
        assert (chosen["CALL_CLOCK"], chosen["call_time"]) == (of_calls, getattr(time, of_calls))


def test_a_round_reads_the_clock_of_rounds_and_has_no_speed_up_if_that_stands_still(monkeypatch):
    monkeypatch.setattr(outcome, "round_time", lambda: 7.0)
    (figures,) = gangsched_json(*CASE)
    assert (figures["cpu_us_per_pod"], figures["oracle_ratio"]) == (0, None)


def test_one_pause_makes_no_clock_coarse():
    assert not clock.is_coarse(chain([0], count(1, 1e-6)).__next__)


def test_no_figure_reads_the_cpu_clock_directly(monkeypatch):
    monkeypatch.setattr(outcome, "round_time", time.perf_counter)
    monkeypatch.setattr(time, "process_time", lambda: 0.0)
    (figures,) = gangsched_json(*CASE)
    assert figures["cpu_us_per_pod"] > 0


@pytest.mark.parametrize(
    "of_rounds, of_calls, notes",
    [("process_time", "process_time", 0), ("process_time", "perf_counter", 1), ("perf_counter", "perf_counter", 2)],
)
def test_each_table_says_if_it_shows_wall_time(monkeypatch, of_rounds, of_calls, notes):
    monkeypatch.setattr(bench, "ROUND_CLOCK", of_rounds)
    monkeypatch.setattr(plugin_table, "CALL_CLOCK", of_calls)
    assert gangsched(*CASE, "--by-plugin").stdout.count("wall times from perf_counter") == notes


def test_a_system_without_the_unix_modules_has_no_peak(monkeypatch):
    def load(name):
        raise TypeError("a library needs a name")

    monkeypatch.setitem(sys.modules, "resource", None)
    monkeypatch.setattr(ctypes, "CDLL", load)
    assert gangsched_json(*CASE)[0]["peak_memory_mb"] is None
    assert gangsched(*CASE).stdout.splitlines()[1].split()[-2] == "-"
