"""What each round of the fixture is given, and what it reports."""

import subprocess
import sys
import threading
from datetime import timedelta
from itertools import count
from types import SimpleNamespace

import pytest

from gangsched import Engine
from gangsched.bench.applied import AppliedTrial
from gangsched.bench.fixture import benchmark_engine, benchmark_trials
from gangsched.bench.outcome import Outcome
from gangsched_framework.api import unschedulable
from gangsched_framework.errors import GangschedWarning
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.kueue_manifests import flavor, job, node, queue

NODE = make_node("n").capacity(cpu=64, pods=110).obj()


class Benchmark:
    """Runs the rounds as pytest-benchmark does, which itself runs only one in a worker of pytest-xdist."""

    stats = None

    def __init__(self, disabled=False, profiled_rounds=0):
        self.disabled, self.profiled_rounds, self.extra_info = disabled, profiled_rounds, {}

    def pedantic(self, target, setup, rounds, warmup_rounds):
        for _ in range(1 if self.disabled else rounds + self.profiled_rounds):
            target(*setup()[0])


@pytest.mark.parametrize(
    "options, owners", [({}, "ccoc"), ({"disabled": True}, "oc"), ({"profiled_rounds": 1}, "ccocc")]
)
def test_each_round_starts_from_the_first_state_and_the_last_timed_one_gets_the_instance(options, owners):
    binders = []

    class OneLicence:
        def __init__(self):
            self.holders = []

        def filter(self, state, pod, node):
            return unschedulable("no licence is free") if self.holders else None

        def post_bind(self, pod, node_name):
            self.holders.append(pod.name)
            binders.append("o" if self is own else "c")

    own = OneLicence()
    pods = (pod for pod in make_pods(2, "p").obj())
    benchmark_engine(Benchmark(**options), NODE, pods, plugins=iter([own]), rounds=3, by_plugin=True)
    assert ("".join(binders), own.holders) == (owners, ["p-0"])


def test_an_instance_that_cannot_be_copied_is_shared_with_one_warning():
    class Locked:
        def __init__(self):
            self.lock, self.bound = threading.Lock(), 0

        def post_bind(self, pod, node_name):
            self.bound += 1

    own = Locked()
    with pytest.warns(GangschedWarning, match='"Locked" cannot be copied.*rounds share') as warned:
        benchmark_engine(Benchmark(), NODE, make_pods(1).obj(), plugins=[own], rounds=3)
    assert (own.bound, len(warned)) == (3, 1)


def test_kueue_admits_as_under_apply_and_does_so_while_the_clock_runs():
    sources = [node(), flavor(), *queue("team", 2), *(job(name, "team") for name in "abcd")]
    engine = Engine()
    engine.apply(sources)
    engine.run()
    assert len(engine.bindings) == 2
    assert benchmark_engine(Benchmark(), sources, rounds=2).bindings == engine.bindings
    assert len(AppliedTrial(Engine(), sources, None).engine.api_server.admission.held) == 4


def test_queueing_the_pod_of_a_manifest_is_timed():
    class Gate:
        def pre_enqueue(self, pod): ...

    spec = {"containers": [{"name": "c", "image": "x"}]}
    pod, benchmark = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec}, Benchmark()
    benchmark_engine(benchmark, NODE, pod, plugins=[Gate], rounds=1, by_plugin=True)
    assert [row["calls"] for row in benchmark.extra_info["plugins"] if row["plugin"] == "Gate"] == [1]


def test_a_round_counts_pod_groups_and_times_each_cycle(monkeypatch):
    monkeypatch.setattr("gangsched.bench.cycle_clock.time", SimpleNamespace(perf_counter=count().__next__))
    outcome = benchmark_engine(Benchmark(), case="CPGGang/20Nodes_4x2x3", rounds=1, limit=99)
    assert outcome.groups_per_second * outcome.seconds * outcome.pods == pytest.approx(8)
    assert outcome.cycle_seconds == [1] * 4


@pytest.mark.parametrize("policy", ["fifo", "proportion"])
def test_the_rates_count_the_submitted_work_also_if_a_policy_never_tries_it(policy):
    objects = [make_node("n").capacity(gpu=4, pods=110).obj(), Queue("q")]
    for name in "abcdef":
        objects.append(make_pod_group(name).min_count(2).annotation(QUEUE_NAME, "q").obj())
        objects += make_pods(2, name).requests(gpu=1).in_group(name).obj()
    outcome = benchmark_engine(Benchmark(), objects, policy=policy, rounds=1)
    assert (len(outcome.bindings), outcome.pods) == (4, 12)
    assert outcome.groups_per_second * outcome.seconds * outcome.pods == pytest.approx(6)


def test_the_result_has_the_victims():
    low, high = make_pod("low").requests(cpu=64).obj().bound_to("n"), make_pod("high").requests(cpu=1).priority(9).obj()
    assert benchmark_engine(Benchmark(), NODE, low, high, rounds=1).evicted == {"default/low": "pod/default/high"}


@pytest.mark.parametrize(
    "options, rounds",
    [({}, 3), ({"rounds": 1}, 1), pytest.param({}, 2, marks=pytest.mark.benchmark(min_rounds=2))],
)
def test_the_rounds_are_those_of_the_call_or_else_the_marker_or_else_the_flag(request, monkeypatch, options, rounds):
    monkeypatch.setattr(request.config.option, "benchmark_min_rounds", 3)
    benchmark, asked = request.getfixturevalue("benchmark"), []
    benchmark.skipped = True  # it would warn that it has measured nothing
    monkeypatch.setattr("gangsched.bench.fixture.benchmark_trials", lambda _, __, rounds, *___: asked.append(rounds))
    request.getfixturevalue("gangsched_benchmark")(NODE, **options)
    assert asked == [rounds]


def test_groups_of_one_pod_have_the_rate_of_their_pods():
    outcomes, benchmark = (Outcome(1, seconds, 1, groups_per_second=1 / seconds) for seconds in (1, 3)), Benchmark()
    benchmark_trials(benchmark, lambda: SimpleNamespace(run=lambda _: next(outcomes)), 2, 10)
    assert benchmark.extra_info["groups_per_second"] == pytest.approx(1e6 / benchmark.extra_info["us_per_pod"])


@pytest.mark.parametrize("limit", [90, "1.5min", timedelta(seconds=90)])
def test_the_limit_takes_every_form_of_a_duration(monkeypatch, limit):
    monkeypatch.setattr("gangsched.bench.fixture.benchmark_trials", lambda _, __, ___, seconds, *____: seconds)
    assert benchmark_engine(Benchmark(), NODE, limit=limit) == 90


def test_the_percentiles_cover_the_cycles_of_all_timed_rounds():
    rounds = [range(50), range(50, 101), [9999]]
    outcomes = (Outcome(1, 1, 1, cycle_seconds=[us / 1e6 for us in each]) for each in rounds)
    benchmark = Benchmark(profiled_rounds=1)
    benchmark_trials(benchmark, lambda: SimpleNamespace(run=lambda _: next(outcomes)), 2, 10)
    assert [benchmark.extra_info[f"cycle_us_p{rank}"] for rank in (50, 90, 99)] == pytest.approx([50, 90, 99])


@pytest.mark.parametrize(
    "flag, says",
    [
        ("--benchmark-only", "groups/s   0 pods wait"),
        ("--benchmark-skip", "1 skipped"),
        ("-pno:benchmark", "pip install pytest-benchmark"),
    ],
)
@pytest.mark.slow
def test_pytest_benchmark_takes_the_test_for_a_benchmark(tmp_path, monkeypatch, flag, says):
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    test = "def test_it(gangsched_benchmark):\n    gangsched_benchmark(case='GangScheduling/2Nodes_1x2', rounds=1)\n"
    (tmp_path / "test_it.py").write_text(test)
    done = subprocess.run([sys.executable, "-m", "pytest", flag], cwd=tmp_path, capture_output=True, text=True)
    assert says in done.stdout


def manifest_of(name):
    spec = {"containers": [{"name": "c", "image": "x", "resources": {"requests": {"cpu": 1}}}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_built_pods_are_applied_on_the_clock_and_all_jobs_keep_the_given_order(policy):
    def built(name):
        return make_pod(name).requests(cpu=1).obj()

    group = make_pod_group("c").min_count(1).obj()
    member = make_pod("c-0").requests(cpu=1).in_group("c").obj()
    sources = [NODE, built("g"), manifest_of("f"), built("e"), manifest_of("d"), group, built("b"), member]
    sources += [manifest_of("a"), built("z")]
    engine = Engine(policy=policy)
    engine.apply(sources)
    engine.run()
    assert list(benchmark_engine(Benchmark(), *sources, policy=policy, rounds=1).bindings) == list(engine.bindings)
    before_the_clock = AppliedTrial(Engine(policy=policy), sources, None).engine.api_server.lifecycle
    assert before_the_clock.admission.known(built("e")) is None
