"""Capacity's list of the guarantees that others may take follows the Queues and nodes, and saves the sums."""

from gangsched import Engine, replay_trace
from gangsched_framework.testing import make_node, make_pods, make_queue
from gangsched_plugins.fairshare.capacity_book import CapacityBook

SETUP = {"policy": "drf", "plugins": ["Capacity"], "plugin_args": {"Capacity.hierarchical": True}}


def test_the_answer_follows_each_edit():
    engine = Engine(**SETUP)
    book = engine.core._handle.frameworks["default-scheduler"].plugins["Capacity"].book

    def taken_after(*objects):
        engine.apply(*objects)
        return book.taken_guarantee()

    engine.apply(make_node("n").capacity(cpu=4, pods=110).obj(), make_pods(4, "old").requests(cpu=1).node("n").obj())
    unit, team = make_queue("unit").obj(), make_queue("team").parent("unit").obj()
    assert taken_after(unit, team, make_pods(2).in_queue("team").requests(cpu=1).obj()) is None
    assert taken_after(make_queue("team").parent("unit").guarantee(cpu=2).obj()) == ("team", "cpu")
    assert taken_after(team, make_queue("unit").guarantee(cpu=3).obj()) == ("unit", "cpu")
    assert taken_after(make_queue("root").capability(cpu=4).obj()) is None
    assert taken_after(make_queue("root").capability(cpu=9).obj()) == ("unit", "cpu")
    assert taken_after(make_node("m").capacity(cpu=2, pods=110).obj()) is None


def test_a_replay_that_keeps_its_guarantees_sums_no_requests(monkeypatch):
    summed, requested_below = [], CapacityBook._requested_below
    monkeypatch.setattr(CapacityBook, "_requested_below", lambda *given: summed.append(1) or requested_below(*given))
    queues = [make_queue(name).guarantee(gpu=2).obj() for name in ("busy", "idle")]
    jobs = [{"queue": "busy", "submit": number, "duration": 60, "gpus": 4} for number in range(6)]
    assert replay_trace(jobs, "1x8gpu", queues=queues, quiet=True, **SETUP).summary["waiting_seconds"]["mean"] > 0
    assert not summed
