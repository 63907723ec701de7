"""``why``, ``run`` and a replay call a wait beside a Pool a deadlock only if no job's end can start the job."""

import json

import pytest

from gangsched import replay_trace
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import QUEUE_NAME
from tests.pool_manifests import job, member, pool
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.pool_runs import settled, stuck
from tests.scheduler.why.launchers import TOLERANT, tainted, with_launcher
from tests.scheduler.why.manifests import GPU, as_list, loaded, node, pod, queue, vcjob
from tests.scheduler.why.readings import gang

FULL = pool(max=2), member("m1"), member("m2")
IN_QUEUE = {QUEUE_NAME: "a"}
AT_MAXIMUM = "The pools that have nodes for it are at their maximum."
DEADLOCK = (
    "Deadlock with a pool: the pool is at its maximum, and keeps its nodes for a gang that needs more;"
    " raise the maximum."
)


def said(engine, name):
    """The autoscaler's line, which must be the same in the job's own answer and in the list of all jobs."""
    answer = engine.why(name)
    (listed,) = engine.why()
    assert listed.autoscaler == answer.autoscaler
    return answer.autoscaler.text


def test_a_gang_in_a_busy_pool_is_in_no_deadlock():
    engine = settled(*FULL, pod("old", nodeName="m1"), *gang(8, 8))
    assert said(engine, "g") == AT_MAXIMUM
    engine.finish("old")
    engine.run()
    assert len(engine.bindings) == 2


@pytest.mark.parametrize(
    "objects",
    [
        pytest.param([pod("old", nodeName="m1"), *gang(8, 8, 8)], id="too large"),
        pytest.param([pod("old", 0, nodeName="m1"), *gang(8, 7, 7)], id="too large only together"),
        pytest.param([pod("service", nodeName="m1", restartPolicy="Always"), *gang(8, 8)], id="nothing ends"),
        pytest.param(
            [
                node("cpu", 0),
                pod("old", 0, nodeName="cpu"),
                pod("service", nodeName="m1", restartPolicy="Always"),
                *gang(8, 8),
            ],
            id="the end frees a useless node",
        ),
    ],
)
def test_a_gang_that_no_end_helps_is_in_a_deadlock(objects):
    assert said(settled(*FULL, *objects), "g") == DEADLOCK


@pytest.mark.parametrize("jobs", [{"first": 1, "second": 1}, {"second": 2}], ids=["another job", "its own pod"])
def test_a_job_that_its_queue_holds_until_an_end_is_in_no_deadlock(jobs):
    manifests = [job(name, pods, 4, seconds=3600, annotations=IN_QUEUE) for name, pods in jobs.items()]
    limited = queue("a", capability={GPU: 4})
    engine = loaded(pool(), limited, *manifests, policy="proportion", finish_by_duration=True, idle=True)
    engine.run_until(600 * SECOND)
    assert said(engine, "job/second").startswith("No pool adds a node for it: the autoscaler counts on free capacity")
    engine.run_until(4000 * SECOND)
    assert [key.partition("-")[0] for key in engine.bindings] == ["default/second"]


@pytest.mark.parametrize(("gpus", "is_deadlock"), [(0, True), (8, False)])
def test_volcanos_enqueue_is_in_a_deadlock_unless_an_end_frees_what_it_lacks(gpus, is_deadlock):
    engine = settled(pool(), node("n", gpus), pod("old", gpus, nodeName="n"), vcjob("g", 1))
    lead = "Deadlock with a pool" if is_deadlock else "No pool adds a node for it"
    assert said(engine, "g").startswith(f"{lead}: Volcano's enqueue waits for nodes")
    engine.finish("old")
    engine.run()
    assert bool(engine.bindings) != is_deadlock


def test_a_gang_that_is_proved_to_start_after_an_end_is_in_no_deadlock():
    """Packing the largest pod first finds no room for this gang on the empty nodes, but the scheduler does."""
    nodes = pool(max=2, gpus=10), *(member(name, pool(gpus=10)) for name in ("m1", "m2"))
    engine = settled(*nodes, pod("old", 10, nodeName="m1"), *gang(4, 4, 3, 3, 3, 3))
    answer = engine.why("g")
    assert "wait-for-jobs" in [remedy.kind for remedy in answer.remedies]
    assert answer.autoscaler.text == AT_MAXIMUM


def test_a_launcher_does_not_hide_the_deadlock_of_its_gang():
    root, *pods = with_launcher(2)
    root["metadata"]["annotations"] = IN_QUEUE
    engine = settled(tainted(), node("cpu", 0), queue("a", capability={GPU: 8}), root, *pods, policy="proportion")
    assert list(stuck(engine)) == ["refused-room"]
    assert said(engine, "g").startswith("Deadlock with a pool: the autoscaler counts on free capacity")


def test_a_launcher_with_room_needs_no_pool_while_its_queue_holds_the_gang():
    """The autoscaler gives the pool's free node to the rival, which the queue holds too."""
    root, *pods = with_launcher(1)
    root["metadata"]["annotations"] = IN_QUEUE
    old = pod("old", nodeName="n", meta={"annotations": IN_QUEUE})
    rival = pod("a-first", meta={"annotations": IN_QUEUE}, **TOLERANT)
    cluster = tainted(max=1), node("n"), queue("a", capability={GPU: 8})
    assert settled(*cluster, old, rival, root, *pods, policy="proportion").why("g").autoscaler.text == AT_MAXIMUM


SERVICE = pod("service", nodeName="m1", restartPolicy="Always")


@pytest.mark.parametrize(
    ("objects", "is_deadlock"),
    [
        pytest.param([pod("old", nodeName="m1"), *gang(8, 8)], False, id="busy"),
        pytest.param([pod("old", nodeName="m1"), *gang(8, 8, 8)], True, id="too large"),
        pytest.param([SERVICE, *gang(8, 8)], True, id="nothing ends"),
        pytest.param([SERVICE, pod("old", 0, nodeName="m2"), *gang(8, 8)], True, id="a service leaves too little"),
        pytest.param(
            [node("other", unschedulable=True), SERVICE, pod("old", 0, nodeName="m2"), *gang(8, 8)],
            True,
            id="beside a node that it may not use",
        ),
    ],
)
def test_run_reports_no_deadlock_in_a_pool_that_is_only_busy(objects, is_deadlock):
    result = gangsched("run", "-f", "-", "-o", "json", stdin=as_list([*FULL, *objects]))
    found = [(each["kind"], each["jobs"]) for each in json.loads(result.stdout)["poolDeadlocks"]]
    assert found == ([("at-maximum", ["podgroup/default/g"])] if is_deadlock else [])


def test_run_names_only_the_gang_that_no_end_helps():
    gangs = *gang(1, 8, name="fits"), *gang(1, 8, 8, 8, name="huge")
    objects = [*FULL, pod("old", nodeName="m1"), *gangs]
    result = gangsched("run", "-f", "-", "-o", "json", stdin=as_list(objects))
    assert [each["jobs"] for each in json.loads(result.stdout)["poolDeadlocks"]] == [["podgroup/default/huge"]]


@pytest.mark.parametrize(
    ("pods", "later", "deadlocks"),
    [(3, [{"t": 36_000, "delete": "podgroup/old"}], 0), (9, [{"t": 36_000, "delete": "podgroup/old"}], 1), (3, [], 1)],
    ids=["a later end", "too large", "the whole trace"],
)
def test_a_replay_that_is_cut_reports_no_deadlock_in_a_busy_pool(pods, later, deadlocks):
    events = [{"t": 0, "add": gang(6, 6, name="old")}, {"t": 600, "add": gang(*[2] * pods, name="new")}, *later]
    run = replay_trace([{"gangsched_trace": 1}, *events], pool="0..2x8gpu", until="2h", quiet=True)
    assert [each["kind"] for each in run.summary.get("pool_deadlocks", ())] == ["at-maximum"] * deadlocks
