"""The examples that open the sections of the reference hold. Those of engine.md run with the pages on embedding."""

import pytest

from tests.docs.pages import ROOT, assert_shown, blocks, follow


@pytest.mark.parametrize("name", ["jobs", "durations", "policies", "reclaim", "replay"])
def test_the_assertions_of_a_page_hold(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    page = f"docs/reference/{name}.md"
    for step in follow(page):  # this also saves the files that the examples read
        assert_shown(*step)

    examples = blocks(page, "python")
    assert any("assert " in example for example in examples)
    names = {}
    for number, example in enumerate(examples, 1):
        exec(compile(example, f"{page}, example {number}", "exec"), names)
