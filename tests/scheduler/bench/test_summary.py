"""What the fixture adds to pytest's summary."""

import subprocess
import sys
import time
from types import SimpleNamespace

import pytest

from gangsched import Engine, GangschedError
from gangsched.bench import pytest_plugin
from gangsched.bench.fixture import benchmark_engine
from gangsched.bench.outcome import Outcome
from gangsched.bench.summary import summary_cells, summary_text
from gangsched_framework.api import Action, ClusterEvent, ClusterEventWithHint, Hint, Resource, unresolvable
from gangsched_framework.testing import make_node, make_pod, make_pods

WITHOUT_PODS = make_node("n").capacity(gpu=8, pods=0).obj()


def summary(config):
    lines = []
    pytest_plugin.pytest_terminal_summary(
        SimpleNamespace(write_sep=lambda *_, **__: None, write_line=lines.append), config
    )
    return "\n".join(lines)


PERCENTILES = dict(cycle_us_p50=1, cycle_us_p90=2, cycle_us_p99=3000)


@pytest.mark.parametrize("groups, rate", [(0, "-"), (500, "1,000 groups/s"), (0.125, "0.25 groups/s")])
def test_the_rates_follow_the_timer_and_no_rate_is_zero(groups, rate):
    in_a_wall_second = Outcome(2000, 0.0005, 0, groups_per_second=groups, cycle_seconds=[0] * 3)
    cells = summary_cells([(in_a_wall_second, seconds) for seconds in (0.1, 0.5, 9)], 7, PERCENTILES)
    assert cells == ["4,000 pods/s", rate, "7 pods wait", "3 cycles", "p50 1", "p90 2", "p99 3,000"]


def test_the_lines_are_aligned_and_fit_the_screen():
    large = Outcome(100_000, 1e-5, 0, groups_per_second=50_000, cycle_seconds=[0] * 50_000)
    cells = {
        "test_" + "long" * 50: summary_cells([(large, 1)], 100_000, dict.fromkeys(PERCENTILES, 999_999)),
        "test_within_a_tick_of_the_timer": summary_cells([(Outcome(1, 1, 1), 0)], 1, PERCENTILES),
    }
    lines = summary_text("process_time (CPU time)", cells).splitlines()
    assert max(map(len, lines)) <= 120
    assert lines[2].index("cycles") == lines[4].index("cycles")


@pytest.mark.benchmark(timer=time.process_time)
def test_the_summary_agrees_with_the_table_and_counts_the_work(benchmark, request):
    benchmark.disabled, cells = False, []
    objects = make_node("n").capacity(pods=2).obj(), make_pods(5).obj()
    benchmark_engine(benchmark, *objects, rounds=1, _on_summary=cells.extend)
    if seconds := benchmark.stats.stats.median:  # the CPU clock of Windows may not have advanced
        assert float(cells[0].split()[0].replace(",", "")) == pytest.approx(5 / seconds, abs=1)
    assert cells[2:4] == ["3 pods wait", "5 cycles"]
    assert pytest_plugin._timer_name(request) == "process_time (CPU time)"


def test_a_queueing_hint_is_charged_to_its_plugin(gangsched_benchmark, benchmark):
    class Checked:
        def filter(self, state, pod, node):
            return None if node.labels.get("checked") else unresolvable("not checked")

        def events_to_register(self):
            return [ClusterEventWithHint(ClusterEvent(Resource.NODE, Action.UPDATE_NODE_LABEL), lambda *_: Hint.QUEUE)]

    benchmark.disabled = True
    engine, node = Engine(plugins=[Checked]), make_node("n").capacity(pods=9)
    engine.apply(node.obj(), make_pods(3).obj())
    engine.run_ready()
    gangsched_benchmark(
        lambda fork: (fork.apply(node.label("checked", "yes").obj()), fork.run()), start=engine, by_plugin=True
    )
    calls = {(row["plugin"], row["extension_point"]): row["calls"] for row in benchmark.extra_info["plugins"]}
    assert calls["Checked", "QueueingHint"] == 3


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
    gangsched_benchmark(make_node("n").capacity(gpu=8, pods=0).obj(), make_pod(name).obj(), rounds=2, by_plugin=True)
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
