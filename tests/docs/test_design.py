"""design.md leads to code that exists, and its trace is the real one."""

import re

import pytest

from tests.docs.pages import ROOT, assert_shown, follow

PAGE = (ROOT / "docs/contribute/design.md").read_text(encoding="utf-8").partition("\n## Accelerators")[0]
SOURCES = [path for folder in ("framework", "plugins", "queue", "scheduler") for path in (ROOT / folder).rglob("*.py")]


def test_every_file_that_it_names_exists():
    paths = [f"/{path.relative_to(ROOT).as_posix()}" for path in SOURCES]
    paths += [re.sub(r"/gangsched_\w+", "", path) for path in paths]  # the page may leave that folder out
    named = {name.removeprefix("../") for name in re.findall(r"`([\w./]+\.py)`", PAGE)}
    named = {name for name in named if "test" not in name}
    assert len(named) > 20
    assert sorted(name for name in named if not any(path.endswith(f"/{name}") for path in paths)) == []


@pytest.mark.slow
def test_every_member_of_a_class_that_it_names_exists():
    texts = [path.read_text(encoding="utf-8") for path in SOURCES]

    def exists(cls, member):
        return any(re.search(rf"^class {cls}\b", text, re.M) and re.search(rf"\b{member}\b", text) for text in texts)

    named = set(re.findall(r"`([A-Z]\w+)\.([a-z_]+)`", PAGE))
    assert len(named) > 20
    assert sorted(each for each in named if not exists(*each)) == []


@pytest.mark.slow
def test_its_transcripts(monkeypatch):
    monkeypatch.chdir(ROOT)
    steps = list(follow("docs/contribute/design.md"))
    assert steps
    for step in steps:
        assert_shown(*step)
