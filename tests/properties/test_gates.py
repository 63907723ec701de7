"""A user's PreEnqueue plugin holds back what it refuses, and nothing else, under every policy."""

from random import Random

import pytest

from gangsched import Engine, replay_trace, to_manifest
from gangsched.config.policies import POLICIES
from gangsched_framework.api import GPU, unresolvable
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import (
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
)
from tests.budget import seeds

DAY, NIGHT_BEGINS = 900, 500  # in seconds; short days save retries, and the night still has a periodic one
BUDGET = 1600  # in GPU seconds
POD_GPUS = 2
DURATION = "gangsched.dev/duration"
NODES = [make_node(name).capacity(gpu=4, pods=110).obj() for name in ("n0", "n1")]
QUEUES = [make_queue(team).obj() for team in "ab"]
KINDS = ("pod", "gang", "tree")

# Under backoff, a gate is asked on the way into backoffQ, and time opens it only at the periodic retry.
LONGEST_BACKOFF, LONGEST_PERIODIC_RETRY = 20, 330
STALE = {"kube": LONGEST_BACKOFF, "drf": 0, "proportion": 0, "easy": 0}
LATE = {"kube": LONGEST_PERIODIC_RETRY + LONGEST_BACKOFF, "drf": 0, "proportion": 0, "easy": 0}


def is_gated(name):
    return name.rpartition("/")[2].startswith("a-")


class Budget:
    def __init__(self, args, handle):
        self.past = handle.past_use()

    def pre_enqueue(self, pod):
        if is_gated(pod.name) and self.past.seconds("a", GPU) >= BUDGET:
            return unresolvable("the budget is spent")


class Nightly:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def pre_enqueue(self, pod):
        if is_gated(pod.name) and self.clock.time // SECOND % DAY < NIGHT_BEGINS:
            return unresolvable("it is daytime")

    def refusal_expires(self, pods, after):
        night = (after // SECOND // DAY * DAY + NIGHT_BEGINS) * SECOND
        return night if night > after else night + DAY * SECOND


class Open:
    def pre_enqueue(self, pod):
        return None


class OpenAndTimed(Open):
    def refusal_expires(self, pods, after):
        return None


def job(kind, name, team, duration):
    """A lone pod, a gang of two pods, or a tree with an optional child."""
    if kind == "pod":
        return [make_pod(name).requests(gpu=POD_GPUS).in_queue(team).annotation(DURATION, duration).obj()]

    def members(gang, count):
        return make_pods(count, gang).requests(gpu=POD_GPUS).in_group(gang).obj()

    if kind == "gang":
        return [
            make_pod_group(name).min_count(2).in_queue(team).annotation(DURATION, duration).obj(),
            *members(name, 2),
        ]
    objects = [make_composite_pod_group(name).min_group_count(1).in_queue(team).annotation(DURATION, duration).obj()]
    for child in (f"{name}-x", f"{name}-y"):
        objects += [make_pod_group(child).parent(name).min_count(1).obj(), *members(child, 1)]
    return objects


def arrivals(seed, kinds=KINDS):
    """More work than the cluster can run at once, as (second, objects). Team a has two thirds of it."""
    draw, second = Random(seed), 0
    for number in range(18):
        second += draw.choice((0, 3, 17))
        team, duration = "aab"[number % 3], f"{draw.randint(100, 250)}s"
        yield second, job(draw.choice(kinds), f"{team}-{number:02}", team, duration)


def replayed(seed, policy, gates, kinds=KINDS):
    events = [{"t": second, "add": list(map(to_manifest, objects))} for second, objects in arrivals(seed, kinds)]
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": list(map(to_manifest, QUEUES))}, *events]
    return replay_trace(trace, NODES, policy=policy, plugins=gates, quiet=True)


def runs_of(replay):
    """The name, start and end of each pod that ran."""
    return [(pod["pod"], pod["bound"], pod["finished"]) for pod in replay.pods if pod["bound"] is not None]


def used_by_a(runs, until):
    return sum(POD_GPUS * max(0, min(end, until) - start) for name, start, end in runs if is_gated(name))


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("seed", seeds(2, 8))
@pytest.mark.parametrize("policy", STALE)
def test_a_budget_holds_its_team_back_once_it_is_spent(policy, seed):
    replay = replayed(seed, policy, [Budget])
    runs = runs_of(replay)
    last_start = max(start for name, start, _ in runs if is_gated(name))
    assert used_by_a(runs, until=last_start - STALE[policy]) < BUDGET
    unplaced = [each["name"] for each in replay.whole_jobs if each["placed"] is None]
    assert unplaced
    assert all(map(is_gated, unplaced))
    assert used_by_a(runs, until=float("inf")) >= BUDGET


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("seed", seeds(2, 8))
@pytest.mark.parametrize("policy", STALE)
def test_a_nightly_gate_starts_all_its_jobs_and_only_at_night(policy, seed):
    replay = replayed(seed, policy, [Nightly])
    runs = runs_of(replay)
    assert all(each["placed"] is not None for each in replay.whole_jobs)
    starts = [start for name, start, _ in runs if is_gated(name)]
    assert not [start for start in starts if STALE[policy] <= start % DAY < NIGHT_BEGINS]
    nights = range(NIGHT_BEGINS, int(max(starts)) + 1, DAY)
    assert len(nights) > 1  # so the gate has closed on a backlog
    for night in nights:
        assert any(start <= night + LATE[policy] and night < end for _, start, end in runs), night


@pytest.mark.quick(only=["kube-0"])
@pytest.mark.parametrize("seed", seeds(1, 2))
@pytest.mark.parametrize("policy", POLICIES)
def test_a_gate_that_always_passes_changes_no_start(policy, seed):
    kinds = ("pod", "gang") if policy == "volcano" else KINDS
    without = replayed(seed, policy, [], kinds).pods
    assert any(pod["bound"] != pod["created"] for pod in without)
    for gate in (Open, OpenAndTimed):
        starts = [(pod["pod"], pod["bound"], pod["node"]) for pod in replayed(seed, policy, [gate], kinds).pods]
        assert starts == [(pod["pod"], pod["bound"], pod["node"]) for pod in without]


@pytest.mark.quick(only=["kube-Budget-0"])
@pytest.mark.parametrize("seed", seeds(1, 4))
@pytest.mark.parametrize("gate", [Budget, Nightly])
@pytest.mark.parametrize("policy", STALE)
def test_a_fork_and_a_checkpoint_go_on_like_their_original(policy, gate, seed, tmp_path):
    engine = Engine(policy=policy, plugins=[gate], finish_by_duration=True)
    engine.apply(NODES, QUEUES)
    for second, objects in arrivals(seed):
        engine.run_until(second * SECOND)
        engine.apply(objects)
    engine.run(max_cycles=Random(seed).randint(1, 4))
    engine.save(tmp_path / "saved.json")
    copies = engine.fork(), Engine.load(tmp_path / "saved.json", plugins=[gate])

    def rest_of(original):
        cycles = [(report.time, report.entity, report.decisions) for report in original.run() if report.changed]
        return cycles, [entity.key for entity in original.queue_state().parked]

    expected = rest_of(engine)
    assert any(expected)
    assert [rest_of(copy) for copy in copies] == [expected, expected]
