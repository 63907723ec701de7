"""A call closes the files that it opens, also if it stops early or fails. Windows cannot delete an open file."""

import gc
import io
import json
import sys
from pathlib import Path

import pytest

from gangsched import GangschedError, compare, engine_at, replay_trace, sweep

NAMESPACE = {"apiVersion": "v1", "kind": "Namespace"}
EVENTS = [{"gangsched_trace": 1}, *({"t": t, "add": NAMESPACE | {"metadata": {"name": f"n{t}"}}} for t in range(2000))]
FILES = {
    "jobs.csv": "submit,duration,gpus\n" + "0,1,1\n" * 40,
    "events.jsonl": "\n".join(map(json.dumps, EVENTS)),
    "prose.csv": "no table\n" * 200,
    "nodes.txt": "name,gpus\n" + "n,many\n" * 200,
    "bad.csv": "submit,duration,gpus\n" + "soon,1,1\n" * 200,
}
TWO_RUNS = dict(nodes="1x8gpu", policies=["fifo", "drf"], quiet=True)


@pytest.fixture
def opened(tmp_path, monkeypatch):
    """The files that were opened. The list keeps the garbage collector from closing them."""
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        Path(name).write_text(text)
    files, path_open = [], Path.open

    def open_and_keep(*arguments, **keywords):
        files.append(path_open(*arguments, **keywords))
        return files[-1]

    monkeypatch.setattr(Path, "open", open_and_keep)
    return files


CALLS = {
    "until": lambda: replay_trace("events.jsonl", "1x8gpu", until=1),
    "engine_at": lambda: engine_at("events.jsonl", 1, "1x8gpu"),
    "compare": lambda: compare("events.jsonl", by="queue", until=1, **TWO_RUNS),
    "table": lambda: replay_trace("jobs.csv", "1x8gpu"),
}
FAILING_CALLS = {
    "header": lambda: replay_trace("prose.csv", "1x8gpu"),
    "row": lambda: replay_trace("bad.csv", "1x8gpu"),
    "nodes": lambda: replay_trace("jobs.csv", "nodes.txt"),
    "outages": lambda: replay_trace("jobs.csv", "1x8gpu", failures="prose.csv"),
    "speeds": lambda: replay_trace("jobs.csv", "1x8gpu", speed="prose.csv"),
    "compared outages": lambda: compare("events.jsonl", failures="prose.csv", **TWO_RUNS),
    "compared speeds": lambda: compare("events.jsonl", speed="prose.csv", **TWO_RUNS),
    "sweep": lambda: sweep("events.jsonl", "1x8gpu", by="colour", require="queued_max<=1h"),
}


@pytest.mark.parametrize("call", CALLS)
def test_a_call_closes_its_files(opened, call):
    CALLS[call]()
    assert {file.closed for file in opened} == {True}


@pytest.mark.parametrize("call", FAILING_CALLS)
def test_a_call_that_fails_closes_its_files(opened, call):
    with pytest.raises(GangschedError):
        FAILING_CALLS[call]()
    assert {file.closed for file in opened} == {True}


def test_standard_input_stays_open(monkeypatch, only_new_objects):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(FILES["jobs.csv"].encode())))
    assert len(replay_trace("-", "1x8gpu").jobs) == 40
    gc.collect()
    assert not sys.stdin.closed
