"""A job ends, changes and arrives alike under every policy: the three laws of docs/contribute/design.md.

Each kind meets Volcano's sessions, Kueue and one of the other presets, which take turns. The kinds and the presets come
from the product's own tables, so a new one joins by itself, or fails in ``AnyJob``.
"""

import re
from copy import copy
from functools import cache
from itertools import cycle
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError, make_node, make_queue
from gangsched.config.policies import POLICIES
from gangsched_framework.durations import SECOND
from tests.budget import in_ci
from tests.properties.any_job import KINDS, PRIORITIES, WORKLOADS, AnyJob
from tests.scheduler.why.manifests import GPU, priority_class, quota

QUEUES = ("first", "second")
WITH_OWN_RECORDS = ("volcano", "kueue")


def sample():
    others = [policy for policy in POLICIES if policy not in WITH_OWN_RECORDS]
    Random(0).shuffle(others)
    return [(policy, kind) for kind, other in zip(KINDS, cycle(others)) for policy in (*WITH_OWN_RECORDS, other)]


def on_the_sample(*, quick_half):
    """Give CI every row, and the default run the even (0) or the odd (1) ones. Each half has every kind."""
    rows = [row if at % 2 == quick_half else in_ci(*row) for at, row in enumerate(sample())]
    return pytest.mark.parametrize(("policy", "kind"), rows)


def test_the_sample_has_every_preset():
    assert {policy for policy, _ in sample()} == set(POLICIES)


class Cluster:
    """Two nodes of 4 GPUs and two equal queues, under one preset."""

    def __init__(self, policy, *more):
        self.scheduler = "volcano" if policy == "volcano" else "default-scheduler"
        # Under backoff, the phases of two jobs' timers would decide which of them takes freed nodes.
        retry = None if policy == "volcano" else "on-release"
        self.engine = Engine(policy=policy, retry=retry, operator_gangs="always", job_order="arrival")
        nodes = [make_node(name).label("kubernetes.io/hostname", name) for name in "ab"]
        queues = [
            make_queue(name).hierarchy(f"root/{name}", "1/1") if policy == "hdrf" else make_queue(name)
            for name in QUEUES
        ]
        self.engine.apply(
            [priority_class(name, value) for name, value in PRIORITIES.items()],
            [node.capacity(cpu=32, memory="64Gi", gpu=4, pods=20).obj() for node in nodes],
            [queue.obj() for queue in queues],
            more,
        )
        self.rival = self.job("PodGroup with pods", name="rival", size=2, gpus=4)
        """It needs the whole cluster."""
        self.blockers = [self.job("gang", name=name, size=1, gpus=4, queue=name, priority="highest") for name in QUEUES]
        """They fill the cluster. Neither exceeds its queue's share, so nothing evicts them."""

    def fork(self):
        twin = copy(self)
        twin.engine = self.engine.fork()
        return twin

    def job(self, kind, **fields):
        return AnyJob(kind, self.scheduler, **fields)

    def wait(self):
        """Give Volcano the sessions that it needs to admit a job and bind it."""
        self.engine.run_until(self.engine.now + 3 * SECOND)

    def submit(self, *jobs):
        self.engine.apply(*(job.objects() for job in jobs))
        self.wait()

    def delete(self, *jobs):
        self.engine.delete(*(job.objects() for job in jobs))
        self.wait()

    def running(self, job):
        return sorted(key for key in self.engine.bindings if job.name in key)

    def warnings(self):
        return {re.sub(r" \(\d+ more\)$", "", text) for text in self.engine.warnings}

    def allocated(self):
        return {each.name: each.allocated[GPU] for each in self.engine.shares().queues if each.allocated.get(GPU)}


def end(cluster, job, how):
    """End a running job. If one pod fails, the others and any replacement run to their ends."""
    if how == "deletion":
        cluster.delete(job)
        return
    if how == "failure":
        cluster.engine.fail(cluster.running(job)[-1])
        cluster.wait()
    for key in cluster.running(job):
        cluster.engine.finish(key)
    cluster.wait()


def starts_in_room_for_one_pod(cluster, job):
    first, second = cluster.blockers
    cluster.submit(evolve(first, gpus=first.gpus - job.gpus), second)
    cluster.submit(job)
    return len(cluster.running(job))


@pytest.mark.quick(only=["volcano-PaddleJob", "kueue-tree", "fifo-PodGroup with pods"])
@on_the_sample(quick_half=0)
def test_an_ended_job_holds_nothing_and_counts_for_no_later_job(policy, kind):
    limits = Random(f"{policy} {kind}").choice([[], [quota(8)]])
    fresh = Cluster(policy, *limits)
    job = fresh.job(kind)
    as_new = starts_in_room_for_one_pod(fresh, job)
    is_service = kind in WORKLOADS and WORKLOADS[kind].is_service
    for how in ["deletion"] if is_service else ["success", "failure"]:
        cluster = Cluster(policy, *limits)
        cluster.submit(job)
        assert len(cluster.running(job)) == job.size
        end(cluster, job, how)
        assert cluster.allocated() == {}, how
        cluster.submit(cluster.rival)
        assert len(cluster.running(cluster.rival)) == 2, how
        cluster.delete(cluster.rival, job)
        assert starts_in_room_for_one_pod(cluster, job) == as_new, how


def fate(cluster, job):
    """Empty the cluster step by step. Return how many of the job's pods run after each step, and in which queue."""
    seen = []
    for leaving in (cluster.blockers, [cluster.rival]):
        cluster.delete(*leaving)
        seen.append((len(cluster.running(job)), cluster.allocated()))
    return seen


@cache
def behind_a_rival(policy):
    cluster = Cluster(policy)
    cluster.submit(*cluster.blockers)
    cluster.submit(cluster.rival)
    return cluster


@pytest.mark.quick(only=["conservative-Deployment", "kube-DynamoGraphDeployment"])
@on_the_sample(quick_half=1)
def test_an_edited_waiting_job_fares_as_if_it_had_been_submitted_so(policy, kind):
    random = Random(f"{policy} {kind}")
    priority, earlier_priority = random.sample(["low", "high"], 2)
    plain = behind_a_rival(policy).fork()
    job = plain.job(kind, priority=priority)
    plain.submit(job)
    expected = fate(plain, job)
    assert expected[-1][0] == job.size
    edits = [{"gpus": 5}, {"size": 2}, {"queue": "second"}, {"priority": earlier_priority}]
    for earlier in edits if policy == "kueue" else random.sample(edits, 2):  # Kueue copies the most
        cluster = behind_a_rival(policy).fork()
        cluster.submit(evolve(job, **earlier))
        unrelated = plain.warnings() | cluster.warnings()
        try:
            cluster.engine.apply(job.objects())
        except GangschedError:
            assert kind not in ("gang", "tree"), "a built object may be replaced whole"
            continue
        cluster.wait()
        assert fate(cluster, job) == expected or cluster.warnings() - unrelated, earlier


@pytest.mark.quick(only=["volcano-gang"])
@pytest.mark.parametrize(("policy", "kind"), [(policy, kind) for policy, kind in sample() if kind not in WORKLOADS])
def test_a_job_may_arrive_in_several_calls(policy, kind):
    """A workload is one object, so only the other kinds can."""
    plain = behind_a_rival(policy).fork()
    job = plain.job(kind)
    plain.submit(job)
    expected = fate(plain, job)
    assert expected[-1][0] == job.size
    objects = job.objects()
    for order in (objects, Random(f"{policy} {kind}").sample(objects, len(objects))):
        busy, idle = behind_a_rival(policy).fork(), Cluster(policy)
        for each in order:
            idle.engine.apply(each)
            busy.engine.apply(each)
            busy.wait()
        idle.wait()
        assert len(idle.running(job)) == job.size
        assert fate(busy, job) == expected
