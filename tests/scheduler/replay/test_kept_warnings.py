"""Every replay keeps its warnings in its summary and its run folder, and prints each once."""

import json

import pytest

from gangsched import replay_trace, to_manifest
from gangsched_framework.errors import GangschedWarning
from gangsched_framework.testing import make_node, make_pod, make_queue

POD = make_pod("p").requests(gpu=4).in_queue("a").annotation("gangsched.dev/duration", "10m").obj()
OBJECTS = [make_node("n").capacity(gpu=8, pods=110).obj(), make_queue("a").capability(gpu=2).obj(), POD]
EVENTS = [{"gangsched_trace": 1}, {"t": 0, "add": OBJECTS}]
TABLE = [{"submit": day * 86400, "duration": 600, "gpus": 1} for day in range(4)]


class Misspelt:
    name = "Misspelt"

    def filter(self, state, pod, node):
        return None

    def PreFilter(self, state, pod):
        return None


@pytest.mark.parametrize(
    ("trace", "options", "words"),
    [
        (EVENTS, {"policy": "fifo"}, "capability"),
        (OBJECTS, {"policy": "fifo"}, "capability"),
        (EVENTS, {"plugins": [Misspelt]}, "never called"),
        (TABLE, {"nodes": "1x8gpu", "seed": 1, "resample": "days", "until": "30h"}, "the seed moves no job"),
    ],
)
def test_the_summary_has_exactly_the_printed_warnings(trace, options, words, tmp_path):
    lines = []
    replay = replay_trace(trace, out=tmp_path, on_note=lines.append, **options)
    printed = [line.partition("warning: ")[2] for line in lines if "warning: " in line]
    assert sum(words in text for text in printed) == 1
    assert replay.summary["warnings"] == json.loads((tmp_path / "summary.json").read_text())["warnings"] == printed
    assert words not in str(replay)


def test_a_quiet_replay_keeps_the_same_warnings(capsys):
    with pytest.warns(GangschedWarning, match="never called"):
        quiet = replay_trace(EVENTS, plugins=[Misspelt], quiet=True)
    assert quiet.summary["warnings"] == replay_trace(EVENTS, plugins=[Misspelt], on_note=[].append).summary["warnings"]
    assert not capsys.readouterr().err


def test_a_run_folders_summary_is_the_same_wherever_the_inputs_are(tmp_path):
    pod = make_pod("p").annotation("yunikorn.apache.org/queue", "a").obj()
    events = [EVENTS[0], {"t": 0, "add": to_manifest(pod)}, {"t": 1, "typo": 1}]
    texts = []
    for home in (tmp_path / "ann", tmp_path / "bob"):
        home.mkdir()
        (home / "trace.jsonl").write_text("\n".join(map(json.dumps, events)))
        replay_trace(home / "trace.jsonl", "1x8gpu", out=home / "run", lenient=True, quiet=True)
        texts.append((home / "run" / "summary.json").read_text())
    assert texts[0] == texts[1]
    assert [text.split()[0] for text in json.loads(texts[0])["warnings"]] == ["trace.jsonl:3:", "trace.jsonl:2:"]
