"""The CPU time of each plugin: ``gangsched bench --by-plugin``, and ``by_plugin=True`` of the fixture."""

import os
import subprocess
import sys
from types import SimpleNamespace

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.bench import plugin_times, pytest_plugin
from gangsched.bench.cases import find
from gangsched.bench.phases import Phase, PhasedTrial
from gangsched.bench.plugin_times import PluginTimer
from gangsched.controllers import Controller
from gangsched_framework.api import Columns, filter_by_class, unresolvable
from gangsched_framework.errors import GangschedError, GangschedWarning
from gangsched_framework.testing import make_node, make_pod, make_pods
from tests.scheduler.cli.command import gangsched, gangsched_json

NODES = [make_node(name).capacity(cpu=4, pods=9).obj() for name in "abc"]
CASE = "GangScheduling/4Nodes_2x2"


@pytest.fixture
def clock(monkeypatch):
    """A CPU clock that moves only when a plugin moves it."""
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(plugin_times, "call_time", lambda: clock.now)
    return clock


def measured(plugins, *phases):
    """The calls and seconds by plugin and extension point, in the order of the rows."""
    timer = PluginTimer()
    keys = frozenset(obj.key for phase in phases if phase.timed for obj in phase.add)
    PhasedTrial(timer.engine(plugins=plugins), [Phase(NODES), *phases], keys, timer).run()
    return {(row.plugin, row.extension_point): (row.calls, row.cpu_seconds) for row in timer.rows()}


def arrive(pods, timed=True):
    return Phase(pods, until="settled", timed=timed)


@pytest.mark.parametrize("given", [lambda cls: cls, lambda cls: cls()], ids=["class", "instance"])
def test_each_extension_point_gets_its_calls_and_time_and_the_slowest_comes_first(clock, given):
    class Mine:
        def filter(self, state, pod, node):
            clock.now += 1

        def score(self, state, pod, node):
            clock.now += 10
            return 0

        def normalize_score(self, state, pod, nodes, scores):
            clock.now += 4

    rows = measured([given(Mine)], arrive(make_pods(2).obj()))

    assert list(rows.items())[:3] == [
        (("Mine", "Score"), (6, 60)),
        (("Mine", "ScoreExtensionNormalize"), (2, 8)),
        (("Mine", "Filter"), (6, 6)),
    ]


def test_only_the_timed_phases_count(clock):
    class Mine:
        def filter(self, state, pod, node):
            clock.now += 1

    before, during, after = (make_pods(1, name).obj() for name in ("before", "during", "after"))
    rows = measured([Mine], arrive(before, timed=False), arrive(during), arrive(after, timed=False))

    assert rows["Mine", "Filter"] == (3, 3)


def test_the_time_of_a_filter_is_not_charged_to_the_preemption_that_calls_it(clock):
    class Mine:
        def filter(self, state, pod, node):
            clock.now += 1

    low, high = make_pods(3, "low").requests(cpu=4).obj(), make_pod("high").requests(cpu=4).priority(9).obj()
    rows = measured([Mine], arrive(low, timed=False), arrive([high]))

    assert rows["DefaultPreemption", "PostFilter"] == (1, 0)
    assert rows["Mine", "Filter"][0] == rows["Mine", "Filter"][1] > 3


def test_plugins_with_columns_get_rows(clock):
    class Mine:
        def filter(self, state, pod, node):
            raise AssertionError("the columns answer")

        def columns(self, pod, table):
            clock.now += 7
            return Columns(filter=filter_by_class(table.classes.by_labels(()), lambda node: None))

    rows = measured([Mine], arrive(make_pods(2).requests(cpu=1).obj()))

    assert rows["Mine", "Filter"] == (1, 7)
    assert {("NodeResourcesFit", "Filter"), ("NodeResourcesFit", "Score")} <= rows.keys()


@pytest.mark.quick(only=["TopologySpreading"])
@pytest.mark.parametrize("name", ["TopologySpreading", "PreemptionGang", "TopologyAwareScheduling", "ManyServices"])
def test_timing_changes_no_placement(name):
    case = find([name])[0].scaled(0.01)

    assert case.trial(timer=PluginTimer()).run().bindings == case.trial().run().bindings


def test_timing_leaves_other_engines_untimed():
    timer = PluginTimer()
    timer.engine()
    engine, timer.is_on = Engine(), True
    engine.apply(NODES, make_pod("p").obj())
    engine.run()

    assert engine.bindings
    assert timer.rows() == ()


def test_bench_shows_the_rows_only_on_request():
    (plain,) = gangsched_json("bench", CASE, "--rounds", "1")
    (timed,) = gangsched_json("bench", CASE, "--rounds", "1", "--by-plugin")
    table = gangsched("bench", CASE, "Queue/AddPod/1000", "--rounds", "1", "--by-plugin").stdout

    assert timed.keys() - plain.keys() == {"plugins"}
    assert list(timed["plugins"][0]) == ["plugin", "extension_point", "calls", "cpu_seconds"]
    assert f"CPU time by plugin: {CASE}\nPLUGIN " in table
    assert "QueueSort" in table.partition("CPU time by plugin: Queue/AddPod/1000")[2]


def test_bench_times_a_users_plugin_in_a_case_of_scheduler_perf(tmp_path):
    operations = "[{opcode: createNodes, count: 2}, {opcode: createPods, count: 3, collectMetrics: true}]"
    (tmp_path / "perf.yaml").write_text(f"- {{name: A, workloadTemplate: {operations}, workloads: [{{name: B}}]}}")
    (tmp_path / "mine.py").write_text("class Mine:\n    def filter(self, state, pod, node): ...")
    flags = ["--rounds", "1", "--by-plugin", "--plugin", f"{tmp_path}/mine.py:Mine"]

    (result,) = gangsched_json("bench", "-f", str(tmp_path / "perf.yaml"), *flags)

    assert [row["calls"] for row in result["plugins"] if row["plugin"] == "Mine"] == [6]


def test_dataitems_are_refused_because_they_would_drop_the_rows():
    result = gangsched("bench", CASE, "--by-plugin", "-o", "dataitems")

    assert result.exit_code == 2
    assert "use -o json" in result.stderr


def test_the_fixture_stores_the_rows_of_one_more_round(gangsched_benchmark, benchmark):
    calls = []

    class Mine:
        def filter(self, state, pod, node):
            calls.append(node.name)

    benchmark.disabled = True  # one round
    gangsched_benchmark(*NODES, make_pod("p").obj(), plugins=[Mine], by_plugin=True)

    assert [row["calls"] for row in benchmark.extra_info.pop("plugins") if row["plugin"] == "Mine"] == [3]
    assert len(calls) == 6


def test_the_fixture_warns_if_the_rows_cover_only_some_pods(gangsched_benchmark, benchmark):
    benchmark.disabled = True
    with pytest.warns(GangschedWarning) as warned:
        gangsched_benchmark(*NODES, *make_pods(8).obj(), limit=1e-9, by_plugin=True)
    del benchmark.extra_info["plugins"]

    assert "times each plugin reached the limit" in str(warned[-1].message)


def test_the_summary_shows_first_the_plugin_that_grew_most():
    def rows(**seconds):
        return [{"plugin": k, "extension_point": "Score", "calls": 1, "cpu_seconds": v} for k, v in seconds.items()]

    config, lines = SimpleNamespace(stash=pytest.Stash()), []
    saved = [
        {"fullname": "test_it", "extra_info": {"plugins": rows(Large=0.5, Grew=0.1)}},
        {"fullname": "test_other", "extra_info": {"plugins": "the test's own note"}},
    ]
    pytest_plugin.pytest_benchmark_compare_machine_info(config, {"benchmarks": saved})
    config.stash[pytest_plugin._MEASURED] = {"test_it": rows(Large=0.5, Grew=0.3, New=0.1)}
    reporter = SimpleNamespace(write_sep=lambda *_: None, write_line=lines.append)
    pytest_plugin.pytest_terminal_summary(reporter, config)

    assert [line.split() for line in lines[0].splitlines()[1:]] == [
        ["Grew", "Score", "1", "300.00", "100.00", "+200.00"],
        ["New", "Score", "1", "100.00", "-", "+100.00"],
        ["Large", "Score", "1", "500.00", "500.00", "+0.00"],
    ]


GROWING = """
import os

class Grows:
    def score(self, state, pod, node):
        return sum(range(int(os.environ["WORK"]))) % 2

def test_it(gangsched_benchmark):
    gangsched_benchmark(case="GangScheduling/4Nodes_2x2", plugins=[Grows], rounds=2, by_plugin=True)
"""


@pytest.mark.slow
def test_a_failed_check_of_the_guide_shows_the_plugin_that_grew(tmp_path):
    def run(work, *flags):
        command = [sys.executable, "-m", "pytest", "test_it.py", "--benchmark-timer=time.process_time", *flags]
        env = {**os.environ, "WORK": work, "PYTEST_XDIST_WORKER": ""}  # pytest-benchmark times nothing in a worker
        return subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True)

    (tmp_path / "test_it.py").write_text(GROWING)
    assert run("1", "--benchmark-autosave").returncode == 0
    slower = run("500000", "--benchmark-compare", "--benchmark-compare-fail=median:25%")

    assert slower.returncode != 0
    assert slower.stdout.partition("CHANGE MS\n")[2].startswith("Grows ")


@pytest.mark.parametrize("given", [lambda cls: cls, lambda cls: cls()], ids=["class", "instance"])
def test_a_controller_gets_a_row_for_each_method_that_it_defines(clock, given):
    class Mine(Controller):
        def applied(self, obj):
            clock.now += 2

        def reconcile(self, client):
            clock.now += 5

        def score(self, state, pod, node):
            return 0

    rows = measured([given(Mine)], arrive(make_pods(2).obj()))

    assert {point for plugin, point in rows if plugin == "Mine"} == {"Applied", "Reconcile", "Score"}
    assert rows["Mine", "Applied"] == (2, 4)
    assert rows["Mine", "Reconcile"] == (3, 15)  # after the arrival, and after each binding


@pytest.mark.parametrize(
    "half", ["", "    def score(self, state, pod, node): return 0"], ids=["alone", "with a plugin"]
)
def test_the_command_runs_and_times_a_controller(tmp_path, half):
    lines = ["from gangsched.controllers import Controller", "class Mine(Controller):", half]
    (tmp_path / "mine.py").write_text("\n".join([*lines, "    def applied(self, obj): pass"]))
    [figures] = gangsched_json("bench", CASE, "--plugin", f"{tmp_path}/mine.py:Mine", "--rounds", "1", "--by-plugin")
    calls = {row["extension_point"]: row["calls"] for row in figures["plugins"] if row["plugin"] == "Mine"}
    assert (figures["pods"], figures["oracle_agrees"], calls["Applied"], "Score" in calls) == (4, True, 4, bool(half))


POLLS = """
from gangsched.controllers import Controller
class Polls(Controller):
    now = 0
    def reconcile(self, client):
        self.now = client.now // 10**9
        assert self.now <= 600, "the benchmark follows the timer for too long"
        client.requeue_after(60)
    def holds(self, pod):
        return "it is early" if self.now < 120 else ""
"""


@pytest.mark.parametrize("case, pods", [(CASE, 4), ("Unschedulable/4Nodes_4Pods", 4)])
def test_the_command_waits_for_held_pods_but_not_for_every_timer(tmp_path, case, pods):
    (tmp_path / "polls.py").write_text(POLLS)
    [figures] = gangsched_json("bench", case, "--plugin", f"{tmp_path}/polls.py:Polls", "--rounds", "1")
    assert (figures["pods"], figures["complete"], figures["oracle_agrees"]) == (pods, True, True)


def test_with_a_controller_a_patient_case_still_places_its_preemptors(tmp_path):
    (tmp_path / "polls.py").write_text(POLLS)
    [case] = find(["PreemptionGang/8Nodes_2x2"])
    with_controller = evolve(case, plugins=(f"{tmp_path}/polls.py:Polls",))
    assert with_controller.trial().run().bindings.keys() == case.trial().run().bindings.keys()


class Holds(Controller):
    def holds(self, pod):
        return "it is night"


class Gates:
    def pre_enqueue(self, pod):
        return unresolvable("it is night")


@pytest.mark.parametrize("plugin", [Holds, Gates])
def test_nothing_to_measure_names_what_holds_the_pods(plugin):
    with pytest.raises(GangschedError, match=f"nothing to measure.*{plugin.__name__} holds.*it is night"):
        measured([plugin], arrive(make_pods(2).obj()))
