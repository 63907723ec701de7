"""The manual's examples and advice on writing an event trace."""

import json
import re

import pytest

from gangsched import GangschedError, replay_trace
from gangsched_framework.testing import make_pod, make_pod_group
from tests.docs.pages import assert_shown, blocks, follow, text_of
from tests.scheduler.replay.traces import HEADER, add, delete, group, node, pod, update


def test_the_recipe_writes_a_trace_that_replays_without_a_warning(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (program,) = blocks("docs/guides/replay.md#generate-a-trace-and-save-it", "python")
    exec(program, {})
    notes = []
    assert replay_trace("trace.jsonl", on_note=notes.append).summary["pods"]["finished"] == 3  # all but the notebook
    assert notes == []


def test_the_references_trace_prints_what_is_shown(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ((command, shown, result),) = follow("docs/reference/traces.md#the-event-trace")
    assert result.exit_code == 0
    assert result.stderr == ""
    assert_shown(command, shown, result)


@pytest.mark.parametrize("event", [update(1, pod("b")), update(1, group("b", 1)), delete(1, "Pod", "b")])
def test_the_later_events_of_a_dropped_job_need_lenient(event):
    events = [HEADER, add(0, [node("n"), pod("a")]), event]
    with pytest.raises(GangschedError):
        replay_trace(events, quiet=True)
    assert list(replay_trace(events, lenient=True, quiet=True).bindings) == ["default/a"]


def test_leaving_out_heartbeats_changes_no_pod():
    def ready(second):
        manifest = node("n")
        heartbeat = f"2026-01-01T00:00:{second:02}Z"
        manifest["status"]["conditions"] = [{"type": "Ready", "status": "True", "lastHeartbeatTime": heartbeat}]
        return manifest

    events = [HEADER, add(0, [ready(0), pod("a", "4", duration="1m")]), add(1, [group("b", 1), pod("b-0", "4", "b")])]
    heartbeats = [update(second, ready(second)) for second in range(5, 60, 5)]
    assert list(replay_trace(events).pods) == list(replay_trace(events + heartbeats).pods)


@pytest.mark.parametrize("form, is_freed", [(0, True), (1, False)], ids=["text", "object"])
def test_only_the_text_form_of_delete_ends_a_groups_pods(form, is_freed):
    deletion = re.findall(r'`("delete": .*?)`', text_of("docs/guides/replay.md#pitfalls"))[form]
    events = [
        {"gangsched_trace": 1},
        {"t": 0, "add": [make_pod_group("a").min_count(1).obj(), make_pod("a-0").in_group("a").requests(gpu=8).obj()]},
        {"t": 10, "add": make_pod("next").requests(gpu=8).obj()},
        {"t": 60, **json.loads("{" + deletion + "}")},
    ]
    assert ("default/next" in replay_trace(events, "1x8gpu", quiet=True).bindings) == is_freed
