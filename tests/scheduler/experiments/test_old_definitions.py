"""``compare`` says which figures of an old run folder follow another definition, and is quiet about the others."""

from __future__ import annotations

import csv
import json
import re
from pathlib import Path

import pytest

from gangsched import __version__, compare, replay_trace
from gangsched.experiments.run import read_run
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group

RELEASED = Path(__file__).resolve().parents[2] / "released"


def named(warnings):
    """The release and the figures that a warning names, or None."""
    matches = (re.search(r"from gangsched (\S+), which counted (.*) differently", text) for text in warnings)
    return next((match.groups() for match in matches if match), None)


@pytest.mark.parametrize(
    ("folder", "figures"),
    [
        ("0.1.0/stored-run-folders/stored/easy", "the fairness of shares"),
        ("0.2.0/presets-and-tables/stored/easy", None),
        ("0.2.0/presets-and-tables/stored/srtf", "the time queued"),
        ("0.3.0/studies/stored/flat", None),
        ("0.3.0/studies/stored/outages", "the lost GPU time and the time queued"),
        ("0.4.0/decisions/stored/causes", None),
        ("0.5.0/fleet-and-maintenance/stored/priced", "the cost per day"),
        ("0.6.0/lost-work/stored/served", None),
    ],
)
def test_the_folders_of_each_release(folder, figures):
    assert named(read_run(RELEASED / folder).warnings) == (
        figures and (folder.partition("/")[0].removesuffix("-early"), figures)
    )


def pod(name, duration=None, **requests):
    built = make_pod(name).requests(**requests)
    return built.annotation("gangsched.dev/duration", duration) if duration else built


def gang(*durations):
    members = (pod(f"g-{number}", each, gpu=1).in_group("g").obj() for number, each in enumerate(durations))
    return [{"t": 0, "add": [make_pod_group("g").min_count(2).obj(), *members]}]


def evicted(duration):
    urgent = pod("urgent", "10s", gpu=3).priority(9)
    return [{"t": 0, "add": pod("victim", duration, gpu=3).obj()}, {"t": 20, "add": urgent.obj()}]


def edit(file, change):
    document = json.loads(file.read_bytes())
    change(document)
    file.write_text(json.dumps(document))


@pytest.mark.parametrize(
    ("events", "release", "figures"),
    [
        (gang("10s", "500s", "500s"), "0.6.0", "the time queued and the lost GPU time"),
        (gang("10s", "500s", "500s"), "0.7.0", None),
        (gang("500s", "500s"), "0.6.0", None),
        (evicted(None), "0.7.0", "the lost GPU time"),
        (evicted("100s"), "0.7.0", None),
        (evicted(None), "unknown", None),
    ],
)
def test_only_a_folder_that_a_change_affects_gets_the_warning(tmp_path, events, release, figures):
    folder = tmp_path / "run"
    node = {"t": 0, "add": make_node("n").capacity(gpu=3, pods=110).obj()}
    replay_trace([{"gangsched_trace": 1}, node, *events], out=folder, quiet=True)
    assert named(read_run(folder).warnings) is None
    edit(folder / "run.json", lambda run: run.update(gangsched=release))
    edit(folder / "summary.json", lambda summary: summary["definitions"].update(gpu_seconds="Another one."))
    result = compare(runs=[folder], quiet=True)
    assert named(result.not_judged) == named([result.text(999)]) == (figures and (release, figures))


def tree_in_turn():
    objects = [make_composite_pod_group("t").min_group_count(1).obj()]
    for name in "ab":
        objects += [make_pod_group(name).parent("t").min_count(1).obj(), pod(name, "10s", gpu=3).in_group(name).obj()]
    between = pod("between", "10s", gpu=3).priority(9).obj()
    return [{"t": 0, "add": objects}, {"t": 10, "add": between}]


REPLACED = [{"t": 5, "delete": "pod/g-1"}, {"t": 6, "add": pod("new", "10s", gpu=1).in_group("g").obj()}]


@pytest.mark.parametrize(
    ("events", "old_size", "figures"),
    [
        ([{"t": 0, "add": make_pod_group("leftover").min_count(1).obj()}], None, "the time queued"),
        (tree_in_turn(), None, "the delay"),
        ([*gang("10s", "10s"), *REPLACED], 3, "the sizes of jobs"),
        (gang("10s", "500s"), None, None),
        (evicted("100s"), None, None),
    ],
)
def test_the_counts_that_1_0_has_corrected(tmp_path, events, old_size, figures):
    folder = tmp_path / "run"
    node = {"t": 0, "add": make_node("n").capacity(gpu=3, pods=110).obj()}
    replay_trace([{"gangsched_trace": 1}, node, *events], out=folder, quiet=True)
    assert named(read_run(folder).warnings) is None
    edit(folder / "run.json", lambda run: run.update(gangsched="0.9.0"))
    edit(folder / "summary.json", lambda summary: summary["definitions"].update(queued="Another one."))
    if old_size:
        header, row = csv.reader((folder / "groups.csv").read_text().splitlines())
        row[header.index("gpus")] = str(old_size)
        (folder / "groups.csv").write_text(f"{','.join(header)}\n{','.join(row)}\n")
    assert named(read_run(folder).warnings) == (figures and ("0.9.0", figures))


@pytest.mark.parametrize(("duration", "figures"), [("99h", "the cost per day"), ("1m", None)])
def test_a_pool_of_1_3_gets_the_warning_only_if_it_may_have_cost_more_than_its_peak(tmp_path, duration, figures):
    folder = tmp_path / "run"
    jobs = [{"submit": submit, "duration": duration, "gpus": 8} for submit in ("0h", "9h")]
    replay_trace(jobs, pool="0..2x8gpu", price="gpu=1", policy="fifo", out=folder, quiet=True)
    assert named(read_run(folder).warnings) is None
    edit(folder / "run.json", lambda run: run.update(gangsched="1.3.0"))
    assert named(read_run(folder).warnings) == (figures and ("1.3.0", figures))
    edit(folder / "run.json", lambda run: run.update(gangsched="1.10.0"))  # as text, it would come before 1.3.0
    assert named(read_run(folder).warnings) is None


TWO_JOBS = [{"submit": 0, "duration": seconds, "gpus": 8} for seconds in (900, 60)]


@pytest.mark.parametrize(
    ("release", "policy", "is_named"), [("1.3.0", "sjf", True), ("1.3.0", "fifo", False), (__version__, "sjf", False)]
)
def test_the_releases_are_named_if_they_and_their_decisions_differ(release, policy, is_named, tmp_path):
    replay_trace(TWO_JOBS, "1x8gpu", policy="fifo", out=tmp_path / "before", quiet=True)
    record = tmp_path / "before" / "run.json"
    record.write_text(json.dumps(json.loads(record.read_text()) | {"gangsched": release}))
    result = compare(TWO_JOBS, "1x8gpu", policy=policy, runs=[record.parent], require="queued_mean<=1x", quiet=True)
    for shown in (" ".join(result.warnings), str(result), result.markdown()):
        assert (f"come from gangsched {release}" in shown) == is_named
    assert result.goals_met


def test_a_folder_has_the_version_of_the_code_despite_stale_metadata(tmp_path, monkeypatch):
    (tmp_path / "gangsched-1.1.0.dist-info").mkdir()
    (tmp_path / "gangsched-1.1.0.dist-info" / "METADATA").write_text("Name: gangsched\nVersion: 1.1.0\n")
    monkeypatch.syspath_prepend(tmp_path)
    replay_trace(TWO_JOBS, "1x8gpu", out=tmp_path / "run", quiet=True)
    assert read_run(tmp_path / "run").release == __version__
