"""What a later line of a trace may change about an earlier one."""

import pytest

from tests.scheduler.host.running import app, lasting
from tests.scheduler.replay.noted import columns, replayed
from tests.scheduler.replay.traces import add, delete, update
from tests.scheduler.why.manifests import job, node, obj, pod


def db(replicas):
    return app("StatefulSet", "db", replicas=replicas)


def web(replicas):
    return app("Deployment", "web", replicas=replicas)


def train(suspend):
    return job("train", 3, scheduling=None, suspend=suspend)


def fails(name):
    return update(500, {**pod(name), "status": {"phase": "Failed"}})


def goes(name):
    return delete(600, "Pod", name)


@pytest.mark.parametrize(
    ("first", "later", "start"),
    [
        (db(3), [update(10, db(1)), fails("db-0")], 20),
        (db(3), [update(10, db(1)), fails("db-2")], 20),
        (db(3), [update(10, db(1)), fails("db-0"), goes("db-0")], 20),
        (db(3), [update(10, db(1)), update(99, db(3)), goes("db-2")], 20),
        (db(3), [update(10, db(1)), update(98, db(0)), update(99, db(1)), goes("db-0")], 20),
        (db(3), [delete(10, "StatefulSet", "db"), add(99, db(3)), fails("db-0")], 20),
        (train(False), [update(10, train(True)), update(99, train(False)), goes("train-00000")], 20),
        (train(False), [update(10, train(True)), add(99, train(False)), goes("train-00000")], 20),
        # These traces remove the pods themselves.
        (db(3), [update(10, db(1)), goes("db-2")], 600),
        (db(3), [update(10, db(1)), update(99, db(2)), goes("db-2")], 600),
        (db(3), [update(10, db(1)), goes("db-2"), update(700, db(3))], 600),
        (db(3), [delete(10, "StatefulSet", "db"), fails("db-0")], 500),
        (web(3), [update(10, web(1)), update(99, web(3)), goes("web-e22dc113a2-00002")], 600),
        (train(False), [update(10, train(True)), update(99, train(True)), goes("train-00000")], 600),
    ],
)
def test_a_change_frees_its_nodes_unless_the_trace_removes_those_very_pods(tmp_path, first, later, start):
    nodes, probe = [add(0, node(name)) for name in "abc"], add(20, pod("probe", meta=lasting(5)))
    replay = replayed(tmp_path, [*nodes, add(0, first), later[0], probe, *later[1:]], policy="fifo")
    assert dict(columns(replay.pods, "pod bound"))["probe"] == start


@pytest.mark.parametrize("failures", [None, [{"node": "a", "down": 5, "up": 25}]], ids=["up", "down"])
@pytest.mark.parametrize(("manifest", "start"), [(obj("v1", "Node", "a", spec={}), 30), (node("a", 4), None)])
def test_an_update_keeps_a_nodes_capacity_unless_it_states_one(tmp_path, failures, manifest, start):
    events = [add(0, node("a")), update(10, manifest), add(30, pod("p", meta=lasting(5)))]
    assert columns(replayed(tmp_path, events, failures=failures).pods, "bound") == [(start,)]
