"""A plugin file gets the modules beside it, whatever else the process has loaded."""

import importlib
import multiprocessing
import pickle
import shutil
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

import pytest

from gangsched import ConfigurationError, Engine, GangschedError, compare, sweep
from gangsched_framework.testing import make_node, make_pod

PICK = """{top}
class Pick:
    def score(self, state, pod, node):
        {inside}
        return 100 * (node.node.name == NODE)
"""
ORDER = """
import wanted
STARTS = []
class Order:
    def __init__(self):
        STARTS.append(1)
        wanted.STARTS.append(1)
    def sort_key(self, job):
        from wanted import SIGN
        assert STARTS == wanted.STARTS == [1]
        return SIGN * job.requests.get("nvidia.com/gpu"), job.arrival
"""
IMPORTS = [
    "from wanted import NODE",
    "import os, wanted as w; NODE = w.NODE",
    "from indirect import NODE",
    "import late; NODE = late.node()",
    "import kit.deep; NODE = kit.deep.NODE",
    "from kit import NODE",
    "from loose import deep; NODE = deep.NODE",
    "from reads_data import NODE",
    "import importlib; NODE = importlib.import_module('wan' + 'ted').NODE",
    "NODE = __import__('wanted').NODE",
    "import os, sys; sys.path.insert(0, os.path.dirname(__file__)); from wanted import NODE",
    "import pickle, wanted; NODE = pickle.loads(pickle.dumps(wanted.Model())).node",
    r"import pickle, wanted; NODE = pickle.loads(b'cwanted\nModel\n.') is wanted.Model and wanted.NODE",
]


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    Path("jobs.csv").write_text("name,submit,duration,gpus\na,0,100,8\nb,10,1000,8\nc,20,100,2\nd,30,100,2\n")
    before = set(sys.modules)
    yield
    for name in sys.modules.keys() - before:
        if name.startswith(("gangsched_plugin_", "wanted", "indirect", "late", "kit", "loose", "reads_data")):
            del sys.modules[name]


def version(node, top="", inside="", sign=1):
    """Write a folder whose plugin prefers the node of the folder's name."""
    files = {
        "pick.py": PICK.format(top=top, inside=inside),
        "order.py": ORDER,
        "wanted.py": f"NODE, SIGN, STARTS = {node!r}, {sign}, []\nclass Model: node = NODE",
        "indirect.py": "from wanted import NODE",
        "late.py": "def node():\n    import wanted\n    return wanted.NODE",
        "kit/__init__.py": "from .deep import NODE",
        "kit/deep.py": f"NODE = {node!r}",
        "loose/deep.py": f"NODE = {node!r}",
        "reads_data.py": "import pathlib\nNODE = pathlib.Path(__file__).with_name('node.txt').read_text()",
        "node.txt": node,
        "colorsys.py": "raise SystemExit",
        "attrs.py": "raise SystemExit",
    }
    for name, text in files.items():
        Path(node, name).parent.mkdir(parents=True, exist_ok=True)
        Path(node, name).write_text(text)
    return [f"{node}/pick.py:Pick"]


def picked(engine):
    engine.apply([make_node(name).capacity(pods=9).obj() for name in "abcd"], make_pod("p").obj())
    engine.run()
    return engine.bindings["default/p"]


def waits(*folders, **options):
    policies = {f"run {at}": {"plugins": [f"{each}/order.py:Order"]} for at, each in enumerate(folders)}
    table = compare("jobs.csv", "1x8gpu", policies=policies, retry="on-release", quiet=True, **options).table
    return [row["queued_mean"] for row in table]


@pytest.mark.parametrize("where", ["top", "inside"])
@pytest.mark.parametrize("statement", IMPORTS)
def test_each_file_gets_the_modules_beside_it(statement, where):
    engines = [Engine(plugins=version(node, **{where: statement})) for node in "bcd"]
    assert [picked(each) for each in reversed(engines)] == ["d", "c", "b"]


@pytest.mark.parametrize(
    "statement, node",
    [
        ("lazy import kit.deep", "kit.deep.NODE"),
        ("lazy import loose.deep", "loose.deep.NODE"),
        ("lazy import loose.deep as deep", "deep.NODE"),
        ("lazy import loose.deep, loose.absent", "loose.deep.NODE"),
        ("lazy import wanted", "wanted.NODE"),
        ("lazy from importlib import import_module", "import_module('wanted').NODE"),
        ("lazy from loose import deep", "deep.NODE"),
        ("lazy import json; lazy from wanted import NODE as N", "json.loads(json.dumps(N))"),
    ],
)
@pytest.mark.parametrize("gather", [list, iter], ids=["loaded together", "run in turn"])
def test_a_lazy_import_gets_the_module_beside_its_file(statement, node, gather):
    engines = gather(Engine(plugins=version(name, top=statement, inside=f"NODE = {node}")) for name in "bcd")
    assert [picked(each) for each in engines] == ["b", "c", "d"]


def test_libraries_come_first():
    assert picked(Engine(plugins=version("b", "import attrs, colorsys; from wanted import NODE"))) == "b"


@pytest.mark.parametrize("file", ["kit.py", "pick.py"])
def test_neither_the_file_nor_a_checkout_beside_it_hides_a_package(monkeypatch, file):
    version("b")
    monkeypatch.syspath_prepend(Path("b").absolute())
    Path("own/kit").mkdir(parents=True)
    Path("own/kit/setup.py").touch()
    Path("own", file).write_text(PICK.format(top="from kit import NODE", inside=""))
    assert picked(Engine(plugins=[f"own/{file}:Pick"])) == "b"


def test_a_comparison_after_an_engine_unpickles_the_classes_that_it_imports():
    version("b")
    check = r"import _pickle; assert _pickle.loads(b'cwanted\nModel\n.') is wanted.Model"
    Path("b/order.py").write_text(ORDER.replace("assert STARTS == wanted.STARTS == [1]", check))
    Engine(plugins=["b/order.py:Order"])
    assert waits("b", "b") == [85, 85]


def test_copies_of_an_engine_keep_its_modules():
    for node in "bc":
        engine = Engine(plugins=(plugins := version(node, inside=IMPORTS[0])))
        engine.save("saved.json")
        copies = engine.fork(), pickle.loads(pickle.dumps(engine)), Engine.load("saved.json", plugins=plugins)
        assert [picked(each) for each in copies] == [node] * 3


def test_an_unpickler_does_not_get_the_class_of_another_folder():
    top = r"import io, pickle, wanted; NODE = pickle.Unpickler(io.BytesIO(b'cwanted\nModel\n.')).load().node"
    assert picked(Engine(plugins=version("b", top))) == "b"
    with pytest.raises(ConfigurationError, match='has another module "wanted"'):
        Engine(plugins=version("c", top))


def test_the_program_shares_its_module_only_with_that_folder_and_equal_copies(monkeypatch):
    own, other = version("b", IMPORTS[0]), version("c", IMPORTS[0])
    shutil.copytree("b", "copy")
    monkeypatch.syspath_prepend(Path("b").absolute())
    assert picked(Engine(plugins=other)) == "c"
    wanted = importlib.import_module("wanted")
    assert wanted.NODE == "b"
    wanted.NODE = "d"
    assert [picked(Engine(plugins=each)) for each in (own, other, ["copy/pick.py:Pick"])] == ["d", "c", "d"]


@pytest.mark.parametrize("is_after_engine", [False, True])
def test_a_comparison_keeps_what_the_program_set_in_a_module(monkeypatch, is_after_engine):
    plugins, _ = version("b", IMPORTS[0]), version("c")
    monkeypatch.syspath_prepend(Path("b").absolute())
    Engine(plugins=plugins if is_after_engine else [])
    wanted = importlib.import_module("wanted")
    wanted.SIGN = -1
    assert waits("b", "c") == [560, 85]
    assert sys.modules["wanted"] is wanted


@pytest.mark.parametrize("processes", [1, 2])
def test_each_run_has_fresh_globals_and_leaves_those_of_engines_alone(processes):
    version("b", sign=-1)
    version("c")
    assert waits("b", "c", "b", processes=processes) == [560, 85, 560]
    assert "wanted" not in sys.modules
    Engine(plugins=["b/order.py:Order"])
    assert waits("c", "c", processes=processes) == [85, 85]
    Engine(plugins=["b/order.py:Order"])
    assert sys.modules["wanted"].STARTS == [1, 1]


def test_a_run_after_an_engine_has_fresh_globals_in_the_file_and_shares_its_modules():
    version("b")
    Path("b/order.py").write_text(ORDER.replace(" == wanted.STARTS", ""))
    Engine(plugins=["b/order.py:Order"])
    assert waits("b", "b") == [85, 85]
    assert sys.modules["wanted"].STARTS == [1, 1, 1]


@pytest.mark.parametrize("options", [{"seeds": 2}, {"plugin_args": "Order.unused=1"}])
def test_the_checks_before_the_runs_leave_no_module_to_share(options):
    version("b")
    Path("b/order.py").write_text(ORDER.replace("(self)", "(self, unused=0)"))
    assert waits("b", "b", **options) == [85, 85]


@pytest.mark.parametrize(
    ("top", "inside", "module", "second"),
    [
        ("import os; os.mkdir('once')", "", "pick", "b"),
        ("import kit.once", "", "kit.once", "b"),
        ("", "import kit.once", "kit.once", "b"),
        ("import kit.once", "", "kit.once", "copy"),
    ],
)
def test_code_that_can_run_only_once_keeps_its_module(top, inside, module, second):
    plugins = version("b", f"NODE = 'b'; {top}", inside)
    Path("b/kit/once.py").write_text("import os; os.mkdir('once')")
    shutil.copytree("b", "copy")
    policies = {"first": {"plugins": plugins}, "second": {"plugins": [f"{second}/pick.py:Pick"]}}
    notes = []
    compare("jobs.csv", "2x8gpu", policies=policies, on_note=notes.append)
    assert any(f'"{module}" failed to run a second time (FileExistsError' in note for note in notes)
    assert picked(Engine(plugins=plugins)) == "b"


def compared_once(top):
    """Return a plugin whose file and siblings a comparison has run and unloaded."""
    plugins = version("b", top)
    Path("b/kit/once.py").write_text("import os; os.mkdir('once')")
    compare("jobs.csv", "2x8gpu", policies={"own": {"plugins": plugins}}, quiet=True)
    return plugins


@pytest.mark.parametrize(
    ("top", "file", "edit", "error"),
    [
        ("from wanted import NODE", "wanted.py", "NODE = 1 +", "wanted.py"),
        ("from wanted import NODE", "wanted.py", "RENAMED = 'b'", "cannot import name 'NODE'"),
        ("from wanted import NODE", "wanted.py", None, "No module named 'wanted'"),
        ("from indirect import NODE", "wanted.py", "import absent", "No module named 'absent'"),
        ("from kit import NODE", "kit/deep.py", "NODE = 1 +", "deep.py"),
        ("from wanted import NODE; import os; os.mkdir('once')", "wanted.py", "NODE = 'cc'", "FileExistsError"),
    ],
)
def test_a_failure_after_an_edit_beside_the_file_is_an_error(top, file, edit, error):
    plugins = compared_once(top)
    Path("b", file).unlink() if edit is None else Path("b", file).write_text(edit)
    with pytest.raises(ConfigurationError, match=error):
        Engine(plugins=plugins)


def test_code_that_can_run_only_once_survives_an_edit_of_a_module_that_it_does_not_import():
    plugins = compared_once("import kit.once; from wanted import NODE")
    Path("b/wanted.py").write_text("NODE = 'c'")
    assert picked(Engine(plugins=plugins)) == "c"


def test_a_program_imports_code_that_can_run_only_once_after_a_comparison():
    compared_once("import kit.once; NODE = kit.once.NODE = 'b'")
    once = importlib.import_module("kit.once")
    assert once.NODE == "b"
    with pytest.raises(FileExistsError):
        importlib.reload(once)


def edits_named(caplog):
    return [Path(text.split(" was edited")[0]).name for text in caplog.messages if "restart Python" in text]


@pytest.mark.parametrize("first", ["plugin", "program", "another folder"])
@pytest.mark.parametrize("module, file", [("indirect", "wanted.py"), ("kit", "kit/__init__.py")])
def test_an_edited_module_keeps_its_old_code_and_is_named_once(first, module, file, caplog):
    plugins = version("b", f"from {module} import NODE")
    if first == "program":
        sys.path.append(str(Path("b").resolve()))
        importlib.import_module(module)
    elif first == "another folder":
        Engine(plugins=version("d", f"from {module} import NODE"))
    assert (picked(Engine(plugins=plugins)), edits_named(caplog)) == ("b", [])
    Path("b", file).write_text("NODE = 'c'")
    assert [picked(Engine(plugins=plugins)) for _ in range(2)] == ["b", "b"]
    assert edits_named(caplog) == [Path(file).name]


def test_a_corrected_module_is_named_while_the_file_keeps_failing(caplog):
    plugins = version("b", "from wanted import NODE")
    for text in ("NOED = 'c'", "NODE = 'c'"):
        Path("b/wanted.py").write_text(text)
        with pytest.raises(ConfigurationError, match="cannot import name 'NODE'"):
            Engine(plugins=plugins)
    assert edits_named(caplog) == ["wanted.py"]
    after_restart = f"from gangsched import Engine; Engine(plugins={plugins})"
    assert subprocess.run([sys.executable, "-c", after_restart], check=False).returncode == 0


def test_a_module_that_runs_its_new_code_is_not_named(caplog):
    plugins = version("b", inside="from wanted import NODE")
    compare("jobs.csv", "2x8gpu", policies={"own": {"plugins": plugins}}, quiet=True)
    Path("b/wanted.py").write_text("NODE = 'c'")
    assert picked(Engine(plugins=plugins)) == "c"
    Path("b/wanted.py").write_text("NODE = 'd'")
    importlib.reload(sys.modules["wanted"])
    assert (picked(Engine(plugins=plugins)), edits_named(caplog)) == ("d", [])


def test_a_file_that_fails_does_not_get_the_module_of_another_version():
    top = "import os; os.mkdir('once')"
    Engine(plugins=version("b", top))
    with pytest.raises(ConfigurationError, match="FileExistsError"):
        Engine(plugins=version("c", top))


def test_two_files_share_a_module_in_a_sweep():
    plugins = [*version("b", "import wanted; wanted.SIGN = -1; NODE = ''"), "b/order.py:Order"]
    for _ in range(2):
        swept = sweep("jobs.csv", "1x8gpu", policies={"own": {"plugins": plugins}}, retry="on-release", quiet=True)
        assert [row["queued_mean"] for row in swept.runs] == [560]
        Engine(plugins=plugins[:1])


def test_threads_load_one_file_at_once():
    plugins = version("b", "import time; time.sleep(0.2); from wanted import NODE")
    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(lambda _: picked(Engine(plugins=plugins)), range(2))) == ["b", "b"]


def test_threads_compare_at_once():
    version("b", sign=-1)
    version("c")
    together = Barrier(2, timeout=60)
    with ThreadPoolExecutor(2) as pool:
        results = [pool.submit(waits, "b", "c", on_start=lambda _: together.wait()) for _ in range(2)]
    assert [each.result() for each in results] == [[560, 85]] * 2


def swept_runs():
    return len(sweep("jobs.csv", "1x8gpu", policies=["fifo"], processes=1, quiet=True).runs)


@pytest.mark.quick(only=[])
def test_a_sweep_in_a_pools_worker_names_a_pool_that_works():
    with multiprocessing.Pool(1) as pool, pytest.raises(GangschedError, match="ProcessPoolExecutor"):
        pool.apply(swept_runs)
    with ProcessPoolExecutor(1) as executor:
        assert executor.submit(swept_runs).result() == 1
