"""One case under pytest-benchmark: what stands before the clock starts is made anew for every round."""

from __future__ import annotations

from pytest_benchmark.fixture import BenchmarkFixture

from gangsched.bench.cases import AnyCase
from gangsched.bench.fixture import benchmark_trials

ROUNDS = 5
LIMIT = 10.0
"""Seconds after which a round is stopped; figures per pod are then of the pods handled."""


def run(benchmark: BenchmarkFixture, case: AnyCase) -> None:
    """The group is the case's family; what counts, figures per pod, is in ``extra_info``."""
    benchmark.group = case.family
    benchmark_trials(benchmark, case.trial, ROUNDS, LIMIT)
