"""Real Dask processes on loopback, which lack files and packages that the sweep's own process has."""

import importlib
import json
import os
import sys
from pathlib import Path

import pytest

from gangsched import sweep
from tests.scheduler.live.control_plane import Process, eventually

PLUGINS = """
import sys

class Pack:
    def __init__(self, top):
        self.top = top

    def score(self, state, pod, node):
        return self.top // (1 + node.free("nvidia.com/gpu"))

class Exits(Pack):
    def __setstate__(self, state):
        sys.exit(3)
"""
LOOPBACK = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"]


@pytest.fixture
def start(tmp_path, request):
    """Starts a Dask program in a folder of its own, in which a file may hide gangsched."""

    def start(program, name, *arguments, has_gangsched):
        folder = tmp_path / name
        folder.mkdir()
        if not has_gangsched:
            (folder / "gangsched.py").write_text("raise ModuleNotFoundError(\"No module named 'gangsched'\")")
        contact = ["--scheduler-file", tmp_path / "scheduler.json"]
        command = [sys.executable, "-m", f"distributed.cli.dask_{program}", *LOOPBACK, *contact, *arguments]
        environment = {**os.environ, "PYTHONPATH": str(folder), "TMPDIR": str(folder)}
        process = Process(command, folder / "log", cwd=folder, env=environment)
        request.addfinalizer(process.crash)
        return process

    return start


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Imports the plugins as a module in a folder that only this process searches."""

    def load(folder, name):
        folder.mkdir(exist_ok=True)
        (folder / f"{name}.py").write_text(PLUGINS)
        monkeypatch.syspath_prepend(folder)
        names.append(name)
        return importlib.import_module(name)

    names = []
    yield load
    for name in names:
        del sys.modules[name]


@pytest.mark.slow
def test_a_sweep_closes_no_worker_whatever_the_worker_lacks(start, load, tmp_path):
    beside, installed = load(tmp_path, "beside_script"), load(tmp_path / "site", "installed_here")
    contact = Path("scheduler.json")
    scheduler = start("scheduler", "scheduler", "--port", "0", has_gangsched=False)
    bare = start("worker", "bare", "--no-nanny", "--nthreads", "1", has_gangsched=False)
    address = json.loads(eventually(lambda: contact.exists() and contact.read_text()))["address"]
    notes = []

    def runs(nodes, plugin, scheduler=address):
        return sweep("jobs.csv", nodes, policy="fifo", plugins=[plugin], scheduler=scheduler, on_note=notes.append).runs

    (failed,) = runs("2x8gpu", beside.Pack(50))
    assert failed["error"].startswith("no Dask worker can load the run (No module named 'gangsched'); install")

    whole = start("worker", "whole", "--no-nanny", "--nthreads", "2", has_gangsched=True).says("Registered to")
    finished = runs("1..4x8gpu", beside.Pack(50))
    assert [run["error"] for run in finished] == [None] * 4
    assert finished == runs("1..4x8gpu", beside.Pack(50), scheduler=None)
    assert sum("threads stay idle" in note for note in notes) == 1

    (failed,) = runs("2x8gpu", installed.Pack(50))
    assert "No module named 'installed_here'" in failed["error"]
    (failed,) = runs("2x8gpu", beside.Exits(50))
    assert "SystemExit(3)" in failed["error"]

    assert [process.poll() for process in (scheduler, bare, whole)] == [None] * 3
    assert "Remove worker" not in scheduler.log.read_text()
