"""The baselines of papers on job tables: against independent simulators, and on cases worked out from their rules."""

from random import Random

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Queue
from tests.scheduler.policies import baselines
from tests.scheduler.policies.simulator import start_times
from tests.scheduler.policies.test_presets import HEAD, starts, table

SEEDS = pytest.mark.parametrize(
    "seeds", [(0, 1, 2, 3, 35), pytest.param(range(4, 100), marks=pytest.mark.slow)], ids=["few", "many"]
)


def arguments(plugin, **args):
    return {**HEAD, "profiles": [{"pluginConfig": [{"name": plugin, "args": args}]}]}


def random_table(seed, limits=(1, 1, 2, 5)):
    rng, jobs = Random(seed), []
    nodes, sizes = rng.randint(1, 5), rng.choice(((1, 1, 2, 4, 8, 16), range(1, 21), (8, 8, 16, 24, 32)))
    for submit in sorted([0, *(rng.randrange(20) * 10 for _ in range(24))]):
        duration, gpus = rng.choice((10, 10, 20, 30, 70, 200)), min(8 * nodes, rng.choice(sizes))
        jobs += table((submit, duration, gpus, duration * rng.choice(limits)), fourth="time_limit")
    return jobs, nodes


def played(jobs, nodes="1x8gpu", **options):
    return replay_trace(jobs, nodes, quiet=True, check=True, **options)


def ends(jobs, nodes="1x8gpu", **options):
    return [job["finished"] for job in played(jobs, nodes, **options).jobs]


class Ageing:
    def __init__(self, args, handle):
        self.handle = handle

    def sort_key(self, job):
        return (job.arrival - self.handle.clock.time) / job.time_limit


@pytest.mark.quick(every=3)
@SEEDS
@pytest.mark.parametrize("policy", ["fifo", "strict-fifo", "easy"])
def test_an_order_that_reads_the_clock_equals_the_simulator(policy, seeds):
    for seed in seeds:
        jobs, nodes = random_table(seed)
        expected = start_times(jobs, nodes, policy, key=lambda job, now: (job["submit"] - now) / job["time_limit"])

        assert starts(jobs, nodes, policy=policy, plugins=[Ageing]) == expected, seed


@SEEDS
def test_easy_with_the_shortest_first_equals_the_simulator(seeds):
    for seed in seeds:
        jobs, nodes = random_table(seed)

        found = starts(jobs, nodes, policy="easy", config=arguments("EasyBackfill", shortestFirst=True))

        assert found == start_times(jobs, nodes, "easy", shortest_first=True), seed


@pytest.mark.quick(every=2)
@SEEDS
@pytest.mark.parametrize("pool", [False, True])
def test_conservative_equals_the_simulator_and_keeps_its_promises(seeds, pool):
    for seed in seeds:
        jobs, nodes = random_table(seed)
        nodes, size = (1, 8 * nodes) if pool else (nodes, 8)
        expected, promised = baselines.conservative(jobs, nodes, size)

        found = [job["placed"] for job in played(jobs, f"{nodes}x{size}gpu", policy="conservative").jobs]

        assert found == expected, seed
        assert all(start <= promise for start, promise in zip(found, promised, strict=True)), seed


def test_conservative_protects_the_second_waiting_job_where_easy_does_not():
    jobs = table((0, 100, 6), (1, 100, 6), (2, 100, 8), (3, 500, 2))

    assert starts(jobs, policy="easy") == [0, 100, 503, 3]
    assert starts(jobs, policy="conservative") == [0, 100, 200, 300]
    assert "reserved nodes for it in 250 s" in played(jobs, policy="conservative", until=50).jobs[3]["why"]


def test_conservative_keeps_the_order_behind_a_job_that_overruns():
    jobs = table((0, 100, 4, 10), (1, 10, 8, 10), (2, 50, 4, 50), (30, 5, 1, 5), (40, 5, 99, 5), fourth="time_limit")

    assert starts(jobs, policy="conservative") == [0, 100, 110, 110, None]


@pytest.mark.quick(only=["srtf-few"])
@SEEDS
@pytest.mark.parametrize("policy", ["conservative", "srtf"])
def test_every_job_ends_despite_wrong_limits_zero_durations_and_optional_pods(policy, seeds):
    for seed in seeds:
        jobs, nodes = random_table(seed, limits=(0.3, 1, 2))
        for row, job in enumerate(jobs):
            job.update(duration=job["duration"] * bool(row % 7), minimum="" if row % 3 else 1, priority=row % 2)

        assert None not in ends(jobs, f"{nodes}x8gpu", policy=policy, grace=f"{seed % 2 * 15}s"), seed


@pytest.mark.quick(every=2)
@SEEDS
@pytest.mark.parametrize("pool", [False, True])
def test_srtf_equals_the_simulator(seeds, pool):
    for seed in seeds:
        (jobs, nodes), rng = random_table(seed), Random(seed)
        for job in jobs:  # no two jobs have the same time left
            job.update(submit=job["submit"] * 10**4, duration=job["duration"] * 10**4 + rng.randrange(10**5))

        found = ends(jobs, f"1x{8 * nodes}gpu" if pool else f"{nodes}x8gpu", policy="srtf", pod_per_gpu=not pool)

        assert found == baselines.srtf(jobs, 8 * nodes), seed


def test_srtf_spares_a_longer_job_whose_node_would_not_help():
    jobs = table((0, 900, 4), (0, 20, 4), (1, 500, 8), (10, 10, 8))

    assert ends(jobs, "2x8gpu", policy="srtf") == [900, 20, 511, 20]


@pytest.mark.parametrize("policy", [{"policy": "srtf"}, {"retry": "on-release"}], ids=str)
@pytest.mark.parametrize(
    "options, expected, lost",
    [
        ({"evicted": "restart"}, [152, 40, 52], 32),
        ({"evicted": "resume"}, [120, 40, 52], 0),
        ({"evicted": "resume", "restart_cost": "1s"}, [122, 40, 52], 2),
        ({"evicted": "resume", "restart_cost": "5s"}, [127, 40, 52], 7),  # the first restart is cut short
        ({"evicted": "resume", "grace": "1s"}, [120, 41, 53], 0),
    ],
)
def test_what_a_victim_keeps(policy, options, expected, lost):
    replay = played(table((0, 100, 8, 0), (30, 10, 8, 1), (42, 10, 8, 1), fourth="priority"), **policy, **options)

    assert [job["finished"] for job in replay.jobs] == expected
    assert replay.summary["preemption"]["lost_gpu_seconds"] == 8 * lost


@SEEDS
def test_fairshare_equals_the_simulator(seeds):
    for seed in seeds:
        (jobs, nodes), rng = random_table(seed), Random(seed)
        jobs = [{**job, "queue": rng.choice("abc")} for job in jobs]
        half_life, weights = rng.choice((20, 100, 5000)), {name: rng.randint(1, 3) for name in "abc"}
        queues = [Queue(name, weight=weight) for name, weight in weights.items()]
        config = arguments("DecayedUsage", halfLife=f"{half_life}s")

        found = starts(jobs, nodes, policy="fairshare", queues=queues, config=config)

        assert found == baselines.fairshare(jobs, nodes, half_life, weights), seed


def test_fairshare_forgets_with_its_half_life():
    jobs = table((0, 1000, 8, "a"), (1, 100, 8, "b"), (2, 10, 8, "a"), (3, 10, 8, "b"))

    assert starts(jobs, policy="fairshare")[2:] == [1110, 1100]
    assert starts(jobs, policy="fairshare", config=arguments("DecayedUsage", halfLife="1m"))[2:] == [1100, 1110]


@pytest.mark.parametrize(
    "config, text",
    [
        (arguments("DecayedUsage", halfLife="a week"), "not a duration such as"),
        (arguments("DecayedUsage", halfLife="0s"), "longer than zero"),
        (arguments("EasyBackfill", shortestfirst=True), "shortestFirst"),
    ],
)
def test_bad_arguments_are_named(config, text):
    with pytest.raises(GangschedError, match=text):
        Engine(config=config)
