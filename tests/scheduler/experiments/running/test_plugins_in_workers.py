"""A real worker, forked or spawned, gets each plugin as the script has it.

One job needs both nodes. Each plugin closes one only if it has the script's state, or the files beside it.
"""

import json
import multiprocessing
import subprocess
import sys
from itertools import count, islice
from pathlib import Path
from types import CodeType

import cloudpickle
import pytest

from gangsched.experiments.running.loaded_modules import NO_CODE
from gangsched.experiments.running.sent_modules import TaskPickler, call_pickled
from tests.scheduler.experiments.scripted_dask import sweep_here

SPAWN = pytest.param("spawn", marks=[pytest.mark.slow, pytest.mark.slow_in_ci])
FORK = pytest.param(
    "fork", marks=pytest.mark.skipif("fork" not in multiprocessing.get_all_start_methods(), reason="needs fork")
)
BY_EACH_METHOD = pytest.mark.parametrize("method", [FORK, SPAWN])

SCRIPT = """
import json, multiprocessing, sys
from pathlib import Path
import gangsched
{top}
JOBS = [dict(submit=0, duration=60, gpus=16)]

def policies(*plugins):
    return {{str(at): dict(policy="fifo", plugins=[plugin]) for at, plugin in enumerate(plugins)}}

def swept(*plugins, **options):
    result = gangsched.sweep(JOBS, "2x8gpu", policies=policies(*plugins), processes=1, **options)
    return [run["error"] or run["never_placed"] for run in result.runs]

def compared(*plugins):
    result = gangsched.compare(JOBS, "2x8gpu", policies=policies(*plugins), processes=2)
    return [row["never_placed"] for row in result.table]

if __name__ == "__main__":
    multiprocessing.set_start_method({method!r})
    exec({main!r})
"""


def write(files):
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


def plugin(is_closed, top="", inside="pass"):
    return f"""
from gangsched_framework.status import unresolvable
{top}
class Closes:
    def filter(self, state, pod, node):
        {inside}
        return unresolvable("closed") if {is_closed} else None
"""


def run(method, main, top=""):
    write({"study.py": SCRIPT.format(method=method, top=top, main=main)})
    return subprocess.run([sys.executable, "study.py"], capture_output=True, text=True, timeout=200)


def result_of(method, main, top=""):
    done = run(method, f"{main}\nprint(json.dumps(result))", top)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


SETTINGS = """
import csv, functools, threading

with open("nodes.csv") as file:
    reader = csv.reader(file)
    NODES = [name for (name,) in reader]
CLOSED, LOCK, LOG = None, threading.Lock(), open("asked.log", "a")

@functools.cache
def is_closed(name):
    with LOCK:
        print(name, file=LOG, flush=True)
    return name == CLOSED and name in NODES
"""


@BY_EACH_METHOD
def test_a_sweep_has_the_globals_that_the_script_has_set(method):
    files = {
        "nodes.csv": "node-1\n",
        "settings.py": SETTINGS,
        "mine.py": plugin("settings.is_closed(node.name)", "import settings"),
        "closer.py": plugin("node.name in CLOSED", "CLOSED = set()"),
        "kit/__init__.py": "",
        "kit/state.py": "CLOSED = None",
        "kit/late.py": plugin("node.name == state.CLOSED", inside="from . import state"),
    }
    write(files)
    main = """
import kit.late, kit.state
closer.CLOSED.add("node-1")
settings.CLOSED = kit.state.CLOSED = "node-1"
result = swept("mine.py:Closes", closer.Closes, kit.late.Closes(), "kit.late:Closes")
"""
    assert result_of(method, main, top="import closer, settings") == [1, 1, 1, 1]
    assert "node-1" in Path("asked.log").read_text()


CLOSER = """
CLOSED = set()

def close(engine):
    CLOSED.add("node-1")

def rebind(engine):
    global CLOSED
    CLOSED = {"node-1"}

def keep_open(engine): ...
"""
CLOSING = """
def closed_at(*runs):
    jobs = [dict(submit=0, duration=60, gpus=16), dict(submit=1200, duration=60, gpus=16)]
    named = {str(at): dict(policy="fifo", plugins=[own], at={"10m": call}) for at, (own, call) in enumerate(runs)}
    result = gangsched.sweep(jobs, "2x8gpu", policies=named, processes=1, **WORKERS)
    return [run["error"] or run["never_placed"] for run in result.runs]

class Holder(closer.Closes):
    def __init__(self):
        self.closed = set()

    def filter(self, state, pod, node):
        return closer.unresolvable("closed") if node.name in self.closed else None

holder = Holder()
result = closed_at(
    (closer.Closes, closer.close),
    ("closer:Closes", closer.rebind),
    (holder, lambda engine: holder.closed.add("node-1")),
    (closer.Closes, closer.keep_open),
)
assert not closer.CLOSED and not holder.closed
"""
"""A function closes a node between two jobs that need both. So the second job is never placed, but in the last run."""


@BY_EACH_METHOD
def test_a_function_in_at_changes_the_plugin_of_its_own_run(method):
    write({"closer.py": plugin("node.name in CLOSED", CLOSER)})
    assert result_of(method, CLOSING, top="import closer\nWORKERS = {}") == [1, 1, 1, 0]


def test_a_counter_goes_on_where_it_stood():
    tickets, halves = count(5, 2), count(0.5)
    next(tickets)
    task = (tickets, halves)
    sent = TaskPickler(NO_CODE, [task]).pickled(task)
    assert call_pickled(lambda *counters: [list(islice(each, 2)) for each in counters], sent) == [[7, 9], [0.5, 1.5]]
    assert next(tickets) == 7


@pytest.mark.parametrize("drops_file", [False, True], ids=["as installed", "as cloudpickle 3.1.3"])
def test_an_error_in_sent_code_names_its_file(monkeypatch, drops_file):
    reducers = cloudpickle.Pickler.dispatch_table
    if drops_file:
        reduce = reducers[CodeType]
        monkeypatch.setitem(reducers, CodeType, lambda code: reduce(code.replace(co_filename="<dynamic-code>")))
    cell = {"__name__": "__main__"}
    source = "import json\nclass Bad:\n    def filter(self, state, pod, node): json.loads('')"
    exec(compile(source, "bad.py", "exec"), cell)
    result, _ = sweep_here(monkeypatch, "jobs.csv", "1x8gpu", plugins=[cell["Bad"]])
    assert "(bad.py:3)" in result.runs[0]["error"]


STATE = """
import functools, typing

Name, CLOSED = typing.NewType("Name", str), None

@functools.singledispatch
def as_name(node):
    return Name(node)

as_name.register(int, lambda number: as_name(f"node-{number}"))
"""


@pytest.mark.slow
@pytest.mark.slow_in_ci
@BY_EACH_METHOD
def test_a_comparison_has_the_globals_that_the_script_has_set(method):
    files = {
        "closer.py": plugin("node.name in CLOSED", "CLOSED = set()"),
        "state.py": STATE,
        "helper.py": "def closed():\n    import state\n    return state.as_name(state.CLOSED)",
    }
    write(files)
    top = plugin("node.name == closed()", "from helper import closed")
    main = """
import closer, state
closer.CLOSED.add("node-1")
state.CLOSED = 1
result = compared(closer.Closes, Closes)
"""
    assert result_of(method, main, top) == [1, 1]


@pytest.mark.slow
@pytest.mark.slow_in_ci
@BY_EACH_METHOD
def test_a_plugin_file_has_the_data_and_the_modules_beside_it(method):
    top = "from pathlib import Path\nCLOSED = Path(__file__).with_name('closed.txt').read_text()"
    reads = plugin("node.name == CLOSED", top)
    imports = plugin("node.name == other.CLOSED", "import importlib\nother = importlib.import_module('other')")
    write({"a/mine.py": reads, "a/closed.txt": "node-1", "b/mine.py": reads, "b/closed.txt": "node-9"})
    write({"c/mine.py": imports, "c/other.py": "CLOSED = 'node-1'"})
    assert result_of(method, "result = swept(*(f'{folder}/mine.py:Closes' for folder in 'abc'))") == [1, 0, 1]


@pytest.mark.slow
@pytest.mark.slow_in_ci
@BY_EACH_METHOD
@pytest.mark.parametrize("edited", ["mine.py", "settings.py"])
def test_an_edit_during_a_sweep_changes_no_run(method, edited):
    write({"settings.py": "CLOSED = None", "mine.py": plugin("node.name == settings.CLOSED", "import settings")})
    main = f"""
def edit(note):
    if note.startswith("runs: "):
        Path({edited!r}).write_text("CLOSED = 'node-9'")

settings.CLOSED = "node-1"
result = swept("mine.py:Closes", on_note=edit)
"""
    assert result_of(method, main, top="import settings") == [1]
    assert "node-9" in Path(edited).read_text()


@pytest.mark.parametrize("method", [SPAWN])
def test_a_connection_in_a_global_is_refused_until_a_method_makes_it(method):
    query = "execute(\"select 'node-1'\").fetchone()"
    write({"settings.py": "import sqlite3\nDB = sqlite3.connect(':memory:')"})
    write({"mine.py": plugin(f"node.name in settings.DB.{query}", "import settings")})
    main, top = "result = swept('mine.py:Closes')", "import settings"
    refusal = run(method, main, top).stderr.splitlines()[-1]
    assert "cannot send settings.DB to a worker (cannot pickle 'sqlite3.Connection' object); create" in refusal

    write({"mine.py": plugin(f"node.name in settings.sqlite3.connect(':memory:').{query}", "import settings")})
    assert result_of(method, main, top) == [1]
