"""The ``gangsched_benchmark`` fixture. pytest loads this module in every run, so it imports the engine only on use."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest


@pytest.fixture
def gangsched_benchmark(request: pytest.FixtureRequest) -> Callable[..., Any]:
    """Benchmark scheduling: ``gangsched_benchmark(*manifests, case=None, rounds=5, limit=10, **engine_options)``."""
    from gangsched.bench.fixture import benchmark_engine

    try:
        benchmark = request.getfixturevalue("benchmark")
    except pytest.FixtureLookupError:
        raise pytest.UsageError("gangsched_benchmark needs pytest-benchmark: pip install pytest-benchmark") from None
    return partial(benchmark_engine, benchmark)
