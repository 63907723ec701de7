"""What a recording means when it is replayed."""

import pytest

from gangsched import GangschedError, replay_trace
from gangsched.live.record import Recorder
from tests.claim_manifests import pv
from tests.scheduler.live.objects import VOLCANO, job, nodes, pod
from tests.scheduler.live.scripted import changed, deleted, stored


@pytest.fixture
def record(tmp_path):
    """Takes changes by second. Returns the finished trace, and what a kill in the last line would have left."""

    def write(story):
        whole, killed = tmp_path / "whole.jsonl", tmp_path / "killed.jsonl"
        recorder = Recorder(whole, "test", "2026-01-01T00:00:00Z", pytest.fail)
        recorder.write(changed(stored(nodes(1)[0])), 0)
        for second, changes in story.items():
            for change in changes:
                recorder.write(change, second * 1000)
        killed.write_text(whole.read_text() + '{"t":999,"add":{"apiV')
        recorder.close()
        return whole, killed

    return write


def bind(manifest):
    return changed(stored(manifest, spec={"nodeName": "elsewhere"}, status={"phase": "Running"}))


def runs(trace, **options):
    pods = replay_trace(trace, check=True, **options).figures.result.ledger.all_pods()
    return [(each.pod.name, *(time and time / 10**9 for time in (each.bound, each.finished))) for each in pods]


def test_a_pod_runs_as_long_as_it_really_did_whenever_the_replay_starts_it(record, capsys):
    a = stored(pod("a"))
    whole, killed = record({1: [changed(a)], 50: [bind(a)], 60: [deleted(a)]})
    assert runs(whole) == [("a", 1, 11)]
    assert runs(killed) == [("a", 1, 60)]
    assert "killed.jsonl:5: the recording was cut" in capsys.readouterr().err


def test_a_gang_that_starts_later_than_it_really_ended_still_has_its_group(record):
    old, group, member = map(stored, [pod("old", cpu=4, nodeName="n1"), *job("g", 1)])
    story = {0: map(changed, (old, group, member)), 1: [bind(member)], 6: map(deleted, (member, group))}
    for trace in record(story | {100: [deleted(old)]}):
        assert runs(trace, policy="fifo") == [("old", 0, 100), ("g-0", 100, 105)]


def test_names_may_be_used_again_and_cluster_wide_objects_deleted(record):
    first, second = ([*map(stored, each)] for each in ([*job("g", 1), pv("disk")], job("g", 1, VOLCANO)))
    whole, _ = record({1: map(changed, first), 2: [bind(first[1])], 5: map(deleted, first), 9: map(changed, second)})
    assert runs(whole) == [("g-0", 1, 4), ("g-0", 9, None)]


def test_a_coscheduling_gang_keeps_the_priority_of_its_pods(record):
    whole, _ = record({1: map(changed, map(stored, [pod("a", cpu=4, priority=5), *job("g", 1, priority=9)]))})
    assert runs(whole) == [("a", None, None), ("g-0", 1, None)]


def test_heartbeats_are_left_out(record):
    node = stored(nodes(2)[1])
    beats = {t: [changed(stored(node, status={"conditions": [{"lastHeartbeatTime": str(t)}]}))] for t in range(5)}
    assert record(beats)[0].read_text().count("\n") == 3


def test_only_the_last_line_may_be_cut_and_no_file_is_overwritten(record):
    _, killed = record({})
    killed.write_text(killed.read_text() + "\n{}")
    with pytest.raises(GangschedError, match=r"killed\.jsonl:3: found no JSON"):
        replay_trace(killed)
    with pytest.raises(GangschedError, match="exists"):
        record({})
