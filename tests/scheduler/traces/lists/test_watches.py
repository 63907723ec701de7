"""A saved ``kubectl get --watch`` is replayed as a list of each object's last state."""

import json

import pytest
import yaml

from gangsched import replay_trace
from tests.scheduler.replay.traces import node, pod
from tests.scheduler.why.manifests import owned_by, with_meta


def at(minute):
    return f"2026-01-05T09:{minute:02}:00Z"


def state(name, created, started=None, ended=None):
    placed = {} if started is None else {"nodeName": "n"}
    status = {"phase": "Pending"} if started is None else {"phase": "Running", "startTime": at(started)}
    if ended is not None:
        container = {"name": "c", "state": {"terminated": {"exitCode": 0, "finishedAt": at(ended)}}}
        status |= {"phase": "Succeeded", "containerStatuses": [container]}
    meta = {"namespace": "default", "uid": f"{name}-{created}", "creationTimestamp": at(created)}
    return with_meta(pod(name, "3", **placed), **meta) | {"status": status}


def event(kind, obj):
    return {"type": kind, "object": obj}


WATCH = [
    event("ADDED", state("a", 0)),
    event("MODIFIED", state("a", 0, 0)),
    event("ADDED", state("b", 1)),
    event("DELETED", state("a", 0, 0, 10)),
    event("MODIFIED", state("b", 1, 10, 15)),
    event("ADDED", state("a", 14)),
    event("MODIFIED", state("a", 14, 15, 16)),
]
WAITS = [("a", 0), ("b", 540), ("a", 60)]


def replayed(trace):
    notes = []
    replay = replay_trace(trace, [node("n")], policy="fifo", on_note=notes.append)
    return [(row["name"], row["wait"]) for row in replay.jobs], "\n".join(notes)


@pytest.mark.parametrize("documents", [WATCH, [each["object"] for each in WATCH]], ids=["events", "objects"])
@pytest.mark.parametrize(
    "form",
    [
        lambda documents: "\n".join(map(json.dumps, documents)),
        lambda documents: "\n".join(json.dumps(each, indent=4, sort_keys=True) for each in documents),
        json.dumps,
        yaml.safe_dump_all,
    ],
    ids=["lines", "indented", "array", "YAML"],
)
def test_each_object_counts_once_in_its_last_state(tmp_path, documents, form):
    (file := tmp_path / "watch").write_text(form(documents))
    waits, notes = replayed(file)
    assert waits == WAITS
    assert "each object's last state" in notes


def test_a_bookmark_is_skipped_and_an_error_is_named():
    others = [event("BOOKMARK", {"kind": "Pod", "apiVersion": "v1"}), event("ERROR", {"kind": "Status"})]
    waits, notes = replayed([*WATCH, *others])
    assert waits == WAITS
    assert "ended with an ERROR event" in notes


def test_what_was_deleted_does_not_stay_for_ever():
    service = with_meta(state("web", 0, 0), **owned_by("apps/v1", "ReplicaSet", "web"))
    deleted = [event("DELETED", each) for each in (node("other"), service, state("c", 20))]
    waits, notes = replayed([*WATCH, *deleted])
    assert waits == [*WAITS, ("c", 0)]
    assert "2 nodes and pods of services were deleted" in notes
    assert "1 pod was deleted before it had finished" in notes
