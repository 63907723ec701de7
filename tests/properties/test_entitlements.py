"""What the fair presets owe to each queue and job, in random stories.

- Every job starts whose minimum fits the empty cluster and its queue's limit, even beside jobs that never can.
- No queue holds more than its capability. Under Proportion, none alone takes another's guarantee.
- A team that gives all its jobs a high priority does not keep another team waiting for all of them.
"""

from collections import Counter
from random import Random

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_pod
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import composite, gang, node, queue
from tests.plugins.queue_sort.tables import FAIR_PRESETS, job, starts

GPUS = 16
PRIORITIES = [0, 0, 5, 9]
SET_UPS = [{}, {"retry": "backoff"}, {"plugins": ["EasyBackfill"]}, {"plugins": ["ConservativeBackfill"]}]


class Teams:
    """Three queues on two nodes. Queue a has a capability, and queue c may have a guarantee."""

    def __init__(self, dice, policy):
        self.capabilities = {"a": dice.randint(4, 10), "b": GPUS, "c": GPUS}
        self.guarantees = {"a": 0, "b": 0, "c": dice.choice([0, 2]) if policy == "proportion" else 0}
        self.queues = [
            queue("a", dice.randint(1, 3), capability=self.capabilities["a"]),
            queue("b", dice.randint(1, 3)),
            queue("c", dice.randint(1, 3), guarantee=self.guarantees["c"]),
        ]

    def limit(self, team):
        kept_for_others = sum(self.guarantees.values()) - self.guarantees[team]
        return min(self.capabilities[team], GPUS - kept_for_others)


def draw_job(dice, name, team):
    """Return the objects of a job whose pods each request 2 GPUs, and the GPUs of its minimum."""
    priority = dice.choice(PRIORITIES)
    pods = dice.randint(1, 4)
    kind = dice.choice(["gang", "elastic gang", "tree"])
    if kind == "gang":
        return gang(name, team, 2 * pods, 2 * pods, priority=priority, gpu=2), 4 * pods
    if kind == "elastic gang":
        return gang(name, team, pods + 4, pods, priority=priority, gpu=2), 2 * pods
    children = [gang(f"{name}-{child}", team, pods, pods, priority=priority, gpu=2) for child in "xyz"]
    return [*composite(name, team, 2, priority=priority), *children], 4 * pods


def draw_stuck_job(dice):
    """Return a job that is within its queue's share, but can never start."""
    team = dice.choice("abc")
    fits_no_node = make_pod("stuck").requests(gpu=2).node_selector("zone", "none").in_queue(team).obj()
    lacks_a_pod = gang("stuck", team, 2, 3)
    return dice.choice([fits_no_node, lacks_a_pod])


def job_of(pod_key):
    return pod_key.removeprefix("default/").partition("-")[0]


@pytest.mark.parametrize("seed", seeds(16, 400))
@pytest.mark.parametrize("policy", FAIR_PRESETS)
@pytest.mark.quick(every=1)
def test_in_an_engine_each_job_within_its_limit_starts_and_no_queue_exceeds_that(policy, seed):
    dice = Random(f"{policy} {seed}")
    teams = Teams(dice, policy)
    engine = Engine(policy=policy, on_warning=lambda _: None, **SET_UPS[seed % len(SET_UPS)])
    engine.apply(node("n0", 8), node("n1", 8), teams.queues, draw_stuck_job(dice))
    team_of, objects_of, owed, ended = {}, {}, set(), set()

    def submit(name):
        team_of[name] = dice.choice("abc")
        objects_of[name], minimum = draw_job(dice, name, team_of[name])
        engine.apply(objects_of[name])
        if minimum <= teams.limit(team_of[name]):
            owed.add(name)

    def running():
        engine.run()
        held = Counter(team_of[job_of(key)] for key in engine.bindings)
        assert all(2 * pods <= teams.limit(team) for team, pods in held.items())
        return sorted({job_of(key) for key in engine.bindings})

    for number in range(6):
        submit(f"j{number}")
        if dice.random() < 0.3:
            running()
    while names := running():
        name = dice.choice(names)
        engine.delete(objects_of[name])
        ended.add(name)
    assert ended == owed


@pytest.mark.parametrize("seed", seeds(8, 400))
@pytest.mark.parametrize("policy", FAIR_PRESETS)
@pytest.mark.quick(every=1)
def test_in_a_table_each_job_within_its_limit_starts_and_no_queue_exceeds_that(policy, seed):
    dice = Random(f"{policy} {seed}")
    teams = Teams(dice, policy)
    priorities = PRIORITIES if seed % 2 else [0]  # several priorities take another path
    jobs = [
        job(
            f"j{number}",
            team=dice.choice("abc"),
            gpus=dice.choice([1, 3, 4, 7, 12, 16]),
            submit=number // 4 * 30,
            duration=dice.randrange(10, 80, 10),
            priority=dice.choice(priorities),
        )
        for number in range(12)
    ]
    start_of = starts(jobs, "2x8gpu", teams.queues, policy=policy)
    started = [each for each in jobs if start_of[each["name"]] is not None]
    assert started == [each for each in jobs if each["gpus"] <= teams.limit(each["queue"])]
    for now in {start_of[each["name"]] for each in started}:
        held = Counter()
        for each in started:
            if 0 <= now - start_of[each["name"]] < each["duration"]:
                held[each["queue"]] += each["gpus"]
        assert all(gpus <= teams.limit(team) for team, gpus in held.items())


@pytest.mark.parametrize("seed", seeds(4, 100))
@pytest.mark.parametrize("policy", FAIR_PRESETS)
@pytest.mark.quick(every=1)
def test_a_team_waits_for_one_job_of_each_other_team_whatever_their_priorities(policy, seed):
    """Each job needs the whole node, so the shares tie whenever one can start."""
    dice = Random(f"{policy} {seed}")
    loud_teams = dice.sample("abyz", dice.randint(1, 3))
    loud = [
        job(f"{team}{number}", team, 8, duration=10, priority=dice.choice([100, 1000]))
        for team in loud_teams
        for number in range(6)
    ]
    arrival = dice.randrange(20)
    quiet = job("quiet", "m", 8, submit=arrival, duration=10)
    assert starts([*loud, quiet], "1x8gpu", policy=policy)["quiet"] <= arrival + 10 * len(loud_teams)
