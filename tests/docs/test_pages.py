"""The tutorial and the embedding guide print what they show."""

import runpy

import pytest

from tests.docs.pages import Prompt, assert_benchmark_shown, assert_pasted, assert_shown, blocks, follow
from tests.scheduler.cli.command import gangsched


@pytest.mark.usefixtures("no_full_collections")
def test_the_tutorial_works_in_an_empty_folder(tmp_path, monkeypatch, benchmark, gangsched_benchmark):
    monkeypatch.chdir(tmp_path)
    steps = list(follow("docs/tutorial.md"))
    for step in steps:
        assert_shown(*step)
    assert [result.exit_code for _, _, result in steps] == [1, 0]

    assert_pasted("docs/tutorial.md")

    benchmark.disabled = True
    runpy.run_path("test_tree.py")["test_tree"](gangsched_benchmark, "drf")


@pytest.fixture
def tree_of_the_tutorial(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "tree.yaml").write_text(blocks("docs/tutorial.md", "yaml")[0], encoding="utf-8")


@pytest.mark.usefixtures("tree_of_the_tutorial")
def test_drf_takes_nothing_back_from_a_tree_that_ran_first():
    start, share, *_ = blocks("docs/tutorial.md", "python")
    printed = Prompt().paste(start + share.replace(", speech)", "); reports = engine.run(); engine.apply(speech)"))
    assert printed.endswith("drf: study 5, speech 1\n")


@pytest.mark.slow
@pytest.mark.usefixtures("tree_of_the_tutorial")
def test_the_benchmark_of_the_tutorial_prints_what_is_shown():
    assert_benchmark_shown("docs/tutorial.md#5-benchmark-it")


def test_the_embedding_guide_works_in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert list(follow("docs/guides/embedding.md")) == []
    assert_pasted("docs/guides/embedding.md")


def test_a_block_that_works_only_as_a_script_is_noticed():
    assert Prompt().paste("if True:\n    x = 1\n\nx\n") == "1\n"
    with pytest.raises(SyntaxError):
        Prompt().paste("if True:\n    x = 1\nprint(x)\n")


def test_a_wrong_transcript_is_noticed():
    result = gangsched("--help")
    assert_shown("", "Usage: …\n…\n", result)
    with pytest.raises(AssertionError):
        assert_shown("", "…\nno such line\n…\n", result)
