"""Reading a gang's equal pods once, and a file in batches, changes no event, warning or error."""

import json
import os

import pytest
from attrs import asdict

from gangsched import GangschedError, replay_trace
from gangsched.manifests import Decoder
from gangsched.traces.complaints import Complaints
from gangsched.traces.native.siblings import Siblings
from tests.opened_traces import open_trace
from tests.scheduler.replay.traces import HEADER, add, delete, node, pod, update, write
from tests.scheduler.why.manifests import job, with_meta

BAD_LIMIT = {"gangsched.dev/time-limit": "soon"}
MISSPELT = {"gangsched.dev/duraton": "1s"}


def pods(names="wyz", time=1, **meta):
    return [add(time, with_meta(pod(name, in_group="g"), **meta)) for name in names]


def read(path):
    notes = []
    complaints = Complaints(path, lenient=True, tell=notes.append)
    source = open_trace(complaints)
    return list(map(asdict, source.events())), notes, source.decoder.warnings, complaints.skipped


def test_equal_pods_are_decoded_once(tmp_path, monkeypatch):
    calls, decode = [], Decoder.decode
    monkeypatch.setattr(Decoder, "decode", lambda *given, **more: calls.append(given) or decode(*given, **more))
    events, *_ = read(write(tmp_path / "t", pods()))
    assert ([event["obj"]["key"] for event in events], len(calls)) == (["default/w", "default/y", "default/z"], 1)


LINES = {
    "equal": pods(namespace="lab"),
    "names used again": [*pods(), delete(1, "Pod", "y"), *pods("wy")],
    "bad names": pods(["w", "NO", "y", "", "z", 'a"b']),
    "another time": [*pods("w"), *pods("y", 2), *pods("z")],
    "a bad line between": [*pods("w"), "{}", *pods("y")],
    "an own uid": pods(uid="one"),
    "a warning of the trace": pods(annotations=BAD_LIMIT),
    "a warning of the decoder": pods(annotations=MISSPELT),
    "the name in another field": [add(1, pod(name, in_group=name)) for name in "wyz"],
    "an escaped name": [json.dumps(add(1, pod("Q", in_group=each))).replace("Q", "\\u0077") for each in "wy"],
    "updates": [*pods(), *(update(2, each["add"]) for each in pods())],
    "lists": [add(1, [each["add"]]) for each in pods()],
}


@pytest.mark.parametrize("lines", LINES.values(), ids=LINES)
def test_a_copied_pod_equals_a_decoded_one(tmp_path, monkeypatch, lines):
    path = write(tmp_path / "t", lines)
    copied = read(path)
    monkeypatch.setattr(Siblings, "of", lambda *_: None)
    assert copied == read(path)


FAULTS = [
    add(0, [node("n"), job("j", 1, completionMode="Indexed")]),
    delete(1, "Job", "j"),  # the player warns that a later line names its pod
    *pods("a", 2, annotations=BAD_LIMIT),  # the reader warns
    delete(3, "Pod", "j-0-00000"),
    delete(4, "Pod", "missing"),  # the player's error
    "no JSON",  # the reader's error
    *pods("b", 5, annotations=MISSPELT),
]


@pytest.mark.parametrize("options", [{}, {"lenient": True}, {"until": 2}, {"until": 2, "lenient": True}], ids=str)
def test_faults_are_reported_in_the_order_of_their_lines(tmp_path, monkeypatch, options):
    def outcome():
        notes = []
        try:
            return notes, replay_trace(write(tmp_path / "t", FAULTS), on_note=notes.append, **options).summary
        except GangschedError as error:
            return notes, str(error)

    notes, result = outcome()
    assert [note.split(":")[2] for note in notes[:2]] == ["3", "4"]
    monkeypatch.setattr("gangsched.traces.native.trace.read_ahead", lambda events, *_: events)
    assert (notes, result) == outcome()


@pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="needs a path for a pipe")
@pytest.mark.parametrize("indent", [None, 2])
def test_a_pipe_is_read_event_by_event(indent):
    source, sink = os.pipe()
    complaints = Complaints(f"/dev/fd/{source}")
    with open(source), open(sink, "w", buffering=1) as pipe, complaints.open_files:
        print(json.dumps(HEADER), file=pipe)
        events = open_trace(complaints).events()
        for line in pods():
            print(json.dumps(line, indent=indent), file=pipe)
            assert next(events).identity.name == line["add"]["metadata"]["name"]
