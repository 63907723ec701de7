"""Apply each mutation to a copy of the tree and check that a test fails: ``python -m tests.mutations.run``.

Prints a Markdown table. The test that ``caught_by.json`` names runs first, so most mutations cost one test.
Exit code 1: a mutation survived. Exit code 2: a mutation cannot be applied, or a test also fails without it.
"""

import argparse
import importlib
import importlib.util
import json
import multiprocessing
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import pytest
from hypothesis import Phase, settings

from tests.locate import ROOT, locate
from tests.mutations.mutations import ENGINE, MUTATIONS, PRODUCT

SOURCES = ("scheduler", "framework", "plugins", "queue")
FOLDERS = ("queue", "framework", "scheduler/engine", "scheduler/policies", "properties")
"""The tests that are searched for a mutation of the core."""
LAST = ("machine", "costs", "properties", "idle")
"""Test files with one of these words in their path are expensive and run last."""
SELECTION = "not reach_what_they_are_about and not columns_are_used"
"""Leaves out the tests of the random generators, which say nothing about the engine."""
LIMIT = 60
"""CPU seconds after which a test counts as an endless loop."""
CAUGHT_BY = Path(__file__).with_name("caught_by.json")


def broken(mutation, root=ROOT):
    """Why a mutation cannot be applied, '' when it can."""
    path = root / mutation.file
    if not path.exists():
        return f"{mutation.what}: no file {mutation.file}"
    count = path.read_text(encoding="utf-8").count(mutation.old)
    if count != 1:
        return f"{mutation.what}: {mutation.file} holds its text {count} times, not once"
    return ""


def copy_tree(target):
    for folder in (*SOURCES, "tests", "benchmarks", "examples", "deploy"):
        shutil.copytree(ROOT / folder, target / folder, ignore=shutil.ignore_patterns("__pycache__", ".hypothesis"))
    shutil.copy(ROOT / "pyproject.toml", target)


def attempts(mutation, known, search):
    """The arguments of each pytest run to try, cheapest first."""
    tests = locate(known)
    if tests:
        yield tests
        yield ["-m", "", "--hypothesis-profile=thorough", *tests]
    if search:
        own = own_folder(mutation)
        is_core = own.startswith(FOLDERS)
        folders = FOLDERS if is_core else (own, "conformance")
        paths = [path for folder in folders for path in sorted(ROOT.glob(f"tests/{folder}/**/test_*.py"))]
        stem = Path(mutation.file).stem
        files = [path.relative_to(ROOT).as_posix() for path in paths]
        files.sort(key=lambda name: (stem not in name, any(word in name for word in LAST), own not in name))
        yield ["-m", "not slow or slow_in_ci", *files]


def own_folder(mutation):
    """The folder below ``tests`` that guards the mutated file."""
    if mutation.file.startswith(ENGINE):
        return "scheduler/engine/kube/cycles"
    package, _, subpackage, *_ = mutation.file.split("/")
    return f"{package}/{subpackage}" if mutation.file.startswith(PRODUCT) else package


def try_mutation(mutation, tree, known, search):
    """The node id of the first test that fails under the mutation, '' when none does."""
    path = tree / mutation.file
    text = path.read_text(encoding="utf-8")
    _rewrite(path, text.replace(mutation.old, mutation.new))
    try:
        return next(filter(None, (first_failure(tree, run) for run in attempts(mutation, known, search))), "")
    finally:
        _rewrite(path, text)


def _rewrite(path, text):
    path.write_text(text, encoding="utf-8")
    # Python would reuse the bytecode of a file that changed within one second and kept its size.
    Path(importlib.util.cache_from_source(path)).unlink(missing_ok=True)


def first_failure(tree, arguments):
    """Run pytest in a forked child, which saves importing the libraries again. Returns '' when all tests pass."""
    progress = Progress(tree / "current-test")
    child = multiprocessing.get_context("fork").Process(target=_pytest, args=(tree, arguments, progress))
    child.start()
    child.join()
    if child.exitcode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        return ""
    return progress.file.read_text(encoding="utf-8") or arguments[-1]


def _pytest(tree, arguments, progress):
    os.chdir(tree)
    os.environ["GANGSCHED_FULL_TESTS"] = "1"
    log = os.open("pytest.log", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.dup2(log, 1)
    os.dup2(log, 2)
    sys.dont_write_bytecode = False
    sys.path[:0] = [str(tree), *(str(tree / folder) for folder in SOURCES)]
    for name in [name for name in sys.modules if name.startswith(("tests", "gangsched"))]:
        del sys.modules[name]
    settings.register_profile("mutations", database=None, phases=[Phase.explicit, Phase.generate])
    settings.load_profile("mutations")
    options = ["-xq", "--assert=plain", "--tb=line", "--hypothesis-seed=1", "-k", SELECTION]
    options += [f"-pno:{plugin}" for plugin in ("cacheprovider", "benchmark", "xdist", "xdist.looponfail")]
    sys.exit(int(pytest.main([*options, *arguments], plugins=[progress])))


class Progress:
    """A pytest plugin that writes the running test to a file, where the parent finds it even after a timeout."""

    def __init__(self, file):
        self.file = file
        file.write_text("")

    def pytest_collectreport(self, report):
        if report.failed:
            self.file.write_text(report.nodeid, encoding="utf-8")

    def pytest_runtest_logstart(self, nodeid):
        self.file.write_text(nodeid, encoding="utf-8")
        signal.setitimer(signal.ITIMER_VIRTUAL, LIMIT)  # the signal ends the process


def main(arguments=None):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("-k", default="", help="only mutations whose description or file contains this text")
    parser.add_argument("--open", action="store_true", help="only mutations without a known test")
    parser.add_argument("--known", action="store_true", help="run only the known test; do not search for another")
    parser.add_argument("--write", action="store_true", help="update caught_by.json")
    options = parser.parse_args(arguments)
    stored = json.loads(CAUGHT_BY.read_text(encoding="utf-8"))
    known = {mutation.what: stored.get(mutation.what, "") for mutation in MUTATIONS}
    chosen = [m for m in MUTATIONS if options.k in f"{m.file}: {m.what}"]
    chosen = [m for m in chosen if not (options.open and locate(known[m.what]))]
    problems = [problem for mutation in chosen if (problem := broken(mutation))]
    if problems:
        print("\n".join(problems), file=sys.stderr)
        return 2
    for library in ("numpy", "yaml", "structlog", "sortedcontainers", "hypothesis.stateful"):
        importlib.import_module(library)  # once, for all children
    print("| File | Mutation | Caught by |\n|---|---|---|", flush=True)
    caught = []
    with tempfile.TemporaryDirectory() as folder:
        tree = Path(folder)
        copy_tree(tree)
        for mutation in chosen:
            test = try_mutation(mutation, tree, known[mutation.what], search=not options.known)
            print(f"| {Path(mutation.file).name} | {mutation.what} | {test or 'SURVIVED'} |", flush=True)
            if test:
                caught.append(test)
            known[mutation.what] = test.partition("[")[0].partition("::")[2].partition("::")[0]
        if caught and (test := first_failure(tree, ["-m", "", *sorted(set(caught))])):
            print(f"{test} also fails without a mutation:\n{(tree / 'pytest.log').read_text()}", file=sys.stderr)
            return 2
    if options.write:
        CAUGHT_BY.write_text(json.dumps(known, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    print(f"\n{len(caught)} of {len(chosen)} caught")
    return 0 if len(caught) == len(chosen) else 1


if __name__ == "__main__":
    sys.exit(main())
