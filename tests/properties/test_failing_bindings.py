"""A host answers late, and its bindings fail. A passing failure costs no gang a node, and a lasting one starves nobody.

The host's own records are the judge. Half of the lives go on in a copy of the core after each second.
"""

import heapq
import random
from collections import Counter
from functools import cache
from itertools import count

import pytest

from gangsched import Bind, Engine, Scheduler, make_composite_pod_group, make_node, make_pod, make_pod_group
from gangsched_framework.durations import SECOND
from tests.budget import seeds

POLICIES = ("fifo", "drf", "hdrf", "easy")
NODES = ("n0", "n1", "n2", "n3")
LONGEST_OUTAGE = 8
LONGEST_HOLD = 60
"""Five pauses take 14 s, and each of the six answers takes at most 3 s."""
END = 900


@cache
def config_of(policy):
    return Engine(policy=policy).config


class Job:
    """A gang of whole-node pods, or a tree of two such gangs that needs both."""

    def __init__(self, name, rng, size=None):
        size = size or rng.randint(1, 3)
        self.name, self.arrives, self.lasts = name, rng.randrange(40), rng.randint(20, 40)
        if size == 2 and rng.random() < 0.5:
            leaves = [f"{name}-a", f"{name}-b"]
            self.groups = [make_composite_pod_group(name).min_group_count(2).obj()]
            self.groups += [make_pod_group(leaf).parent(name).min_count(1).obj() for leaf in leaves]
        else:
            leaves = [name] * size
            self.groups = [make_pod_group(name).min_count(size).obj()]
        pods = [make_pod(f"{name}-{index}").in_group(leaf) for index, leaf in enumerate(leaves)]
        self.pods = [pod.requests(gpu=8).annotation("gangsched.dev/time-limit", "90s").obj() for pod in pods]


class Life:
    def __init__(self, seed, *, copies):
        self.rng, self.copies = random.Random(seed), copies
        self.config = config_of(POLICIES[seed % len(POLICIES)])
        self.core = Scheduler.from_config(self.config)
        self.now, self.timers, self.order = 0, [], count()
        self.job_of, self.node_of, self.starting = {}, {}, {}
        self.owed = {}  # by pod, the node that it lacks only because of a failure
        self.once_held_nothing = set()
        self.down_until, self.failures = Counter(), Counter()
        self.hopeless, self.binds, self.ended = "", [], []
        for name in NODES:
            self.core.add(make_node(name).capacity(gpu=8, pods=110).obj())

    def after(self, seconds, action, *arguments):
        heapq.heappush(self.timers, (self.now + seconds, next(self.order), action, arguments))

    def submit(self, job):
        self.job_of |= dict.fromkeys((pod.key for pod in job.pods), job)
        for each in (*job.groups, *job.pods):
            self.core.add(each)

    def end(self, job):
        self.ended.append(job.name)
        for pod in job.pods:
            del self.node_of[pod.key]
        for each in (*job.pods, *job.groups):
            self.core.delete(each)

    def decided(self, bind):
        job = self.job_of[bind.pod]
        assert bind.node not in (*self.node_of.values(), *self.starting.values()), "overbooked"
        self.owed.pop(bind.pod, None)
        for pod, node in self.owed.items():
            assert node != bind.node or self.job_of[pod] is job, f"{job.name} takes {node} from {pod}"
        self.starting[bind.pod] = bind.node
        self.binds.append((self.now, bind))
        self.after(self.rng.randint(0, 3), self.answer, bind)

    def lacks_a_node(self, job):
        placed = sum(pod.key in self.node_of or pod.key in self.starting for pod in job.pods)
        return 0 < placed < len(job.pods)

    def answer(self, bind):
        job = self.job_of[bind.pod]
        del self.starting[bind.pod]
        is_unlucky = self.rng.random() < 0.3 or not self.failures  # each life has a failure
        if is_unlucky and not self.failures[bind.pod]:
            self.down_until[bind.pod] = self.now + self.rng.randint(1, LONGEST_OUTAGE)
        if bind.pod == self.hopeless or self.now < self.down_until[bind.pod]:
            self.failures[bind.pod] += 1
            self.core.bind_failed(bind.pod, "the agent is down", bind.uid)
            self.note_failure(job, bind)
            return
        self.core.bound(bind.pod, bind.uid)
        self.core.update(self.core.pod(bind.pod).bound_to(bind.node))
        self.node_of[bind.pod] = bind.node
        if all(pod.key in self.node_of for pod in job.pods):
            self.after(job.lasts, self.end, job)

    def note_failure(self, job, bind):
        if not self.lacks_a_node(job):
            self.once_held_nothing.add(job)
        # The pauses outlast each outage, unless the job has used up failures while it had no claim to a pause.
        may_be_out_of_pauses = bind.pod == self.hopeless or job in self.once_held_nothing
        if self.lacks_a_node(job) and (self.failures[bind.pod] <= 5 or not may_be_out_of_pauses):
            self.owed[bind.pod] = bind.node
        else:
            self.owed = {pod: node for pod, node in self.owed.items() if self.job_of[pod] is not job}

    def schedule(self):
        for _ in range(50):
            head, report = self.core.peek(), self.core.step()
            assert head == (report and report.entity)
            if report is None:
                self.core._check()
                return
            for decision in report.decisions:
                if isinstance(decision, Bind):
                    self.decided(decision)
        raise AssertionError("the cycles do not end")

    def live(self, jobs, until=END):
        for job in jobs:
            self.after(job.arrives, self.submit, job)
        while self.now < until and len(self.ended) < len(jobs):
            self.schedule()
            if self.timers and self.timers[0][0] <= self.now:
                _, _, action, arguments = heapq.heappop(self.timers)
                action(*arguments)
                self.schedule()
                continue
            if self.copies and self.core._kept.pauses:
                state, self.core = self.core.export_state(), Scheduler.from_config(self.config)
                self.core.restore_state(state)
            self.now += 1
            self.core.advance(SECOND)


def lived(seed, *, copies):
    life = Life(seed, copies=copies)
    jobs = [Job(f"j{number}", life.rng) for number in range(6)]
    life.live(jobs)
    return life, jobs


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", seeds(12, 200))
def test_passing_failures_cost_no_gang_a_node(seed):
    life, jobs = lived(seed, copies=False)
    assert life.failures
    assert sorted(life.ended) == [job.name for job in jobs]
    assert not life.core._kept.failures
    assert not life.core._trees_that_go_first()
    assert lived(seed, copies=True)[0].binds == life.binds


@pytest.mark.quick(only=["3"])
@pytest.mark.parametrize("seed", seeds(8, 100))
def test_a_binding_that_always_fails_starves_nobody(seed):
    life = Life(seed, copies=False)
    doomed, rival = Job("doomed", life.rng, size=2), Job("rival", life.rng, size=3)
    doomed.arrives, rival.arrives = 0, 1
    life.hopeless = doomed.pods[1].key
    life.live([doomed, rival], until=2 * LONGEST_HOLD)
    rival_decided = [time for time, bind in life.binds if life.job_of[bind.pod] is rival]
    assert rival_decided
    assert rival_decided[0] <= LONGEST_HOLD
