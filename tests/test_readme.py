"""The examples of the READMEs work as printed."""

from __future__ import annotations

import contextlib
import io
import re
from pathlib import Path

README_PATH = Path(__file__).parent.parent / "README.md"
README = README_PATH.read_text(encoding="utf-8")


def _block(language: str) -> str:
    found = re.search(rf"^```{language}\n(.*?)^```", README, re.DOTALL | re.MULTILINE)
    assert found is not None
    return found[1]


def test_the_embedding_example_prints_what_the_readme_says() -> None:
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed):
        exec(compile(_block("python"), "README.md", "exec"), {})

    assert printed.getvalue() == _block("text")


def test_the_embedding_example_has_at_most_ten_lines() -> None:
    assert len([line for line in _block("python").splitlines() if line.strip()]) <= 10


def test_the_readme_of_the_scheduler_lists_every_folder() -> None:
    package = README_PATH.parent / "scheduler/gangsched"
    text = (package.parent / "README.md").read_text(encoding="utf-8")
    folders = {path.parent.name for pattern in ("*/__init__.py", "*/*/__init__.py") for path in package.glob(pattern)}
    assert sorted(name for name in folders if f"`{name}/`" not in text) == []
