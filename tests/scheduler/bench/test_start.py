"""``gangsched_benchmark(…, start=engine)``, and what the pytest plugin costs a user's tests."""

import subprocess
import sys

import pytest

from gangsched import Engine, GangschedError, GangschedWarning, engine_at, make_node
from gangsched.config.policies import POLICIES
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_pod, make_pod_group, make_pods

ROWS = [{"submit": number, "duration": 1000, "gpus": 8} for number in range(5)]
URGENT = make_pod("urgent").priority(100).requests(gpu=8).obj()


class Counting:
    name = "Counting"
    calls = 0

    def filter(self, state, pod, node):
        self.calls += 1


def busy(**options):
    """Two jobs run, and three wait."""
    return engine_at(ROWS, 100, "2x8gpu", quiet=True, **options)


def an_hour(engine):
    engine.run_until(engine.now + 3600 * SECOND)


def test_objects_arrive_on_a_fork_and_no_work_ends(gangsched_benchmark):
    start = busy()
    before = start.now, dict(start.bindings)
    result = gangsched_benchmark(URGENT, start=start, rounds=2)
    assert "default/urgent" in result.bindings
    assert len(result.evicted) == len(result.bindings.keys() & before[1]) == 1
    assert (start.now, dict(start.bindings)) == before


def test_a_round_lists_no_victim_from_before_its_start(gangsched_benchmark):
    start = busy()
    start.apply(URGENT)
    start.run_until(start.now + 60 * SECOND)
    later = make_pod("later").priority(100).requests(gpu=8).obj()
    result = gangsched_benchmark(later, start=start, rounds=1)
    assert [by.name for by in result.evicted.values()] == ["later"]
    assert [by.name for by in start.evicted.values()] == ["urgent"]


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "volcano", "kueue"])
def test_a_function_drives_each_fork(gangsched_benchmark, benchmark, policy):
    result = gangsched_benchmark(an_hour, start=busy(policy=policy), rounds=2)
    assert (result.pods, result.complete) == (3, True)
    assert benchmark.extra_info["cycle_us_p50"] > 0
    assert benchmark.extra_info["groups_per_second"] > 0


def test_the_backlog_keeps_its_place_and_counts_only_if_it_is_tried(gangsched_benchmark):
    gang = [make_pod_group("g").min_count(2).obj(), *make_pods(2, "g").in_group("g").obj()]
    assert gangsched_benchmark(*gang, start=busy(policy="fifo"), rounds=1).pods == 2


def test_by_plugin_times_a_copy_of_the_users_plugin(gangsched_benchmark, benchmark):
    start = busy(plugins=[Counting()])
    calls = start.supplied_plugins[0].calls
    gangsched_benchmark(an_hour, start=start, rounds=1, by_plugin=True)
    assert "Counting" in {row["plugin"] for row in benchmark.extra_info.pop("plugins")}
    assert start.supplied_plugins[0].calls == calls


def test_an_hour_without_an_attempt_has_a_time_but_no_rates(gangsched_benchmark, benchmark):
    with pytest.warns(GangschedWarning, match="tried no pod"):
        result = gangsched_benchmark(an_hour, start=engine_at(ROWS, 100, "5x8gpu", quiet=True), rounds=2)
    assert result.pods == 0
    assert benchmark.extra_info == {"pods": 0, "complete": True}


@pytest.mark.quick(only=["kueue"])
@pytest.mark.filterwarnings("ignore:The engine tried no pod")
@pytest.mark.parametrize("policy", POLICIES)
def test_an_arrival_that_must_wait_has_a_time(gangsched_benchmark, benchmark, policy):
    benchmark.disabled, start = True, busy(policy=policy)
    late = make_pod("late").requests(gpu=8).annotation("gangsched.dev/duration", "1h").obj()
    result = gangsched_benchmark(late, start=start)
    assert (result.complete, result.bindings) == (True, start.bindings)
    assert ("us_per_pod" in benchmark.extra_info) == (result.pods > 0)


def test_the_limit_stops_a_function(gangsched_benchmark):
    with pytest.warns(GangschedWarning, match="reached the limit"):
        assert not gangsched_benchmark(an_hour, start=busy(), rounds=1, limit=0).complete


@pytest.mark.parametrize(
    ("sources", "options", "error"),
    [
        ([URGENT], {"policy": "drf"}, "policy= cannot apply"),
        ([], {"case": "Churn"}, "case= cannot apply"),
        ([], {}, "give either the objects"),
        ([an_hour, URGENT], {}, "give either the objects"),
        ([an_hour], {"start": None}, "a function needs an engine"),
        ([URGENT], {"start": "moment.json"}, "found a str"),
    ],
)
@pytest.mark.filterwarnings("ignore:Benchmark fixture was not used")
def test_what_cannot_apply_is_refused(gangsched_benchmark, sources, options, error):
    with pytest.raises(GangschedError, match=error):
        gangsched_benchmark(*sources, **{"start": busy(), **options})


@pytest.mark.slow
def test_pytest_rewrites_the_users_modules_and_not_the_engine(tmp_path):
    # pytest does this by itself for an installed wheel, but not for a checkout.
    marks = "'gangsched_framework', 'gangsched_queue', 'gangsched.api', 'gangsched_mine'"
    (tmp_path / "conftest.py").write_text(
        f"import pytest\npytest.register_assert_rewrite({marks})\nimport gangsched.api"
    )
    (tmp_path / "gangsched_mine.py").write_text("")
    (tmp_path / "test_it.py").write_text(
        "import sys, gangsched_mine\n"
        "def test_it():\n"
        "    ours = {name: module for name, module in sys.modules.items() if name.startswith('gangsched')}\n"
        "    rewritten = {name for name, module in ours.items() if '_pytest' in type(module.__loader__).__module__}\n"
        "    assert 'gangsched_mine' in rewritten and len(rewritten) < 5\n"
    )
    done = subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "volcano", "kueue"])
def test_a_gang_counts_once_for_each_submission_and_not_for_a_retry(gangsched_benchmark, policy):
    start = Engine(policy=policy)
    start.apply(make_node("n").capacity(gpu=8, pods=110).obj())
    gang = make_pod_group("train").min_count(4).obj(), make_pods(4).requests(gpu=1).in_group("train").obj()

    def submit_five_times(fork):
        fork.apply(make_pod("stuck").node_selector("no", "node").obj())
        for _ in range(5):
            fork.apply(gang)
            an_hour(fork)
            assert len(fork.bindings) == 4
            fork.delete("train")

    result = gangsched_benchmark(submit_five_times, start=start, rounds=1)
    assert result.pods == 5 * 4 + 1
    assert result.groups_per_second * result.seconds * result.pods == pytest.approx(5)
