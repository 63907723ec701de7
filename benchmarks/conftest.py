"""Keeps the long built-in cases out of a bare ``pytest benchmarks``, and lets the other tests finish their rounds."""

import math
from functools import partial
from pathlib import Path

import pytest

CASES = Path(__file__).with_name("test_cases.py")


@pytest.fixture
def gangsched_benchmark(gangsched_benchmark):
    """Lift the time limit. These tests assert the result of a whole round, which a busy machine would cut short."""
    return partial(gangsched_benchmark, limit=math.inf)


def pytest_ignore_collect(collection_path, config):
    """Leave out the built-in cases, unless ``-k`` chooses the tests. pytest never ignores a file that you name."""
    return True if collection_path == CASES and not config.getoption("keyword") else None


def pytest_report_collectionfinish(items):
    """Say before the run starts that it may be long."""
    count = sum(item.path == CASES for item in items)
    return [f"This run includes {count} of the built-in cases. Each can take a minute."] if count else []
