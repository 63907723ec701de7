"""The replay guide's recipes for saving a trace and for shrinking it."""

from gangsched import replay_trace
from tests.docs.pages import blocks


def test_the_recipes_write_traces_that_replay_without_a_warning(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for section in ("generate-a-trace-and-save-it", "keep-only-some-jobs"):
        (program,) = blocks(f"docs/guides/replay.md#{section}", "python")
        exec(program, {})
    notes = []
    whole, small = (replay_trace(name, on_note=notes.append) for name in ("generated.jsonl", "small.jsonl"))
    assert (whole.summary["pods"]["finished"], notes) == (20, [])
    assert sorted(small.bindings) == [f"default/job-{job}-{pod}" for job in (3, 4) for pod in (0, 1)]
