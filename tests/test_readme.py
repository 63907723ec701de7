"""The examples of the READMEs work as printed."""

from __future__ import annotations

import contextlib
import io
import re
from pathlib import Path

import pytest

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


@pytest.mark.parametrize("name", ["concepts.md"])
def test_the_examples_of_a_page_hold_as_printed(name: str) -> None:
    page = (README_PATH.parent / "docs" / name).read_text(encoding="utf-8")
    names: dict[str, object] = {}
    for block in re.findall(r"^```python\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
        exec(compile(block, f"docs/{name}", "exec"), names)


def test_the_readme_of_the_scheduler_lists_every_folder() -> None:
    package = README_PATH.parent / "scheduler/gangsched"
    text = (package.parent / "README.md").read_text(encoding="utf-8")
    folders = {path.parent.name for pattern in ("*/__init__.py", "*/*/__init__.py") for path in package.glob(pattern)}
    assert sorted(name for name in folders if f"`{name}/`" not in text) == []
