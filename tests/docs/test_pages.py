"""The tutorial, the README and the first example of each page print what they show."""

import runpy
import subprocess
import sys

import pytest

from tests.docs.pages import ROOT, assert_shown, blocks, follow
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


@pytest.mark.slow
def test_the_examples_of_the_readme(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    steps = follow("README.md")
    assert_shown(*next(steps))  # the replay needs no file of the repository
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    (serving,) = steps
    assert_shown(*serving)
    benchmark = subprocess.run(
        [sys.executable, "-m", "pytest", "test_cycle.py"], capture_output=True, text=True, check=True
    )
    assert "NodeResourcesFit" in benchmark.stdout


def test_a_wrong_transcript_is_noticed():
    result = gangsched("--help")
    assert_shown("", "Usage: …\n…\n", result)
    with pytest.raises(AssertionError):
        assert_shown("", "…\nno such line\n…\n", result)
