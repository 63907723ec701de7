"""One request with the root of an ended job, and enough pods for its minimum, begins a new job."""

import pytest

from gangsched import Recorder, make_pod_group, to_manifest
from tests.scheduler.host.time.trees import cluster, composite, gang, running


def tree(minimum=2, names="ab"):
    return [composite("t", minimum), *(obj for name in names for obj in gang(name, "10m", parent="t"))]


def lives(*requests, every=60):
    """Apply one request in each period of so many minutes. Return when each job was created and finished."""
    engine = cluster(2)
    recorder = Recorder(engine)
    for number, request in enumerate(requests):
        engine.run_until(f"{number * every}m", lambda request=request: engine.apply(request))
    engine.run()
    return [(job["created"] / 60, job["finished"] / 60) for job in recorder.result().whole_jobs]


@pytest.mark.parametrize("as_manifests", [False, True])
@pytest.mark.parametrize(
    "submission",
    [tree(), gang("g", pods=2, pod_duration="10m"), gang("g", pods=1, pod_duration="10m")],
    ids=["tree", "gang", "gang of one"],
)
def test_each_submission_is_a_job(submission, as_manifests):
    request = [to_manifest(obj) for obj in submission] if as_manifests else submission
    assert lives(request, request) == [(0, 10), (60, 70)]


def test_a_submission_in_the_instant_of_the_end_is_a_job():
    assert lives(tree(), tree(), every=10) == [(0, 10), (10, 20)]


def test_the_ended_children_do_not_count_for_the_new_job():
    engine = cluster(2, tree())
    engine.run_until("1h")
    engine.apply(gang("other"))
    engine.run_until("61m")
    engine.apply(tree(names="cd"))
    assert running(engine, "62m") == {"other": 1}


@pytest.mark.parametrize(
    ("first", "second"),
    [
        pytest.param(tree(), tree(names="cd")[1:], id="without the root"),
        pytest.param(tree(), tree(names="c"), id="too few pods"),
        pytest.param(tree(1, "a"), tree(1, "c"), id="a minimum of one"),
        pytest.param([*tree(), gang("z", "10m", parent="t")[0]], tree(names="cd"), id="a declared stage"),
    ],
)
def test_a_later_stage_joins_the_old_job(first, second):
    assert lives(first, second) == [(0, 70)]


def test_a_pod_without_its_group_is_a_later_stage_of_a_gang_of_one():
    group, pod = gang("g", pods=1, pod_duration="10m")
    assert lives([group, pod], [pod]) == [(0, 70)]


def test_a_request_that_has_pods_for_an_old_group_joins_the_old_job():
    assert lives(tree(), [*tree(names="cd"), gang("a")[1]]) == [(0, 80)]


def test_a_root_of_minimum_one_begins_a_new_job_after_its_deletion():
    engine = cluster(2)
    recorder = Recorder(engine)
    engine.apply(tree(1))
    engine.run_until("1h")
    engine.delete("compositepodgroup/t")
    engine.apply(tree(1))
    engine.run()
    assert [(job["created"], job["finished"]) for job in recorder.result().whole_jobs] == [(0, 600), (3600, 4200)]


def test_a_finished_job_that_is_applied_again_with_its_group_begins_no_job():
    containers = [{"name": "main", "image": "train"}]
    pod = {"schedulingGroup": {"podGroupName": "g"}, "restartPolicy": "Never", "containers": containers}
    template = {"metadata": {"annotations": {"gangsched.dev/duration": "10m"}}, "spec": pod}
    spec = {"parallelism": 2, "completions": 2, "template": template}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": spec}
    request = [to_manifest(make_pod_group("g").min_count(2).obj()), job]
    engine = cluster(2)
    recorder = Recorder(engine)
    engine.apply(request)
    engine.run_until("1h", lambda: engine.apply(request))
    engine.run()
    gangs = recorder.result().summary["gangs"]
    assert (gangs["submitted"], gangs["never_placed"]) == (1, 0)
