"""What the fixture adds to pytest's summary."""

import subprocess
import sys
from types import SimpleNamespace

import pytest

from gangsched import GangschedError
from gangsched.bench import pytest_plugin
from gangsched_framework.testing import make_node, make_pod

WITHOUT_PODS = make_node("n").capacity(gpu=8).obj()


def summary(config):
    lines = []
    pytest_plugin.pytest_terminal_summary(
        SimpleNamespace(write_sep=lambda *_, **__: None, write_line=lines.append), config
    )
    return "\n".join(lines)


@pytest.mark.parametrize(
    "groups, rates", [(0, "2,000 pods/s"), (500, "2,000 pods/s, 500 groups/s"), (0.25, "2,000 pods/s, 0.25 groups/s")]
)
def test_pods_have_a_rate_and_no_rate_is_zero(groups, rates):
    figures = dict(us_per_pod=500, groups_per_second=groups, cycle_us_p50=1, cycle_us_p90=2, cycle_us_p99=3000)
    assert pytest_plugin._cycle_line(figures) == f"{rates}; a cycle in us: p50 1, p90 2, p99 3,000"


@pytest.mark.filterwarnings("error")
def test_the_engines_warning_is_shown_once_and_not_raised(gangsched_benchmark, benchmark, request):
    benchmark.disabled = True
    gangsched_benchmark(WITHOUT_PODS, make_pod("p").obj())
    assert summary(request.config).count("so it takes no pod") == 1


def test_the_warnings_are_shown_if_there_is_nothing_to_measure(gangsched_benchmark, benchmark, request):
    benchmark.disabled = True
    with pytest.raises(GangschedError, match="nothing to measure"):
        gangsched_benchmark(WITHOUT_PODS)
    assert "so it takes no pod" in summary(request.config)


@pytest.mark.parametrize("by_plugin", [False, True])
def test_workers_send_their_warnings_and_say_if_a_table_is_hidden(by_plugin):
    main = SimpleNamespace(stash=pytest.Stash())
    for test in ("test_b", "test_a"):
        worker = SimpleNamespace(stash=pytest.Stash(), workeroutput={})
        worker.stash[pytest_plugin._WARNINGS] = {test: ["an \x1b in a name"]}
        if by_plugin and test == "test_b":
            worker.stash[pytest_plugin._MEASURED] = {test: [{}]}
        pytest_plugin.pytest_sessionfinish(SimpleNamespace(config=worker))
        pytest_plugin.pytest_testnodedown(SimpleNamespace(config=main, workeroutput=worker.workeroutput))
    pytest_plugin.pytest_testnodedown(SimpleNamespace(config=main))  # this worker has crashed

    assert summary(main).splitlines()[:2] == ["test_a and 1 more", r"  an \x1b in a name"]
    assert summary(main).count("xdist hides") == by_plugin


TWO_TESTS = """
import pytest
from gangsched_framework.testing import make_node, make_pod

@pytest.mark.parametrize("name", "ab")
def test_it(gangsched_benchmark, name):
    gangsched_benchmark(make_node("n").capacity(gpu=8).obj(), make_pod(name).obj(), rounds=2, by_plugin=True)
"""


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 0])
def test_the_summary_of_a_whole_run(tmp_path, monkeypatch, workers):
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    (tmp_path / "test_it.py").write_text(TWO_TESTS)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", f"-n{workers}"], cwd=tmp_path, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout
    assert done.stdout.count("so it takes no pod") == 1
    assert done.stdout.count("xdist hides") == workers
    assert ("time by plugin" in done.stdout) == (not workers)
