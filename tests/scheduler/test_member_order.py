"""A gang's members are tried in the order of their creation, by every route.

Nodes have 8 and 4 GPUs. If the evaluator goes first, it takes room on the large node, and the gang never starts.
"""

from datetime import timedelta
from uuid import UUID

import pytest

from gangsched import Engine, make_node, make_pod, make_pod_group, make_pods, replay_trace, to_manifest

GPUS = {"worker-0": 8, "worker-1": 3, "evaluator": 1}
STARTED = {"default/worker-0": "large", "default/worker-1": "small", "default/evaluator": "small"}
NODES = [make_node(name).capacity(cpu=64, gpu=gpus).obj() for name, gpus in (("large", 8), ("small", 4))]
GROUP = make_pod_group("job").min_count(3).disruption("all").obj()
URGENT = make_pod("urgent").requests(gpu=8).priority(9).annotation("gangsched.dev/duration", "60s").obj()


def members(*names):
    pods = (make_pod(name).in_group("job").owner("Trainer", "job") for name in names or GPUS)
    return [pod.requests(cpu=1, gpu=GPUS[pod.obj().name]).obj() for pod in pods]


def engine_with(*objects, **options):
    engine = Engine(**options)
    engine.apply(*objects)
    return engine


def bindings(engine):
    engine.run()
    return dict(engine.bindings)


def dump(seconds):
    """Return the cluster as a server lists it: by name, with the second in which each pod was created."""
    items = [to_manifest(obj) for obj in (*NODES, GROUP, *members(*sorted(GPUS)))]
    for number, item in enumerate(items):
        created = f"2026-03-01T10:00:{seconds.get(item['metadata']['name'], 0):02}Z"
        item["metadata"] |= {"uid": str(UUID(int=number + 1, version=4)), "creationTimestamp": created}
    return {"apiVersion": "v1", "kind": "List", "items": items}


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("as_input", [lambda obj: obj, to_manifest], ids=["built", "manifests"])
def test_unlike_members_go_in_the_order_in_which_they_are_applied(as_input, accelerators):
    def started(*names):
        return bindings(engine_with(*map(as_input, (*NODES, GROUP, *members(*names))), accelerators=accelerators))

    assert started("worker-0", "worker-1", "evaluator") == STARTED
    assert started("evaluator", "worker-0", "worker-1") == {}


def test_members_that_come_before_their_group_keep_their_order():
    assert bindings(engine_with(*NODES, *members(), GROUP)) == STARTED


def test_an_edit_leaves_a_member_its_place():
    assert bindings(engine_with(*NODES, GROUP, *members(), *members("worker-0"))) == STARTED


def test_members_that_a_user_creates_again_take_their_new_order():
    engine = engine_with(*NODES, GROUP, *members("evaluator", "worker-0", "worker-1"))
    assert bindings(engine) == {}
    engine.delete(*members())
    engine.apply(*members())
    assert bindings(engine) == STARTED


def test_an_elastic_gang_starts_its_first_pods():
    pods = make_pods(12, "job").in_group("job").requests(gpu=2)
    engine = engine_with(NODES[0], make_pod_group("job").min_count(2).obj(), *pods.obj())
    assert list(bindings(engine)) == [f"default/job-{number}" for number in range(4)]


@pytest.mark.parametrize(("evaluator", "expected"), [(3, STARTED), (0, {})])
def test_the_members_of_a_dump_go_by_their_creation_times(evaluator, expected):
    assert bindings(engine_with(dump({"worker-0": 1, "worker-1": 2, "evaluator": evaluator}))) == expected


@pytest.mark.parametrize(("evaluator", "is_waiting"), [(3, False), (0, True)])
def test_why_judges_a_dump_in_that_order(evaluator, is_waiting):
    answer = engine_with(dump({"worker-0": 1, "worker-1": 2, "evaluator": evaluator})).why("job")
    assert ("would fit if worker-0 went first" in " ".join(str(answer).split())) == is_waiting


def test_a_core_without_a_host_also_follows_the_creation_times():
    core = Engine().core
    created = {"evaluator": 3, "worker-0": 1, "worker-1": 2}
    for name, second in created.items():
        core.add(make_pod(name).in_group("job").created(timedelta(seconds=second)).obj())
    core.add(GROUP)
    (entity,) = core.queue_state().active
    assert entity.members == {GROUP.key: tuple(GPUS)}


def forked(engine, _folder):
    return engine.fork()


def loaded(engine, folder):
    engine.save(folder / "saved")
    return Engine.load(folder / "saved")


def reconfigured(engine, _folder):
    engine.reconfigure(Engine(policy="drf").config)
    return engine


@pytest.mark.parametrize("copied", [forked, loaded, reconfigured])
def test_a_copy_keeps_the_order_of_waiting_members_and_of_their_replacements(copied, tmp_path):
    engine = copied(engine_with(*NODES, GROUP, *members()), tmp_path)
    assert bindings(engine) == STARTED
    engine = copied(engine, tmp_path)
    engine.evict("podgroup/job")
    assert bindings(engine) == STARTED


def test_a_member_that_was_once_replaced_alone_keeps_its_place():
    engine = engine_with(*NODES, GROUP, *members())
    for victim in ("pod/worker-0", "podgroup/job"):
        engine.run()
        engine.advance(5)
        engine.evict(victim)
    assert bindings(engine) == STARTED


def test_no_place_outlives_its_pod():
    engine = engine_with(*NODES, GROUP, *members())
    engine.run()
    engine.finish("pod/worker-0")
    engine.delete(*members("worker-1", "evaluator"))
    assert engine.core.world.forest.ties.export_state()["member_places"] == {}


@pytest.mark.parametrize("grace", [0, 30])
def test_a_preempted_gang_starts_again(grace):
    events = [(0, (*NODES, GROUP, *members())), (10, (URGENT,))]
    trace = [{"gangsched_trace": 1}, *({"t": time, "add": list(map(to_manifest, added))} for time, added in events)]
    replay = replay_trace(trace, grace=grace, until=400, quiet=True)
    assert {row["pod"] for row in replay.evictions} == set(STARTED)
    assert {row["pod"]: row["node"] for row in replay.pods if row["bound"] and row["group"]} == STARTED


@pytest.mark.parametrize("path", ["engine", "job-level"])
def test_the_twelve_pods_of_a_row_go_by_their_numbers_also_after_an_eviction(path):
    rows = [
        {"submit": 0, "duration": 100, "gpus": 96, "priority": 0},
        {"submit": 10, "duration": 10, "gpus": 8, "priority": 9},
    ]
    options = {"policy": "fifo", "plugins": ["Priority", "DefaultPreemption"], "full_engine": path == "engine"}
    replay = replay_trace(rows, "12x8gpu", quiet=True, **options)
    assert replay.summary["path"] == path
    for start in (0, 20):
        nodes = {row["pod"]: row["node"] for row in replay.pods if row["bound"] == start}
        in_order = [nodes[f"default/job-000001-{number}"] for number in range(12)]
        assert in_order == sorted(in_order)
