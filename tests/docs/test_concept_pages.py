"""The concept pages and the reference of the schedulers print what they show."""

import shutil
from pathlib import Path

import pytest

from gangsched import replay_trace
from tests.docs.pages import ROOT, assert_shown, follow


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "page",
    [
        pytest.param("guides/schedulers", marks=pytest.mark.slow),
        "reference/policies",
        "reference/reclaim",
        "reference/configuration",
    ],
)
def test_the_transcripts_of_a_page(page):
    Path("examples").mkdir()
    shutil.copy(ROOT / "examples/reclaim.yaml", "examples")  # the section on Reclaim runs in a checkout
    steps = list(follow(f"docs/{page}.md"))
    assert steps
    for step in steps:
        assert_shown(*step)


@pytest.mark.parametrize(
    "policy, starts",
    [
        ("kube", [("sweep-3", 60), ("release", 120)]),
        ("volcano", [("release", 60), ("sweep-3", 90)]),
        ("kueue", [("release", 20), ("sweep-2", 50), ("sweep-3", 60)]),
    ],
)
def test_the_story_of_each_scheduler(policy, starts):
    """The page says which job starts next, which its transcript does not show."""
    page = (ROOT / "docs/guides/schedulers.md").read_text(encoding="utf-8")
    Path("jobs.csv").write_text(page.split("```csv\n")[1].split("```")[0], encoding="utf-8")

    played = replay_trace("jobs.csv", "2x8gpu", policy=policy, quiet=True)

    names = {job["job"]: job["name"] for job in played.jobs}
    runs = sorted((pod["bound"] // 60, names[pod["job"]]) for pod in played.pods)
    assert [(name, minute) for minute, name in runs if minute > 0] == starts
