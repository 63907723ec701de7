"""The search for later lines that name a workload's pods finds the same in a file as in memory."""

import gzip
import json
import os
from pathlib import Path

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.traces.native import trace
from tests.scheduler.replay.noted import noted
from tests.scheduler.replay.traces import HEADER, add, delete, node, pod, update

HEARTBEATS = 600
"""More lines than a replay reads ahead in any case."""
DELETION = delete(5000, "Pod", "web-2")


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def service(replicas):
    labels = {"app": "web"}
    spec = {
        "replicas": replicas,
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod("web")["spec"]},
    }
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "web"}, "spec": spec}


def scaled_down(*last):
    heartbeats = [update(100, node("n"))] * HEARTBEATS
    return [HEADER, add(0, [node("n"), service(3)]), update(10, service(1)), *heartbeats, *last]


def as_lines(events, indent=None):
    return "".join(json.dumps(event, indent=indent) + "\n" for event in events).encode()


def saved(content, name="trace"):
    Path(name).write_bytes(content)
    return name


def early_pods(source, **options):
    return list(replay_trace(source, until=90, quiet=True, **options).pods)


READ_TWICE = {
    "lines": as_lines,
    "indented": lambda events: as_lines(events, indent=1),
    "gzip": lambda events: gzip.compress(as_lines(events)),
}


@pytest.mark.parametrize("form", READ_TWICE)
def test_a_file_is_searched_without_keeping_its_lines(form, monkeypatch):
    events = scaled_down(DELETION)
    expected = early_pods(events)
    monkeypatch.delattr(trace, "tee")
    assert early_pods(saved(READ_TWICE[form](events))) == expected


def test_an_array_is_searched_too():
    events = scaled_down(DELETION)
    assert early_pods(saved(json.dumps(events, indent=1).encode())) == early_pods(events)


@pytest.mark.parametrize(
    "last", [DELETION, update(5000, [node("n"), pod("web-2")]), {"t": 5000, "delete": [node("n"), "pod/web-2"]}]
)
def test_a_later_mention_counts_even_beside_a_node(last):
    assert early_pods(saved(as_lines(scaled_down(last)))) != early_pods(scaled_down())


def test_no_heartbeat_is_parsed_twice(monkeypatch):
    parsed = []

    def parse_line(text):
        parsed.append(text)
        return json.loads(text)

    monkeypatch.setattr(trace, "parse_line", parse_line)
    events = scaled_down()
    replay_trace(saved(as_lines(events)), quiet=True)
    assert len(parsed) == len(events)


def test_a_path_that_now_leads_to_another_file_is_not_opened_again():
    events = scaled_down(DELETION)
    Path("other").mkdir()
    saved(as_lines(scaled_down()), "other/trace")
    assert early_pods(saved(as_lines(events)), on_start=lambda _: os.chdir("other")) == early_pods(events)


def test_an_unreadable_later_line_is_reported_once():
    path = saved(as_lines(scaled_down()) + b"\xff\n")
    with pytest.raises(GangschedError, match=f"trace:{HEARTBEATS + 4}"):
        replay_trace(path, quiet=True)
    assert sum("UTF-8" in text for text in noted(path, lenient=True).warnings) == 1
