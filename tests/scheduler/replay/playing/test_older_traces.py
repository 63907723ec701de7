"""What a replay says and does when a trace manages a workload's pods itself, as those of early releases had to."""

import pytest

from gangsched import GangschedError
from tests.scheduler.replay.noted import DURATION, columns, marked, replayed
from tests.scheduler.replay.traces import add, delete, group, node, pod, update

SKIPPED = "(the event is skipped)"
STAYS = (
    "the workload is changed or deleted here, but a later line names one of its pods or groups (the workload's "
    "existing pods stay until they end or the trace deletes them)"
)


def manifest(api, kind, **spec):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": "a"}, "spec": spec}


def template(container="c", **spec):
    meta = {"labels": {"app": "a"}, "annotations": {DURATION: "100s"}}
    return {"metadata": meta, "spec": {"containers": [{"name": container, "image": "x"}], **spec}}


def job(**spec):
    return manifest("batch/v1", "Job", template=template(restartPolicy="Never"), **spec)


def service(kind="StatefulSet", **spec):
    return manifest("apps/v1", kind, selector={"matchLabels": {"app": "a"}}, template=template(), **spec)


def pytorch(replicas=1, **spec):
    roles = {"Worker": {"replicas": replicas, "template": template("pytorch")}}
    return manifest("kubeflow.org/v1", "PyTorchJob", pytorchReplicaSpecs=roles, **spec)


def volcano_job(container="c", replicas=1):
    tasks = [{"name": "t", "replicas": replicas, "template": template(container)}]
    return manifest("batch.volcano.sh/v1alpha1", "Job", tasks=tasks)


def play(tmp_path, *events, **options):
    """The first event is in line 3."""
    return replayed(tmp_path, [add(0, node("n1")), *events], **options)


def runs(replay):
    return sorted(columns(replay.pods, "pod created finished deleted"), key=lambda run: run[:2])


def faults(replay):
    """The warnings that say what the replay did about a line."""
    return [text for text in replay.warnings if text.endswith(")")]


OWN = pod("a-worker-0", duration="50s")
CASES = {
    "the trace's pod replaces an operator's": (
        [add(0, pytorch()), add(5, OWN)],
        [("a-worker-0", 0, None, 5), ("a-worker-0", 5, 55, None)],
        ["t.jsonl:4: Pod/default/a-worker-0: an object of this name exists already (this one replaces it)"],
    ),
    "an operator leaves the trace's pod alone": (
        [add(0, OWN), add(5, pytorch())],
        [("a-worker-0", 0, 50, None)],
        [
            "t.jsonl:4: Pod/default/a-worker-0: the object already exists; update it, or delete it before "
            "adding it again " + SKIPPED
        ],
    ),
    "and so does its update": (
        [add(0, pytorch()), add(5, OWN), update(9, pytorch(2))],
        [("a-worker-0", 0, None, 5), ("a-worker-0", 5, 55, None), ("a-worker-1", 9, 109, None)],
        [
            "t.jsonl:4: Pod/default/a-worker-0: an object of this name exists already (this one replaces it)",
            "t.jsonl:5: Pod/default/a-worker-0: the workload on this line would update this object, but an earlier "
            "line added the object separately from the workload (it is not updated)",
        ],
    ),
    "an operator's pod may be named after its job is gone": (
        [add(0, pytorch()), delete(5, "PyTorchJob", "a"), add(9, OWN)],
        [("a-worker-0", 0, None, 5), ("a-worker-0", 9, 59, None)],
        [],
    ),
    "an update of an operator's job that does not exist is skipped": (
        [update(0, pytorch())],
        [],
        [
            "t.jsonl:3: PyTorchJob/default/a: the object does not exist; check its name, or add it before this "
            f"update {SKIPPED}"
        ],
    ),
    "an update of an operator's job reaches the pods that it created": (
        [add(0, pytorch()), update(5, pytorch(2))],
        [("a-worker-0", 0, 100, None), ("a-worker-1", 5, 105, None)],
        [],
    ),
    "a line may update an operator's pod": (
        [add(0, pytorch()), update(5, pod("a-worker-0", duration="100s"))],
        [("a-worker-0", 0, 100, None)],
        [],
    ),
    "a job without later completions may be added again while it runs": (
        [add(0, job()), add(5, job())],
        [("a-00000", 0, 100, None), ("a-00001", 5, 105, None)],
        [],
    ),
    "a job with later completions may be updated while it runs": (
        [add(0, job(completions=2)), update(5, job(completions=2))],
        [("a-00000", 0, 100, None), ("a-00001", 100, 200, None)],
        [],
    ),
    "a deleted workload leaves its pods to a later line": (
        [add(0, job(parallelism=2)), delete(5, "Job", "a"), delete(9, "Pod", "a-00000")],
        [("a-00000", 0, None, 9), ("a-00001", 0, 100, None)],
        [f"t.jsonl:4: Job/default/a: {STAYS}"],
    ),
    "so does a suspended one": (
        [add(0, job(parallelism=2)), update(5, job(parallelism=2, suspend=True)), delete(9, "Pod", "a-00000")],
        [("a-00000", 0, None, 9), ("a-00001", 0, 100, None)],
        [f"t.jsonl:4: Job/default/a: {STAYS}"],
    ),
    "an update that removes no pod does not warn": (
        [add(0, job()), update(5, job()), delete(9, "Pod", "a-00000")],
        [("a-00000", 0, None, 9)],
        [],
    ),
    "a suspended workload is resumed by adding it again": (
        [add(0, job(suspend=True)), add(5, job())],
        [("a-00000", 0, 105, None)],
        [],
    ),
    "a missing pod of a changed workload is skipped": (
        [add(0, job()), update(5, job()), delete(9, "Pod", "a-7-7")],
        [("a-00000", 0, 100, None)],
        [
            "t.jsonl:5: Pod/default/a-7-7: the object does not exist; check its name, or add it before this deletion "
            f"{SKIPPED}"
        ],
    ),
    "a time limit that is no duration is ignored in a template too": (
        [
            add(
                0,
                job()
                | {
                    "spec": {
                        "template": marked(job()["spec"]["template"], annotations={"gangsched.dev/time-limit": "soon"})
                    }
                },
            )
        ],
        [("a-00000", 0, 100, None)],
        [
            't.jsonl:3: Pod/default/a-00000: metadata.annotations["gangsched.dev/time-limit"]: found text "soon", but '
            "expected a duration such as 300s (numbers with units d, h, m, s, ms, us or ns) (the time limit is ignored)"
        ],
    ),
}


@pytest.mark.parametrize(("events", "pods", "warnings"), CASES.values(), ids=CASES)
def test_a_fault_that_an_early_release_took_only_warns(tmp_path, events, pods, warnings):
    replay = play(tmp_path, *events)
    assert (runs(replay), faults(replay)) == (pods, warnings)


def test_an_update_of_a_volcano_job_that_its_webhook_refuses_is_skipped(tmp_path):
    plain = play(tmp_path, add(0, volcano_job()), policy="volcano")
    replay = play(tmp_path, add(0, volcano_job()), update(5, volcano_job("other")), policy="volcano")
    assert replay.warnings == [
        f"t.jsonl:4: VolcanoJob/default/a: its pod template cannot change; delete it and apply it again {SKIPPED}"
    ]
    assert (replay.jobs, replay.summary["trace"]["events"]) == (plain.jobs, plain.summary["trace"]["events"])


def test_a_pod_that_is_updated_without_its_operators_group_keeps_it(tmp_path):
    replay = play(tmp_path, add(0, pytorch()), update(5, pod("a-worker-0", duration="100s")), operator_gangs="always")
    assert columns(replay.pods, "group finished") == [("a", 100)]
    assert replay.warnings == [
        "t.jsonl:4: Pod/default/a-worker-0: found another group, but expected the same as before "
        "(the pod keeps its group)",
    ]


def test_a_line_about_the_pod_of_a_daemon_set_whose_node_is_gone_is_skipped(tmp_path):
    daemons = add(0, service("DaemonSet"))
    ((name,),) = columns(play(tmp_path, daemons).pods, "pod")
    replay = play(tmp_path, daemons, delete(5, "Node", "n1"), delete(9, "Pod", name))
    assert replay.warnings == [
        f"t.jsonl:5: Pod/default/{name}: the object does not exist; check its name, or add it before this deletion "
        f"{SKIPPED}"
    ]


@pytest.mark.parametrize(
    ("events", "problem"),
    [
        ([add(0, pod("a-0")), add(5, service())], "4: .*Pod/default/a-0.*: the object already exists"),
        ([add(0, service()), add(5, service())], "4: StatefulSet/default/a: add: the object already exists"),
        ([add(0, volcano_job()), update(5, volcano_job(replicas=-1))], "4: .*replicas"),
        (
            [add(0, job(parallelism=0)), update(5, job() | {"metadata": {"name": "b"}})],
            "4: Job/default/b: update: the object does not",
        ),
        ([add(0, job()), add(5, pod("a-00000"))], "4: Pod/default/a-00000: the object already exists"),
        (
            [add(0, pytorch()), *[delete(5, "Pod", "a-worker-0")] * 2],
            "5: Pod/default/a-worker-0: the object does not exist",
        ),
        ([add(0, pytorch()), add(5, OWN), add(9, OWN)], "5: Pod/default/a-worker-0: the object already exists"),
        (
            [add(0, pytorch()), delete(1, "Pod", "a-worker-0"), add(5, OWN), add(9, OWN)],
            "6: .*: the object already exists",
        ),
        ([add(0, job()), update(1, job()), delete(5, "Pod", "ab-0")], "5: Pod/default/ab-0: the object does not exist"),
        ([add(0, job()), update(1, job()), update(5, group("b", 1))], "5: PodGroup/default/b: the object does not"),
        (
            [add(0, job()), update(1, job()), delete(5, "ResourceQuota", "a")],
            "5: ResourceQuota/default/a: the object does not",
        ),
        ([add(0, marked(pod("a"), annotations={DURATION: "long"}))], "3: Pod/default/a: .*duration"),
        (
            [add(0, pod("a")), update(1, marked(pod("a"), annotations={DURATION: "long"}))],
            "4: Pod/default/a: .*duration",
        ),
    ],
)
def test_what_no_release_took_is_an_error(tmp_path, events, problem):
    with pytest.raises(GangschedError, match=rf"t\.jsonl:{problem}"):
        play(tmp_path, *events)


CLASS = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "p"}, "value": 1}


@pytest.mark.quick(only=["events0-3"])
@pytest.mark.parametrize(
    ("events", "count"),
    [
        ([add(0, pod("a")), update(1, pod("a")), delete(2, "Pod", "a")], 3),
        ([add(0, job(parallelism=3))], 3),
        ([add(0, job(parallelism=3)), delete(1, "Job", "a")], 6),
        ([add(0, job(parallelism=0))], 0),
        ([add(0, job(parallelism=0)), update(1, job(parallelism=0)), delete(2, "Job", "a")], 2),
        ([add(0, CLASS), delete(1, "PriorityClass", "p")], 2),
        ([update(0, pytorch())], 0),
    ],
)
def test_the_events_of_a_workload_count_the_objects_that_they_change(tmp_path, events, count):
    assert play(tmp_path, *events).summary["trace"]["events"] == 1 + count


def test_an_invalid_object_of_a_kind_that_an_early_release_skipped_is_counted_as_skipped(tmp_path):
    assert play(tmp_path, add(0, pytorch(-1))).notes[-1] == "skipped objects of other kinds: PyTorchJob (1)"


def test_a_workload_cannot_use_a_class_that_the_trace_has_deleted(tmp_path):
    urgent = manifest("batch/v1", "Job", template=template(restartPolicy="Never", priorityClassName="p"))
    with pytest.raises(GangschedError, match=r"t\.jsonl:5: .*priorityClassName"):
        play(tmp_path, add(0, CLASS), delete(1, "PriorityClass", "p"), add(2, urgent))
