"""No failing hook or acting callback delays another job, hangs a call or disables the engine.

Each pod takes one GPU. A scene has room for every job whose fault ends, at the latest after a preemption or with the
nodes that a callback adds. So each such job must start soon. The rules are model-labelled.
"""

import random
from collections import Counter
from datetime import timedelta
from math import inf
from typing import NamedTuple

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched_framework.api import error, skip, unschedulable, wait
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods
from tests.budget import seeds

PATIENCE, HORIZON, MOST_CYCLES, GPUS = 60, 100, 5000, 4


class Job(NamedTuple):
    name: str
    kind: str
    arrival: int
    priority: int
    hook: str | None
    rejects: bool
    strikes: float
    """How often the hook fails for each pod."""

    @property
    def gangs(self):
        return {"pod": [], "gang": [self.name], "tree": [f"{self.name}-a", f"{self.name}-b"]}[self.kind]

    def pods(self):
        builders = [make_pods(2, gang).in_group(gang) for gang in self.gangs] or [make_pods(1, self.name)]
        return [pod for each in builders for pod in each.requests(gpu=1).priority(self.priority).obj()]

    def objects(self):
        groups = [make_pod_group(gang).min_count(2) for gang in self.gangs]
        if self.kind == "tree":  # one child is optional
            root = make_composite_pod_group(self.name).min_group_count(1)
            groups = [root, *(group.parent(self.name) for group in groups)]
        return [*(group.priority(self.priority).obj() for group in groups), *self.pods()]


def draw_job(rng, name):
    hook = rng.choice([None, None, None, None, "filter", "permit", "pre_bind", "bind", "bind_call"])
    is_plugin = hook not in (None, "bind_call")
    return Job(
        name=name,
        kind=rng.choice(["pod", "gang", "gang", "tree"]),
        arrival=rng.choice([0, 0, 5]),
        priority=rng.choice([1, 1, 2]),
        hook=hook,
        rejects=is_plugin and rng.random() < 0.5,
        strikes=rng.choice([1, 3, inf]) if hook not in (None, "filter") else 1,
    )


def node(number):
    return make_node(f"n{number}").capacity(gpu=GPUS, cpu=64, pods=110)


class Scene:
    def __init__(self, seed):
        rng = random.Random(seed)
        self.jobs = {name: draw_job(rng, name) for name in "abcde"}
        self.room = rng.choice(["free", "free", "preempted", "added"])
        policies = ["kube"] if self.room == "preempted" else ["kube", "kube", "fifo", "drf", "easy", "conservative"]
        self.options = {"policy": rng.choice(policies), "idle": rng.random() < 0.5}
        if self.options["policy"] in ("kube", "drf"):
            self.options["retry"] = rng.choice(["backoff", "on-release"])
        self.waits_at_permit = rng.random() < 0.4
        self.habit = rng.choice([None, None, "label", "reconfigure"])
        self.node_count = -(-sum(len(job.pods()) for job in self.jobs.values()) // GPUS)
        self.struck, self.starts, self.cycles, self.is_healed = Counter(), {}, 0, False

    def strike(self, hook, name):
        job = self.jobs.get(name.partition("-")[0])
        if self.is_healed or job is None or job.hook != hook or self.struck[name] >= job.strikes:
            return None
        self.struck[name] += 1
        return unschedulable("not now") if job.rejects else error("broken")

    def plugin(self):
        scene = self

        class Faulty:
            def __init__(self, args, handle):
                self.handle = handle

            def filter(self, state, pod, node):
                return scene.strike("filter", pod.name)

            def permit(self, state, pod, node):
                status = scene.strike("permit", pod.name)
                if status is not None or not (scene.waits_at_permit and pod.group_key):
                    return status
                if len(self.handle.forest.scheduled_pods(pod.group_key)) < 2:
                    return wait(timedelta(seconds=5))
                for waiting in self.handle.waiting_pods:
                    if waiting.pod.group_key == pod.group_key:
                        waiting.allow("Faulty")
                return None

            def pre_bind(self, state, pod, node):
                return scene.strike("pre_bind", pod.name)

            def bind(self, state, pod, node):
                return scene.strike("bind", pod.name) or skip()

        return Faulty

    def cluster(self):
        nodes = [node(number).obj() for number in range(1 if self.room == "added" else self.node_count)]
        if self.room != "preempted":
            return nodes
        victims = make_pods(GPUS * len(nodes), "low").requests(gpu=1).obj()
        return nodes + [evolve(pod, node_name=f"n{at // GPUS}") for at, pod in enumerate(victims)]

    def arriving(self, time):
        return [each for job in self.jobs.values() if job.arrival == time for each in job.objects()]

    def attach(self, engine):
        self.engine = engine
        engine.on_report.append(self.on_report)
        engine.host.bind_call = lambda bind: self.strike("bind_call", bind.pod.partition("/")[2]) and "timeout"

    def on_report(self, report):
        engine = self.engine
        self.cycles += 1
        assert self.cycles < MOST_CYCLES, "the call never ends"
        assert max(Counter(engine.bindings.values()).values(), default=0) <= GPUS
        for key in engine.bindings:
            self.starts.setdefault(key, engine.now / SECOND)
        if all(verdict.node for verdict in report.pods.values()):
            return
        if len(engine.cluster.nodes) < self.node_count:
            engine.apply([node(number).obj() for number in range(self.node_count)])
        elif self.habit == "label":
            engine.apply(node(0).label("seen", str(report.cycle)).obj())
        elif self.habit == "reconfigure" and self.cycles < 30:
            engine.reconfigure(evolve(engine.config))

    def start(self, *callbacks, **options):
        self.plugins = [self.plugin()]
        self.attach(Engine(plugins=self.plugins, **self.options, **options))
        self.engine.on_report += callbacks
        self.engine.apply(self.cluster(), self.arriving(0))
        self.engine.run_until("5s")
        self.engine.apply(self.arriving(5))
        return self.engine

    def assert_started(self, *, with_recovered):
        for job in self.jobs.values():
            # After a rejection, a job may wait for a release or for the periodic flush.
            recovers = job.strikes < inf and not job.rejects
            if job.hook is None or (with_recovered and recovers):
                assert max(self.starts.get(pod.key, inf) for pod in job.pods()) <= job.arrival + PATIENCE, job


@pytest.fixture(autouse=True)
def _short_outage(monkeypatch):
    monkeypatch.setattr("gangsched.host.time.playback.LONGEST_BIND_FAILURE_PLAYED", 20 * SECOND)


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", seeds(24, 200))
def test_run_until_starts_each_job_soon(seed):
    scene = Scene(seed)
    scene.start().run_until(HORIZON * SECOND)
    scene.assert_started(with_recovered=True)
    scene.engine.core._check()


@pytest.mark.quick(only=["3", "5"])
@pytest.mark.parametrize("seed", seeds(24, 200))
def test_run_ends_only_when_each_sound_job_has_started(seed):
    scene = Scene(seed)
    scene.start(finish_by_duration=seed % 2 == 1).run()
    scene.assert_started(with_recovered=False)


@pytest.mark.quick(only=["2"])
@pytest.mark.parametrize("seed", seeds(12, 100))
def test_a_replay_ends_only_when_each_sound_job_has_started(seed):
    scene = Scene(seed)
    scene.habit = scene.habit and "label"
    events = [{"t": 0, "add": each} for each in scene.cluster()]
    events += [{"t": time, "add": each} for time in (0, 5) for each in scene.arriving(time)]
    hooks = {"plugins": [scene.plugin()], "on_start": scene.attach}
    replay_trace([{"gangsched_trace": 1}, *events], evicted="lost", quiet=True, **hooks, **scene.options)
    scene.assert_started(with_recovered=False)


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", seeds(12, 100))
def test_a_copy_from_a_callback_forgets_no_job_that_has_stepped_aside(seed, tmp_path):
    scene, copies = Scene(seed), []
    scene.room = "free"

    def copy(report):
        if report.cycle in (2, 4):
            copies.append(scene.engine.fork())
        elif report.cycle == 3:
            scene.engine.save(tmp_path / "saved")
            copies.append(Engine.load(tmp_path / "saved", plugins=scene.plugins))

    scene.start(copy).run_ready()
    scene.is_healed = True
    assert copies
    for engine in copies:
        engine.core._check()
        engine.run_until(HORIZON * SECOND)
        for job in scene.jobs.values():
            awaits_release = job.rejects and (job.kind == "pod" or job.hook == "filter")
            known = {pod.key for pod in job.pods() if engine.core.pod(pod.key)}
            assert awaits_release or known <= set(engine.bindings), job
