"""Random lives of jobs that are edited, lose pods and are submitted again. No name decides a time or a figure."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group
from tests.budget import seeds

GATES = {"CompositePodGroup": True, "TopologyAwareWorkloadScheduling": True}
NAMES = ("job", "name", "root", "id", "why")
FIGURES = ("end_seconds", "gangs", "pods", "failed", "gpu_seconds", "delay_seconds", "bounded_slowdown", "utilisation")
TIMES = range(10, 1500, 37)


def node(gpus=8):
    return make_node("n").capacity(gpu=gpus, pods=110).obj()


class Job:
    """A lone pod, a gang or a tree. With ``renames``, each submission and each replacement gets a fresh name."""

    def __init__(self, stem, renames):
        self.stem, self.renames, self.uses = stem, renames, 0
        self.root, self.groups, self.pods = None, [], []

    def name_like(self, name):
        """A suffix keeps the order of names, which breaks ties."""
        self.uses += 1
        return f"{name}-{self.uses}" if self.renames else name

    def submit(self, engine, random):
        has_new_uids = self.exists(engine) and random.random() < 0.5
        is_deleted = self.root is not None and (self.exists(engine) or random.random() < 0.3)
        if is_deleted and (self.renames or not has_new_uids):  # new uids displace the objects of the same names
            engine.delete(*self.pods, *reversed(self.groups))
        name, size = self.name_like(self.stem), 3 if has_new_uids else random.randint(2, 3)
        duration = f"{random.randint(20, 200)}s"
        if self.stem == "pod":
            self.pods = [make_pod(name).requests(gpu=size).annotation(DURATION, duration).obj()]
        else:
            if self.stem == "gang":
                leaves = [make_pod_group(name).min_count(random.randint(1, size)).annotation(DURATION, duration).obj()]
                self.groups = leaves
            else:
                top = make_composite_pod_group(name).min_group_count(random.randint(1, 2))
                leaves = [make_pod_group(f"{name}-{leaf}").min_count(2).parent(name).obj() for leaf in "ab"]
                self.groups = [top.annotation(DURATION, duration).obj(), *leaves]
            pods = (make_pod(f"{leaf.name}-{at}").in_group(leaf.name) for leaf in leaves for at in range(size))
            copy = random.choice([{}, {DURATION: duration}])
            self.pods = [evolve(pod.requests(gpu=1).obj(), annotations=copy) for pod in pods]
        if has_new_uids:
            self.groups = [evolve(group, uid=f"{group.uid}0{self.uses}") for group in self.groups]
            self.pods = [evolve(pod, uid=f"{pod.uid}0{self.uses}") for pod in self.pods]
        self.root = (self.groups or self.pods)[0]
        engine.apply(random.choice([self.groups + self.pods, self.pods + self.groups[::-1]]))

    def exists(self, engine):
        return self.root is not None and engine.core.known(self.root) is not None

    def edit(self, engine, random):
        annotations = {DURATION: f"{random.randint(20, 200)}s"}
        copies = [pod for pod in self.pods if self.groups and pod.annotations]
        edited = random.choice([[self.root], [self.root, *copies], [*copies, self.root]])
        engine.apply([evolve(obj, annotations=annotations) for obj in map(engine.core.known, edited) if obj])

    def lose(self, engine, random):
        if running := [pod for pod in self.pods if (engine.core.known(pod) or pod).node_name]:
            random.choice([engine.fail, engine.evict])(engine.core.known(random.choice(running)))

    def replace(self, engine, random):
        if lost := [at for at, pod in enumerate(self.pods) if engine.core.known(pod) is None]:
            at = random.choice(lost)
            old = self.pods[at]
            self.pods[at] = make_pod(self.name_like(old.name)).in_group(old.group_name).requests(gpu=1).obj()
            engine.apply(self.pods[at])


def story(seed, *, renames):
    """Return a function that makes the next random change to an engine."""
    random, jobs = Random(seed), [Job(stem, renames) for stem in ("pod", "gang", "tree")]

    def change(engine):
        job = random.choice(jobs)
        if random.random() < 0.1:
            engine.apply(node(random.choice([2, 8, 8])))
        elif not job.exists(engine):
            job.submit(engine, random)
        else:
            random.choice([job.submit, job.edit, job.lose, job.lose, job.replace, job.replace])(engine, random)

    return change


@pytest.mark.quick(only=["0", "1"])
@pytest.mark.parametrize("seed", seeds(24, 150))
def test_fresh_names_change_no_figure_of_a_replay(seed):
    def figures(renames):
        replay = replay_trace(
            [{"gangsched_trace": 1}, {"t": 0, "add": node()}],
            at=dict.fromkeys(TIMES, story(seed, renames=renames)),
            policy=("fifo", "sjf")[seed % 2],
            evicted=("lost", "restart", "resume")[seed % 3],
            feature_gates=GATES,
            quiet=True,
        )
        assert 0 < replay.summary["gpu_utilisation"] <= 1
        assert min(replay.summary["gpu_seconds"].values()) >= 0
        for job in replay.whole_jobs:
            if job["outcome"] == "succeeded" and not job["delay"]:
                assert job["completion"] == job["duration"]
        rows = [{key: cell for key, cell in job.items() if key not in NAMES} for job in replay.whole_jobs]
        return [*rows, {key: replay.summary[key] for key in FIGURES}]

    for reused, fresh in zip(figures(renames=False), figures(renames=True), strict=True):
        assert reused == fresh


@pytest.mark.quick(only=["2"])
@pytest.mark.parametrize("seed", seeds(24, 150))
def test_fresh_names_and_forks_change_no_end_in_an_engine(seed):
    def ends(*, renames, forks):
        engine = Engine(policy=("fifo", "srtf")[seed % 2], finish_by_duration=True, feature_gates=GATES)
        engine.apply(node())
        change = story(seed, renames=renames)
        for step, time in enumerate(TIMES):
            engine.run_until(time * SECOND)
            change(engine)
            engine = engine.fork() if forks and step % 8 == 0 else engine
            engine.run_ready()
            yield sorted(map(engine.api_server.progress.end_of, engine.cluster.pods))

    assert list(ends(renames=False, forks=False)) == list(ends(renames=True, forks=True))
