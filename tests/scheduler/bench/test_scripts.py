"""The folder benchmarks: its scripts, and which of its tests pytest selects."""

import re
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from benchmarks.replays.trace_shapes import batch_trace
from gangsched import replay_trace
from gangsched.bench.cases import CASES
from tests.docs.pages import ROOT

FOLDER = ROOT / "benchmarks"
FILES = {".".join(path.relative_to(FOLDER).with_suffix("").parts): path for path in sorted(FOLDER.rglob("*.py"))}


@pytest.mark.slow
def test_every_script_imports_and_finds_its_files():
    pytest.importorskip("resource")
    for name in FILES:
        paths = [each for each in vars(import_module(f"benchmarks.{name}")).values() if isinstance(each, Path)]
        assert all(path.exists() for path in paths), name


def test_the_readme_lists_every_script():
    listed = re.findall(r"`([\w.]+)", (FOLDER / "README.md").read_text(encoding="utf-8"))
    assert {name for name, path in FILES.items() if b'"__main__"' in path.read_bytes()} <= set(listed)


def test_every_command_of_the_docs_names_a_script():
    text = "".join(page.read_text(encoding="utf-8") for page in (ROOT / "docs").rglob("*.md"))
    named = re.findall(r"python (?:-m )?benchmarks[./]([\w./]*\w)", text)
    assert named
    assert {name.removesuffix(".py").replace("/", ".") for name in named} <= FILES.keys()


@pytest.mark.slow
def test_every_pair_of_replays_runs_on_a_few_jobs():
    from benchmarks.replays import options

    few = {"trace": options.philly(5)}
    for case in options.cases():
        assert " times" in options.measure(case._replace(base=case.base | few, change=case.change | few), rounds=1)


@pytest.mark.slow
def test_the_trace_of_batch_jobs_runs_each_job():
    replay = replay_trace(list(batch_trace(6)), "64x8gpu", quiet=True)
    assert {job["finished"] is not None for job in replay.jobs} == {True}


@pytest.mark.slow
def test_the_built_in_cases_run_only_on_request():
    def selected(*arguments):
        command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
        return re.findall(r"test_cases.py::test_case\[(.+)\]", done.stdout)

    names = [case.name for case in CASES]
    assert selected("benchmarks") == []
    assert selected("benchmarks/test_cases.py") == names
    assert selected("benchmarks", "-k", "SchedulingBasic and 5000") == [
        name for name in names if "SchedulingBasic" in name and "5000" in name
    ]


@pytest.mark.slow
def test_a_benchmark_passes_on_a_slow_machine():
    program = (
        "import sys, time, types, pytest; from gangsched.bench import phases; "
        "phases.time = types.SimpleNamespace(**vars(time) | {'perf_counter': lambda: time.perf_counter() * 1000}); "
        "sys.exit(pytest.main(['benchmarks/test_sorts.py::test_sort[fifo]', '--benchmark-disable']))"
    )
    done = subprocess.run([sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
