"""A remedy names exactly the pods that it evicts, whatever the engine has evicted before."""

import random

import pytest

from gangsched import Engine
from gangsched.engine.model.decisions import Evict
from tests.budget import steps
from tests.scheduler.why.manifests import conf, job, node, priority_class, template, vcjob

CLASSES = {"low": 1, "middle": 5, "high": 9}


def volcano_job(rng, name, priority):
    each = template(rng.choice([4, 8]), priorityClassName=priority)
    return vcjob(name, 2, each, minAvailable=1, priorityClassName=priority)


def batch_job(rng, name, priority):
    each = template(rng.choice([4, 8]), priorityClassName=priority)
    gang = rng.choice([{}, {"scheduling": None}])
    return job(name, rng.randint(1, 2), each, backoffLimit=99, **gang)


def engine_with_a_past(rng, config, random_job):
    """A full cluster whose jobs were preempted or drained, and in which the Job ``asked`` came last."""
    engine, nodes = Engine(config), [node("n0"), node("n1")]
    engine.apply(nodes, [priority_class(*each) for each in CLASSES.items()])
    engine.apply([random_job(rng, f"old{number}", rng.choice(["low", "middle"])) for number in range(3)])
    engine.run()
    for number in range(3):
        if rng.random() < 0.5:
            engine.apply(random_job(rng, f"urgent{number}", "high"))
            engine.run()
            engine.delete(f"job/urgent{number}")
        else:
            drained = rng.choice(nodes)
            engine.drain(drained["metadata"]["name"])
            engine.delete(drained)
            engine.apply(drained)
        engine.run()
    engine.apply(random_job(rng, "asked", "low"))
    engine.run()
    return engine


@pytest.mark.quick(only=["config1-volcano_job"])
@pytest.mark.parametrize(
    ("config", "random_job"), [(None, batch_job), (conf("allocate, preempt", "predicates"), volcano_job)]
)
def test_following_a_remedy_evicts_the_pods_that_it_names(config, random_job):
    evicted_again = 0
    for seed in range(steps(4, 8)):
        engine = engine_with_a_past(random.Random(seed), config, random_job)
        past = dict(engine.evicted)
        for remedy in engine.why("job/asked").remedies:
            fork = engine.fork()
            remedy.apply(fork)
            decisions = [each for report in fork.run() for each in report.decisions]
            victims = {each.pod for each in decisions if isinstance(each, Evict)}
            assert set(remedy.evicts) == victims, (seed, remedy.text)
            evicted_again += len(victims & past.keys())
        assert engine.evicted == past
    assert evicted_again
