"""Time in line, against worked examples and a count of the running pods."""

import json
import random
from itertools import pairwise

import pytest

from gangsched import compare, replay_trace
from gangsched.experiments.old_folders import spans_of_tree
from gangsched.replay.results.time_in_line import PodTimes, spans_from_pods
from tests import kueue_manifests as kueue

LOW = dict(name="low", submit=0, duration=7200, gpus=8, priority=0)
HIGH = dict(name="high", submit=60, duration=3600, gpus=8, priority=100)
NO_GROUPS = "GenericWorkload=false,TopologyAwareWorkloadScheduling=false,CompositePodGroup=false"


def queued(tmp_path, jobs, nodes="1x8gpu", **options):
    """Each job's time in line. The run folder must give the same."""
    run = replay_trace(jobs, nodes, out=tmp_path / "run", quiet=True, **options)
    (stored,) = compare(runs=[tmp_path / "run"]).runs
    assert [job["queued"] for job in stored.jobs] == [job["queued"] for job in run.jobs]
    assert list(run.jobs[0])[-3:] == ["queued", "estimated", "lost_gpu_seconds"]
    assert list(stored.jobs[0])[-2:] == ["queued", "lost_gpu_seconds"]
    assert run.summary["queued_seconds"]["max"] == pytest.approx(max(job["queued"] for job in run.jobs), abs=1e-3)
    return [job["queued"] for job in run.jobs]


@pytest.mark.parametrize("options", [{}, {"pod_per_gpu": True}, {"feature_gates": NO_GROUPS}, {"evicted": "resume"}])
def test_the_time_after_an_eviction_counts(tmp_path, options):
    assert queued(tmp_path, [LOW, HIGH], retry="on-release", **options) == [3600, 0]


def test_the_table_shows_it_only_if_it_differs_from_the_waits():
    assert "\nqueued " in repr(replay_trace([LOW, HIGH], "1x8gpu", retry="on-release", evicted="resume"))
    assert "\nqueued " not in repr(replay_trace([LOW, HIGH], "1x8gpu", policy="fifo"))


def test_a_job_that_has_failed_is_not_in_line(tmp_path):
    assert queued(tmp_path, [LOW, HIGH], retry="on-release", evicted="lost") == [0, 0]


def test_a_victim_that_still_waits_is_in_line_until_the_end(tmp_path):
    assert queued(tmp_path, [LOW, HIGH], retry="on-release", until=1000) == [940, 0]


def test_an_elastic_job_that_keeps_its_minimum_is_not_in_line(tmp_path):
    elastic = LOW | dict(pods=2, minimum=1, gpus=16)
    assert queued(tmp_path, [elastic, HIGH | dict(pods=1, minimum=1)], "2x8gpu", retry="on-release") == [0, 0]


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", ["fifo", "volcano", "kueue"])
def test_the_time_after_a_failure_counts(tmp_path, policy):
    outage = [dict(node="node-1", down=100, up=400)]
    (time,) = queued(tmp_path, [LOW], policy=policy, failures=outage)
    assert 300 <= time <= 310


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_job_that_never_starts_is_in_line_until_the_end(tmp_path, full_engine):
    assert queued(tmp_path, [LOW, HIGH | dict(gpus=16)], policy="fifo", full_engine=full_engine) == [0, 7140]


def test_a_tree_counts_once(tmp_path):
    roles = [LOW | dict(role=role, gpus=4) for role in ("ps", "worker")]
    jobs = [*roles, HIGH | dict(role="")]
    assert queued(tmp_path, jobs, retry="on-release") == [3600, 3600, 0]
    assert replay_trace(jobs, "1x8gpu", retry="on-release").summary["queued_seconds"]["mean"] == 1800


def test_the_spans_of_a_tree_are_merged_and_leave_out_groups_that_never_started():
    leaves = [(True, [(0, 5), (10, 20)]), (True, [(1, 7), (15, 30), (30, 31), (40, 41)]), (False, [(0, 99)])]
    as_spans = [(placed, [spans_from_pods(*span, 1, (), 99)[0] for span in spans]) for placed, spans in leaves]
    assert spans_of_tree(as_spans) == [(0, 5), (10, 31), (40, 41)]
    assert spans_of_tree([(False, spans) for _, spans in as_spans[:2]]) == [(0, 7)]


@pytest.mark.parametrize(
    ("placed", "pods", "spans"),
    [
        (None, [(None, None, 5), (None, None, None)], [(0, 99)]),
        (3, [(3, None, 3), (8, None, None)], [(0, 3), (3, 8)]),
        (3, [(3, None, 8), (None, None, 8)], [(0, 3)]),
        (3, [(3, None, 8), (8, None, None)], [(0, 3)]),
        (3, [(3, None, 8), (3, None, 9), (20, None, None), (30, None, None)], [(0, 3), (9, 20)]),
    ],
    ids=["one pod still waits", "evicted as it starts", "deleted as it is evicted", "back at once", "one to spare"],
)
def test_the_spans_of_a_job_whose_pods_leave_early(placed, pods, spans):
    assert spans_from_pods(0, placed, 1, [PodTimes(*each) for each in pods], 99) == spans


def test_pods_that_finish_do_not_put_a_job_back_in_line():
    one_after_another = [PodTimes(0, 10, None), PodTimes(0, 10, None), PodTimes(50, 60, None)]
    assert spans_from_pods(0, 0, 2, one_after_another, 60) == [(0, 0)]
    last_is_evicted = [PodTimes(0, 10, None), PodTimes(0, None, 20), PodTimes(50, 60, None)]
    assert spans_from_pods(0, 0, 2, last_is_evicted, 60) == [(0, 0), (20, 50)]


def test_a_job_that_is_deleted_before_it_starts_leaves_the_line():
    assert spans_from_pods(5, None, 2, [PodTimes(None, None, 20), PodTimes(None, None, 30)], 99) == [(5, 30)]


def test_a_column_of_the_trace_keeps_its_name(tmp_path):
    jobs = [job | {"queued": "own"} for job in (LOW, HIGH)]
    run = replay_trace(jobs, "1x8gpu", retry="on-release", out=tmp_path / "run")
    for rows in (run.jobs, compare(runs=[tmp_path / "run"]).runs[0].jobs):
        assert [(row["queued"], row["job_queued"]) for row in rows] == [("own", 3600), ("own", 0)]


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", range(6))
def test_it_equals_the_time_below_the_minimum(tmp_path, seed):
    draw = random.Random(seed).randint
    jobs = []
    for _ in range(12):
        pods = draw(1, 3)
        size = dict(pods=pods, minimum=draw(1, pods), gpus=4 * pods)
        jobs.append(dict(submit=draw(0, 60), duration=draw(5, 40), priority=draw(0, 3), **size))
    options = dict(retry="on-release", gangs=("tree", "none")[seed % 2], until=400)
    run = replay_trace(jobs, "2x8gpu", quiet=True, **options)

    def runs_at(pod, time):
        ended = pod["deleted"] if pod["finished"] is None else pod["finished"]
        return pod["bound"] is not None and pod["bound"] <= time and (ended is None or time < ended)

    def seconds_in_line(job):
        pods = [pod for pod in run.pods if pod["job"] == job["job"]]
        times = {pod[name] for pod in pods for name in ("created", "bound", "finished", "deleted")} - {None}
        life = pairwise(sorted({*times, job["finished"] or run.summary["end_seconds"]}))
        return sum(end - start for start, end in life if sum(runs_at(pod, start) for pod in pods) < job["minimum"])

    assert run.summary["preemption"]["victims"]
    assert queued(tmp_path, jobs, "2x8gpu", **options) == pytest.approx(list(map(seconds_in_line, run.jobs)))


def test_a_job_that_kueue_preempts_is_in_line_while_it_is_suspended(tmp_path):
    quota = kueue.queue("lab", 8, preemption={"withinClusterQueue": "LowerPriority"})
    first = [
        kueue.flavor(),
        kueue.node(gpus=8),
        *quota,
        kueue.priority_class(9),
        kueue.job("low", "lab", 1, 8, seconds=99),
    ]
    events = [{"t": 0, "add": each} for each in first]
    events.append({"t": 10, "add": kueue.job("high", "lab", 1, 8, priority=9, seconds=50)})
    (tmp_path / "t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in [{"gangsched_trace": 1}, *events]))
    assert queued(tmp_path, tmp_path / "t.jsonl", None, policy="kueue") == [50, 0]


@pytest.mark.quick(only=["0-1000-fifo"])
@pytest.mark.parametrize("policy", ["fifo", "kube", "volcano", "kueue"])
@pytest.mark.parametrize(("down", "in_line"), [(0, 1000), (100, 900)])
def test_until_cuts_a_replay_whose_work_only_waits_for_a_repair(tmp_path, policy, down, in_line):
    outage = [{"node": "node-1", "down": down, "up": 5000}]
    first_session = 1 if policy == "volcano" and down else 0
    assert queued(tmp_path, [LOW], policy=policy, failures=outage, until=1000) == [first_session + in_line]


def test_until_cuts_a_replay_whose_work_only_waits_for_kueues_backoff(tmp_path):
    too_wide = dict(name="wide", submit=0, duration=60, pods=2, gpus=16)
    queues = [kueue.kueue("ResourceFlavor", "a"), *kueue.queue("default", 16)]
    assert queued(tmp_path, [too_wide], policy="kueue", queues=queues, until=1830) == [1830]


def test_a_job_whose_replacement_pod_never_starts_is_in_line_until_the_end():
    evicted, replacement = PodTimes(5, None, 20), PodTimes(None, None, None)
    assert spans_from_pods(created=0, placed=5, minimum=1, pods=[evicted, replacement], end=90) == [(0, 5), (20, 90)]
