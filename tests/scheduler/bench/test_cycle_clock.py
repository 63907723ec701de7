"""The fixture times every cycle of the user's call, and a cycle's time has nothing else in it."""

import subprocess
import sys
from types import SimpleNamespace

import pytest

from gangsched import Engine, GangschedError, make_node, make_pod, make_pod_group, make_pods
from gangsched.bench import cycle_clock
from gangsched_framework.durations import SECOND


def one_node(**options):
    engine = Engine(**options)
    engine.apply(make_node("n").capacity(gpu=8, pods=110).obj())
    return engine


def with_backlog(**options):
    """Five gangs wait, because each is larger than the node."""
    engine = one_node(**options)
    for name in "abcde":
        engine.apply(make_pod_group(name).min_count(2).obj(), make_pods(2, name).requests(gpu=8).in_group(name).obj())
    engine.run()
    return engine


def an_hour(engine):
    engine.run_until(engine.now + 3600 * SECOND)


def start_pod(engine, name):
    engine.apply(make_pod(name).obj())
    engine.run_ready()


@pytest.fixture
def clock(monkeypatch):
    """The wall clock of the cycles. It moves only if a test adds to ``now``."""
    fake = SimpleNamespace(now=0.0)
    monkeypatch.setattr(cycle_clock, "time", SimpleNamespace(perf_counter=lambda: fake.now))
    return fake


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("idle", [False, True])
@pytest.mark.parametrize("step", [10, 60, 600])
def test_a_round_has_the_cycles_of_a_watched_engine_whatever_its_steps(gangsched_benchmark, step, idle):
    def ten_minutes(engine):
        for _ in range(600 // step):
            engine.run_until(engine.now + step * SECOND)

    start = with_backlog(idle=idle)
    watched, heard = start.fork(), []
    watched.on_report.append(heard.append)
    ten_minutes(watched)
    result = gangsched_benchmark(ten_minutes, start=start, rounds=1)
    assert len(result.cycle_seconds) == len(heard) > 0


def test_a_callback_of_the_users_function_still_hears_of_every_retry(gangsched_benchmark):
    heard = []

    def watched_hour(fork):
        heard.clear()
        fork.on_report.append(heard.append)
        an_hour(fork)

    result = gangsched_benchmark(watched_hour, start=with_backlog(), rounds=1)
    assert len(result.cycle_seconds) == len(heard) > 500


def test_a_cycle_has_the_time_of_its_plugins_and_none_of_the_function_or_its_forks(gangsched_benchmark, clock):
    class TakesASecond:
        def pre_filter(self, state, pod, nodes):
            clock.now += 1
            return None, None

    def drive(fork):
        for name in "abc":
            clock.now += 100
            start_pod(fork.fork(), "on-a-copy")
            start_pod(fork, name)

    result = gangsched_benchmark(drive, start=one_node(plugins=[TakesASecond]), rounds=1)
    assert list(result.cycle_seconds) == [1, 1, 1]


def test_the_clock_follows_an_engine_that_is_reconfigured(gangsched_benchmark, clock):
    def drive(fork):
        fork.reconfigure(fork.config)
        for name in "abc":
            start_pod(fork, name)
            clock.now += 100

    assert list(gangsched_benchmark(drive, start=one_node(), rounds=1).cycle_seconds) == [0, 0, 0]


def test_a_function_may_save_its_engine(gangsched_benchmark, tmp_path):
    def drive(fork):
        start_pod(fork, "a")
        fork.save(tmp_path / "moment.json")

    gangsched_benchmark(drive, start=one_node(), rounds=1)
    assert Engine.load(tmp_path / "moment.json").bindings == {"default/a": "n"}


def test_an_engine_is_left_as_it_was_after_an_exception():
    engine = one_node()
    with pytest.raises(KeyError), cycle_clock.timed_cycles(engine, lambda report, seconds: None):
        raise KeyError
    assert (engine.on_report, "step" in vars(engine.core)) == ([], False)


def test_the_error_of_a_plugin_is_not_hidden_by_the_failed_core(gangsched_benchmark):
    class Broken:
        def pre_filter(self, state, pod, nodes):
            raise ValueError("no luck")

    with pytest.raises(GangschedError, match="no luck") as caught:
        gangsched_benchmark(lambda fork: start_pod(fork, "a"), start=one_node(plugins=[Broken]), rounds=1)
    assert "failed earlier" not in str(caught.value)


def test_coverage_is_paused_while_each_plugin_is_timed(gangsched_benchmark, benchmark):
    seen = []

    class Looks:
        def pre_filter(self, state, pod, nodes):
            seen.append(sys.gettrace())
            return None, None

    def trace_function(frame, event, argument):
        return None

    before = sys.gettrace()
    sys.settrace(trace_function)
    try:
        gangsched_benchmark(make_node("n").obj(), make_pod("p").obj(), plugins=[Looks], rounds=1, by_plugin=True)
        after = sys.gettrace()
    finally:
        sys.settrace(before)
    assert "Looks" in {row["plugin"] for row in benchmark.extra_info.pop("plugins")}
    assert (seen[-1], after) == (None, trace_function)


@pytest.mark.quick(only=[])
def test_pytest_does_not_warn_if_the_packages_were_imported_before_it_starts(tmp_path):
    # pytest marks the packages by itself for an installed wheel, but not for a checkout.
    packages = ("gangsched", "gangsched_framework", "gangsched_plugins", "gangsched_queue")
    (tmp_path / "conftest.py").write_text(f"import pytest\npytest.register_assert_rewrite(*{packages})")
    (tmp_path / "test_it.py").write_text("def test_it(): pass")
    program = f"import {', '.join(packages)}, pytest; raise SystemExit(pytest.main(['-q']))"
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
    assert "cannot be rewritten" not in done.stdout + done.stderr
