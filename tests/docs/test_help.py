"""Every command has a summary that fits, and an example."""

import re

import pytest

from gangsched.cli.main import VERBS
from tests.scheduler.cli.command import gangsched


@pytest.mark.parametrize("verb", VERBS)
def test_the_summary_is_one_whole_line(verb):
    assert re.search(rf"^  {verb} +[A-Z][^.\n]{{10,65}}\.$", gangsched("--help").stdout, re.MULTILINE)


@pytest.mark.parametrize("verb", [*VERBS, "config view"])
def test_the_help_has_an_example(verb):
    assert f"gangsched {verb} " in gangsched(*verb.split(), "--help").stdout.partition("Example")[2]


@pytest.mark.parametrize("verb", ["run", "why", "whatif", "explain", "top"])
def test_the_questions_about_a_cluster_share_their_options(verb):
    options = set(re.findall(r"--[\w-]+", gangsched(verb, "--help").stdout))
    assert options >= {"--policy", "--plugin", "--config", "--nodes", "--group-scheduling", "--kubeconfig"}


@pytest.mark.parametrize("verb", ["run", "why", "whatif", "explain", "top", "replay", "compare", "sweep", "schedule"])
def test_long_lists_of_options_are_grouped(verb):
    text = gangsched(verb, "--help").stdout
    assert re.findall(r"--[\w-]+", text.partition("Other options:")[2]) == ["--help"]


def test_a_misspelt_command_gets_the_nearest_one():
    result = gangsched("repaly", "jobs.csv")
    assert result.exit_code == 2
    assert result.stderr == "gangsched: No such command 'repaly'; did you mean \"replay\"? See gangsched --help\n"


def test_an_unrelated_word_is_not_suggested():
    assert "did you mean" not in gangsched("replay", "jobs.csv", "--format", "slurm").stderr
