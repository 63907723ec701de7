"""Random stories with a Permit that waits and a plugin's own kind.

The accelerated engine equals the oracle, and a fork, a pickle or a checkpoint equals the original.
"""

import pickle
from collections import Counter
from datetime import timedelta
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.accel.retries.no_space import NoSpace
from gangsched_framework.api import CustomKind, Pod, unschedulable, wait
from gangsched_framework.durations import DURATION
from gangsched_framework.testing import make_node, make_pod_group, make_pods
from tests.budget import seeds
from tests.properties.cores import small_limits
from tests.properties.same import assert_same_state, spelled

LIMIT = CustomKind("example.com/v1", "NodeLimit", namespaced=False)


class Limits:
    """A node takes no more pods than its NodeLimit says. The engine may cache the answers."""

    custom_kinds, locality = (LIMIT,), "node"

    def __init__(self, args, handle):
        self.limits = handle.lister(LIMIT)

    def sign_pod(self, pod):
        return ()

    def filter(self, state, pod, node):
        limit = self.limits.get(node.name)
        return unschedulable("at its limit") if limit and node.pod_count >= limit.spec["pods"] else None


class Together:
    """Holds the pods of a job at Permit until `size` of them have a node. If one fails, it rejects the others."""

    def __init__(self, args, handle):
        self.handle, self.reserved = handle, set()

    def siblings(self, pod):
        return [each for each in self.handle.waiting_pods if each.pod.labels["job"] == pod.labels["job"]]

    def reserve(self, state, pod, node_name):
        assert pod.uid not in self.reserved, f"{pod.key} is reserved twice"
        self.reserved.add(pod.uid)

    def unreserve(self, state, pod, node_name):
        self.reserved.discard(pod.uid)
        for each in self.siblings(pod) if not pod.group_name else ():
            each.reject("Together", "a sibling has failed")

    def permit(self, state, pod, node_name):
        of_job = [each for each in self.handle.lister(Pod).all() if each.labels["job"] == pod.labels["job"]]
        waiting = self.siblings(pod)
        if len(waiting) + 1 + sum(bool(each.node_name) for each in of_job) < int(pod.labels["size"]):
            if not waiting:
                self.handle.activate(of_job)
            return wait(timedelta(seconds=int(pod.labels["timeout"])))
        for each in waiting:
            each.allow("Together")

    def export_state(self):
        return self.reserved

    def restore_state(self, state):
        self.reserved = state


PLUGINS = [Limits, Together]


def job(rng, name):
    count, priority = rng.choice((1, 2, 3, 4)), rng.choice((0, 0, 5))
    pods = make_pods(count, name).requests(cpu=rng.choice((1, 2, 3))).priority(priority).label("job", name)
    pods = pods.label("size", str(count + (rng.random() < 0.2))).label("timeout", str(rng.choice((0, 3, 7, 20, 20))))
    pods = pods.annotation(DURATION, f"{rng.randrange(5, 60)}s")
    if rng.random() < 0.6:
        return pods.obj()
    return [make_pod_group(name).min_count(rng.randint(1, count)).priority(priority).obj(), *pods.in_group(name).obj()]


def copied(rng, engine, path):
    way = rng.choice(("fork", "pickle", "save"))
    if way == "save":
        engine.save(path)
        return Engine.load(path, plugins=PLUGINS)
    return engine.fork() if way == "fork" else pickle.loads(pickle.dumps(engine))


def as_oracle(engine):
    state = engine._export("test")
    engine._restore({**state, "settings": evolve(state["settings"], oracle=True)}, engine.supplied_plugins)
    if (backlog := engine.core.queue.waiting.backlog) is not None:  # otherwise it would report retries that cannot fit
        backlog.sure_failures.no_space = NoSpace(engine.core._handle)
    return engine


def draw_step(rng, engine, number):
    """Return a function that makes one random change to an engine."""
    name, pods = f"n{rng.randrange(4)}", list(engine.cluster.pods.values())
    limit = {
        "apiVersion": "example.com/v1",
        "kind": "NodeLimit",
        "metadata": {"name": name},
        "spec": {"pods": rng.randrange(3)},
    }
    node, objects, seconds = make_node(name).capacity(cpu=4, pods=9).obj(), job(rng, f"j{number}"), rng.randrange(25)
    pod = rng.choice(pods) if pods else node
    return rng.choice(
        [
            *[lambda each: each.apply(objects)] * 3,
            *[lambda each: each.run_until(each.now + seconds * 10**9)] * 3,
            *[lambda each: each.step()] * 3,
            *[lambda each: each.apply(node)] * 2,
            lambda each: each.apply(limit),
            lambda each: each.delete(limit),
            lambda each: each.delete(pod),
            lambda each: each.delete(node),
            lambda each: each.advance(seconds),
            lambda each: each.run_ready(),
        ]
    )


def tell(seed, path, steps=45):
    rng = Random(seed)
    options = rng.choice(
        ({}, {}, {"retry": "on-release"}, {"policy": "drf"}, {"feature_gates": {"SchedulerAsyncPreemption": True}})
    )
    engines = [Engine(plugins=PLUGINS, finish_by_duration=True, **options) for _ in range(3)]
    as_oracle(engines[1])
    counts = Counter()
    for each in engines:
        each.apply(make_node(f"n{at}").capacity(cpu=4, pods=9).obj() for at in range(2))
    for number in range(4 * steps):
        if number >= steps and counts[True, True] + counts[True, False]:  # a story goes on until a wait has ended
            break
        change, logs = draw_step(rng, engines[0], number), [[], [], []]
        for engine, log in zip(engines, logs, strict=True):
            engine.on_report[:] = [log.append]
            change(engine)
            engine.core._check()
        first, *others = ([spelled(report) for report in log] for log in logs)
        assert others == [first, first]
        for other in engines[1:]:
            assert_same_state(engines[0].core, other.core)
        counts.update((report.ends_waits, each.node is not None) for report in logs[0] for each in report.pods.values())
        if rng.random() < 0.2:
            engines[2] = copied(rng, engines[2], path)
            counts["copies with waiting pods"] += bool(engines[2].core.waiting_pods)
    assert len(engines[0].run(max_cycles=20_000)) < 20_000
    return counts


@pytest.mark.parametrize("seed", seeds(4, 200))
def test_the_oracle_and_every_copy_decide_alike(seed, tmp_path):
    with small_limits():
        counts = tell(seed, tmp_path / "checkpoint")
    assert counts[True, True] + counts[True, False], "no wait has ended"
