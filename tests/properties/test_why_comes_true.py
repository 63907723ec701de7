"""What ``why`` says of a job beside a Pool holds for what the engine then does.

Each seed draws a cluster with a pool, jobs that run in it, and the job ``ask``, with a few other features.
"""

import random

import pytest

from gangsched import Engine, make_composite_pod_group, make_node, make_pod_group, make_pods, make_queue
from gangsched_framework.api import Plugin, unschedulable
from gangsched_framework.durations import SECOND
from tests.budget import seeds
from tests.pool_manifests import pool

MINUTE = 60 * SECOND
ASKED, HORIZON = 20 * MINUTE, 300 * MINUTE
DURATION = "gangsched.dev/duration"
POLICIES = {
    "kube": {},
    "backfill": {"policy": "easy"},
    "capability": {"policy": "proportion"},
    "reclaim": {"policy": "drf", "plugins": ["Reclaim"]},
}


class Alone(Plugin):
    """Keeps ``ask`` off the nodes that run another job. The autoscaler does not know this rule."""

    def filter(self, state, pod, node):
        if is_asked(pod) and not all(map(is_asked, node.pods.values())):
            return unschedulable("node runs another job")
        return None


def is_asked(pod):
    return pod.name.startswith("ask")


class Scene:
    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.policy = rng.choice(list(POLICIES))
        self.shape = rng.choice(["gang", "gang", "launcher", "elastic", "tree"])
        self.has_durations = rng.random() < 0.6
        self.has_filter = rng.random() < 0.2
        self.selects_pool = rng.random() < 0.4
        self.most = rng.randint(1, 3)
        self.others = [f"old{number}" for number in range(rng.randint(0, 3))]

    def engine(self):
        """The engine at the time of the question."""
        options = POLICIES[self.policy]
        plugins = [*options.get("plugins", ()), *[Alone] * self.has_filter]
        engine = Engine(policy=options.get("policy"), plugins=plugins, finish_by_duration=True, idle=True)
        engine.apply(self.cluster())
        for number, name in enumerate(self.others):
            size = self.rng.randint(1, 2)
            engine.apply(self.group(name, size, minutes=60 + 20 * number).in_queue(self.rng.choice("ab")).obj())
            engine.apply(self.workers(name, size, self.rng.choice([2, 4, 6, 8])))
        engine.run_until(ASKED // 2)
        engine.apply(self.asked_job())
        engine.run_until(ASKED)
        return engine

    def cluster(self):
        gpu_pool = pool(max=self.most)
        gpu_pool["spec"]["template"]["spec"] = {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}
        yield gpu_pool
        yield make_node("cpu").capacity(cpu=8, pods=110).obj()
        if self.rng.random() < 0.4:
            yield make_node("fixed").capacity(cpu=32, gpu=8, pods=110).obj()
        limit = self.rng.choice([8, 12, 16])
        yield (make_queue("a").capability(gpu=limit) if self.policy == "capability" else make_queue("a")).obj()
        yield make_queue("b").obj()

    def group(self, name, minimum, minutes):
        return self.timed(make_pod_group(name).min_count(minimum), minutes)

    def timed(self, root, minutes):
        return root.annotation(DURATION, f"{minutes}m") if self.has_durations else root

    def workers(self, group, count, gpus):
        pods = make_pods(count, group).in_group(group).requests(cpu=1, gpu=gpus).tolerates("gpu")
        return (pods.node_selector("pool", "gpu") if self.selects_pool else pods).obj()

    def asked_job(self):
        size = self.rng.randint(1, 4)
        gpus = self.rng.choice([2, 4, 8])
        if self.shape == "tree":
            yield self.timed(make_composite_pod_group("ask").min_group_count(1), 500).in_queue("a").obj()
            for child in ("ask-a", "ask-b"):
                yield make_pod_group(child).parent("ask").min_count(size).obj()
                yield from self.workers(child, size, gpus)
            return
        has_launcher = self.shape == "launcher"
        yield self.group("ask", size + has_launcher, minutes=500).in_queue("a").obj()
        if has_launcher:
            yield from make_pods(1, "ask--launcher").in_group("ask").requests(cpu=1).obj()
        yield from self.workers("ask", size + 2 * (self.shape == "elastic"), gpus)

    def play(self, engine):
        """Let the other jobs end, and return the times at which the pending pods of ``ask`` are bound."""
        times = []
        left = pending(engine)

        def note(report):
            bound = left & engine.bindings.keys()
            left.difference_update(bound)
            times.extend([report.time] * len(bound))

        engine.on_report.append(note)
        if not self.has_durations:
            self.finish_others(engine)
        engine.run_until(HORIZON)
        return times

    def finish_others(self, engine):
        for _ in self.others:  # one that waits may start in the room of another
            running = {pod.name.partition("-")[0] for pod in engine.cluster.pods.values() if pod.node_name}
            for name in sorted(running.intersection(self.others)):
                engine.finish(name)
            engine.run_until(engine.now + 20 * MINUTE)


def pending(engine):
    return {pod.key for pod in engine.cluster.pods.values() if is_asked(pod) and not pod.node_name}


def waiting_scene(seed):
    """The first of the seed's scenes in which ``ask`` waits, and its engine."""
    for draw in range(20):
        scene = Scene(f"{seed}/{draw}")
        engine = scene.engine()
        if pending(engine):
            return scene, engine
    raise AssertionError("the job starts in every scene")


@pytest.mark.quick(only=["1", "3", "10"])
@pytest.mark.parametrize("seed", seeds(120, 600))
def test_an_answer_beside_a_pool_comes_true(seed):
    scene, engine = waiting_scene(seed)
    answer = engine.why("ask")
    (listed,) = (each for each in engine.why() if each.job == answer.job)
    pool_size = sum(name.startswith("gpu-") for name in engine.cluster.nodes)
    count = len(pending(engine))

    times = scene.play(engine)
    # A job that has its minimum waits for all its other pods.
    has_started = len(times) == count if answer.bound else bool(times)

    if (seconds := answer.forecast.starts_in_seconds) is not None:
        assert has_started
        assert times[-1 if answer.bound else 0] == ASKED + seconds * SECOND
    elif scene.has_durations:
        assert not has_started
    for said in (each.autoscaler.text for each in (answer, listed) if each.autoscaler):
        assert not (has_started and "Deadlock" in said)
        assert pool_size == scene.most or "their maximum" not in said
        assert "No pool that can grow" not in said
