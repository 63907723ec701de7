"""Find a test by its name, so that lists of tests stay valid when test files move."""

import re
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


@cache
def _files_by_test():
    files = {}
    for path in sorted((ROOT / "tests").rglob("test_*.py")):
        for name in re.findall(r"^(?:def |class )?([tT]est\w+)", path.read_text(encoding="utf-8"), re.MULTILINE):
            files.setdefault(name, {})[path.relative_to(ROOT).as_posix()] = None
    return files


def locate(name):
    """The pytest node ids of all top-level tests with this name."""
    return [f"{file}::{name}" for file in _files_by_test().get(name, ())]
