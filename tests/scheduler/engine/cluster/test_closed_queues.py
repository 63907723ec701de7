"""A Closed Queue closes the Queues below it, for as long as it is closed."""

from itertools import permutations

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched.checkpoint.version_1.restored import mend
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod

CLOSED, MIDDLE, LEAF = Queue("top", state="Closed"), Queue("middle", parent="top"), Queue("leaf", parent="middle")
NODE = make_node("n").capacity(gpu=8, pods=110).obj()


def applied(*objects, policy="drf"):
    engine = Engine(policy=policy)
    for obj in (NODE, *objects):
        engine.apply(obj)
        engine.run()
    return engine


def closed(engine):
    return {name for name, queue in engine.cluster.queues.items() if queue.state != "Open"}


def pod(name, policy="drf"):
    scheduler = "volcano" if policy == "volcano" else "default-scheduler"
    return make_pod(name).requests(gpu=1).scheduler(scheduler).annotation(QUEUE_NAME, "leaf").obj()


@pytest.mark.parametrize("queues", list(permutations([CLOSED, MIDDLE, LEAF])))
def test_the_order_of_arrival_does_not_matter(queues):
    assert closed(applied(*queues, Queue("other"))) == {"top", "middle", "leaf"}


REOPENINGS = {
    "the parent opens": lambda engine: engine.apply(Queue("top")),
    "the parent is deleted": lambda engine: engine.delete(CLOSED),
    "the child moves": lambda engine: engine.apply(evolve(engine.cluster.queues["middle"], parent="")),
}


@pytest.mark.parametrize("policy", ["drf", "volcano"])
@pytest.mark.parametrize("reopening", REOPENINGS)
def test_new_jobs_wait_while_the_parent_is_closed(policy, reopening):
    engine = applied(Queue("top"), MIDDLE, LEAF, pod("early", policy), CLOSED, pod("late", policy), policy=policy)
    assert list(engine.bindings) == ["default/early"]
    REOPENINGS[reopening](engine)
    engine.run()
    assert list(engine.bindings) == ["default/early", "default/late"]


def test_a_child_that_was_closed_by_itself_stays_closed_also_in_a_copy(tmp_path):
    engine = applied(CLOSED, MIDDLE, evolve(LEAF, state="Closed"))
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        each.apply(Queue("top"))
        assert closed(each) == {"leaf"}


def test_a_dumped_child_stays_closed_until_its_parent_is_known_to_be_open():
    dumped = evolve(MIDDLE, state="Closing", annotations={"volcano.sh/closed-by-parent": "true"})
    assert closed(applied(dumped, LEAF)) == {"middle", "leaf"}
    assert closed(applied(dumped, LEAF, Queue("top"))) == closed(applied(Queue("top"), dumped, LEAF)) == set()


def test_parents_in_a_cycle_do_not_keep_each_other_closed():
    engine = applied(MIDDLE, evolve(CLOSED, parent="middle"))
    assert closed(engine) == {"top", "middle"}
    engine.apply(Queue("top", parent="middle"))
    assert closed(engine) == set()


def test_why_offers_to_open_only_the_parent():
    answer = str(applied(CLOSED, MIDDLE, LEAF, pod("p")).why("p"))
    assert "open queue top" in answer.lower()
    assert "middle" not in answer


@pytest.mark.parametrize("policy", ["drf", "volcano", "kueue"])
def test_a_replay_reopens_the_children_with_their_parent(policy):
    jobs, notes = [{"submit": 0, "duration": 10, "gpus": 1, "queue": "leaf"}], []
    queues = [CLOSED, MIDDLE, LEAF, Queue("idle", parent="top")]
    at = {"1m": lambda engine: engine.apply(Queue("top"))}
    replay = replay_trace(jobs, "1x8gpu", policy=policy, queues=queues, at=at, on_note=notes.append)
    assert 60 <= replay.jobs[0]["wait"] <= 61
    assert not [note for note in notes if "--at" in note]


def test_a_replay_names_the_parent_to_open():
    jobs, notes = [{"submit": 0, "duration": 10, "gpus": 1, "queue": "leaf"}], []
    replay_trace(jobs, "1x8gpu", policy="drf", queues=[CLOSED, MIDDLE, LEAF], on_note=notes.append)
    assert "open queue top above it" in " ".join(notes)


def test_the_children_close_in_the_state_of_an_earlier_release():
    engine = applied(Queue("top"), MIDDLE, LEAF)
    engine.core.world.set_queue("top", CLOSED)
    mend(engine.core, engine.api_server, {"lifecycle": {}})
    assert engine.core.world.queues["leaf"].state == "Closed"
