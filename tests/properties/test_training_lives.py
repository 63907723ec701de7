"""Random lives of Kubeflow's jobs, JobSets, TrainJobs and LeaderWorkerSets, with and without gangs.

A fork goes on as its original, an ended job creates no pod, and no pod is held while the cluster has room.
"""

from random import Random

import pytest

from gangsched import Engine
from gangsched.manifests.workloads.deadlines import ttl_of
from gangsched.manifests.workloads.gangs import is_created_late
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.durations import SECOND
from tests.budget import seeds
from tests.scheduler.host.running import HIGH, lasting
from tests.scheduler.why.manifests import node, pod, template
from tests.training_manifests import (
    EXCLUSIVE_GROUPS,
    EXCLUSIVE_JOBS,
    IN_ORDER,
    after,
    job_set,
    kubeflow,
    leader_worker_set,
    replicated,
    role,
    train_job,
)

ROLES = {"PyTorchJob": ("Master", "Worker"), "TFJob": ("PS", "Worker"), "MPIJob": ("Launcher", "Worker")}
KINDS = [*ROLES, "JobSet", "TrainJob", "LeaderWorkerSet"]
RACKS = "abc"
STEPS = 30


def host(name, gpus=4):
    manifest = node(name, gpus, labels={"rack": name[0]})
    manifest["status"]["allocatable"] |= {"cpu": 500, "pods": 500}
    return manifest


class Life:
    """Draws each step from the state of the original engine, and makes it in all its forks too."""

    def __init__(self, seed, policy, gangs):
        self.random = Random(seed)
        self.scheduler = "volcano" if policy == "volcano" else "default-scheduler"
        self.has_clock = self.random.random() < 0.5
        self.engine = Engine(policy=policy, operator_gangs=gangs, finish_by_duration=self.has_clock)
        self.engines = [self.engine]
        self.jobs = {}
        """The manifests of each workload, by the name that ``job_state`` takes."""
        self.pods_at_end = {}
        self.numbers = iter(range(1000))
        self.call(Engine.apply, HIGH, [host(f"{rack}0") for rack in RACKS])

    def call(self, method, *arguments):
        for engine in self.engines:
            method(engine, *arguments)
            engine.run_until(engine.now + 5 * SECOND)
        self.check()

    def step(self):
        steps = [self.submit, self.submit, self.end_pod, self.end_pod, self.end_pod, self.change_node]
        self.random.choice([*steps, self.preempt, self.apply_again, self.delete, self.wait, self.fork])()

    # --- steps --------------------------------------------------------------------------------------------------------

    def submit(self):
        kind = self.random.choice(KINDS)
        name = f"j{next(self.numbers)}"
        manifests = [self.kubeflow(kind, name)] if kind in ROLES else self.in_steps(kind, name)
        self.jobs[f"{kind.lower()}/{name}"] = manifests
        self.call(Engine.apply, manifests)

    def end_pod(self):
        if self.engine.bindings:
            end = self.random.choice([Engine.finish, Engine.finish, Engine.evict, Engine.fail])
            key = self.random.choice(sorted(self.engine.bindings))
            is_service = self.engine.cluster.pods[key].spec.restart_policy == "Always"
            self.call(Engine.evict if is_service else end, key)

    def change_node(self):
        name = f"{self.random.choice(RACKS)}0"
        if self.random.random() < 0.5:
            self.call(Engine.drain, name)
        else:
            self.call(Engine.apply, host(name))

    def preempt(self):
        name = f"urgent{next(self.numbers)}"
        self.call(Engine.apply, pod(name, 4, priorityClassName="high", schedulerName=self.scheduler))
        if f"default/{name}" in self.engine.cluster.pods:
            self.call(Engine.delete, f"pod/{name}")

    def apply_again(self):
        """A job that its TTL has deleted would run again, so this leaves out those that have one."""
        without_ttl = [each for each in self.jobs.values() if ttl_of(each[-1]) is None]
        if without_ttl:
            self.call(Engine.apply, self.random.choice(without_ttl))

    def delete(self):
        if self.jobs:
            name = self.random.choice(sorted(self.jobs))
            del self.jobs[name]
            self.call(Engine.delete, name)

    def wait(self):
        self.call(Engine.run_until, self.engine.now + 60 * SECOND)

    def fork(self):
        self.engines[1:] = [self.engine.fork()]

    # --- manifests ----------------------------------------------------------------------------------------------------

    def template(self, *, may_end=True):
        is_timed = may_end and self.has_clock and self.random.random() < 0.5
        meta = lasting(self.random.choice([20, 90])) if is_timed else None
        return template(self.random.choice([1, 2]), meta=meta, schedulerName=self.scheduler)

    def kubeflow(self, kind, name):
        choice = self.random.choice
        leader, worker = ROLES[kind]
        policy = choice(["Never", "OnFailure"])
        roles = {
            leader: role(1, self.template(), restartPolicy=policy),
            worker: role(2, self.template(), restartPolicy=policy),
        }
        optional = choice([{}, {"backoffLimit": 1}, {"ttlSecondsAfterFinished": 30}])
        return kubeflow(kind, roles, name, cleanPodPolicy=choice(["None", "Running"]), **optional)

    def in_steps(self, kind, name):
        choice = self.random.choice
        is_exclusive = self.random.random() < 0.25
        if kind == "LeaderWorkerSet":
            leader, worker = self.template(may_end=False), self.template(may_end=False)
            annotations = EXCLUSIVE_GROUPS if is_exclusive else None
            start = choice(["LeaderReady", "LeaderCreated"])
            return [leader_worker_set(leader, worker, name, annotations=annotations, startupPolicy=start)]
        order = choice(["none", "InOrder", "dependsOn"])
        retries = {"backoffLimit": choice([0, 6])}
        depends = {"dependsOn": after("l")} if order == "dependsOn" else {}
        jobs = replicated("l", 1, self.template(), retries), replicated("w", 2, self.template(), retries, **depends)
        spec = {"failurePolicy": {"maxRestarts": choice([0, 3])}}
        if order == "InOrder":
            spec["startupPolicy"] = IN_ORDER
        if self.random.random() < 0.5:
            spec["successPolicy"] = {"operator": choice(["All", "Any"]), "targetReplicatedJobs": [choice("lw")]}
        manifest = job_set(*jobs, name=name, annotations=EXCLUSIVE_JOBS if is_exclusive else None, **spec)
        return train_job(manifest, name) if kind == "TrainJob" else [manifest]

    # --- checks -------------------------------------------------------------------------------------------------------

    def pods_of(self, job):
        name = job.partition("/")[2]
        return [each for each in self.engine.cluster.pods.values() if each.name.startswith(f"{name}-")]

    def state_of(self, engine):
        pods = {key: (each.uid, each.node_name) for key, each in engine.cluster.pods.items()}
        return pods, [engine.job_state(job) for job in self.jobs], sorted(engine.core.world.pods)

    def check(self):
        for fork in self.engines[1:]:
            assert self.state_of(fork) == self.state_of(self.engine)
        for job in self.jobs:
            uids = {each.uid for each in self.pods_of(job)}
            if job in self.pods_at_end:
                assert self.engine.job_state(job) != "active", job
                assert uids <= self.pods_at_end[job], job
            elif self.engine.job_state(job) != "active":
                self.pods_at_end[job] = uids

    def make_room(self):
        """Let every rack hold all jobs, and add enough racks for the exclusive ones."""
        spare = [host(f"{rack}0", 500) for rack in "defghijklmnopqrstuvwxyz"]
        self.call(Engine.apply, [host(f"{rack}0", 500) for rack in RACKS], spare)
        self.call(Engine.run_until, self.engine.now + 7200 * SECOND)


@pytest.mark.quick(only=["1-volcano-always"])
@pytest.mark.parametrize("gangs", ["never", "always"])
@pytest.mark.parametrize("policy", ["kube", "volcano", "kueue"])
@pytest.mark.parametrize("seed", seeds(8, 40))
def test_a_random_life(seed, policy, gangs):
    life = Life(seed, policy, gangs)
    for _ in range(STEPS):
        life.step()
    life.make_room()
    engine = life.engine
    active = [job for job in life.jobs if engine.job_state(job) == "active"]
    # As in a cluster, a gang never starts if it needs pods that are created only after its first ones run.
    deadlocked = [job for job in active if any(map(is_created_late, life.pods_of(job)))]
    assert [each.name for job in deadlocked for each in life.pods_of(job) if each.node_name] == []
    waiting = [each for job in active if job not in deadlocked for each in life.pods_of(job) if not each.node_name]
    assert [each.name for each in waiting if each.key not in engine.core.world.pods] == []
    # As in a cluster, a gang's replacement waits for ever if too many of the other members have ended.
    has_ended_members = engine.api_server.workloads.has_succeeded_pods
    assert [each.name for each in waiting if not (each.group_name and has_ended_members(workload_key(each)))] == []
