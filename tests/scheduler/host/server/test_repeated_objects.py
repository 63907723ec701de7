"""Single stories in which an object comes again, unchanged or with an unrelated edit, and must change nothing."""

from itertools import product

import pytest
from attrs import evolve

from gangsched import Engine, make_pod, make_pod_group, make_pods, replay_trace
from gangsched_framework.durations import DURATION, SECOND, TIME_LIMIT, duration_of, estimate_of
from tests import grove_manifests as grove
from tests import kueue_manifests as kueue
from tests.scheduler.host.running import at, evict, lasting, places, ran, started, then
from tests.scheduler.why.manifests import dumped, job, node, owned_by, pod, quota, template, vcjob, with_meta


def timed(name, seconds):
    return make_pod(name).requests(gpu=8).annotation(DURATION, f"{seconds}s")


def replayed(*events, **options):
    lines = [{"t": time, verb: objects} for time, verb, objects in events]
    return replay_trace([{"gangsched_trace": 1}, *lines], [node("a")], quiet=True, **options)


def with_copies(engine, tmp_path):
    engine.save(tmp_path / "saved")
    return engine.fork(), Engine.load(tmp_path / "saved"), engine


# --- the clock


def test_annotations_shorten_no_running_pod():
    long = timed("long", 100)
    updates = [(time, "update", long.annotation("epoch", str(time)).obj()) for time in (30, 31)]
    replay = replayed((0, "add", long.obj()), *updates, (40, "add", timed("short", 40).obj()), policy="srtf")
    ends = {row["pod"]: row["finished"] for row in replay.pods if row["finished"]}
    assert ends == {"default/short": 80, "default/long": 140}


@pytest.mark.parametrize(("limit", "estimate"), [({}, 80), ({TIME_LIMIT: "200s"}, 180)])
def test_a_resumed_pod_keeps_the_times_with_which_it_resumed(limit, estimate, tmp_path):
    stated = {DURATION: "100s", **limit}
    engine = at(started(node("a"), pod("p", meta={"annotations": stated}), returning="all", resumes=True), 20)
    evict(engine, "p")
    for each in with_copies(at(engine, 25), tmp_path):
        for second, edit in [(30, {}), (40, {}), (50, {TIME_LIMIT: "500s"})]:
            at(each, second).apply(pod("p", meta={"annotations": stated | edit}))
            stored = each.cluster.pods["default/p"]
            assert (duration_of(stored), estimate_of(stored)) == (80 * SECOND, estimate * SECOND)


def test_a_pod_in_its_first_run_takes_each_new_time_limit():
    engine = started(node("a"), pod("p", meta=lasting(100)), resumes=True)
    for second, limit in [(10, 200), (20, 300)]:
        at(engine, second).apply(pod("p", meta={"annotations": {DURATION: "100s", TIME_LIMIT: f"{limit}s"}}))
        assert estimate_of(engine.cluster.pods["default/p"]) == limit * SECOND


def test_updates_delay_no_elastic_gang(tmp_path):
    group = make_pod_group("g").min_count(2).annotation(DURATION, "1h").obj()
    engine = started(node("a"), group, make_pods(3, "g").in_group("g").requests(gpu=4).obj())
    at(engine, 100).apply(group)
    for each in with_copies(engine, tmp_path):
        at(each, 200).apply(group)
        assert each.api_server.progress.end_of("default/g-0") == 5400 * SECOND


# --- workloads


@pytest.mark.parametrize("scheduler", ["default-scheduler", grove.KAI])
@pytest.mark.parametrize("of_class", [{}, {"globalDefault": True}, {"preemptionPolicy": "Never"}])
@pytest.mark.parametrize("of_set", [{}, {"priorityClassName": "high"}])
def test_a_clique_set_keeps_its_groups(scheduler, of_class, of_set):
    def manifest(replicas):
        return grove.clique_set(grove.clique("w", 2), scheduler=scheduler, replicas=replicas, **of_set)

    engine = grove.loaded(grove.priority_class("high", 9) | of_class, manifest(1), operator_gangs="always")
    before = {key: group.uid for key, group in engine.cluster.groups.items()}
    assert before
    for replicas in (1, 2):
        engine.apply(manifest(replicas))
        assert {key: engine.cluster.groups[key].uid for key in before} == before


def jobs_in_one_gang():
    each = template(4, schedulingGroup={"podGroupName": "g"})
    group = make_pod_group("g").min_count(2).annotation(DURATION, "1h").obj()
    return [group, *(job(name, 1, each, scheduling=None) for name in ("other", "train"))]


TIMED_JOBS = {
    "Volcano Job": [with_meta(vcjob("train", 2, template(4), schedulerName="default-scheduler"), **lasting(3600))],
    "Job": [with_meta(job("train", 2, template(4)), **lasting(3600))],
    "Job without a gang": [job("train", 1, template(meta=lasting(3600)), scheduling=None)],
}
OUTAGE = [{"node": "a", "down": 50, "up": 55}]


@pytest.mark.parametrize(
    ("objects", "failures"), [*product(TIMED_JOBS.values(), [None, OUTAGE]), (jobs_in_one_gang(), OUTAGE)]
)
def test_an_update_revives_no_lost_job(objects, failures):
    events = [(0, "add", objects), (60, "add", timed("urgent", 600).priority(9).obj())]
    silent = replayed(*events, evicted="lost", failures=failures)
    updated = replayed(*events, (90, "update", objects[-1]), evicted="lost", failures=failures)
    assert [row["outcome"] for row in updated.whole_jobs] == ["failed", "succeeded"]
    assert updated.pods == silent.pods


def test_a_lost_job_has_failed_until_it_is_submitted_again():
    (manifest,) = TIMED_JOBS["Job"]
    engine = started(node("a"), manifest, returning="none")
    engine.evict(min(engine.bindings))
    assert engine.job_state("job/train") == "failed"
    assert engine.why("job/train").summary.startswith("It has failed.")
    engine.delete(manifest)
    engine.apply(manifest)
    assert len(at(engine, 10).bindings) == 2


# --- pods that wait for admission


def queued(name, gpus, **spec):
    return pod(name, gpus, cpu=0, meta={"labels": {"kueue.x-k8s.io/queue-name": "x"}}, **spec)


def test_an_admitted_pod_without_a_node_keeps_its_flavor(tmp_path):
    engine = kueue.cluster(kueue.queue("x", 8), kueue.node("other", pool="b"), queued("p", 4), gpus=2)
    for each in with_copies(engine, tmp_path):
        for _ in range(2):
            assert places(then(each, queued("p", 4))) == {"p": ""}
        assert places(then(each, kueue.node("large"))) == {"p": "large"}


@pytest.mark.parametrize("is_watched", [False, True])
def test_a_server_may_repeat_a_gate_that_the_engine_has_lifted(is_watched):
    gated = dumped(queued("p", 8, schedulingGates=[{"name": "kueue.x-k8s.io/admission"}]))
    pod_sets = [{"name": "main", "count": 1, "template": kueue.template(8)}]
    workload = with_meta(kueue.kueue("Workload", "w", queueName="x", podSets=pod_sets), **owned_by("v1", "Pod", "p"))
    engine = then(kueue.cluster(kueue.queue("x", 8), kueue.node("another", 128, pool="b")), queued("earlier", 8))
    engine.apply(gated, dumped(workload))
    engine.finish("earlier")
    assert places(then(engine, {"type": "MODIFIED", "object": gated} if is_watched else gated)) == {"p": "n"}


def test_a_pod_that_kueue_holds_stays_one_job():
    first, second = (pod(name, meta=lasting(100)) for name in ("first", "second"))
    replay = replayed((0, "add", [first, second]), policy="kueue", at={"50s": second, "60s": second})
    assert [row["queued"] for row in replay.whole_jobs] == [0, 100]


def test_a_held_pod_takes_any_edit_and_keeps_its_uid_and_age():
    engine = ran(node("a"), quota(4), pod("p"), finish_by_duration=True)
    held = engine.cluster.pods["default/p"]
    group = evolve(make_pod_group("g").min_count(1).obj(), **lasting(100))
    at(engine, 10).apply(group, pod("p", 4, schedulingGroup={"podGroupName": "g"}))
    bound = at(engine, 109).cluster.pods["default/p"]
    assert (bound.uid, bound.creation_timestamp, bound.node_name) == (held.uid, held.creation_timestamp, "a")
    assert places(at(engine, 110)) == {}
