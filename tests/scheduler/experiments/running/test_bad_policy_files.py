"""A bad file that a later policy names is refused before the first replay of a comparison."""

import pytest

from gangsched import compare, sweep
from tests.scheduler.cli.command import gangsched

BAD = {
    "kube+queues=bad.yaml": "bad.yaml:",
    "kueue+queues=bad.yaml": "bad.yaml:",
    "kube+nodes=bad.yaml": "bad.yaml:",
    "kube+pool=bad.yaml": "bad.yaml:",
    "kube+bad.yaml": "bad.yaml:",
    "kube+failures=jobs.csv": "the columns node, down and up",
    "kube+failures=outages.csv": "expected a node of the cluster",
    "kube+broken.py:Mine": "broken.py",
    "kube+empty.py:Mine": "empty.py",
}


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.csv").write_text("submit,duration,gpus\n0,200,8\n")
    (tmp_path / "bad.yaml").write_text("apiVersion: v1\nkind: [\n")
    (tmp_path / "outages.csv").write_text("node,down,up\nabsent,1,2\n")
    (tmp_path / "broken.py").write_text("class Mine(\n")
    (tmp_path / "empty.py").write_text("")


@pytest.mark.quick(only=["kube+empty.py:Mine"])
@pytest.mark.parametrize(("policy", "words"), BAD.items(), ids=BAD)
def test_the_error_is_the_only_line(policy, words):
    result = gangsched("compare", "jobs.csv", "--nodes", "1x8gpu", "-j1", "--policy", "fifo", "--policy", policy)
    [line] = result.stderr.splitlines()
    assert (result.exit_code, words in line, "gangsched-" in line) == (2, True, False), line


def test_a_sweep_keeps_the_results_of_its_other_runs():
    result = sweep("jobs.csv", nodes="1x8gpu", policies=["fifo", "kube+queues=bad.yaml"], processes=1, quiet=True)
    assert {row["policy"] for row in result.table} == {"fifo"}
    assert len(result.failures) == 1


def test_the_check_starts_no_replay(tmp_path):
    (tmp_path / "outages.csv").write_text("node,down,up\n")
    started = []
    compare("jobs.csv", "1x8gpu", policies=["fifo", "fifo+failures=outages.csv"], on_start=started.append, quiet=True)
    assert len(started) == 2
