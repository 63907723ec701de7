"""A history is whole: the jobs that run or wait at its end stay in, whichever form it has."""

import json
import random
import re
from statistics import fmean

import pytest

from gangsched import GangschedError, compare, replay_trace
from gangsched.manifests.dumps.snapshots import snapshot_item
from gangsched.traces.history.estimates import Work, estimate
from tests import kueue_manifests as kueue
from tests.scheduler.traces.histories import FORMS, QUEUE, Job, its_job, its_pods, metadata, written
from tests.scheduler.traces.lists.test_workload_list import (
    as_list,
    at,
    column,
    condition,
    pod_set,
    warnings,
    without_aliases,
    workload,
)

SECOND = 10**9


@pytest.fixture
def replayed(tmp_path):
    def replay(*exports, nodes="9x8gpu", **options):
        (tmp_path / "list").write_text("\n".join(json.dumps(as_list(items)) for items in exports))
        return replay_trace(tmp_path / "list", nodes, quiet=True, **options)

    return replay


def durations(ended, unended, seed=None, length=1000):
    """Each job is its queue, its size and the seconds that it ran."""
    jobs = [Work(f"{at:03}", *job[:2], job[2] * SECOND, at < len(ended)) for at, job in enumerate([*ended, *unended])]
    estimate(jobs, length * SECOND, seed)
    return [job.duration / SECOND for job in jobs[len(ended) :]]


# --- estimates --------------------------------------------------------------------------------------------------------


def test_an_estimate_is_the_duration_of_a_longer_job_of_the_same_queue_and_size():
    ended = [("a", 8, 10), ("a", 8, 50), ("a", 4, 70), ("b", 8, 90), ("b", 2, 110)]
    ran = [20, 60, 80, 100, 120]
    assert [durations(ended, [("a", 8, each)])[0] for each in ran] == [50, 70, 90, 110, 120.5]


def test_a_few_jobs_of_one_size_count_only_if_they_differ_from_the_rest_of_their_queue():
    others, waiting = [("a", 1, 20), ("a", 1, 30), ("a", 1, 40), ("a", 4, 900)], [("a", 8, 0)] * 6
    assert set(durations([*others, ("a", 8, 100), ("a", 8, 110)], waiting)) == {100, 110}
    assert len(set(durations([*others, ("a", 8, 10), ("a", 8, 110)], waiting))) > 2
    assert set(durations([*others, *[("a", 8, 10), ("a", 8, 110)] * 5], waiting)) == {10, 110}


def test_without_a_finished_job_a_waiting_one_gets_the_median_run_or_the_historys_length():
    assert durations([], [("a", 8, 10), ("a", 8, 30), ("a", 8, 80), ("b", 1, 0)]) == [10.5, 30.5, 80.5, 30]
    assert durations([], [("a", 8, 0)], length=777) == [777]


def test_waiting_jobs_get_a_fair_mix_and_a_seed_varies_it():
    ended, waiting = [("a", 8, 10 * step) for step in range(1, 11)], [("a", 8, 0)] * 10
    assert durations(ended, waiting[:1]) == [60]
    assert fmean(durations(ended, waiting)) == pytest.approx(55, abs=3)
    assert durations(ended, waiting, 1) == durations(ended, waiting, 1) != durations(ended, waiting, 2)


def test_jobs_that_still_run_make_the_long_durations_likelier():
    ended, running = [("a", 8, 10), ("a", 8, 100)], [("a", 8, 50)] * 8
    assert durations(ended, [*running, *[("a", 8, 0)] * 10])[8:].count(100) >= 8  # else about 5


def exported(run, instant):
    """The replay as the Workloads that a cluster would have at that instant."""
    return [
        workload(
            job["name"],
            job["created"],
            *(time if time <= instant else None for time in (job["placed"], job["finished"])),
            queueName=job["queue"],
            sets=[pod_set(gpus=job["gpus"])],
        )
        for job in run.jobs
        if job["created"] <= instant
    ]


def check_exports(replayed, count):
    """Check that random exports have every job. Return the predicted and true waits of those with few estimates."""
    predicted, true = [], []
    for seed in range(count):
        draw = random.Random(seed)
        sizes = (dict(duration=int(60 * 30 ** draw.random()), gpus=draw.choice([2, 4, 8])) for _ in range(60))
        table = [dict(submit=draw.randrange(7000), queue=draw.choice("ab"), **size) for size in sizes]
        whole = replay_trace(table, "2x8gpu", policy="fifo", quiet=True)
        instant = draw.randrange(4000, 7000)
        items = exported(whole, instant)
        run = replayed([*items, snapshot_item(at(instant), [], [], [])], nodes="2x8gpu", policy="fifo")
        submitted = {job["name"]: job for job in whole.jobs if job["created"] <= instant}
        assert column(run, "estimated") == {name: job["finished"] > instant for name, job in submitted.items()}
        for name, duration in column(run, "duration").items():
            assert duration >= min(submitted[name]["duration"], instant - submitted[name]["placed"])
        if run.summary.get("estimated", {"jobs": 0})["jobs"] <= len(items) / 3:
            same_jobs = [job for job in table if job["submit"] <= instant]
            true.append(replay_trace(same_jobs, "2x8gpu", policy="fifo", quiet=True).summary["queued_seconds"]["mean"])
            predicted.append(run.summary["queued_seconds"]["mean"])
    return predicted, true


def test_an_export_at_any_instant_has_every_job(replayed):
    check_exports(replayed, 2)


@pytest.mark.slow
@pytest.mark.not_in_ci
def test_an_export_at_any_instant_has_every_job_and_no_bias(replayed):
    predicted, true = check_exports(replayed, 30)
    assert len(true) >= 20
    assert sum(predicted) / sum(true) == pytest.approx(1, abs=0.15)


# --- Workloads --------------------------------------------------------------------------------------------------------

DONE = workload("done", 0, 0, 100)


def evicted(name, admitted, finished, earlier, reason="Preempted", times=1):
    """It came at 0, and lost its quota at 30."""
    is_back = admitted is not None
    conditions = [condition("Evicted", admitted, "False") if is_back else condition("Evicted", 30)]
    conditions += [condition("Requeued", 30, reason=reason), *[condition("Admitted", 30, "False")] * (not is_back)]
    manifest = workload(name, 0, admitted, finished, *conditions)
    counts = {"evictions": [{"reason": reason, "count": times}]}
    manifest["status"] |= {"accumulatedPastExecutionTimeSeconds": earlier, "schedulingStats": counts}
    return manifest


def test_workloads_that_run_or_wait_are_estimated_and_say_so(replayed):
    not_ready = workload("boots", 0, 5, None, condition("PodsReady", 0, "False", "WaitForStart"))
    run = replayed([DONE, workload("runs", 0, 60), workload("waits", 20), not_ready, evicted("out", None, None, 25)])
    assert column(run, "duration") == dict.fromkeys(("done", "runs", "waits", "boots", "out"), 100)
    assert [name for name, is_estimated in column(run, "estimated").items() if not is_estimated] == ["done"]
    assert run.summary["estimated"] == {"jobs": 4, "gpu_time": 0.8}
    assert "Durations are estimated for 4 jobs that had not ended in the history, with 80%" in repr(run)
    result = compare(runs=[run])
    assert result.finding["sentences"][-1].startswith("Durations are estimated for 4 jobs")
    assert any(text.startswith("durations are estimated") for text in result.not_judged)


def test_an_estimate_keeps_to_the_jobs_time_limit(replayed):
    assert column(replayed([DONE, workload("w", 0, maximumExecutionTimeSeconds=30)]), "duration")["w"] == 30


def test_a_service_never_ends(replayed):
    service = workload("web", 0, 0)
    service["metadata"]["ownerReferences"] = [{"kind": "StatefulSet", "name": "web"}]
    run = replayed([DONE, service])
    assert (column(run, "duration")["web"], column(run, "estimated")["web"]) == (None, False)


@pytest.mark.parametrize("restarts, duration", [("Always", None), ("Never", 100.5)])
def test_a_plain_pod_is_a_service_if_it_always_restarts(replayed, restarts, duration):
    replica = workload("web", 0, 0)
    replica["metadata"]["ownerReferences"] = [{"kind": "Pod", "name": "web-769f7-x7"}]
    replica["spec"]["podSets"][0]["template"]["spec"]["restartPolicy"] = restarts
    assert column(replayed([DONE, replica]), "duration")["web"] == duration


def test_a_workload_that_is_in_no_queue_is_left_out_with_its_queue_named(replayed):
    run = replayed([DONE, workload("off", 0, active=False, queueName="audio"), workload("failed", 0, None, 9)])
    assert list(column(run)) == ["done"]
    assert (
        "2 Workloads ended or were deactivated without a known run, so the replay leaves them out (queues: audio, x"
        in warnings(run)
    )


def test_a_dump_shows_how_long_a_job_has_run_and_a_later_export_that_it_is_gone(replayed):
    runs = workload("runs", 0, 0)
    assert column(replayed([DONE, runs, snapshot_item(at(5000), [], [], [])]), "duration")["runs"] == 5000.5
    later = workload("later", 9000, 9000, 9010)
    joined = replayed([DONE, runs], [later])
    assert (column(joined, "duration")["runs"], "missing from a later one" in warnings(joined)) == (100.5, True)
    of_another_namespace = workload("later", 9000, 9000, 9010, namespace="other")
    assert column(replayed([DONE, runs], [of_another_namespace]), "duration")["runs"] == 9010.5


@pytest.mark.parametrize(
    "manifest, restarted, resumed, wait, queued",
    [
        (evicted("j", 50, 90, 25), 40, 65, 5, 25),
        (evicted("j", 50, 90, 26, times=2), 40, 66, None, 24),
        (evicted("j", 50, 90, 25, "PodsReadyTimeout"), 40, 40, 50, 50),
        (evicted("j", 50, 90, None), 40, 40, None, None),
        (evicted("j", None, None, 26, times=2), 13.5, 26.5, None, 4),
    ],
)
def test_earlier_runs_are_work_only_if_jobs_resume(replayed, manifest, restarted, resumed, wait, queued):
    (job,) = replayed([manifest]).jobs
    assert (job["duration"], job["recorded_wait"], job["recorded_queued"]) == (restarted, wait, queued)
    assert replayed([manifest], evicted="resume").jobs[0]["duration"] == resumed


def test_times_that_run_backwards_draw_a_warning(replayed):
    run = replayed([DONE, workload("ends-first", 0, 50, 10), workload("starts-first", 60, 0, 70)])
    assert "2 Workloads have times that run backwards, so their wait or duration is not known" in warnings(run)
    assert column(run, "estimated") == {"done": False, "ends-first": True, "starts-first": False}
    assert not warnings(replayed([workload("skewed", 2, 0, 70)]))


def test_a_time_that_no_cluster_writes_is_named(replayed):
    for time in ("9999-12-31T00:00:00Z", "0001-01-01T00:00:00Z"):
        odd = workload("odd", 0)
        odd["metadata"]["creationTimestamp"] = time
        with pytest.raises(GangschedError, match=r"odd.*creationTimestamp.*from 1970 to 2099"):
            replayed([DONE, odd])
    assert "1 Workload has an accumulatedPastExecutionTimeSeconds that is longer" in warnings(
        replayed([evicted("j", 50, 90, 5000)])
    )


# --- the same in every form -------------------------------------------------------------------------------------------

BUSY = [
    Job("done", "a", came=0, pods=2, runs=[(0, 100)]),
    Job("short", "b", came=10, pods=1, runs=[(10, 50)]),
    Job("victim", "b", came=20, pods=2, runs=[(50, 80), (100, 160)]),
    Job("runs", "a", came=110, pods=2, runs=[(110, None)]),
    Job("out", "b", came=120, pods=2, runs=[(160, 170), (None, None)]),
    Job("waits", "a", came=130, pods=2, runs=[(None, None)]),
    Job("starved", "c", came=180, pods=3, runs=[(None, None)]),
]


def rows(run, *keys):
    return sorted((job["queue"], job["created"], *(job[key] for key in keys)) for job in run.jobs)


@pytest.mark.quick(only=["dump-volcano"])
@pytest.mark.parametrize("policy", ["kube", "volcano", "kueue"])
@pytest.mark.parametrize("form", FORMS)
def test_each_form_gives_the_same_jobs_under_every_policy(tmp_path, form, policy):
    run = replay_trace(
        written(BUSY, form, tmp_path), "20x8gpu", policy=policy, queues=[], out=tmp_path / "run", quiet=True
    )
    assert rows(run, "pods", "gpus", "duration", "estimated", "recorded_queued") == [
        ("a", 0, 2, 16, 100, False, 0),
        ("a", 110, 2, 16, 100, True, 0),
        ("a", 130, 2, 16, 100, True, None),
        ("b", 10, 1, 8, 40, False, 0),
        ("b", 20, 2, 16, 60, False, 50),
        ("b", 120, 2, 16, 60, True, 50),
        ("c", 180, 3, 24, 60, True, None),
    ]
    assert all(job["finished"] is not None for job in run.jobs)
    assert re.search(r"^(jobs|gangs) +7 +7 +7$", repr(run), re.MULTILINE)
    if policy == "kueue":
        assert {name: own["waiting_seconds"]["count"] for name, own in run.summary["queues"].items()} == {
            "a": 3,
            "b": 3,
            "c": 1,
        }
    stored, live = compare(runs=[tmp_path / "run", run], by="queue").table
    assert (stored["jobs"], stored["queued_mean"]) == (7, live["queued_mean"])


@pytest.mark.parametrize("policy", ["kube", "kueue"])
@pytest.mark.parametrize("form", ["dump without jobs", "recording"])
@pytest.mark.parametrize(
    "kind, between", [("example.com/v1/Training", ""), ("ray.io/v1/RayJob", "ray.io/v1/RayCluster")]
)
def test_the_pods_of_a_workload_are_one_job_whatever_its_kind(tmp_path, kind, between, form, policy):
    def jobs(history, folder):
        (tmp_path / folder).mkdir()
        run = replay_trace(written(history, form, tmp_path / folder), "20x8gpu", policy=policy, queues=[], quiet=True)
        return rows(run, "pods", "duration", "estimated", "recorded_queued")

    assert jobs([job._replace(kind=kind, between=between) for job in BUSY], "other") == jobs(BUSY, "batch")


def test_kueue_admits_a_waiting_job_of_an_unknown_kind_whole(tmp_path):
    jobs = [BUSY[0], Job("large", "a", came=5, pods=3, runs=[(None, None)], kind="example.com/v1/Training")]
    queues = [kueue.kueue("ResourceFlavor", "a"), *kueue.queue("a", 16)]
    run = replay_trace(written(jobs, "recording", tmp_path), "9x8gpu", policy="kueue", queues=queues, quiet=True)
    assert rows(run, "wait") == [("a", 0, 0), ("a", 5, None)]


@pytest.mark.parametrize("form", ["workloads", "dump"])
def test_the_heartbeat_of_a_node_shows_how_long_a_job_has_run(tmp_path, form):
    trace = written([Job("runs", "a", came=0, pods=1, runs=[(0, None)])], form, tmp_path)
    status = {"conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": at(7200)}]}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "real"}, "status": status}
    items = json.loads(trace.read_text())["items"]
    for exports, duration in [([[*items, node]], 7200.5), ([items, [node]], 0.5)]:
        trace.write_text("\n".join(json.dumps(as_list(each)) for each in exports))
        assert rows(replay_trace(trace, "2x8gpu", quiet=True), "duration") == [("a", 0, duration)]


@pytest.mark.parametrize("form", ["workloads", "dump", "dump without jobs"])
def test_joined_exports_have_each_job_once_and_the_last_nodes(tmp_path, form):
    def export(nodes, *runs):
        jobs = [Job(name, "a", came, 2, [run]) for name, came, run in runs]
        items = json.loads(written(jobs, form, tmp_path).read_text())["items"]
        return as_list([*items, *(kueue.node(name, gpus=8) for name in nodes)])

    first = export(["kept", "old"], ("x", 0, (0, None)), ("gone", 1, (1, None)), ("w", 5, (None, None)))
    last = export(["kept", "new"], ("x", 0, (0, 100)), ("w", 5, (5000, 5100)))
    (tmp_path / "joined").write_text(f"{json.dumps(first)}\n{json.dumps(last)}")
    run = replay_trace(tmp_path / "joined", quiet=True)
    assert rows(run, "pods", "duration", "estimated") == [
        ("a", 0, 2, 100, False),
        ("a", 1, 2, 100, True),
        ("a", 5, 2, 100, False),
    ]
    assert {pod["node"] for pod in run.pods} == {"kept", "new"}
    assert "missing from a later one" in warnings(run)
    assert "1 node is missing from the last export" in warnings(run)


def export_at(instant, nodes, jobs, form, folder):
    items = json.loads(written(jobs, form, folder).read_text())["items"]
    return as_list([*(kueue.node(name, gpus=8) for name in nodes), *items, snapshot_item(at(instant), [], [], [])])


JOINS = {
    "json": lambda exports: "\n".join(map(json.dumps, exports)),
    "newest first": lambda exports: "\n".join(map(json.dumps, reversed(exports))),
    "yaml": lambda exports: "".join(map(without_aliases, exports)),
    "yaml documents": lambda exports: "---\n".join(map(without_aliases, exports)),
}


@pytest.mark.parametrize("join", JOINS)
@pytest.mark.parametrize("form", ["workloads", "dump", "dump without jobs"])
def test_joined_exports_keep_a_deleted_jobs_run_and_count_an_evicted_job_once(tmp_path, form, join):
    runs = [(0, 1500), (2000, 2500), (3000, 3100)]
    deleted, late = Job("deleted", "a", 1, 1, [(1, None)]), Job("late", "a", 5950, 1, [(5950, None)])
    exports = [
        export_at(1000, ["kept", "old"], [Job("x", "a", 0, 2, [(0, None)]), deleted], form, tmp_path),
        export_at(2200, ["kept", "old"], [Job("x", "a", 0, 2, [runs[0], (2000, None)])], form, tmp_path),
        export_at(6000, ["kept", "new"], [Job("x", "a", 0, 2, runs), late], form, tmp_path),
    ]
    (tmp_path / "joined").write_text(JOINS[join](exports))
    run = replay_trace(tmp_path / "joined", quiet=True)
    assert rows(run, "pods", "duration")[:2] == [("a", 0, 2, 100), ("a", 1, 1, 999.5)]
    assert {pod["node"] for pod in run.pods} == {"kept", "new"}


@pytest.mark.parametrize("order", [1, -1], ids=["oldest export first", "newest export first"])
def test_of_two_exports_resource_version_1000_is_later_than_999(tmp_path, replayed, order):
    def export(version, ended):
        items = json.loads(written([Job("x", "a", 0, 1, [(0, ended)])], "dump", tmp_path).read_text())["items"]
        return [each | {"metadata": each["metadata"] | {"resourceVersion": version}} for each in items]

    run = replayed(*[export("999", None), export("1000", 70)][::order])
    assert rows(run, "duration", "estimated") == [("a", 0, 70, False)]


def test_a_new_pod_of_an_unknown_owner_replaces_none_of_an_earlier_export(replayed):
    steps = Job("steps", "a", 0, 1, [], kind="example.com/v1/Pipeline")
    assert len(replayed([*its_pods(steps, 0)], [*its_pods(steps, 50, 60)]).pods) == 2


def test_an_error_in_joined_yaml_names_its_line(tmp_path):
    text = without_aliases(export_at(9, ["n"], [Job("x", "a", 0, 1, [(0, 5)])], "dump", tmp_path)) * 2
    (tmp_path / "joined").write_text(f"{text}metadata: a: b\n")
    with pytest.raises(GangschedError, match=rf":{len(text.splitlines()) + 1}\b"):
        replay_trace(tmp_path / "joined", quiet=True)


def test_bad_times_in_a_dump_draw_warnings(tmp_path):
    trace = written([*BUSY[:2], Job("backwards", "a", came=0, pods=1, runs=[(500, 10)])], "dump", tmp_path)
    listed = json.loads(trace.read_text())
    del listed["items"][0]["status"]["conditions"][0]["lastTransitionTime"]
    trace.write_text(json.dumps(listed))
    run = replay_trace(trace, "9x8gpu", quiet=True)
    assert rows(run, "duration") == [("a", 0, 100), ("b", 10, 40)]
    assert "1 Workload has a bad status and is not read" in warnings(run)
    assert "1 finished pod has times that run backwards" in warnings(run)


def test_a_listed_job_without_pods_and_times_is_left_out(tmp_path):
    undated = its_job(BUSY[-1])
    del undated["metadata"]["creationTimestamp"]
    (tmp_path / "list").write_text(json.dumps(as_list([undated, *its_pods(BUSY[1], 10, 50)])))
    run = replay_trace(tmp_path / "list", "2x8gpu", quiet=True)
    assert (len(run.jobs), "1 job has neither pods nor a creationTimestamp" in warnings(run)) == (1, True)


@pytest.mark.parametrize("form", FORMS)
def test_each_form_counts_the_earlier_runs_of_a_job_that_resumes(tmp_path, form):
    run = replay_trace(written(BUSY, form, tmp_path), "20x8gpu", evicted="resume", quiet=True)
    assert ("b", 20, 90) in rows(run, "duration")


@pytest.mark.quick(only=["workloads", "dump"])
@pytest.mark.parametrize("form", FORMS)
def test_a_queue_whose_jobs_all_wait_has_a_row_and_misses_its_goal(tmp_path, form):
    queues = [kueue.kueue("ResourceFlavor", "a"), *kueue.queue("a", 32), *kueue.queue("b", 32), *kueue.queue("c", 16)]
    asked = dict(policy="kueue", queues=queues, by="queue", require="queued_p90<=1h", quiet=True)
    result = compare(written(BUSY, form, tmp_path), "20x8gpu", **asked)
    assert {goal["value"]: goal["met"] for goal in result.goals} == {"a": True, "b": True, "c": False}


@pytest.mark.parametrize("form", FORMS)
def test_under_preemption_the_match_compares_the_time_in_line(tmp_path, form):
    jobs = [
        Job("low", "a", came=0, pods=2, runs=[(0, 60), (120, 220)]),
        Job("high", "b", came=60, pods=2, runs=[(60, 120)], priority=9),
        Job("last", "b", came=300, pods=1, runs=[(None, None)]),
    ]
    run = replay_trace(written(jobs, form, tmp_path), "2x8gpu", retry="on-release", quiet=True)
    recorded = run.summary["recorded"]
    assert recorded["match"] == "For the jobs that had ended, the replay's mean time queued is 30s, as recorded."
    assert recorded["by_queue"] == {
        "a": {"jobs": 1, "replayed": 60, "recorded": 60},
        "b": {"jobs": 1, "replayed": 0, "recorded": 0},
    }


@pytest.mark.parametrize("is_busy", [True, False])
def test_a_match_above_a_busy_history_says_that_its_ended_jobs_were_lucky(tmp_path, is_busy):
    jobs = [Job(name, "a", came=0, pods=1, runs=[(10, 130)]) for name in ("one", "two")]
    jobs += [Job("last", "a", came=300, pods=1, runs=[(None, None) if is_busy else (300, 310)])]
    match = replay_trace(written(jobs, "workloads", tmp_path), "1x8gpu", quiet=True).summary["recorded"]["match"]
    assert ("% above" in match, "lucky" in match) == (True, is_busy)


@pytest.mark.parametrize("form", FORMS)
def test_a_job_of_several_pods_waits_until_its_last_pod_starts(tmp_path, form):
    jobs = [Job("one", "a", came=0, pods=1, runs=[(0, 70)]), Job("two", "a", came=10, pods=2, runs=[(70, 170)])]
    run = replay_trace(written(jobs, form, tmp_path), "2x8gpu", retry="on-release", causes=True, quiet=True)
    assert rows(run, "wait") == [("a", 0, 0), ("a", 10, 60)]
    assert run.summary["causes"]["capacity"]["job_seconds"] == 60


def test_a_job_that_is_submitted_again_keeps_its_name_and_gets_a_new_key(replayed):
    pods = []
    for start in (0, 100):
        for pod in its_pods(Job("train", "a", came=start, pods=2, runs=[]), start, start + 50):
            pod["metadata"]["labels"] = {QUEUE: "a"}
            pod["metadata"]["ownerReferences"][0]["uid"] = f"uid-{start}"
            pods.append(pod)
    names = {job["job"]: job["name"] for job in replayed(pods).jobs}
    assert names == {"job/default/train": "train", "job/default/train#2": "train"}


def test_the_restart_of_one_of_a_jobs_two_pods_counts_by_half_and_is_part_of_the_delay(tmp_path):
    low = Job("low", "a", came=0, pods=2, runs=[(0, 100)])
    urgent = Job("urgent", "a", came=10, pods=2, runs=[(10, 40)], priority=9)
    trace = written([low, urgent], "dump without jobs", tmp_path)
    run = replay_trace(trace, "3x8gpu", retry="on-release", restart_cost=20, quiet=True)
    assert [job["delay_redone"] for job in run.whole_jobs] == [10, 0]
    assert run.summary["delay_seconds"]["mean"] == run.summary["queued_seconds"]["mean"] + 5


@pytest.mark.quick(only=["workloads"])
@pytest.mark.parametrize("form", ["workloads", "dump", "dump without jobs"])
def test_a_resample_moves_the_waiting_jobs_too_and_keeps_the_time_that_a_job_ran(tmp_path, form):
    day = 86_400
    jobs = [Job(f"j{at}", "a", came=at * day, pods=1, runs=[(at * day, at * day + 9)]) for at in (0, 1, 3)]
    jobs += [Job("runs", "b", day + 5, 2, [(day + 5, None)]), Job("waits", "c", 2 * day, 2, [(None, None)])]
    trace = written(jobs, form, tmp_path)
    runs = [replay_trace(trace, "9x8gpu", seed=seed, resample="days", quiet=True) for seed in range(6)]
    assert {job["duration"] for run in runs for job in run.jobs if job["queue"] == "b"} == {2 * day + 4.5}
    assert len({job["created"] for run in runs for job in run.jobs if job["queue"] == "c"}) > 1


@pytest.mark.parametrize("form", ["workloads", "dump without jobs", "recording"])
def test_an_absurd_count_is_named_at_once(tmp_path, form):
    trace = written([BUSY[0], Job("huge", "a", came=5, pods=10**9, runs=[(None, None)])], form, tmp_path)
    if form == "recording":
        assert "from 0 to 65,536" in warnings(replay_trace(trace, "2x8gpu", quiet=True))
    else:
        with pytest.raises(GangschedError, match=r"job-huge.*count.*from 0 to 65,536"):
            replay_trace(trace, "2x8gpu", quiet=True)


# --- jobs that wait for Volcano ---------------------------------------------------------------------------------------


def volcano_job(name, queue, came, tasks, gpus, ran=None):
    """The lines of a recording. A job that ran has one pod."""
    resources = {"nvidia.com/gpu": str(gpus), "cpu": "4"}
    spec = {"queue": queue, "minMember": sum(tasks.values()), "minTaskMember": tasks, "minResources": resources}
    group = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "PodGroup", "metadata": {"name": name}}
    yield {"t": came, "add": group | {"spec": spec}}
    if ran is not None:
        notes = {"scheduling.k8s.io/group-name": name, "volcano.sh/task-spec": next(iter(tasks))}
        notes |= {"gangsched.dev/recorded-wait": "0", "gangsched.dev/duration": f"{ran}s"}
        container = {"name": "main", "image": "work", "resources": {"limits": resources}}
        spec = {"schedulerName": "volcano", "containers": [container]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "annotations": notes}, "spec": spec}
        yield {"t": came, "add": pod}


def volcano_replay(folder, policy, *jobs):
    lines = [{"gangsched_trace": 1, "recorded": True}, *(line for job in jobs for line in job)]
    (folder / "trace.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    return replay_trace(folder / "trace.jsonl", "4x8gpu", policy=policy, quiet=True)


@pytest.mark.parametrize("policy", ["volcano", "kube", "kueue"])
@pytest.mark.parametrize(
    "tasks, gpus, of_pods",
    [
        ({"worker": 2}, 16, [8, 8]),
        ({"master": 1, "worker": 3}, 32, [8, 8, 8, 8]),
        ({"launcher": 1, "worker": 4}, 32, [0, 8, 8, 8, 8]),
        ({"chief": 1, "worker": 1}, 7, [3, 4]),
    ],
)
def test_a_job_that_volcano_never_admitted_gets_the_pods_of_its_tasks(tmp_path, policy, tasks, gpus, of_pods):
    done, waits = volcano_job("done", "default", 0, {"w": 1}, 8, 50), volcano_job("waits", "default", 9, tasks, gpus)
    run = volcano_replay(tmp_path, policy, done, waits)
    assert sorted(pod["gpus"] for pod in run.pods if "waits" in pod["pod"]) == of_pods
    assert all(job["finished"] is not None for job in run.jobs)


def test_a_job_whose_pods_are_being_created_at_the_end_gets_the_others(tmp_path):
    group, pod = volcano_job("cut", "default", 9, {"worker": 3}, 24, ran=5)
    pod["add"]["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": "8"}
    del pod["add"]["metadata"]["annotations"]["gangsched.dev/duration"]
    (job,) = volcano_replay(tmp_path, "volcano", [group, pod]).jobs
    assert (job["pods"], job["gpus"], job["finished"] is not None) == (3, 24, True)


def test_an_estimate_prefers_the_queue_of_volcanos_podgroup(tmp_path):
    ended = [volcano_job(queue, queue, 0, {"w": 1}, 8, ran) for queue, ran in [("a", 10), ("b", 50), ("c", 90)]]
    waiting = [volcano_job(f"waits-{queue}", queue, 5, {"w": 1}, 8) for queue in "abc"]
    run = volcano_replay(tmp_path, "kube", *ended, *waiting)
    assert {job["queue"]: job["duration"] for job in run.jobs if job["estimated"]} == {"a": 10, "b": 50, "c": 90}


def test_a_list_keeps_a_job_of_which_it_has_only_the_pending_podgroup(tmp_path):
    group = next(volcano_job("waits", "default", 20, {"worker": 2}, 16))["add"]
    group |= {"metadata": metadata("waits", 20), "status": {"phase": "Pending"}}
    (tmp_path / "list").write_text(json.dumps(as_list([*its_pods(BUSY[1], 10, 50), group])))
    run = replay_trace(tmp_path / "list", "2x8gpu", policy="volcano", quiet=True)
    assert rows(run, "gpus", "duration", "estimated") == [("default", 0, 8, 40, False), ("default", 10, 16, 40, True)]
    assert all(job["finished"] is not None for job in run.jobs)


def test_the_match_gives_no_percentage_of_0(replayed):
    run = replayed([workload("first", 0, 0, 3000), workload("second", 0, 3010, 3020)], nodes="1x8gpu", policy="fifo")
    assert run.summary["recorded"]["match"] == "The replay's mean wait is 25m, against a recorded 25m 5s."
