"""Random training jobs, with evictions and lost nodes, work only while they have the pods that they need.

The story looks at the bound pods every few seconds, and judges each end from that alone.
"""

from dataclasses import dataclass, field
from itertools import pairwise
from random import Random

import pytest

from gangsched import Engine, replay_trace
from gangsched.host.options import HostOptions
from gangsched_framework.durations import SECOND
from tests.budget import seeds
from tests.scheduler.host.running import lasting
from tests.scheduler.why.manifests import node, template, with_meta
from tests.training_manifests import after, job_set, kubeflow, replicated, role, train_job

POLICIES = ["kube", "drf", "volcano", "kueue"]
KINDS = ["PyTorchJob", "elastic", "TFJob", "MPIJob", "JobSet", "pipeline", "TrainJob"]
TICK = 20
STEPS = 25
RETRIES = {"backoffLimit": 100}


@dataclass
class Training:
    """``needs`` of the pods whose names start with ``prefix`` must run for ``seconds``."""

    prefix: str
    needs: int
    seconds: int
    is_rigid: bool = True
    awaits: str = ""
    """The prefix of the pods that must have ended first."""
    looks: list[bool] = field(default_factory=list)
    """For each tick: whether it had those pods."""
    pods: frozenset[str] = frozenset()
    """The uids of its bound pods at the last tick."""
    unbroken: int = 0
    """For how many ticks it has had the pods that it needs, without a change."""


class Story:
    """Draws each step from the state of the original engine, and makes it in the copies too."""

    def __init__(self, seed, policy, gangs, folder):
        self.random = Random(f"{seed} {policy} {gangs}")
        self.folder = folder
        self.scheduler = "volcano" if policy == "volcano" else "default-scheduler"
        self.resumes = self.random.random() < 0.3
        self.engine = Engine(policy=policy, operator_gangs=gangs, finish_by_duration=True)
        if self.resumes:
            self.engine.api_server.configure(HostOptions(resumes=True))
        self.engines = [self.engine]
        self.active = {}
        self.numbers = iter(range(1000))
        self.call(Engine.apply, [node(f"n{next(self.numbers)}") for _ in range(4)])

    def call(self, method, *arguments):
        for engine in self.engines:
            method(engine, *arguments)
        self.wait(1)

    def step(self):
        steps = [self.submit, self.submit, self.evict, self.replace_node, self.copy, self.wait, self.wait]
        self.random.choice(steps)()

    # --- steps --------------------------------------------------------------------------------------------------------

    def submit(self):
        kind, name = self.random.choice(KINDS), f"j{next(self.numbers)}"
        size, seconds = self.random.randint(2, 5), self.random.choice([100, 200, 300])
        on_job = kind not in ("pipeline", "TrainJob", "JobSet") and self.random.random() < 0.4
        timed = self.template(None if on_job else seconds)
        training = Training(f"{name}-", size, seconds)
        if kind == "JobSet":
            manifests = [job_set(self.step_of("a", 1, timed), self.step_of("b", size - 1, timed), name=name)]
        elif kind in ("pipeline", "TrainJob"):
            train = self.step_of("train", size, timed, dependsOn=after("prep", "Complete"))
            manifests = [job_set(self.step_of("prep", 1, self.template(60)), train, name=name)]
            manifests = train_job(manifests[0], name) if kind == "TrainJob" else manifests
            training = Training(f"{name}-train", size, seconds, awaits=f"{name}-prep")
        elif kind == "elastic":
            roles = {"Worker": role(size + 1, timed, restartPolicy="OnFailure")}
            elastic = {"elasticPolicy": {"minReplicas": size, "maxReplicas": size + 1}}
            manifests = [kubeflow("PyTorchJob", roles, name, elastic, **RETRIES)]
            training.is_rigid = False
        else:
            leader = {"PyTorchJob": "Master", "TFJob": "Chief", "MPIJob": "Launcher"}[kind]
            of_workers = self.random.choice([timed, self.template(None)])
            policy = self.random.choice(["OnFailure", "OnFailure", "Never"])
            roles = {leader: role(1, timed, restartPolicy=policy), "Worker": role(size - 1, of_workers)}
            manifests = [kubeflow(kind, roles, name, cleanPodPolicy="Running", **RETRIES)]
        if on_job:
            manifests = [with_meta(manifests[0], **lasting(seconds))]
        self.active[f"{manifests[-1]['kind'].lower()}/{name}"] = training
        self.call(Engine.apply, manifests)

    def template(self, seconds):
        meta = None if seconds is None else lasting(seconds)
        return template(self.random.choice([4, 4, 8]), meta=meta, schedulerName=self.scheduler)

    def step_of(self, name, size, each, **fields):
        return replicated(name, size, each, RETRIES, **fields)

    def evict(self):
        if bound := sorted(self.engine.bindings):
            self.call(Engine.evict, f"pod/{self.random.choice(bound)}")

    def replace_node(self):
        name = self.random.choice(sorted(self.engine.cluster.nodes))
        self.call(Engine.delete, f"node/{name}")
        self.wait()
        self.call(Engine.apply, node(f"n{next(self.numbers)}"))

    def copy(self):
        self.engine.save(self.folder / "saved")
        self.engines[1:] = [self.engine.fork(), Engine.load(self.folder / "saved")]

    def wait(self, ticks=None):
        for _ in range(ticks or self.random.randint(1, 6)):
            for engine in self.engines:
                engine.run_until(engine.now + TICK * SECOND)
            self.look()

    # --- checks -------------------------------------------------------------------------------------------------------

    def look(self):
        for engine in self.engines[1:]:
            assert self.state_of(engine) == self.state_of(self.engine)
        nodes = self.engine.cluster.nodes
        pods = list(self.engine.cluster.pods.values())
        for name, training in list(self.active.items()):
            state = self.engine.job_state(name)
            if state == "complete":
                self.check_end(name, training)
            if state != "active":
                del self.active[name]
                continue
            bound = [each for each in pods if each.name.startswith(training.prefix) and each.node_name]
            is_early = bool(training.awaits) and any(each.name.startswith(training.awaits) for each in pods)
            has_pods = len(bound) >= training.needs and not is_early
            uids = frozenset(each.uid for each in bound if each.node_name in nodes)
            is_unbroken = has_pods and uids == training.pods and len(uids) == len(bound)
            training.unbroken = training.unbroken + 1 if is_unbroken else 0
            training.pods = uids
            training.looks.append(has_pods)
            longest = training.seconds * (1 if training.is_rigid else 2)
            assert training.unbroken * TICK <= longest, f"{name} has its pods, and does not end"

    def state_of(self, engine):
        return engine.bindings, [engine.job_state(name) for name in self.active]

    def check_end(self, name, training):
        ticks = training.seconds // TICK - 1
        counted = training.looks if self.resumes else training.looks[-ticks:]
        # A job that resumes may have worked for a part of each tick at which it was not seen with its pods.
        unseen = sum(a != b for a, b in pairwise(counted)) if self.resumes else 0
        assert sum(counted) + unseen >= ticks, f"{name} has ended without its pods"

    def finish(self):
        """A job may hang only if a warning says so, or if it holds no node."""
        for _ in range(100):
            self.wait(5)
            if self.engine.api_server.progress.next_due() is None:
                break
        for engine in self.engines:
            engine.run()
        holders = [name for name, each in self.active.items() if each.pods and self.engine.job_state(name) == "active"]
        said = ("holds nodes", "eviction loop", "deadlock")
        for engine in self.engines if holders else ():
            assert any(words in warning for warning in engine.warnings for words in said), holders


@pytest.mark.quick(only=["0-volcano-never", "0-kueue-never"])
@pytest.mark.parametrize("gangs", ["never", "always"])
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("seed", seeds(1, 40))
def test_a_job_works_only_with_the_pods_that_it_needs(seed, policy, gangs, tmp_path):
    story = Story(seed, policy, gangs, tmp_path)
    story.submit()
    for _ in range(STEPS):
        story.step()
    story.finish()


def torch_job(row):
    each = template(8, meta=lasting(row["duration"]))
    return kubeflow("PyTorchJob", {"Master": role(1, each), "Worker": role(row["pods"] - 1, each)}, row["name"])


@pytest.mark.quick(only=["0-fifo-False"])
@pytest.mark.parametrize("has_gangs", [False, True])
@pytest.mark.parametrize("policy", ["fifo", "strict-fifo"])
@pytest.mark.parametrize("seed", seeds(1, 20))
def test_rigid_jobs_wait_as_long_as_the_rows_of_a_table(seed, policy, has_gangs):
    random = Random(seed)
    rows, submit = [], 0
    for number in range(15):
        pods = random.randint(2, 6)
        duration = random.randint(600, 7200)
        rows.append({"name": f"j{number:02}", "submit": submit, "duration": duration, "pods": pods, "gpus": 8 * pods})
        submit += random.randint(1, 1800)
    nodes = [node(f"n{index}") for index in range(8)]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": nodes}]
    events += ({"t": row["submit"], "add": torch_job(row)} for row in rows)

    of_table = replay_trace(rows, "8x8gpu", policy=policy, quiet=True, **({} if has_gangs else {"gangs": "none"}))
    of_manifests = replay_trace(events, policy=policy, operator_gangs="always" if has_gangs else "never", quiet=True)

    def times(replay):
        return sorted((job["created"], job["queued"], job["finished"]) for job in replay.whole_jobs)

    assert times(of_manifests) == times(of_table)
    assert any(queued for _, queued, _ in times(of_table))
