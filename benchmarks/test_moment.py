"""A busy cluster: an hour from a moment of the README's trace, in which jobs end and waiting ones start."""

from datetime import timedelta
from pathlib import Path

import pytest

from gangsched import engine_at

TRACE = Path(__file__).resolve().parents[1] / "examples" / "training-and-inference.jsonl.gz"


@pytest.mark.benchmark(group="trace")
def test_a_busy_hour(gangsched_benchmark):
    busy = engine_at(TRACE, "5d10h", policy="drf", quiet=True)

    result = gangsched_benchmark(lambda fork: fork.run_until(timedelta(days=5, hours=11)), start=busy)

    ended, started = busy.bindings.keys() - result.bindings.keys(), result.bindings.keys() - busy.bindings.keys()
    assert ended
    assert started
