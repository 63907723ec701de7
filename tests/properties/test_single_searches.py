"""Kueue decides the same whether or not it repeats its search for victims for the whole Workload."""

from random import Random

import pytest

from benchmarks.switches import OFF
from gangsched import Engine
from gangsched.host.kueue.flavors import Assigner
from tests.budget import seeds
from tests.kueue_manifests import after, configuration, flavor, job, node, priority_class, queue, queued, template
from tests.scheduler.engine.accel.retries.test_slot_counts import calls_of

FAIR = configuration(fairSharing={"preemptionStrategies": ["LessThanOrEqualToFinalShare", "LessThanInitialShare"]})
TEAMS = ("w", "x", "y", "z")


def team(draw, name):
    quotas = {each: draw.choice((0, 2, 4)) for each in draw.choice(("a", "ab"))}
    preemption = {"withinClusterQueue": draw.choice(("Never", "LowerPriority")), "reclaimWithinCohort": "Any"}
    return queue(name, quotas, cohortName="all", preemption=preemption)


def workload(draw, name):
    if draw.random() < 0.7:
        pods = draw.randint(1, 4)
        minimum = draw.choice((None, None, 1)) if pods > 1 else None
        return job(name, draw.choice(TEAMS), pods, priority=draw.randrange(3), minimum=minimum)
    roles = [{"name": role, "template": {"spec": {"template": template(draw.randrange(3))}}} for role in "ab"]
    return queued("jobset.x-k8s.io/v1alpha2", "JobSet", name, draw.choice(TEAMS), replicatedJobs=roles)


def story(seed):
    draw = Random(seed)
    engine = Engine(FAIR if seed % 2 else None)
    engine.apply(node("n1"), node("n2", pool="b"), flavor("a"), flavor("b"), *map(priority_class, range(3)))
    engine.apply(*(each for name in TEAMS for each in team(draw, name)))
    return [(after(engine, workload(draw, f"j{step}")), dict(engine.evicted)) for step in range(20)]


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(6, 200))
def test_one_search_admits_and_evicts_as_two_do(seed, monkeypatch):
    searches = calls_of(monkeypatch, Assigner, "_victims")
    fast = story(seed)
    fast_searches = len(searches)
    with OFF["single searches"]():
        assert story(seed) == fast
    assert fast_searches <= len(searches) - fast_searches


def test_the_stories_evict_and_skip_searches(monkeypatch):
    searches = calls_of(monkeypatch, Assigner, "_victims")
    _, evicted = story(0)[-1]
    fast_searches = len(searches)
    with OFF["single searches"]():
        story(0)
    assert evicted
    assert fast_searches < len(searches) - fast_searches
