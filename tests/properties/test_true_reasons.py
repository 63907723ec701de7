"""The reasons of a replay agree with facts that are counted from its trace.

Each submission has at most one flaw, and the node has room for all the rest, so only that flaw can be its reason.
Its objects arrive in any order. It may be cancelled, and a later submission may then use its names.
"""

from random import Random
from typing import NamedTuple

import pytest

from gangsched import make_composite_pod_group, make_node, make_pod, make_pod_group, replay_trace
from gangsched.replay.playing.waits import WaitWatch
from tests.budget import seeds

NAMES = ["a", "b", "c", "d", "e"]
FLAWS = ["", "cpu", "memory", "pods", "queue", "root"]
PERIOD = 100  # seconds between two submissions of one name


class Submission(NamedTuple):
    name: str
    time: int
    root: object
    gangs: list
    pods: list
    flaw: str
    is_cancelled: bool

    def groups(self):
        return [self.root, *self.gangs] if self.root and self.flaw != "root" else self.gangs

    def pods_of(self, gang):
        return [pod for pod in self.pods if pod.group_key == gang.key]


def draw_submission(rng, name, time, flaws, *, is_tree, is_cancelled):
    flaw = rng.choice([each for each in flaws if is_tree or each != "root"])
    queue = "absent" if flaw == "queue" else "default"
    names = [f"{name}-{index}" for index in range(rng.randint(2, 3))] if is_tree else [name]
    flawed = rng.choice(names)
    gangs = []
    pods = []
    for gang in names:
        own_flaw = flaw if gang == flawed else ""
        size = rng.randint(1, 3)
        group = make_pod_group(gang).min_count(size + (own_flaw == "pods"))
        gangs.append((group.parent(name) if is_tree else group.in_queue(queue)).obj())
        requests = {"cpu": 999 if own_flaw == "cpu" else 1, "memory": "9Ti" if own_flaw == "memory" else "1Gi"}
        pods += [make_pod(f"{gang}-p{index}").requests(**requests).in_group(gang).obj() for index in range(size)]
    root = make_composite_pod_group(name).min_group_count(len(names)).in_queue(queue).obj() if is_tree else None
    return Submission(name=name, time=time, root=root, gangs=gangs, pods=pods, flaw=flaw, is_cancelled=is_cancelled)


def draw_submissions(rng, flaws):
    for name in NAMES:
        is_tree = rng.random() < 0.6
        for time in range(0, 3 * PERIOD, PERIOD):
            is_cancelled = rng.random() < 0.7
            yield draw_submission(rng, name, time, flaws, is_tree=is_tree, is_cancelled=is_cancelled)
            if not is_cancelled:
                break


def trace_of(rng, submissions):
    events = [{"t": 0, "add": make_node("n").capacity(cpu=100, memory="1Ti", pods=110).obj()}]
    for job in submissions:
        objects = [*job.groups(), *job.pods]
        events += [{"t": job.time + rng.choice([0, 0, 3, 7]), "add": each} for each in objects]
        if job.is_cancelled:
            events += [{"t": job.time + 50, "delete": each} for each in reversed(objects)]
    return [{"gangsched_trace": 1}, *sorted(events, key=lambda event: event["t"])]


def is_too_large(pod):
    requested = pod.spec.requests.requested
    return requested.milli_cpu > 100_000 or requested.memory > 2**40


def true_reason(job, gang=None):
    """Return how the reason of the whole job, or of one of its gangs, must begin. None if the job must start."""
    short = [each for each in job.gangs if len(job.pods_of(each)) < each.minimum]
    refused = [each for each in job.gangs if any(map(is_too_large, job.pods_of(each)))]
    if job.flaw == "root":
        cause = f"incomplete: {job.root.key} does not exist"
    elif short:
        cause = "gated by GangScheduling"
    elif job.flaw == "queue":
        cause = "passed over: queue absent does not exist"
    elif refused:
        cause = f"0/1 nodes are available: 1 Insufficient {job.flaw}."
        if gang is not None and gang not in refused:
            cause = f"another gang of its tree was refused: {cause}"
    else:
        return None
    return f"deleted; {cause}" if job.is_cancelled else cause


def row_of(rows, column, name, job):
    namesakes = [row for row in rows if row[column].partition("#")[0].endswith(f"/{name}")]
    (row,) = [row for row in namesakes if 0 <= row["created"] - job.time < PERIOD]
    return row


def assert_reason(row, expected):
    assert row["why"] is None if expected is None else row["why"].startswith(expected), (row, expected)


@pytest.mark.quick(only=["0-drf"])
@pytest.mark.parametrize("policy", ["kube", "drf"])
@pytest.mark.parametrize("seed", seeds(8, 40))
def test_each_reason_is_the_flaw_of_its_own_submission(seed, policy):
    rng = Random(seed)
    flaws = [each for each in FLAWS if policy == "drf" or each != "queue"]
    submissions = list(draw_submissions(rng, flaws))
    watched = [job for job in submissions if job.time == 0 and job.flaw != "root"]
    watch = WaitWatch(job.name for job in watched)

    run = replay_trace(trace_of(rng, submissions), policy=policy, quiet=True, on_instant=watch)
    watch.close(run.figures.records.end)

    for job in submissions:
        assert_reason(row_of(run.whole_jobs, "job", job.name, job), true_reason(job))
        for gang in job.gangs:
            assert_reason(row_of(run.jobs, "job", gang.name, job), true_reason(job, gang))
            for pod in job.pods_of(gang):
                assert_reason(row_of(run.pods, "pod", pod.name, job), true_reason(job, gang))
    for job in watched:
        unplaced = "deleted" if job.is_cancelled else "still waiting"
        assert watch.waits[job.name].outcome == (unplaced if job.flaw else "started")
