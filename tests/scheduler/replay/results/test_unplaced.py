"""The reason that a replay gives for a pod or gang that was never placed."""

import pytest

from gangsched import replay_trace
from gangsched_framework.objects import QUEUE_NAME
from tests import kueue_manifests as kueue
from tests.plugins.queue_sort.elastic import gang, node, queue, replicas
from tests.scheduler.replay import traces
from tests.scheduler.replay.noted import marked, noted, replayed, row
from tests.scheduler.why import manifests


@pytest.mark.parametrize("retry", ["on-release", "backoff"])
def test_a_child_that_is_denied_its_turn_until_its_job_goes_names_the_limit(retry):
    tree = replicas("a", "a", 3)
    start = [node("n0", 8), queue("a"), queue("b"), *tree, *gang("b", "b", 6, 1)]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": start}, {"t": 60, "delete": tree[::-1]}]
    run = replay_trace(events, policy="proportion", retry=retry, quiet=True)
    reasons = [row["why"] for row in run.pods if row["pod"].startswith("default/a-r2")]
    assert reasons == ["deleted; passed over: queue a: nvidia.com/gpu 5 would exceed deserved 4"] * 2


def reasons_of(objects, **options):
    run = replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": objects}], quiet=True, **options)
    return [job["why"] for job in run.jobs]


def test_a_gang_whose_pods_a_quota_refuses_was_not_created():
    quota = manifests.obj("v1", "ResourceQuota", "q", spec={"hard": {"pods": 0}})
    (reason,) = reasons_of([node("n", 8), quota, manifests.job("j", 2, manifests.template(1))])
    assert reason.startswith("not created: ")


def test_a_gang_that_kueue_holds_was_not_admitted():
    job = marked(manifests.job("j", 2, manifests.template(1)), labels={"kueue.x-k8s.io/queue-name": "lab"})
    (reason,) = reasons_of([kueue.flavor(), kueue.node(), *kueue.queue("lab", 1), job], policy="kueue")
    assert reason.startswith("not admitted by Kueue: ")


@pytest.mark.parametrize(("minimum", "is_named"), [(9, True), (8, False)])
def test_a_deleted_job_was_too_large_only_if_it_needed_all_its_pods(minimum, is_named):
    large = gang("large", "b", 9, minimum)
    start = [node("n", 8), queue("a"), queue("b"), *gang("runs", "a", 1, 1)]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": start}, {"t": 1, "add": large}, {"t": 9, "delete": large[::-1]}]
    assert ("needs more GPUs than the cluster has" in str(noted(events, policy="drf").warnings)) == is_named


def test_of_several_jobs_that_are_too_large_the_first_is_named():
    jobs = [row("fits", queue="a"), row("first", gpus=16, queue="b"), row("second", 1, gpus=16, queue="b")]
    assert "job first (1 more) of queue b needs more GPUs" in str(noted(jobs, nodes="1x8gpu", policy="drf").warnings)


@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize(
    ("other", "is_blamed"), [((0, 10), True), ((0, 100), False), ((60, 100), False)], ids=["ended", "runs", "to come"]
)
def test_a_job_without_a_duration_is_blamed_only_once_nothing_else_can_happen(other, is_blamed, full_engine):
    def job(name, gpus, start, end):
        times = {"creation_time": start, "scheduled_time": start, "deletion_time": end}
        return {
            "instance_sn": name,
            "app_name": "a",
            "cpu_request": 1,
            "gpu_request": gpus,
            "memory_request": 1,
            **times,
        }

    jobs = [job("endless", 4, 0, ""), job("waits", 8, 0, 100), job("other", 4, *other)]
    replay = noted(jobs, nodes="1x8gpu", format="dlrm", policy="fifo", until=50, full_engine=full_engine)
    assert ("while others were never placed" in str(replay.warnings)) == is_blamed


@pytest.mark.parametrize(("spec", "is_deadlock"), [({}, True), ({"schedulingGates": [{"name": "wait"}]}, False)])
def test_a_deadlock_of_shares_counts_neither_finished_nor_gated_pods(tmp_path, spec, is_deadlock):
    def in_queue(name):
        return marked(traces.pod(name, "3", **spec), annotations={QUEUE_NAME: name})

    start = [traces.node("n"), *map(manifests.queue, "ab"), traces.pod("done", "4", duration="5s")]
    events = [*(traces.add(0, each) for each in start), *(traces.add(9, in_queue(name)) for name in "ab")]
    assert ("deadlock of " in str(replayed(tmp_path, events, policy="proportion").warnings)) == is_deadlock
