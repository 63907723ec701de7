"""Every route names HAMi's slots, Coscheduling's preemption and Volcano's NamespaceQueues, as none is modelled."""

import json
from pathlib import Path

import pytest

from gangsched import Engine
from gangsched.live.recording.record import Recorder
from tests.scheduler.cli.command import gangsched
from tests.scheduler.live.conftest import serve  # noqa: F401
from tests.scheduler.live.scripted import changed, stored
from tests.scheduler.why.manifests import VOLCANO, as_list, dumped, loaded, node, obj, pod, queue, vcjob, with_meta

HAMI = "HAMi's GPU sharing is not modelled"
POD_BY_POD = "Coscheduling's preemption is not judged"
NAMESPACE_QUEUES = "NamespaceQueues are not modelled"
CREATED = {"creationTimestamp": "2026-01-01T00:00:00Z"}


@pytest.fixture(autouse=True)
def folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def says(texts, words):
    return any(words in text for text in texts)


def write_trace(manifests):
    lines = [{"gangsched_trace": 1}, *({"t": 0, "add": each} for each in manifests)]
    Path("trace.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))


# --- HAMi -------------------------------------------------------------------------------------------------------------


def hami_node(key="hami.io/node-nvidia-register"):
    return with_meta(node("n", gpus=20), annotations={key: '[{"id": "GPU-0", "count": 10}]'}, **CREATED)


@pytest.mark.quick(only=["sweep jobs.csv --nodes nodes.json --policy fifo --seeds 1 --no-cache -j 1"])
@pytest.mark.parametrize(
    "command",
    [
        "run -f cluster.json",
        "run -f pod.json --nodes nodes.json",
        "why -f cluster.json",
        "explain pod/p -f cluster.json",
        "top queues -f cluster.json",
        "whatif -f nodes.json --add pod.json",
        "whatif -f pod.json --nodes 1x8gpu --add nodes.json",
        "replay trace.jsonl",
        "replay list.json",
        "replay jobs.csv --nodes nodes.json",
        "compare jobs.csv --nodes nodes.json --policy fifo --policy drf -j 1",
        "sweep jobs.csv --nodes nodes.json --policy fifo --seeds 1 --no-cache -j 1",
    ],
)
def test_every_command_warns_of_a_node_with_hami(command):
    waiting = with_meta(pod("p", gpus=4), **CREATED)
    files = {"nodes": [hami_node()], "pod": [waiting], "cluster": [hami_node(), waiting]}
    for name, manifests in (files | {"list": map(dumped, files["cluster"])}).items():
        Path(f"{name}.json").write_text(as_list(list(manifests)))
    write_trace(files["cluster"])
    Path("jobs.csv").write_text("name,submit,duration,gpus\na,0,10,4\n")
    result = gangsched(*command.split())
    assert (result.exit_code, HAMI in result.stderr) == (0, True), result.stderr


def test_dump_and_record_warn_of_hami_and_so_do_their_files(serve):  # noqa: F811
    objects = [hami_node(), with_meta(pod("p", gpus=4), **CREATED)]
    serve(*objects)
    taken, told = gangsched("dump", "--context", "prod"), []
    Path("dump.json").write_text(taken.stdout)
    recorder = Recorder(Path("r.jsonl"), "test", CREATED["creationTimestamp"], told.append)
    for each in (*objects, with_meta(hami_node(), name="m")):
        recorder.write(changed(stored(each)), 0)
    recorder.close()
    assert HAMI in taken.stderr
    assert [HAMI in str(note) for note in told] == [True]
    for command in ("why -f dump.json", "why --context prod", "replay r.jsonl"):
        assert HAMI in gangsched(*command.split()).stderr, command


@pytest.mark.parametrize(
    ("key", "is_hami"),
    [
        ("hami.io/node-nvidia-register", True),
        ("hami.io/node-register-Ascend910B", True),
        ("4pd.io/node-nvidia-register", True),
        ("example.com/node-nvidia-register", False),
    ],
)
def test_an_answer_names_hami_for_a_pod_that_asks_for_its_slots_also_after_a_checkpoint(key, is_hami):
    loaded(hami_node(key), pod("gpu", gpus=4), pod("cpu", gpus=0)).save("saved")
    engine = Engine.load("saved")
    assert says(engine.warnings, HAMI) == says(engine.why("pod/gpu").not_modelled, HAMI) == is_hami
    assert not engine.why("pod/cpu").not_modelled


# --- Coscheduling -----------------------------------------------------------------------------------------------------


def coscheduled(scheduler, running_priority=-1, **spec):
    """A gang of the priority 0 waits beside a running pod, which it cannot replace with both its members."""
    meta = {"labels": {"scheduling.x-k8s.io/pod-group": "g"}}
    gang = obj("scheduling.x-k8s.io/v1alpha1", "PodGroup", "g", spec={"minMember": 2})
    old = pod("old", nodeName="n", priority=running_priority)
    return [node("n"), old, gang, *(pod(name, meta=meta, schedulerName=scheduler, **spec) for name in "ab")]


def test_an_answer_about_a_group_of_coscheduling_says_that_its_preemption_is_not_judged():
    engine = loaded(*coscheduled("default-scheduler"), pod("lone", gpus=9))
    assert says(engine.why("podgroup/g").not_modelled, POD_BY_POD)
    assert not says(engine.why("pod/lone").not_modelled, POD_BY_POD)


@pytest.mark.parametrize(
    "command", ["why podgroup/g -f in.json", "explain podgroup/g -f in.json", "run -f in.json", "replay trace.jsonl"]
)
def test_commands_say_so_without_a_configuration(command):
    Path("in.json").write_text(as_list(coscheduled("default-scheduler")))
    write_trace(coscheduled("default-scheduler"))
    assert POD_BY_POD in " ".join(gangsched(*command.split()).output.split())


@pytest.mark.parametrize(
    "command", ["why podgroup/g -f in.json", "explain podgroup/g -f in.json", "replay trace.jsonl"]
)
@pytest.mark.parametrize(
    ("fields", "options"),
    [({"running_priority": 0}, ""), ({"preemptionPolicy": "Never"}, ""), ({}, "--policy fifo")],
    ids=["no lower priority", "it never preempts", "the policy never preempts"],
)
def test_no_command_mentions_that_preemption_where_nothing_could_be_evicted(command, fields, options):
    manifests = coscheduled("default-scheduler", **fields)
    Path("in.json").write_text(as_list(manifests))
    write_trace(manifests)
    assert POD_BY_POD not in " ".join(gangsched(*command.split(), *options.split()).output.split())


@pytest.mark.parametrize("scheduler", ["volcano", "gangsched"])
def test_another_scheduler_of_such_a_group_does_not_preempt_as_coscheduling(scheduler):
    engine = loaded(*map(dumped, coscheduled(scheduler)))
    assert not says(engine.why("podgroup/g").not_modelled, POD_BY_POD)


# --- NamespaceQueues --------------------------------------------------------------------------------------------------

IN_QUEUE = {"annotations": {"scheduling.volcano.sh/queue-name": "namespace/training"}}
IN_NAMESPACE_QUEUE = {
    "job": [vcjob("j", 1, queue="namespace/training")],
    "pod": [pod("j", meta=IN_QUEUE, schedulerName="volcano")],
    "group": [
        obj(VOLCANO, "PodGroup", "j", spec={"minMember": 1, "queue": "namespace/training"}),
        pod("j-0", meta={"annotations": {"scheduling.k8s.io/group-name": "j"}}, schedulerName="volcano"),
    ],
}


@pytest.mark.parametrize("work", IN_NAMESPACE_QUEUE.values(), ids=IN_NAMESPACE_QUEUE)
def test_a_namespace_queue_is_said_to_be_not_modelled_and_never_to_be_absent(work):
    [answer] = loaded(node("n"), queue("training"), *work).why()
    assert "is a NamespaceQueue, which is not modelled." in answer.summary
    assert says(answer.not_modelled, NAMESPACE_QUEUES)
    assert "create-queue" not in [remedy.kind for remedy in answer.remedies]
    write_trace([node("n"), queue("training"), *work])
    replayed = gangsched("replay", "trace.jsonl").output
    assert (NAMESPACE_QUEUES in replayed, "does not exist" in replayed, "add that" in replayed) == (True, False, False)


def test_a_namespace_queue_concerns_volcanos_other_jobs_and_no_other_pod():
    engine = loaded(node("n"), *IN_NAMESPACE_QUEUE["group"], vcjob("other"), pod("plain", gpus=9))
    assert says(engine.why("other").not_modelled, NAMESPACE_QUEUES)
    assert not engine.why("plain").not_modelled
