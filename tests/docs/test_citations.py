"""No source file or page cites a document that the repository lacks."""

import re

import pytest

from tests.docs.pages import ROOT

FOLDERS = ("framework", "plugins", "queue", "scheduler", "tests", "benchmarks", "examples", "docs", "deploy")
FILES = [*ROOT.glob("*.md"), *(path for folder in FOLDERS for path in (ROOT / folder).rglob("*"))]
PAGES = {path.name for path in FILES if path.suffix == ".md"}


def citations(line):
    documents = re.findall(r"[\w-]+\.md\b", re.sub(r"https?://\S+", "", line)) if ".md" in line else []
    return re.findall(r"§|DIV-\d+|\bB-\d\d\b", line) + [name for name in documents if name not in PAGES]


@pytest.mark.slow
def test_nothing_cites_a_missing_document():
    assert [
        f"{path.relative_to(ROOT)}:{number}: {cited}"
        for path in FILES
        if path.suffix in (".py", ".md", ".js", ".yaml") and not path.samefile(__file__)
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1)
        for cited in citations(line)
    ] == []


@pytest.mark.parametrize(
    "line, cited",
    [
        ("(architecture.md §3)", ["§", "architecture.md"]),
        ("# DIV-5 (B-05)", ["DIV-5", "B-05"]),
        ("see docs/reference/limits.md", []),
    ],
)
def test_what_counts_as_a_citation(line, cited):
    assert citations(line) == cited
