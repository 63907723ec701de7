"""Settings of all tests."""

import gc
import os

import pytest
from hypothesis import settings

# A busy machine is no failure: what costs too much is counted in steps or processor time, never by the clock.
settings.register_profile("quick", deadline=None, max_examples=20)
settings.register_profile("thorough", deadline=None, max_examples=100)
settings.load_profile("quick")

# Thousands of collected tests make every full garbage collection slow, so collect less often.
gc.set_threshold(50_000)


@pytest.fixture(scope="session", autouse=True)
def bytecode_cache_for_subprocesses(tmp_path_factory):
    """Where bytecode must not be written to the checkout, subprocesses share a temporary cache."""
    with pytest.MonkeyPatch.context() as patch:
        if os.environ.get("PYTHONDONTWRITEBYTECODE"):
            base = tmp_path_factory.getbasetemp()
            of_all_workers = base.parent if "PYTEST_XDIST_WORKER" in os.environ else base
            patch.delenv("PYTHONDONTWRITEBYTECODE")
            patch.setenv("PYTHONPYCACHEPREFIX", str(of_all_workers / "bytecode"))
        yield
