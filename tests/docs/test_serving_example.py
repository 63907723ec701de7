"""The example of prefill and decode keeps each part in one rack, and leaves the third decode replica waiting."""

from gangsched import Engine
from tests.docs.pages import ROOT, assert_shown, follow


def test_the_serving_example():
    engine = Engine()
    engine.apply(ROOT / "examples/serving")
    engine.run()
    racks = {}
    for pod, node in engine.bindings.items():
        racks.setdefault(pod.removeprefix("default/chat-0-").rpartition("-")[0], []).append(node[0])
    assert racks == {
        "router": ["a"],
        "prefill": ["a", "a"],
        "decode-0-worker": ["a", "a"],
        "decode-1-worker": ["b", "b"],
    }
    assert engine.why("pcs/chat").cause == "topology"


def test_the_reference_shows_its_table(monkeypatch):
    monkeypatch.chdir(ROOT)
    (step,) = follow("docs/reference/inputs.md#kinds")
    assert_shown(*step)
