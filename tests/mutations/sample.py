"""Make small bugs in source files, and show which of them the tests let through: ``python -m tests.mutations.sample``.

It changes only a temporary copy of the checkout, and needs a system with fork. Tests that run in a subprocess kill no
mutant. Exit code 1: a mutant was not killed. Exit code 2: the tests could not run.
"""

import argparse
import ast
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.locate import ROOT
from tests.mutations.mutants import SWITCHES, SWITCHES_SOURCE, mutants_of, with_switches

SOURCES = ("scheduler", "framework", "plugins", "queue")


def parse_files(root, paths):
    """Parse the Python files at or below these paths. Returns each tree by its file's path from ``root``."""
    files = {file for path in paths for file in (path.rglob("*.py") if path.is_dir() else [path])}
    return {file.relative_to(root).as_posix(): ast.parse(file.read_text(encoding="utf-8")) for file in sorted(files)}


def draw(mutants, count, seed):
    """Choose ``count`` of the mutants, or all if there are no more, and keep their order."""
    chosen = set(random.Random(seed).sample(mutants, min(count, len(mutants))))
    return [mutant for mutant in mutants if mutant in chosen]


def try_mutants(root, trees, mutants, *, tests, seconds):
    """Run ``trial.py`` in a copy of ``root`` that has these mutants, and return its exit code."""
    job = {"switches": SWITCHES, "mutants": list(map(str, mutants)), "tests": tests, "seconds": seconds}
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, "copy")
        shutil.copytree(root, copy, ignore=shutil.ignore_patterns(".git", ".venv", ".*_cache", "__pycache__"))
        for file in {mutant.file for mutant in mutants}:
            (copy / file).write_text(with_switches(trees[file], mutants), encoding="utf-8")
        (copy / f"{SWITCHES}.py").write_text(SWITCHES_SOURCE, encoding="utf-8")
        (copy / "job.json").write_text(json.dumps(job), encoding="utf-8")
        search_path = os.pathsep.join(str(copy / each) for each in (".", *SOURCES))
        # With bytecode, a module that is imported on first use is compiled once, and not in every fork.
        environment = os.environ | {"PYTHONPATH": search_path, "PYTHONDONTWRITEBYTECODE": ""}
        command = [sys.executable, Path(__file__).with_name("trial.py"), "job.json"]
        return subprocess.run(command, cwd=copy, env=environment, check=False).returncode


def main(arguments=None, root=ROOT):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="+", type=Path, help="the source files or folders to mutate")
    parser.add_argument("-k", default="", help="only mutants whose description contains this text")
    parser.add_argument("--count", type=int, default=sys.maxsize, help="draw this many mutants; by default, try all")
    parser.add_argument("--seed", type=int, default=0, help="the seed of the draw")
    parser.add_argument("--tests", nargs="+", default=["@tests/core.txt"], help="test files or folders")
    parser.add_argument("--seconds", type=float, default=2, help="CPU seconds for one mutant, or inf (default: 2)")
    options = parser.parse_args(arguments)
    paths = [path.resolve() for path in options.paths]
    for path in paths:
        if not path.exists() or not path.is_relative_to(root):
            parser.error(f"{path} is no file or folder of this checkout")
    trees = parse_files(root, paths)
    mutants = [mutant for file, tree in trees.items() for mutant in mutants_of(file, tree) if options.k in str(mutant)]
    mutants = draw(mutants, options.count, options.seed)
    if not mutants:
        parser.error("there is no mutant to try; check the paths, -k and --count")
    print(f"Trying {len(mutants)} mutants, after one run of the tests without any.", file=sys.stderr)
    return try_mutants(root, trees, mutants, tests=options.tests, seconds=options.seconds)


if __name__ == "__main__":
    sys.exit(main())
