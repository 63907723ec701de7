"""The guides' walk from a job's wait, through a change, to a benchmark works as printed."""

import runpy
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.docs.pages import ROOT, assert_shown, blocks, follow

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def in_a_checkout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("examples").symlink_to(ROOT / "examples")


def test_stop_look_and_branch(capsys):
    page, names = "docs/guides/replay.md#stop-look-and-branch", {}
    for code, shown in zip(blocks(page, "python"), blocks(page, "text"), strict=True):
        exec(code, names)
        printed = capsys.readouterr().out
        assert_shown(code, shown, SimpleNamespace(stdout=printed, output=printed))


@pytest.mark.parametrize("name", ["test_an_arrival", "test_the_next_hour"])
def test_start_from_a_busy_cluster(name, gangsched_benchmark, benchmark):
    list(follow("docs/guides/benchmarking.md#start-from-a-busy-cluster"))
    names = runpy.run_path("test_busy.py")
    names[name](gangsched_benchmark, names["busy"].__wrapped__())
    assert benchmark.extra_info["pods"] > 0
