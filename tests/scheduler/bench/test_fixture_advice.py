"""What the fixture says to a wrong guess, and that its advice works."""

import pytest

import gangsched
from gangsched import Engine, GangschedError, make_node, make_pod
from gangsched.bench import pytest_plugin
from gangsched.bench.outcome import Outcome
from tests.scheduler.bench.test_summary import summary


@pytest.mark.parametrize("method", [None, "run", "run_ready", "step"])
def test_an_engine_or_its_method_is_refused_with_a_call_that_works(gangsched_benchmark, method):
    engine = Engine()
    engine.apply(make_node("n").capacity(pods=1).obj(), make_pod("p").obj())
    for start in (None, engine):
        with pytest.raises(GangschedError, match=r"\(lambda fork: fork.run\(\), start=engine\)"):
            gangsched_benchmark(getattr(engine, method) if method else engine, start=start)
    assert gangsched_benchmark(lambda fork: fork.run(), start=engine, rounds=1).bindings == {"default/p": "n"}


@pytest.mark.benchmark(max_time=0.001, min_rounds=1)
def test_a_trace_is_refused_with_a_call_that_works(gangsched_benchmark, benchmark):
    trace = [{"submit": 0, "duration": 60, "gpus": 8}]
    with pytest.raises(GangschedError, match=r"benchmark\(gangsched.replay_trace, trace, nodes\)"):
        gangsched_benchmark(trace=trace)
    assert benchmark(gangsched.replay_trace, trace, "1x8gpu").summary["pods"]["finished"] == 1


def test_an_unknown_attribute_of_the_outcome_lists_the_others():
    with pytest.raises(AttributeError) as caught:
        _ = Outcome(1, 1, 1).throughput
    assert "groups_per_second" in "".join(caught.value.__notes__)


@pytest.mark.quick(only=["0.01"])
@pytest.mark.parametrize("precision", [None, 0.01])
def test_the_summary_says_that_a_precision_has_no_effect(request, monkeypatch, benchmark, precision):
    monkeypatch.setattr(pytest_plugin, "_HAS_IGNORED_PRECISION", pytest.StashKey())  # keeps it out of our own summary
    monkeypatch.setattr(request.config.option, "benchmark_precision", precision, raising=False)
    benchmark.disabled = False  # as it is without pytest-xdist
    request.getfixturevalue("gangsched_benchmark")(case="GangScheduling/2Nodes_1x2", rounds=7)
    assert ("no effect on gangsched_benchmark" in summary(request.config)) == bool(precision)
    assert benchmark.stats.stats.rounds == 7


def test_a_wrong_keyword_leads_to_a_call_whose_result_says_per_pod(gangsched_benchmark):
    with pytest.raises(GangschedError, match=r"gangsched_benchmark\(nodes, pods\).*GangScheduling/20Nodes_10x3"):
        gangsched_benchmark(nodes=10)
    result = gangsched_benchmark(case="GangScheduling/20Nodes_10x3", rounds=1)
    assert repr(result) == f"<Outcome: pods=30, 30 bound, seconds={result.seconds:.3g} per pod>"
    with pytest.raises(AttributeError, match="are per pod"):
        _ = result.stats
