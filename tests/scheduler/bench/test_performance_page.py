"""The script that rewrites docs/reference/performance.md."""

import re

import pytest

from benchmarks import fair_sorts, job_tables, large_job, presets, priorities, varied_pods
from benchmarks.performance_page import CASES, PAGE, TABLES, command, markdown, pages_with, report_table, rewritten
from benchmarks.replays import event_trace
from gangsched import replay_trace
from gangsched.bench.cases import find
from gangsched.config.policies import POLICIES
from tests.properties.test_job_level_events import as_file


def test_the_page_has_a_place_for_every_table():
    markers = [script.MARKER for script in (fair_sorts, large_job, presets, priorities, event_trace, varied_pods)]
    names = ("host", *markers, *(table.__name__ for table in TABLES))
    parts = {name: f"new {name}" for name in names}

    page = "".join(pages_with(parts).values())

    assert all(f"\n\n{text}\n\n<!-- end -->" in page for text in parts.values())
    assert [case.name for case in find(list(CASES))] == list(CASES)


@pytest.mark.parametrize("arguments", [[], ["--write"]])
def test_a_script_prints_its_table_and_writes_it_only_when_asked(arguments, tmp_path, monkeypatch, capsys):
    page = tmp_path / "performance.md"
    page.write_text("<!-- mine -->old<!-- end -->", encoding="utf-8")
    monkeypatch.setattr("benchmarks.performance_page.PAGE", page)
    monkeypatch.setattr("sys.argv", ["script", *arguments])

    report_table(lambda: iter([("case", "time"), ("small", "7")]), marker="mine", description="A table.")

    assert "| small | 7 |" in capsys.readouterr().out
    assert ("| small | 7 |" in page.read_text(encoding="utf-8")) == bool(arguments)


def test_the_event_trace_that_the_page_times_takes_the_job_level_path(tmp_path):
    file = as_file(event_trace.events_of(job_tables.philly(50)), tmp_path)

    assert replay_trace(file, "64x8gpu", policy="drf", quiet=True).summary["path"] == "job-level"


def test_every_kind_of_varied_pods_is_bound_and_timed():
    _, *rows = varied_pods.rows(pods=3, sizes=[50])

    page = PAGE.read_text(encoding="utf-8")
    assert len(rows) == 3
    assert all(f"| {about} |" in page and float(time) >= 0 for about, time in rows)


def test_the_page_times_every_preset():
    table = PAGE.read_text(encoding="utf-8").partition(f"<!-- {presets.MARKER} -->")[2].partition("<!-- end -->")[0]

    assert re.findall(r"^\| `(.+?)` \|", table, re.MULTILINE) == list(POLICIES)


@pytest.mark.slow
def test_the_presets_are_timed_on_both_clusters(tmp_path, monkeypatch):
    pytest.importorskip("resource")
    job_tables.write_csv(tmp_path / "jobs.csv", job_tables.philly(5))
    monkeypatch.setattr(presets, "POLICIES", ["kueue-topology"])  # each run pays for Python's start-up

    _, (policy, at_own_load, overloaded) = presets.rows(tmp_path / "jobs.csv")

    assert policy == "`kueue-topology`"
    assert float(at_own_load) > 0
    assert float(overloaded) > 0


def test_only_the_marked_part_changes():
    page = rewritten("a <!-- t -->old<!-- end --> b", {"t": markdown(["xy", "12"])})

    assert page == "a <!-- t -->\n\n| x | y |\n|---|---|\n| 1 | 2 |\n\n<!-- end --> b"


def test_a_lost_marker_does_not_delete_the_next_section():
    with pytest.raises(SystemExit, match="needs the markers <!-- t -->"):
        rewritten("<!-- t --> text <!-- u --><!-- end -->", {"t": ""})


def test_a_command_that_fails_gives_no_figure(tmp_path):
    with pytest.raises(SystemExit, match="gangsched --wrong failed"):
        command(tmp_path, "--wrong")
