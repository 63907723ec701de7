"""Real Dask processes on loopback, which lack files and packages that the sweep's own process has."""

import importlib
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from gangsched import sweep
from tests.scheduler.experiments.running.test_plugins_in_workers import CLOSER, CLOSING, plugin, write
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
    (tmp_path / "site/installed_here-1.dist-info").mkdir(parents=True)
    beside, installed = load(tmp_path, "beside_script"), load(tmp_path / "site", "installed_here")
    contact = Path("scheduler.json")
    scheduler = start("scheduler", "scheduler", "--port", "0", has_gangsched=False)
    bare = start("worker", "bare", "--no-nanny", "--nthreads", "1", has_gangsched=False)
    address = json.loads(eventually(lambda: contact.exists() and contact.read_text()))["address"]
    notes = []

    def runs(nodes, own, scheduler=address):
        return sweep("jobs.csv", nodes, policy="fifo", plugins=[own], scheduler=scheduler, on_note=notes.append).runs

    (failed,) = runs("2x8gpu", beside.Pack(50))
    assert failed["error"].startswith("no Dask worker can load the run (No module named 'gangsched'); install")

    whole = start("worker", "whole", "--no-nanny", "--nthreads", "2", has_gangsched=True).says("Registered to")
    finished = runs("1..4x8gpu", beside.Pack(50))
    assert [run["error"] for run in finished] == [None] * 4
    assert finished == runs("1..4x8gpu", beside.Pack(50), scheduler=None)
    assert sum("threads stay idle" in note for note in notes) == 1

    (failed,) = runs("2x8gpu", installed.Pack(50))
    assert failed["error"].startswith("no Dask worker can load the run")
    assert "No module named 'installed_here'" in failed["error"]
    (failed,) = runs("2x8gpu", beside.Exits(50))
    assert "SystemExit(3)" in failed["error"]

    assert [process.poll() for process in (scheduler, bare, whole)] == [None] * 3
    assert "Remove worker" not in scheduler.log.read_text()


SETTINGS = """
import threading, typing
from pathlib import Path

Name, LOCK, LOG = typing.NewType("Name", str), threading.Lock(), open("asked.log", "a")
CLOSED, TABLE = None, Path(__file__).parent / "tables" / "closed.txt"
"""
BESIDE = "from pathlib import Path\nHERE = Path(__file__).parent"
PROJECT = {
    "tables/closed.txt": "node-1",
    "zones/north.txt": "node-1",
    "settings.py": SETTINGS,
    "other.py": "from deeper import CLOSED",
    "deeper.py": "CLOSED = 'node-1'",
    "mine.py": plugin("node.name == settings.CLOSED", "import settings"),
    "closer.py": plugin("node.name in CLOSED", "CLOSED = set()"),
    "kit/__init__.py": "",
    "kit/state.py": "CLOSED = None",
    "kit/late.py": plugin("node.name == state.CLOSED", inside="from . import state"),
    "reads_global.py": plugin("node.name == settings.TABLE.read_text()", "import settings"),
    "reads_folder.py": plugin("node.name in [each.read_text() for each in (HERE / 'zones').glob('*')]", BESIDE),
    "imports.py": plugin("node.name == importlib.import_module('other').CLOSED", "import importlib"),
}
STUDY = """
import json, os, sys
from pathlib import Path
import gangsched, closer, kit.late, kit.state, reads_folder, settings

def swept(*plugins):
    # One job needs both nodes, so it is never placed if the plugin closes one.
    here = Path.cwd()
    hide = lambda note: note.startswith("runs: ") and here.rename(here.with_name("hidden"))
    policies = {str(at): dict(policy="fifo", plugins=[each]) for at, each in enumerate(plugins)}
    jobs = [dict(submit=0, duration=60, gpus=16)]
    runs = gangsched.sweep(jobs, "2x8gpu", policies=policies, scheduler=sys.argv[1], on_note=hide).runs
    here.with_name("hidden").rename(here)
    print(json.dumps([run["error"] or run["never_placed"] for run in runs]))

with_state = "mine.py:Closes", closer.Closes, kit.late.Closes(), "kit.late:Closes"
closer.CLOSED.add("node-1")
settings.CLOSED = kit.state.CLOSED = "node-1"
swept(*with_state)
closer.CLOSED.clear()
settings.CLOSED = kit.state.CLOSED = None
swept(*with_state)
swept("reads_global.py:Closes", "reads_folder.py:Closes", reads_folder.Closes, "imports.py:Closes")
"""


@pytest.fixture
def study(start):
    """Runs the study.py among some files against one worker, and returns what it has printed."""
    contact = Path("scheduler.json")
    start("scheduler", "scheduler", "--port", "0", has_gangsched=True)
    start("worker", "worker", "--no-nanny", "--nthreads", "1", has_gangsched=True)
    address = json.loads(eventually(lambda: contact.exists() and contact.read_text()))["address"]

    def run(files):
        write({f"project/{name}": text for name, text in files.items()})
        command = [sys.executable, "study.py", address]
        return subprocess.run(command, cwd="project", stdout=subprocess.PIPE, text=True, check=True, timeout=200).stdout

    return run


@pytest.mark.slow
@pytest.mark.slow_in_ci
def test_a_worker_with_another_disk_has_the_globals_and_the_data_of_a_plugin(study):
    printed = study(PROJECT | {"study.py": STUDY})
    with_state, without_state, with_data = map(json.loads, printed.splitlines())
    assert (with_state, without_state, with_data) == ([1] * 4, [0] * 4, [1] * 4)


LISTS = """
import os, pickle  # unlike the data from upload, the model is a pickle

class Lists:
    def filter(self, state, pod, node):
        model = pickle.loads(b"cmodel\\nModel\\n.")
        raise OSError(f"{model.__name__} beside {sorted(filter(is_file, os.listdir(os.path.dirname(__file__))))}")

def is_file(name):
    return name != "__pycache__"
"""
BESIDE_AN_UPLOAD = {
    "closer.py": plugin("node.name in CLOSED", CLOSER),
    "lists.py": LISTS,
    "model.py": "class Model: ...",
    "upload.py": "from pathlib import Path\nTOKEN = Path(__file__).with_name('.env').read_text()",
    ".env": "TOKEN=made-up",
    "study.py": f"""
import json, sys
import gangsched, lists

WORKERS = dict(scheduler=sys.argv[1])

def error():
    jobs = [dict(submit=0, duration=60, gpus=8)]
    return gangsched.sweep(jobs, "1x8gpu", plugins=[lists.Lists], **WORKERS).runs[0]["error"]

without_model = error()
import model
with_model = error()
import closer
{CLOSING}
print(json.dumps([without_model, with_model, result]))
""",
}


@pytest.mark.slow
@pytest.mark.slow_in_ci
def test_a_worker_gets_only_the_named_and_loaded_modules_and_a_function_shares_them(study):
    without_model, with_model, never_placed = json.loads(study(BESIDE_AN_UPLOAD))
    assert "No module named 'model'" in without_model
    assert "Model beside ['lists.py', 'model.py']" in with_model
    assert "lists.py:7)" in with_model
    assert never_placed == [1, 1, 1, 0]
