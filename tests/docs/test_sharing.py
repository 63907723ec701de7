"""The guide to sharing a cluster, as a reader follows it."""

import json

import pytest

from tests.docs.pages import ROOT, assert_shown, blocks, follow
from tests.scheduler.cli.command import gangsched

PAGE = "docs/guides/sharing.md"


@pytest.fixture
def script(tmp_path, monkeypatch):
    """What the page's script defines, once it has written its traces."""
    monkeypatch.chdir(tmp_path)
    (code,), names = blocks(PAGE, "python"), {}
    exec(code, names)
    return names


def test_the_transcripts(script):
    sections = "take-turns", "take-a-share-back", "let-queues-borrow"
    steps = [step for section in sections for step in follow(f"{PAGE}#{section}")]
    assert len(steps) == 4
    for step in steps:
        assert_shown(*step)


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("sort", [["drf"], ["proportion"], ["drf", "--plugin", "Capacity"]], ids=" ".join)
def test_reclaim_gives_the_share_back_under_each_sort(sort, script, tmp_path):
    trace = tmp_path / "late.jsonl"
    lines = [json.loads(line) for line in trace.read_text().splitlines()]
    for queue in (line["add"] for line in lines[1:] if line["add"]["kind"] == "Queue"):
        queue["spec"] = {"deserved": {"nvidia.com/gpu": 8}}
    trace.write_text("".join(json.dumps(line) + "\n" for line in lines))
    arguments = "late.jsonl", "--nodes", "2x8gpu", "--policy", *sort, "--plugin", "Reclaim", "-o", "json"
    summary = json.loads(gangsched("replay", *arguments).stdout)
    assert summary["preemption"]["victims"] == 4
    assert summary["delay_seconds"]["max"] == 3600
    assert summary["gpu_seconds"]["lost"] == 0


@pytest.mark.slow
@pytest.mark.not_in_ci
def test_the_study_prints_what_it_shows_and_fits_a_screen(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    ((_, shown, result),) = follow(f"{PAGE}#compare-three-policies-over-ten-days")
    assert result.stdout == shown
    assert len(shown.splitlines()) <= 25
    assert max(map(len, shown.splitlines())) <= 100
