"""Benchmarks run on a system that has a coarse CPU clock and no peak memory, such as Windows."""

import ctypes
import runpy
import sys
import time
from itertools import chain, count

import pytest

from gangsched.bench import clock
from tests.scheduler.cli.command import gangsched, gangsched_json

CASE = ("bench", "GangScheduling/4Nodes_1x2", "--rounds", "1")

pytestmark = pytest.mark.usefixtures("no_full_collections")


@pytest.mark.parametrize("step, name", [(1e-6, "process_time"), (1 / 64, "perf_counter")])
def test_wall_time_replaces_a_coarse_cpu_clock(monkeypatch, step, name):
    readings = count()
    monkeypatch.setattr(time, "process_time", lambda: next(readings) // 5 * step)
    chosen = runpy.run_path(clock.__file__)
    assert (chosen["CLOCK_NAME"], chosen["cpu_time"]) == (name, getattr(time, name))


def test_one_pause_makes_no_clock_coarse():
    assert not clock.is_coarse(chain([0], count(1, 1e-6)).__next__)


def test_no_figure_reads_the_cpu_clock_directly(monkeypatch):
    monkeypatch.setattr(time, "process_time", lambda: 0.0)
    (figures,) = gangsched_json(*CASE)
    assert figures["cpu_us_per_pod"] > 0


@pytest.mark.parametrize("uses_wall_time, notes", [(False, 0), (True, 2)])
def test_each_table_says_if_it_shows_wall_time(monkeypatch, uses_wall_time, notes):
    monkeypatch.setattr(clock, "USES_WALL_TIME", uses_wall_time)
    assert gangsched(*CASE, "--by-plugin").stdout.count("wall times from perf_counter") == notes


def test_a_system_without_the_unix_modules_has_no_peak(monkeypatch):
    def load(name):
        raise TypeError("a library needs a name")

    monkeypatch.setitem(sys.modules, "resource", None)
    monkeypatch.setattr(ctypes, "CDLL", load)
    assert gangsched_json(*CASE)[0]["peak_memory_mb"] is None
    assert gangsched(*CASE).stdout.splitlines()[1].split()[-2] == "-"
