"""No import falls into a timed round. Each test starts a new process, since this one has imported everything."""

import subprocess
import sys

import pytest

BUILT_IN_CASES = """
import sys
from contextlib import contextmanager

from gangsched.bench import cases, measure

@contextmanager
def around_a_round(collect):
    before = set(sys.modules)
    yield
    assert set(sys.modules) == before, (case.name, set(sys.modules) - before)

measure.calm_collector = around_a_round
for case in {each.family: each for each in reversed(cases.SCHEDULING)}.values():
    small = case.on(100)
    measure.measure(small.sized(small.sizes.with_pods(40)), rounds=1, oracle_work=100)
"""

USERS_ROUNDS = """
import sys

import pytest

from gangsched import Engine, make_node, make_pod_group, make_pods

@pytest.mark.parametrize("policy", [None, "drf", "volcano", "kueue"])
def test_rounds(gangsched_benchmark, policy):
    def drive(engine):
        before = set(sys.modules)
        engine.apply(make_node("n").capacity(cpu=2, pods=110).obj())
        engine.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}})
        for gang in "ab":
            engine.apply(make_pod_group(gang).min_count(2).obj())
            engine.apply(make_pods(2, gang).requests(cpu=1).in_group(gang).obj())
        engine.run_until("1m")
        assert set(sys.modules) == before

    assert gangsched_benchmark(drive, start=Engine(policy=policy, idle=True), rounds=1).bindings
"""


@pytest.mark.slow
def test_a_round_of_a_built_in_case_imports_nothing():
    done = subprocess.run([sys.executable, "-c", BUILT_IN_CASES], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_a_round_of_the_fixture_imports_nothing(tmp_path):
    (tmp_path / "test_rounds.py").write_text(USERS_ROUNDS, encoding="utf-8")
    done = subprocess.run([sys.executable, "-m", "pytest"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
