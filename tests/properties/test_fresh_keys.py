"""Under a user's sort, the next job is the one that a fresh sort would give, by every route.

The model below shares no code with the engine. It asks for every key before every pop.
"""

import logging
import random
from collections import Counter
from dataclasses import dataclass, field
from functools import lru_cache
from types import SimpleNamespace

import pytest

from gangsched import Engine, make_node, make_pod, replay_trace
from gangsched_framework.api import GPU
from gangsched_plugins.queue_sort.job_order import ArrivalSort

SECOND = 10**9
GPUS = 8
TEAMS = "abc"


@dataclass
class Settings:
    weights: dict = field(default_factory=dict)
    favourite: str = "a"


RANKS = {}
TURNS = {}
SETTINGS = Settings()
SIGN = 1


def change_the_program(time):
    """Set what the sorts read, as a user's program does after the instant at ``time``."""
    global SIGN
    draw = random.Random(time)
    if time is None or draw.random() < 0.5:
        draw.seed(time or 0)
        order = draw.sample(TEAMS, len(TEAMS))
        RANKS.update({team: order.index(team) for team in TEAMS})
        TURNS.clear()
        TURNS.update(dict.fromkeys(order))  # an equal dict, in another order
        SETTINGS.weights = dict(RANKS)
        SETTINGS.favourite = order[0]
        SIGN = draw.choice([-1, 1])


class Sort:
    follows_program = False
    path = "job-level"

    def __init__(self, args, handle):
        self.handle = handle
        self.used = Counter()

    def export_state(self):
        return dict(self.used)

    def restore_state(self, state):
        self.used = Counter(state)


class Shortest(Sort):
    def sort_key(self, job):
        return job.time_limit


class ByName(Sort):
    def sort_key(self, job):
        return job.queue, job.name


class Ledger(Sort):
    def sort_key(self, job):
        return self.used[job.queue], job.arrival

    def post_bind(self, pod, node_name):
        self.used[self.handle.job(pod).queue] += pod.incoming.requested.get(GPU)


class LedgerOnPreset(ArrivalSort, Ledger):
    name = "LedgerOnPreset"
    __init__ = Sort.__init__

    def sort_key(self, job):
        return self.used[job.queue], *super().sort_key(job)


class Ageing(Sort):
    def sort_key(self, job):
        return -(self.handle.clock.time - job.arrival) / job.time_limit


class AgeingOnceCharged(Ledger):
    """It reads the clock only after a start, so no job's first key need do so."""

    def sort_key(self, job):
        if self.used.total() < 6:
            return 0
        return (self.handle.clock.time - job.arrival) // SECOND % 7


class ByGlobalDict(Sort):
    follows_program = True

    def sort_key(self, job):
        return RANKS[job.queue]


class ByGlobalNumber(Sort):
    follows_program = True

    def sort_key(self, job):
        return SIGN * job.time_limit


class ByOrderOfDict(Sort):
    follows_program = True

    def sort_key(self, job):
        return next(at for at, team in enumerate(TURNS) if team == job.queue)


class BySettings(Sort):
    follows_program = True
    path = "engine"

    def sort_key(self, job):
        return job.queue != SETTINGS.favourite, SETTINGS.weights[job.queue] * job.time_limit


class ByFixedSettings(BySettings):
    follows_program = False


class Lottery(Sort):
    path = "engine"

    def sort_key(self, job):
        return random.Random(job.name).random()


class HourlyLottery(Sort):
    path = "engine"

    def sort_key(self, job):
        return random.Random(f"{job.name} {self.handle.clock.time // (20 * SECOND)}").random()


@lru_cache
def cost_of(time_limit, gpus):
    return time_limit * gpus


class CachedAndLogged(Sort):
    path = "engine"

    def sort_key(self, job):
        logging.getLogger(__name__).debug("asked about %s", job.name)
        return cost_of(job.time_limit, job.requests.get(GPU))


SORTS = [
    *(Shortest, ByName, Ledger, LedgerOnPreset, Ageing, AgeingOnceCharged, ByGlobalDict, ByGlobalNumber, ByOrderOfDict),
    *(BySettings, ByFixedSettings, Lottery, HourlyLottery, CachedAndLogged),
]


def random_rows(draw):
    rows, now = [], 0
    for number in range(16):
        now += draw.choice([0, 0, 1, 4])
        row = {"name": f"{draw.choice('xyz')}{number}", "submit": now, "team": draw.choice(TEAMS)}
        row |= {"gpus": draw.choice([1, 2, 4, 8]), "duration": draw.choice([5, 10, 20])}
        rows.append(row | {"time_limit": draw.randrange(20, 90)})
    return rows


def instants(rows, starts):
    """Yield each time at which a job arrives or ends, with the ending and the arriving rows. ``starts`` may grow."""
    now = -1
    while True:
        ends = {row["name"]: starts[row["name"]] + row["duration"] for row in rows if row["name"] in starts}
        later = [time for time in (*ends.values(), *(row["submit"] for row in rows)) if time > now]
        if not later:
            return
        now = min(later)
        yield now, [row for row in rows if ends.get(row["name"]) == now], [row for row in rows if row["submit"] == now]


def in_model(rows, sort, policy):
    clock = SimpleNamespace(time=0)
    plugin = sort({}, SimpleNamespace(clock=clock, job=lambda pod: pod.job))
    starts, waiting, free = {}, [], GPUS
    for now, ending, arriving in instants(rows, starts):
        clock.time = now * SECOND
        free += sum(row["gpus"] for row in ending)
        for row in arriving:
            job = SimpleNamespace(name=row["name"], queue=row["team"], requests={GPU: row["gpus"]})
            job.arrival, job.time_limit, job.sequence = clock.time, row["time_limit"] * SECOND, rows.index(row)
            waiting.append(job)
        while True:
            in_order = sorted(waiting, key=plugin.sort_key)
            allowed = in_order[:1] if policy == "strict-fifo" else in_order
            job = next((job for job in allowed if job.requests[GPU] <= free), None)
            if job is None:
                break
            waiting.remove(job)
            free -= job.requests[GPU]
            starts[job.name] = now
            if hasattr(plugin, "post_bind"):
                plugin.post_bind(SimpleNamespace(job=job, incoming=SimpleNamespace(requested=job.requests)), "n1")
        if sort.follows_program:
            change_the_program(now)
    return starts


def pod_of(row):
    pod = make_pod(row["name"]).requests(gpu=row["gpus"]).in_queue(row["team"])
    return pod.annotation("gangsched.dev/time-limit", f"{row['time_limit']}s").obj()


def in_engine(rows, sort, policy, *, forks=False):
    engine = Engine(policy=policy, plugins=[sort])
    engine.apply(make_node("n1").capacity(gpu=GPUS).obj())
    starts = {}
    for now, ending, arriving in instants(rows, starts):
        engine = engine.fork() if forks else engine
        engine.advance(now - engine.now // SECOND)
        for row in ending:
            engine.delete(row["name"])
        engine.apply([pod_of(row) for row in arriving])
        engine.run_ready()
        for key in engine.bindings:
            starts.setdefault(key.removeprefix("default/"), now)
        if sort.follows_program:
            change_the_program(now)
    return starts


def in_forks(rows, sort, policy):
    return in_engine(rows, sort, policy, forks=True)


def in_replay(rows, sort, policy, *, full_engine=False):
    hook = (lambda now, *_: change_the_program(now // SECOND)) if sort.follows_program else None
    replay = replay_trace(
        rows, f"1x{GPUS}gpu", policy=policy, plugins=[sort], on_progress=hook, full_engine=full_engine, quiet=True
    )
    assert replay.summary["path"] == ("engine" if full_engine else sort.path)
    return {job["name"]: job["placed"] for job in replay.whole_jobs}


def in_full_replay(rows, sort, policy):
    return in_replay(rows, sort, policy, full_engine=True)


@pytest.fixture
def tables_are_replayed_both_ways():
    """Off here, because a second replay would find the program's values changed."""


@pytest.mark.quick(seeds=[0], every=1)
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("sort", SORTS)
def test_each_route_starts_the_jobs_as_a_fresh_sort_does(sort, seed):
    rows = random_rows(random.Random(seed))
    for policy in ("fifo", "strict-fifo"):
        change_the_program(None)
        expected = in_model(rows, sort, policy)
        assert len(expected) == len(rows)
        for route in (in_engine, in_forks, in_replay, in_full_replay):
            change_the_program(None)
            assert route(rows, sort, policy) == expected, (policy, route.__name__)
