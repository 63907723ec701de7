"""One life for a job: an engine with the clock on, a replay, a forecast, a fork and a checkpoint all agree."""

from random import Random

import pytest

from gangsched import Bind, Engine, replay_trace
from gangsched.host.jobs.index import JobIndex
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import QUEUE_NAME
from tests.budget import first, seeds
from tests.scheduler.policies.test_on_release import use_the_oracle
from tests.scheduler.replay.traces import add, write
from tests.scheduler.why.manifests import conf, node, obj, owned_by, priority_class, queue, template, vcjob

CONFIGS = {"kube": None, "volcano": conf("enqueue, allocate, preempt, reclaim, backfill", "drf predicates proportion")}
CLUSTER = [
    *(node(f"n{number}") for number in range(3)),
    *(queue(name, weight=weight) for name, weight in (("red", 1), ("blue", 2))),
    *(priority_class(name, value) for name, value in (("low", 1), ("high", 9))),
]

LOOPING_SEED = 2
"""Under Volcano, its jobs evict each other for ever. That takes up to a minute, so it runs only before a release."""


def story_seeds(quick, total):
    others = [seed for seed in range(total) if seed != LOOPING_SEED]
    return [*first(quick, others), pytest.param(LOOPING_SEED, marks=[pytest.mark.slow, pytest.mark.not_in_ci])]


def workload(seed, scheduler):
    """Each job's second of arrival and manifests."""
    draw, second, jobs = Random(seed), 0, []
    for number in range(12):
        second += draw.choice((0, 1, 3, 20))
        name, size, gpus = f"j{number:02}", draw.choice((1, 1, 2, 3)), draw.choice((2, 4, 4))
        minimum = draw.choice((size, size, 1))
        priority, team = draw.choice(("low", "low", "high")), draw.choice(("red", "blue"))
        annotations = {DURATION: f"{draw.choice((5, 30, 61, 200))}s", QUEUE_NAME: team}
        if scheduler == "volcano":
            job = vcjob(name, size, template(gpus), minAvailable=minimum, queue=team, priorityClassName=priority)
            job["spec"]["tasks"][0]["minAvailable"] = minimum
            job["metadata"]["annotations"] = annotations
            jobs.append((second, [job]))
            continue
        spec = {"schedulingPolicy": {"gang": {"minCount": minimum}}, "priorityClassName": priority}
        spec["disruptionMode"] = {draw.choice(("all", "single")): {}}
        group = obj("scheduling.k8s.io/v1beta1", "PodGroup", name, {"annotations": annotations}, spec=spec)
        each = template(gpus, priorityClassName=priority, schedulingGroup={"podGroupName": name})["spec"]
        pods = [
            obj("v1", "Pod", f"{name}-{i}", owned_by("example.com/v1", "Run", name), spec=each) for i in range(size)
        ]
        jobs.append((second, [group, *pods]))
    return jobs


def record_binds(engine):
    binds = []
    engine.on_report.append(
        lambda report: binds.extend((report.time, d.pod, d.node) for d in report.decisions if isinstance(d, Bind))
    )
    return binds


def after_last_arrival(jobs, scheduler):
    engine = Engine(CONFIGS[scheduler], finish_by_duration=True)
    binds = record_binds(engine)
    engine.apply(CLUSTER)
    for second in dict.fromkeys(second for second, _ in jobs):
        arriving = [manifest for at, manifests in jobs if at == second for manifest in manifests]
        engine.run_until(second * SECOND, lambda: engine.apply(arriving))  # noqa: B023
    return engine, binds


def starts(binds):
    earliest = {}
    for time, pod, _ in binds:
        earliest.setdefault(pod.removeprefix("default/")[:3], time / SECOND)
    return earliest


@pytest.mark.quick(every=6)
@pytest.mark.parametrize("scheduler", CONFIGS)
@pytest.mark.parametrize("seed", story_seeds(3, 60))
def test_an_engine_a_replay_and_a_forecast_give_the_same_start_times(tmp_path, scheduler, seed):
    jobs = workload(seed, scheduler)
    engine, binds = after_last_arrival(jobs, scheduler)
    asked_at = engine.now / SECOND
    waiting = [f"j{number:02}" for number in range(len(jobs)) if f"j{number:02}" not in starts(binds)]
    answers = {name: engine.why(f"podgroup/{name}") for name in waiting[:3]}
    engine.run()
    if engine.eviction_loop is not None:  # run() stops there, and a replay goes on
        engine.run_until(engine.now + 2000 * SECOND)

    events = [*(add(0, each) for each in CLUSTER), *(add(at, each) for at, manifests in jobs for each in manifests)]
    trace, notes = write(tmp_path / "t.jsonl", events), []
    replay = replay_trace(trace, config=CONFIGS[scheduler], check=True, on_note=notes.append)

    replayed = {job["job"][-3:]: job["placed"] for job in replay.jobs if job["placed"] is not None}
    if any("jumped over each loop" in note for note in notes):  # the jump ends a loop that holds the engine for ever
        replayed = {name: time for name, time in replayed.items() if name in starts(binds)}
    assert replayed == starts(binds)
    for name, answer in answers.items():
        if answer.state == "waiting":  # else it starts without the end of any job
            expected = starts(binds)[name] - asked_at if name in starts(binds) else None
            assert answer.forecast.starts_in_seconds == pytest.approx(expected), name


@pytest.mark.quick(only=["0-volcano"])
@pytest.mark.parametrize("scheduler", CONFIGS)
@pytest.mark.parametrize("seed", story_seeds(2, 40))
def test_a_fork_and_a_checkpoint_go_on_alike_from_any_step(tmp_path, scheduler, seed):
    engine, _ = after_last_arrival(workload(seed, scheduler), scheduler)
    engine.run(max_cycles=Random(seed).randrange(40))
    engine.save(tmp_path / "engine.json.gz")
    endings = []
    for each in (engine.fork(), Engine.load(tmp_path / "engine.json.gz"), engine):
        binds = record_binds(each)
        each.run_until(each.now + 1500 * SECOND)
        endings.append((binds, each.evicted, list(each.cluster.jobs)))
    assert endings[0] == endings[1] == endings[2]


@pytest.mark.quick(every=2)
@pytest.mark.parametrize("scheduler", CONFIGS)
@pytest.mark.parametrize("seed", seeds(3, 40))
def test_the_index_equals_one_that_is_built_anew(scheduler, seed):
    def content(index):
        groupings = index.by_job(), index.by_workload(), index.by_group(), index.by_node()
        return [[(label, grouping.pods(label)) for label in grouping.labels()] for grouping in groupings]

    def views(engine):
        return dict(engine.cluster.jobs), dict(engine.cluster.nodes)

    engine, _ = after_last_arrival(workload(seed, scheduler), scheduler)
    for _ in range(25):
        fork = engine.fork()
        assert content(engine.lifecycle.jobs) == content(JobIndex(fork.core, fork.lifecycle.admission.held))
        assert views(engine) == views(engine.fork())
        engine.run(max_cycles=3)


@pytest.mark.quick(only=["0-True"])
@pytest.mark.parametrize("hierarchy", [False, True])
@pytest.mark.parametrize("seed", seeds(2, 30))
def test_a_backlog_of_jobs_without_pods_is_admitted_as_by_the_oracle(hierarchy, seed):
    draw, config = Random(seed), conf(second="overcommit drf predicates")
    config["tiers"][1]["plugins"][1]["enableHierarchy"] = hierarchy
    rows = [
        {
            "submit": at // 3,
            "duration": draw.randrange(1, 9),
            "gpus": draw.choice((2, 4, 8)),
            "queue": draw.choice("abc"),
        }
        for at in range(40)
    ]
    fast, plain = (
        replay_trace(rows, "3x8gpu", config=config, on_start=start, quiet=True) for start in (None, use_the_oracle)
    )
    assert fast.summary["gangs"]["finished"] == len(rows)
    assert fast.jobs == plain.jobs


@pytest.mark.quick(every=3)
@pytest.mark.parametrize("limits", ["overcommit", "proportion", "overcommit proportion"])
@pytest.mark.parametrize("seed", seeds(1, 30))
def test_jobs_of_many_sizes_are_admitted_as_by_the_oracle(limits, seed):
    """Their minResources are rounded into groups. CPUs, which are rounded, decide as often as GPUs."""
    draw, config = Random(seed), conf(second=f"{limits} drf predicates")
    rows = [
        {
            "submit": at // 10,
            "duration": draw.randrange(1, 9),
            "gpus": draw.choice((1, 2)),
            "cpus": draw.randrange(1000, 9000) / 1000,
            "queue": draw.choice("ab"),
        }
        for at in range(50)
    ]
    nodes = [{"name": name, "gpus": 8, "cpus": 24} for name in "xy"]
    fast, plain = (
        replay_trace(rows, nodes, config=config, on_start=start, quiet=True) for start in (None, use_the_oracle)
    )
    assert fast.summary["gangs"]["finished"] == len(rows)
    assert fast.jobs == plain.jobs
