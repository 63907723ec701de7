"""The replay guide's recipes for saving a trace and for shrinking it, and its two forms of a deletion."""

import json
import re

import pytest

from gangsched import replay_trace
from gangsched_framework.testing import make_pod, make_pod_group
from tests.docs.pages import blocks, text_of


def test_the_recipes_write_traces_that_replay_without_a_warning(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for section in ("generate-a-trace-and-save-it", "keep-only-some-jobs"):
        (program,) = blocks(f"docs/guides/replay.md#{section}", "python")
        exec(program, {})
    notes = []
    whole, small = (replay_trace(name, on_note=notes.append) for name in ("generated.jsonl", "small.jsonl"))
    assert (whole.summary["pods"]["finished"], notes) == (20, [])
    assert sorted(small.bindings) == [f"default/job-{job}-{pod}" for job in (3, 4) for pod in (0, 1)]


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
