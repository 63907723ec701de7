"""Fixtures of the tests of ``bench``."""

import pytest

from gangsched.bench import pytest_plugin


@pytest.fixture(autouse=True)
def quick_rounds(no_full_collections):
    """Every test here may run rounds of a benchmark."""


@pytest.fixture(autouse=True)
def own_warnings(request, monkeypatch):
    """Keep the warnings that a test provokes out of other tests, and out of this suite's summary."""
    monkeypatch.setitem(request.config.stash, pytest_plugin._WARNINGS, {})
