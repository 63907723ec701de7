"""Every built-in case under pytest-benchmark. They take long, so name this file or choose some with ``-k``."""

from __future__ import annotations

from operator import attrgetter

import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from gangsched.bench.cases import CASES, AnyCase
from gangsched.bench.fixture import benchmark_trials

ROUNDS = 5
LIMIT = 10.0
"""Seconds after which a round is stopped; figures per pod are then of the pods handled."""


@pytest.mark.parametrize("case", CASES, ids=attrgetter("name"))
def test_case(benchmark: BenchmarkFixture, case: AnyCase) -> None:
    """Results are grouped by family. The figures per pod are in ``extra_info``."""
    benchmark.group = case.family
    benchmark_trials(benchmark, case.trial, ROUNDS, LIMIT)
