"""Random stories under Kueue: limits hold, Jobs are whole, victims are allowed, and copies go on alike."""

from collections import Counter
from random import Random

import pytest

from gangsched import Engine
from gangsched.host.kueue import controller
from tests.budget import steps
from tests.kueue_manifests import GPU, configuration, flavor, job, kueue, node, priority_class, queue

SECOND = 10**9
FLAVORS = "ab"


class Story:
    """Keeps its own record of the queues and Jobs, and checks the engine's pods against that."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.queues = {name: self._queue() for name in "wxyz"}
        self.jobs = {}

    def _queue(self):
        pick = self.random.choice
        return {
            "nominal": pick([2, 4, 6]),
            "limits": pick([{}, {}, {"borrowingLimit": 2}, {"lendingLimit": 1}]),
            "cohortName": pick(["root", "inner"]),
            "queueingStrategy": pick(["BestEffortFIFO", "BestEffortFIFO", "StrictFIFO"]),
            "preemption": {
                "withinClusterQueue": pick(["Never", "LowerPriority", "LowerOrNewerEqualPriority"]),
                "reclaimWithinCohort": pick(["Never", "LowerPriority", "Any"]),
            },
        }

    def setup(self):
        fair = {"fairSharing": {}} if self.random.random() < 0.5 else {}
        objects = [configuration(waitForPodsReady={"timeout": "30s"}, **fair), *map(priority_class, range(3))]
        objects += [kueue("Cohort", "inner", parentName="root"), *map(flavor, FLAVORS)]
        objects += [node(pool, 12, pool) for pool in FLAVORS]
        for name, spec in self.queues.items():
            fields = {key: value for key, value in spec.items() if key != "nominal"}
            objects += queue(name, dict.fromkeys(FLAVORS, spec["nominal"]), **fields)
        return objects

    def next_step(self):
        random = self.random
        if self.jobs and random.random() < 0.25:
            name = random.choice(sorted(self.jobs))
            del self.jobs[name]
            verb = random.choice([Engine.finish, Engine.delete])
            return lambda engine: verb(engine, f"job/{name}")
        if random.random() < 0.15:
            return lambda engine: engine.run_until(engine.now + 35 * SECOND)
        name, pods = f"j{random.getrandbits(32)}", random.randint(1, 4)
        self.jobs[name] = {
            "to": random.choice("wxyz"),
            "pods": pods,
            "gpus": random.randint(1, 2),
            "priority": random.randrange(3),
            "minimum": random.choice([None, None, 1]) if pods > 1 else None,
        }
        manifest = job(name, **self.jobs[name])
        return lambda engine: engine.apply(manifest)

    def check(self, engine):
        sizes, used = Counter(), Counter()
        for pod in engine.core.world.pods.values():
            sizes[pod.workload[1]] += 1
            used[self.jobs[pod.workload[1]]["to"], pod.spec.node_selector["pool"]] += pod.incoming.requested.get(GPU)
        for name, size in sizes.items():
            assert (self.jobs[name]["minimum"] or self.jobs[name]["pods"]) <= size <= self.jobs[name]["pods"]
        for pool in FLAVORS:
            borrowed = lent = 0
            for name, spec in self.queues.items():
                beyond = used[name, pool] - spec["nominal"]
                assert beyond <= spec["limits"].get("borrowingLimit", beyond)
                borrowed += max(0, beyond)
                lent += min(max(0, -beyond), spec["limits"].get("lendingLimit", spec["nominal"]))
            assert borrowed <= lent

    def check_victim(self, preemptor, victim):
        ours, theirs = (self.jobs[each.key.rpartition("/")[2]] for each in (preemptor, victim))
        field = "withinClusterQueue" if ours["to"] == theirs["to"] else "reclaimWithinCohort"
        policy = self.queues[ours["to"]]["preemption"][field]
        is_newer_equal = theirs["priority"] == ours["priority"] and victim.timestamp >= preemptor.timestamp
        assert policy != "Never"
        assert policy == "Any" or theirs["priority"] < ours["priority"] or ("Newer" in policy and is_newer_equal)


@pytest.mark.quick(every=3)
@pytest.mark.parametrize("seed", range(12))
def test_a_story(seed, tmp_path, monkeypatch):
    story, run_cycle = Story(seed), controller.run_cycle

    def checked_cycle(*arguments, **keywords):
        decisions = run_cycle(*arguments, **keywords)
        for entry in decisions.preempting:
            for victim in entry.victims:
                story.check_victim(entry.workload, victim.workload)
        return decisions

    monkeypatch.setattr(controller, "run_cycle", checked_cycle)
    engines = [engine := Engine()]
    engine.apply(story.setup())
    for number in range(steps(20, 40)):
        if number % 10 == 5:
            engine.save(tmp_path / "checkpoint")
            engines = [engine, engine.fork(), Engine.load(tmp_path / "checkpoint")]
        step = story.next_step()
        for each in engines:
            step(each)
            each.run_until(each.now + SECOND)
            assert (each.bindings, each.evicted, each.next_due()) == (
                engine.bindings,
                engine.evicted,
                engine.next_due(),
            )
        story.check(engine)
