"""A replay and ``why`` name the job that a trace leaves below its minimum."""

import pytest
from attrs import evolve

from gangsched import engine_at
from gangsched_framework.durations import TIME_LIMIT
from gangsched_framework.testing import make_composite_pod_group, make_pod_group, make_pods
from tests.scheduler.replay.noted import DURATION, noted

ROOT = make_composite_pod_group("tree").min_group_count(2).annotation(DURATION, "1h")
WARNING = (
    "1 job stays below its minimum, and so holds nodes for ever without progress; the first is "
    "compositepodgroup/default/tree. Add the pods or children that it lacks, or delete the whole job"
)
BELOW = "the job is below its minimum, and makes no progress"
LOST_CHILD = {"t": 60, "delete": "podgroup/a"}


def child(name):
    pods = make_pods(2, name).in_group(name).requests(gpu=1).obj()
    return [make_pod_group(name).parent("tree").min_count(2).obj(), *pods]


def trace(*events):
    return [{"gangsched_trace": 1}, {"t": 0, "add": [ROOT.obj(), child("a"), child("b")]}, *events]


def outcome(*events, **options):
    replay = noted(trace(*events), nodes="1x8gpu", **options)
    return replay.whole_jobs[0]["outcome"], [text for text in replay.warnings if "for ever" in text]


@pytest.mark.parametrize(
    ("event", "clause"),
    [
        (LOST_CHILD, BELOW),
        ({"t": 60, "update": ROOT.min_group_count(3).obj()}, BELOW),
        ({"t": 60, "delete": "pod/a-0"}, "child a is below its minimum of 2 pods, so the job makes no progress"),
    ],
)
def test_a_stalled_job_is_named(event, clause):
    assert outcome(event) == ("stalled", [WARNING])
    answer = engine_at(trace(event, {"t": 9000, "delete": "tree"}), "2h", nodes="1x8gpu").why("tree")
    assert (answer.state, answer.summary) == ("running", f"No pod waits for a node, but {clause}. It is on node-1.")


def test_the_advised_events_end_the_job():
    assert outcome(LOST_CHILD, {"t": 120, "add": child("c")}) == ("succeeded", [])
    assert outcome({"t": 60, "delete": "pod/a-0"}, {"t": 120, "add": child("a")[1]}) == ("succeeded", [])
    assert outcome(LOST_CHILD, {"t": 120, "delete": "tree"}) == ("deleted", [])


def test_a_tree_that_loses_an_optional_child_is_not_stalled():
    events = [{"t": 0, "add": child("c")}, LOST_CHILD]
    assert outcome(*events) == ("succeeded", [])
    assert engine_at(trace(*events), "2m", nodes="1x8gpu").why("tree").summary == "Nothing waits: it is on node-1."


def test_a_replay_that_is_cut_gets_no_warning():
    assert outcome(LOST_CHILD, at={120: child("c")}, until=90) == ("stalled", [])


@pytest.mark.parametrize("events", [[], [{"t": 60, "delete": "pod/a-0"}]])
def test_nobody_is_told_to_wait_for_a_stalled_job(events):
    large = {"t": 70, "add": make_pods(1, "large").requests(gpu=8).obj()}
    answer = engine_at(trace(*events, large), "2m", nodes="1x8gpu").why("large-0")
    assert ("wait-for-jobs" in [each.kind for each in answer.remedies]) == (not events)


@pytest.mark.parametrize(
    ("annotation", "deadline", "does_end"),
    [(TIME_LIMIT, None, False), (TIME_LIMIT, 7200, True), (DURATION, None, True)],
)
def test_a_stalled_job_is_worth_a_wait_only_if_its_pods_end_by_themselves(annotation, deadline, does_end):
    group = make_pod_group("a").min_count(2).annotation(DURATION, "1h").obj()
    pods = make_pods(2, "a").in_group("a").requests(gpu=1).annotation(annotation, "2h").obj()
    pods = [evolve(pod, spec=evolve(pod.spec, active_deadline=deadline)) for pod in pods]
    large = make_pods(1, "large").requests(gpu=8).obj()
    events = [{"t": 0, "add": [group, pods]}, {"t": 60, "delete": "pod/a-0"}, {"t": 70, "add": large}]
    engine = engine_at([{"gangsched_trace": 1}, *events], "2m", nodes="1x8gpu")
    assert ("wait-for-jobs" in [each.kind for each in engine.why("large-0").remedies]) == does_end
    engine.run_until("3h")
    assert ("default/large-0" in engine.bindings) == does_end


@pytest.mark.parametrize("deadline", [{}, {"activeDeadlineSeconds": 7200}])
def test_a_stalled_tree_is_worth_a_wait_if_its_last_job_has_a_deadline(deadline):
    container = {"name": "c", "image": "x", "resources": {"limits": {"nvidia.com/gpu": 1}}}
    pod = {"restartPolicy": "Never", "schedulingGroup": {"podGroupName": "b"}, "containers": [container]}
    spec = {"template": {"spec": pod}, **deadline}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": spec}
    tree = [ROOT.obj(), child("a"), make_pod_group("b").parent("tree").min_count(1).obj(), job]
    large = make_pods(1, "large").requests(gpu=8).obj()
    events = [{"t": 0, "add": tree}, LOST_CHILD, {"t": 70, "add": large}]
    engine = engine_at([{"gangsched_trace": 1}, *events], "2m", nodes="1x8gpu").fork()
    assert ("wait-for-jobs" in [each.kind for each in engine.why("large-0").remedies]) == bool(deadline)
    engine.run_until("3h")
    assert ("default/large-0" in engine.bindings) == bool(deadline)
