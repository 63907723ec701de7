"""An edit of a dumped Queue keeps the state that its server has reported."""

import json

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace, to_manifest
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pod

NODE = make_node("n").capacity(gpu=8, pods=110).obj()
POD = make_pod("train").requests(gpu=1).in_queue("team").obj()
SERVER = {"uid": "5b1f6c1e", "resourceVersion": "7"}


def queue(state=None, metadata=(), **spec):
    manifest = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "spec": spec}
    return manifest | {"metadata": {"name": "team", **dict(metadata)}} | ({"status": {"state": state}} if state else {})


def engine_after(*requests, policy="proportion"):
    engine = Engine(policy=policy)
    for each in (NODE, *requests, evolve(POD, scheduler_name="volcano") if policy == "volcano" else POD):
        engine.apply(each)
    engine.run()
    return engine


@pytest.mark.parametrize("policy", ["proportion", "volcano", "kueue"])
@pytest.mark.parametrize(
    ("first", "edits", "starts"),
    [
        (queue("Closed", SERVER), [queue(weight=3)], False),
        (queue("Closing", SERVER), [queue(weight=2), queue(weight=3)], False),
        (queue("Closed", SERVER), [queue(weight=2), queue("Open")], True),
        (queue("Closed"), [queue(weight=3)], True),
    ],
)
def test_only_a_stated_state_reopens_a_dumped_queue(first, edits, starts, policy, tmp_path):
    assert bool(engine_after(first, *edits, policy=policy).bindings) == starts
    assert ("starts" in str(engine_after(first, policy=policy).whatif(add=edits))) == starts

    for number, manifest in enumerate((first, *edits)):
        (tmp_path / f"{number}.json").write_text(json.dumps(manifest))
    assert bool(engine_after(tmp_path, policy=policy).bindings) == starts

    events = [{"t": 0, "add": [NODE, first]}, {"t": 1, "update": edits}, {"t": 2, "add": POD}]
    assert bool(replay_trace([{"gangsched_trace": 1}, *events], policy=policy, quiet=True).bindings) == starts


def test_an_edited_child_still_reopens_with_its_parent():
    child = queue("Closed", SERVER | {"annotations": {"volcano.sh/closed-by-parent": "true"}}, parent="lab")
    requests = [[queue("Closed", {"name": "lab", "uid": "77"}), child], queue(weight=3, parent="lab")]
    assert not engine_after(*requests).bindings
    assert engine_after(*requests, queue("Open", {"name": "lab"})).bindings


def test_an_export_without_its_status_stays_closed_but_a_written_open_queue_opens():
    engine = engine_after(queue("Closed", SERVER))
    assert "starts" not in str(engine.whatif(add=[queue(None, SERVER, weight=3)]))
    for opened in (evolve(engine.core.world.queues["team"], state="Open"), Queue("team")):
        assert "starts" in str(engine.whatif(add=[opened]))
    assert "starts" in str(engine.whatif(add=[to_manifest(Queue("team", uid=SERVER["uid"]))]))


def test_a_bare_queue_is_written_with_a_spec():
    assert to_manifest(Queue("team")) == queue(weight=1)
