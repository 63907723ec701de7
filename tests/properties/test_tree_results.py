"""Random trees with optional children and reused names: their figures equal a recount from the runs of their pods."""

import random
from itertools import pairwise
from math import inf
from typing import NamedTuple

import pytest

from gangsched import compare, replay_trace
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import QUEUE_NAME
from tests.budget import seeds
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, write


class Part(NamedTuple):
    name: str
    minimum: int
    children: list
    manifests: list


class Job(NamedTuple):
    root: Part
    queue: str
    arrives: int
    leaves: int


def random_part(draw, name, parent, depth, priority):
    size = draw.randint(1, 3)
    minimum = draw.randint(1, size)
    if not depth:
        gang = group(name, minimum, parent)
        gang["spec"]["priority"] = priority
        pods = [pod(f"{name}-p{n}", draw.choice("112"), name, priority=priority) for n in range(size)]
        return Part(name, minimum, [], [gang, *pods])
    children = [random_part(draw, f"{name}-{n}", name, draw.randrange(depth), priority) for n in range(size)]
    below = [obj for each in children for obj in each.manifests]
    return Part(name, minimum, children, [composite(name, minimum, parent, priority=priority), *below])


def random_jobs(draw):
    """Each of three names is used twice, the second time perhaps in the instant in which the first job is deleted."""
    for start, name in enumerate("xyz"):
        time = 7 * start
        for _ in range(2):
            root, queue = random_part(draw, name, "", draw.choice([0, 1, 2, 2]), draw.choice([0, 5])), draw.choice("ab")
            root.manifests[0]["metadata"]["annotations"] = {QUEUE_NAME: queue, DURATION: f"{draw.randint(10, 40)}s"}
            job = Job(root, queue, time, time + draw.randint(20, 90))
            yield job
            time = job.leaves + draw.choice([0, 5])


def events_of(jobs, draw):
    events = []
    for job in jobs:
        for obj in job.root.manifests:
            events += [add(job.arrives, obj), delete(job.leaves, obj["kind"], obj["metadata"]["name"])]
    draw.shuffle(events)
    return [add(0, node("m")), add(0, node("n")), *sorted(events, key=lambda event: (event["t"], "add" in event))]


def has_minimum(part, running):
    own = sum(run["group"] == f"default/{part.name}" for run in running)
    return own + sum(has_minimum(each, running) for each in part.children) >= part.minimum


def recount(job, runs):
    finished = max((run["finished"] for run in runs if run["finished"]), default=None)
    placed = min((run["bound"] for run in runs if run["node"]), default=None)
    times = {run[column] for run in runs for column in ("created", "bound", "finished", "deleted")} - {None}
    size, queued, below_full_size = len({run["pod"] for run in runs}), 0, 0

    def left(run):
        return next(time for time in (run["finished"], run["deleted"], inf) if time is not None)

    for time, following in pairwise(sorted(times)):
        running = [run for run in runs if run["node"] and run["bound"] <= time < left(run)]
        if not has_minimum(job.root, running):
            queued += following - time
        elif len(running) < size:
            below_full_size += following - time
    end = dict(finished=finished, ended=finished or job.leaves, outcome="succeeded" if finished else "deleted")
    return dict(queue=job.queue, placed=placed, queued=queued, below_full_size=below_full_size, **end)


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(8, 200))
def test_every_result_equals_a_recount(seed, tmp_path):
    draw = random.Random(seed)
    jobs = list(random_jobs(draw))
    trace = write(tmp_path / "t.jsonl", events_of(jobs, draw))
    policy = ["kube", "drf", "kube", "proportion"][seed % 4]
    run = replay_trace(trace, policy=policy, queues=[], causes=True, out=tmp_path / "run", quiet=True)

    rows = {(row["name"], row["created"]): row for row in run.whole_jobs}
    assert len({row["id"] for row in run.whole_jobs}) == len(run.whole_jobs) == len(jobs)
    for job in jobs:
        namesakes = [each for each in run.pods if each["pod"].startswith(f"default/{job.root.name}")]
        runs = [each for each in namesakes if job.arrives <= each["created"] < job.leaves]
        row, expected = rows[job.root.name, job.arrives], recount(job, runs)
        assert {column: row[column] for column in expected} == pytest.approx(expected)
        assert {(each["root"], each["queue"]) for each in runs} == {(row["root"], job.queue)}

    for figures in compare(runs={"live": run, "stored": tmp_path / "run"}, by="queue").by:
        queue = figures["value"]
        own = [row for row in run.whole_jobs if row["queue"] == queue]
        queued, placed = sum(row["queued"] for row in own), sum(row["placed"] is not None for row in own)
        assert (figures["jobs"], figures["never_placed"]) == (len(own), len(own) - placed)
        assert figures["queued_mean"] == pytest.approx(queued / len(own), abs=0.002)
        assert run.summary["queues"][queue]["waiting_seconds"]["count"] == placed
        causes = run.summary["causes_by_queue"].get(queue, {})
        assert sum(each["job_seconds"] for each in causes.values()) == pytest.approx(queued, abs=0.01)
    assert run.figures.result.evictions.engine.lifecycle.records.export_state()["jobs"] == []
