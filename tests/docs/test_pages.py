"""The tutorial and the embedding guide print what they show."""

import runpy

import pytest

from tests.docs.pages import assert_shown, blocks, follow
from tests.scheduler.cli.command import gangsched


@pytest.mark.usefixtures("no_full_collections")
def test_the_tutorial_works_in_an_empty_folder(tmp_path, monkeypatch, capsys, benchmark, gangsched_benchmark):
    monkeypatch.chdir(tmp_path)
    steps = list(follow("docs/tutorial.md"))
    for step in steps:
        assert_shown(*step)
    assert [result.exit_code for _, _, result in steps] == [1, 0]

    *programs, _ = blocks("docs/tutorial.md", "python")
    session = {}
    for program, shown in zip(programs, blocks("docs/tutorial.md", "text"), strict=True):
        exec(program, session)
        assert capsys.readouterr().out == shown

    benchmark.disabled = True
    runpy.run_path("test_tree.py")["test_tree"](gangsched_benchmark, "drf")


def test_a_wrong_transcript_is_noticed():
    result = gangsched("--help")
    assert_shown("", "Usage: …\n…\n", result)
    with pytest.raises(AssertionError):
        assert_shown("", "…\nno such line\n…\n", result)
