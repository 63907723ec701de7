"""The policy presets on job tables: against an independent simulator, and on cases worked out from their rules."""

from __future__ import annotations

import re
from pathlib import Path
from random import Random

import pytest
import yaml

from gangsched import Engine, replay_trace
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Queue
from tests.budget import steps
from tests.scheduler.policies.simulator import start_times

HEAD = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
BATCH = ("fifo", "strict-fifo", "sjf", "easy")
FAIR = ("drf", "hdrf", "proportion")


def table(*rows, fourth="queue"):
    return [dict(zip(("submit", "duration", "gpus", fourth), row, strict=False)) for row in rows]


def starts(jobs, nodes=1, **options):
    named = [{**job, "name": f"row-{99 - row}"} for row, job in enumerate(jobs)]  # names must break no tie
    played = replay_trace(named, f"{nodes}x8gpu", quiet=True, check=True, **options)
    return [job["placed"] for job in sorted(played.jobs, key=lambda job: job["name"], reverse=True)]


@pytest.mark.quick(only=["quick-fifo"])
@pytest.mark.parametrize("policy", BATCH)
@pytest.mark.parametrize(
    "seeds",
    [range(steps(4, 8)), pytest.param(range(8, 120), marks=pytest.mark.slow)],
    ids=["quick", "many"],
)
def test_start_times_equal_those_of_the_simulator(policy, seeds):
    for seed in seeds:
        rng, jobs = Random(seed), []
        nodes, sizes = rng.randint(1, 5), rng.choice(((1, 1, 2, 4, 8, 16), range(1, 21), (8, 8, 16, 24, 32)))
        for row in range(25):
            duration = rng.choice((10, 10, 20, 30, 70, 200))
            limit = duration * rng.choice((0.5, 1, 1, 3)) if seed % 2 else duration
            jobs += table((rng.randrange(12) * 10 * bool(row), duration, rng.choice(sizes), limit), fourth="time_limit")

        assert starts(jobs, nodes, policy=policy) == start_times(jobs, nodes, policy), seed


@pytest.mark.parametrize(
    "policy, expected",
    [
        ("fifo", [0, 202, 2, 100]),
        ("strict-fifo", [0, 100, 110, 110]),
        ("sjf", [0, 202, 2, 100]),
        ("easy", [0, 100, 110, 3]),
    ],
)
def test_a_large_job_with_a_long_and_a_short_one_behind_it(policy, expected):
    assert starts(table((0, 100, 4), (1, 10, 8), (2, 200, 4), (3, 50, 4)), policy=policy) == expected


@pytest.mark.quick(only=["{'retry': 'on-release'}"])
@pytest.mark.parametrize(
    "options",
    [{"retry": "on-release"}, {"config": {**HEAD, "retry": "on-release"}}, *({"policy": name} for name in FAIR)],
    ids=str,
)
def test_equal_jobs_start_in_arrival_order_at_each_release(options):
    assert starts(table(*((at, 100, 8) for at in range(5))), **options) == [0, 100, 200, 300, 400]


def test_kube_is_the_default_and_lets_timers_decide():
    jobs = table(*((at, 100, 8) for at in range(5)))

    assert starts(jobs, policy="kube") == starts(jobs) != sorted(starts(jobs))


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", FAIR)
def test_the_queue_that_holds_less_goes_first(policy):
    jobs = table((0, 100, 4, "a"), (0, 10, 4, "a"), (1, 10, 4, "a"), (2, 10, 4, "b"))

    assert starts(jobs, policy=policy) == [0, 0, 20, 10]


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "hdrf"])
def test_equal_shares_go_by_arrival_and_weights_count(policy):
    assert starts(table((0, 10, 8, "a"), (1, 10, 8, "b"), (2, 10, 8, "a")), policy=policy) == [0, 10, 20]
    jobs = table(*[(0, 10, 2, "a")] * 4, *[(0, 10, 2, "b")] * 4)
    assert starts(jobs, policy=policy, queues=[Queue("b", weight=3)]) == [0, 10, 10, 10, 0, 0, 0, 10]


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", BATCH)
def test_priority_neither_orders_nor_preempts(policy):
    assert starts(table((0, 10, 8, 0), (1, 10, 8, 0), (2, 10, 8, 9), fourth="priority"), policy=policy) == [0, 10, 20]


def test_jobs_that_do_not_start_say_why():
    jobs = table((0, 10, 16), (0, 100, 4), (1, 10, 8), (2, 10, 1))

    too_large, running, first, behind = replay_trace(jobs, "1x8gpu", policy="strict-fifo", until=50, quiet=True).jobs

    assert running["placed"] == 0
    assert all("Insufficient nvidia.com/gpu" in job["why"] for job in (too_large, first))
    assert "NoBackfill keeps it behind podgroup/default/job-000003" in behind["why"]


@pytest.mark.quick(only=["fifo", "drf"])
@pytest.mark.parametrize("policy", BATCH + FAIR)
def test_a_release_costs_no_cycle_for_the_jobs_that_keep_waiting(policy):
    jobs = table(*((0, 10 + at, (1, 3, 8, 12)[at % 4]) for at in range(60)))

    played = replay_trace(jobs, "2x8gpu", policy=policy, quiet=True)

    assert all(job["finished"] for job in played.jobs)
    assert played.summary["cycles"] <= 2 * len(jobs)


def test_a_sort_and_the_configuration_in_the_docs_decide_like_the_presets(tmp_path):
    docs = Path(__file__).parents[3] / "docs"
    plugin = "class ShortestFirst:\n    def sort_key(self, job):\n        return (job.duration, job.arrival)\n"
    config = re.search(
        r"apiVersion: kubescheduler.*?(?=```)", (docs / "reference/policies.md").read_text("utf-8"), re.DOTALL
    )[0]
    (tmp_path / "sjf.py").write_text(plugin)
    jobs = table((0, 100, 4), (1, 300, 8), (2, 200, 4), (3, 50, 4), (4, 20, 8))

    own = starts(jobs, policy="fifo", plugins=[f"{tmp_path / 'sjf.py'}:ShortestFirst"])

    assert own == starts(jobs, policy="sjf") != starts(jobs, policy="fifo")
    assert starts(jobs, config=yaml.safe_load(config)) == starts(jobs, policy="easy") != own


def test_a_users_order_sees_the_job_and_combines_with_backfill():
    seen = {}

    class LeastWork:
        def sort_key(self, job):
            gpus = job.requests.get("nvidia.com/gpu")
            seen[job.arrival // 10**9] = len(job.pods), gpus, job.duration / 1e9, job.time_limit / 1e9
            return (gpus * job.duration / 1e9,)

    jobs = table((0, 10, 12, 10), (1, 50, 16, 60), (2, 20, 12, 30), (3, 900, 1, 900), fourth="time_limit")

    assert starts(jobs, 2, policy="strict-fifo", plugins=[LeastWork]) == [0, 30, 10, 80]
    assert seen[2] == (2, 12, 20, 30)


@pytest.mark.parametrize(
    "options, text",
    [
        ({"policy": "fifoo"}, 'did you mean "fifo"'),
        ({"retry": "never"}, "but expected backoff, on-release"),
        ({"policy": "easy", "retry": "backoff"}, "EasyBackfill needs retry on-release"),
    ],
)
def test_bad_options_are_named(options, text):
    with pytest.raises(GangschedError, match=text):
        Engine(**options)
