from functools import cache

import pytest

from gangsched_framework import registry

JOBS = """name,submit,duration,gpus,queue
first,0,100,4,red
large,1,50,8,blue
small,2,200,4,red
huge,3,10,16,blue
"""
_entry_points = cache(registry.entry_points)


@pytest.fixture(autouse=True)
def installed_plugins_are_looked_up_once(monkeypatch):
    """Every run would read the metadata of all installed packages, which takes longer than a small replay."""
    monkeypatch.setattr(registry, "entry_points", _entry_points)


@pytest.fixture(autouse=True)
def jobs_csv(tmp_path, monkeypatch):
    """On one node of 8 GPUs, fifo lets small pass large, strict-fifo does not, and huge never fits."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.csv").write_text(JOBS)
