"""Each round does the work of the first, and the fixture does that of ``gangsched bench``."""

from types import SimpleNamespace

import pytest

from gangsched.bench.applied import DrivenTrial
from gangsched.bench.case import Case
from gangsched.bench.cases import CASES, find
from gangsched.bench.fixture import benchmark_engine
from gangsched.bench.measure import measure
from gangsched.config.policies import POLICIES
from gangsched_framework.status import error
from tests.scheduler.bench.busy import busy, watching_calls
from tests.scheduler.bench.test_rounds import Benchmark

FAMILIES = {case.family: case for case in CASES if isinstance(case, Case)}


def by_fixture(drive, start):
    benchmark_engine(Benchmark(), drive, start=start, rounds=2, limit=999)


def by_command(drive, start):
    start.fork()  # as in the fixture
    measure(SimpleNamespace(name="busy", trial=lambda: DrivenTrial(start.fork(), drive, None)), rounds=2)


@pytest.mark.quick(only=["volcano-by_fixture", "proportion-by_command"])
@pytest.mark.parametrize("policy, run", [*((policy, by_fixture) for policy in POLICIES), ("proportion", by_command)])
def test_a_later_round_makes_the_calls_of_the_first(policy, run):
    rounds = []

    def drive(engine):
        calls = []
        with watching_calls(lambda frame: calls.append(frame.f_globals.get("__name__", ""))):
            engine.run_until("1m")
        rounds.append(sum(module.startswith("gangsched") for module in calls))

    busy(0, policy=policy).fork().run_until("1m")  # other work loads the modules
    seed = 1 if run is by_fixture else 2  # with equal inputs, one test would fill the caches for the other
    run(drive, busy(seed, policy=policy))
    assert rounds[1] == pytest.approx(rounds[0], rel=0.001), rounds


@pytest.mark.quick(
    only=["ManyServices", "Churn", "DefaultTopologySpreading", "CPGTopologyAware", "UnlikeTreesInRacks", "Reclaim"]
)
@pytest.mark.parametrize("family", FAMILIES)
def test_the_fixture_runs_the_cycles_of_the_command(family, monkeypatch):
    case = FAMILIES[family].scaled(32 / FAMILIES[family].sizes.nodes)
    assert_equal_cycles(case.sized(case.sizes.with_pods(48)), monkeypatch)


@pytest.mark.quick(only=["PreemptionBasic/8Nodes_10Pods"])
@pytest.mark.parametrize(
    "name", ["MixedShapes/5Nodes_200Pods", "UnlikeGangsInRacks/64Nodes_40x4", "PreemptionBasic/8Nodes_10Pods"]
)
def test_the_cycles_are_also_equal_if_some_pods_do_not_fit(name, monkeypatch):
    assert_equal_cycles(*find([name]), monkeypatch)


def assert_equal_cycles(case, monkeypatch):
    trial, cycles = case.trial(), []
    carry_out = trial.host.carry_out
    monkeypatch.setattr(trial.host, "carry_out", lambda decisions: cycles.append(carry_out(decisions)))
    of_command = trial.run()

    of_fixture = benchmark_engine(Benchmark(), case=case.name, rounds=1, limit=999)

    assert (len(of_fixture.cycle_seconds), of_fixture.bindings) == (len(cycles), of_command.bindings)


@pytest.mark.parametrize("options", [{"retry": "backoff"}, {"policy": "kube"}])
def test_the_users_retry_mode_outranks_that_of_the_case(options):
    def cycles(**options):
        outcome = benchmark_engine(Benchmark(), case="TreeBacklog/32Nodes_6x2x4", rounds=1, limit=999, **options)
        return len(outcome.cycle_seconds)

    assert cycles(**options) > cycles()


def test_the_command_gives_up_on_preemptors_that_fit_nowhere():
    [case] = find(["PreemptionBasic/8Nodes_10Pods"])
    outcome = case.trial().run(limit=30)
    assert (outcome.complete, len(outcome.bindings)) == (True, 8)


@pytest.mark.parametrize("family", ["SchedulingBasic", "Unschedulable"])
def test_the_fixture_waits_for_the_retries_that_a_plugin_needs(family):
    tried = set()

    class FailsOnce:
        def unreserve(self, state, pod, node_name): ...

        def reserve(self, state, pod, node_name):
            is_first = not tried
            tried.add(pod.key)
            return error("not yet") if is_first else None

    outcome = benchmark_engine(Benchmark(), case=f"{family}/8Nodes_4Pods", plugins=[FailsOnce], rounds=1, limit=999)
    assert len(outcome.bindings) == 4
