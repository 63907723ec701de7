"""An event trace or a history that a program holds, and a document on one long line."""

import json

import numpy as np
import pytest

from gangsched import GangschedError, compare, replay_trace, sweep
from tests.scheduler.replay.traces import add, node, pod, write
from tests.scheduler.why.manifests import dumped, job, owned_by, with_meta

HEADER = {"gangsched_trace": 1}
EVENTS = [add(0, node("n")), add(0.1, pod("a", "4", duration="5s")), add(1, pod("b", "4", duration="5s"))]
ROWS = [{"submit": number, "duration": 5, "gpus": 8} for number in range(20)]


def history():
    created = {"creationTimestamp": "2026-01-01T00:00:00Z"}
    ended = {"exitCode": 0, "startedAt": "2026-01-01T00:00:00Z", "finishedAt": "2026-01-01T01:00:00Z"}
    status = {
        "phase": "Succeeded",
        "startTime": ended["startedAt"],
        "containerStatuses": [{"name": "c", "state": {"terminated": ended}}],
    }
    done = dumped(with_meta(pod("j-x", nodeName="n"), **created, **owned_by("batch/v1", "Job", "j")), **status)
    return {
        "apiVersion": "v1",
        "items": [dumped(with_meta(job("j", 1, scheduling=None), **created)), done],
        "kind": "List",
    }


def digest(trace, nodes=None, **options):
    replay = replay_trace(trace, nodes, quiet=True, **options)
    assert replay.bindings
    return replay.summary["decisions_hash"]


@pytest.mark.parametrize("form", [list, tuple, iter])
@pytest.mark.parametrize("known", [None, "native"])
def test_dicts_are_played_as_the_lines_of_a_file(tmp_path, form, known):
    assert digest(form([HEADER, *EVENTS]), format=known) == digest(write(tmp_path / "t.jsonl", EVENTS, HEADER))


def test_a_time_may_be_a_number_of_numpy():
    assert digest([HEADER, *({**each, "t": np.float64(each["t"])} for each in EVENTS)]) == digest([HEADER, *EVENTS])


def test_a_generator_is_read_only_as_far_as_the_replay_goes():
    def endless():
        yield from (HEADER, add(0, node("n")))
        yield from (add(second, pod(f"p{second}", duration="1s")) for second in range(10**9))

    assert len(replay_trace(endless(), until=3, quiet=True).bindings) == 4


def test_rows_from_a_generator_are_still_a_table():
    assert digest(iter(ROWS), "1x8gpu") == digest(ROWS, "1x8gpu")


def test_compare_takes_dicts():
    assert len(compare(iter([HEADER, *EVENTS]), policies=["fifo", "sjf"], quiet=True, processes=1).runs) == 2


@pytest.mark.slow
def test_sweep_takes_dicts():
    result = sweep([HEADER, *EVENTS], policies=["fifo", "sjf"], quiet=True, processes=1)
    assert (len(result.runs), result.failures) == (2, [])


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (EVENTS, "<rows>:1: `gangsched_trace` is missing"),
        ([HEADER, EVENTS[0], {**EVENTS[1], "t": -1}], "<rows>:3: t: "),
        ([HEADER, {**EVENTS[0], "t": float("nan")}], "<rows>:2: found NaN"),
        ([HEADER, {"t": 0, "add": {1, 2}}], "<rows>:2: .*found a set"),
        ([HEADER, "text"], "<rows>:2: .*one JSON object"),
    ],
)
def test_an_error_names_the_position_in_the_list(lines, message):
    with pytest.raises(GangschedError, match=message):
        replay_trace(lines, quiet=True)


def test_a_history_may_be_a_dict_or_its_items(tmp_path):
    (file := tmp_path / "jobs.json").write_text(json.dumps(history(), indent=1))
    assert digest(history(), "1x8gpu") == digest(history()["items"], "1x8gpu") == digest(file, "1x8gpu")


@pytest.mark.parametrize("document", [history(), ROWS])
def test_a_document_may_be_one_long_line(tmp_path, monkeypatch, document):
    monkeypatch.setattr("gangsched.traces.reading.LONGEST_LINE", 300)
    (compact := tmp_path / "compact.json").write_text(json.dumps(document))
    (indented := tmp_path / "indented.json").write_text(json.dumps(document, indent=1))
    assert digest(compact, "1x8gpu") == digest(indented, "1x8gpu")
    monkeypatch.setattr("gangsched.traces.reading.LARGEST_TABLE", 400)
    with pytest.raises(GangschedError, match="found a line of more than 400 bytes"):
        digest(compact, "1x8gpu")


def test_a_line_of_an_event_trace_keeps_its_limit(tmp_path, monkeypatch):
    monkeypatch.setattr("gangsched.traces.reading.LONGEST_LINE", 200)
    with pytest.raises(GangschedError, match=":3: found a line of more than 200 bytes"):
        digest(write(tmp_path / "t.jsonl", EVENTS, HEADER))
