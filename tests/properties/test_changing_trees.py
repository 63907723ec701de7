"""Random trees that change while they run: their progress and lost time equal a recount from the runs of their pods.

Minimums are raised and lowered, children come and go, some children are Jobs, and victims have a grace period.
"""

import random
from itertools import pairwise
from math import inf

import pytest
from attrs import define, field

from tests.budget import seeds
from tests.scheduler.replay.noted import DURATION, GPU, marked, replayed, with_gpus
from tests.scheduler.replay.results.test_spare_children import child_job, workload
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, update

CHANGES = range(10, 60, 10)
"""Few instants, so that changes coincide. No tree can end before the last."""


@define
class Part:
    name: str
    parent: str
    kind: str
    size: int
    minimums: dict
    """By the time from which each holds."""
    arrives: int
    leaves: float = inf
    duration: int = 0
    children: list = field(factory=list)

    def walk(self):
        yield self
        for child in self.children:
            yield from child.walk()

    def minimum(self, time):
        return self.minimums[max(since for since in self.minimums if since <= time)]

    def manifests(self, time):
        minimum = self.minimum(time)
        if self.kind == "Job":
            made = child_job(self.name, self.parent, pods=self.size, backoffLimit=99)
            made["spec"]["template"] = with_gpus(made["spec"]["template"], 1)
            return [made]
        if self.kind == "PodGroup":
            pods = [with_gpus(pod(f"{self.name}-p{n}", "1", self.name), 1) for n in range(self.size)]
            return [group(self.name, minimum, self.parent), *pods]
        made = composite(self.name, minimum, self.parent)
        return [marked(made, annotations={DURATION: f"{self.duration}s"}) if self.duration else made]

    def has_minimum(self, running, time):
        own = sum(run["pod"].startswith(f"default/{self.name}-") for run in running) if not self.children else 0
        children = sum(each.has_minimum(running, time) for each in self.children if each.arrives <= time)
        return own + children >= self.minimum(time)


def random_part(draw, name, parent, depth, arrives):
    size = draw.randint(2, 3) if depth else draw.randint(1, 2)
    kind = "CompositePodGroup" if depth else draw.choice(["PodGroup", "PodGroup", "Job"])
    part = Part(name, parent, kind, size, {arrives: size if kind == "Job" else draw.randint(1, size)}, arrives)
    later = [time for time in CHANGES if time > arrives]
    for time in later:
        if kind != "Job" and draw.random() < 0.2:
            part.minimums[time] = draw.randint(1, size)
    for number in range(size if depth else 0):
        comes = draw.choice(later) if number and later and draw.random() < 0.3 else arrives
        part.children.append(child := random_part(draw, f"{name}{number}", name, draw.randrange(depth), comes))
        last_arrival = max(each.arrives for each in child.walk())
        if number and last_arrival < CHANGES[-1] and draw.random() < 0.3:
            leaves = draw.choice([time for time in CHANGES if time > last_arrival])
            for each in child.walk():
                each.leaves = min(each.leaves, leaves)
            part.minimums[leaves] = draw.randint(1, size - 1)
    return part


def events_of(roots, draw):
    events = []
    for part in (part for root in roots for part in root.walk()):
        for obj in part.manifests(part.arrives):
            events.append(add(part.arrives, obj))
            if part.leaves < inf:
                events.append(delete(part.leaves, obj["kind"], obj["metadata"]["name"]))
        events += [update(time, part.manifests(time)[0]) for time in part.minimums if part.arrives < time < part.leaves]
    for number in range(draw.randint(1, 4)):
        urgent = pod(f"urgent{number}", draw.choice("24"), duration="10s", priority=9)
        events.append(add(draw.choice([*CHANGES, 35, 70]), urgent))
    draw.shuffle(events)
    cluster = [workload(1, 2), *(node(name, **{GPU: "4"}) for name in "mn")]
    return [*(add(0, obj) for obj in cluster), *sorted(events, key=lambda event: event["t"])]


def recount(root, runs, end):
    """Return the tree's progress, and the GPU seconds that it has lost and held. Each pod has one GPU."""

    def left(run):
        return next(time for time in (run["finished"], run["deleted"], inf) if time is not None)

    times = {run[column] for run in runs for column in ("created", "bound", "finished", "deleted")} - {None}
    progress = at_stake = lost = held = 0
    for time, following in pairwise([*sorted({*times, *CHANGES}), end]):
        present = [run for run in runs if run["created"] <= time < left(run)]
        running = [run for run in present if run["node"] and run["bound"] <= time]
        has_stop = any(run["node"] and run["deleted"] == time and not run["finished"] for run in runs)
        if has_stop and not root.has_minimum([run for run in running if run["bound"] < time], time):
            progress, at_stake, lost = 0, 0, lost + at_stake
        if root.has_minimum(running, time):
            progress += (following - time) * len(running) / len(present)
            at_stake += (following - time) * len(running)
        else:
            held += (following - time) * len(running)
    return progress, lost, held


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(6, 300))
def test_progress_and_lost_time_equal_a_recount(seed, tmp_path):
    draw = random.Random(seed)
    roots = [random_part(draw, name, "", draw.randint(1, 2), 0) for name in "xy"]
    for root in roots:
        root.duration = draw.randint(60, 90)
    run = replayed(tmp_path, events_of(roots, draw), grace=f"{draw.choice([0, 5, 10])}s", check=False)

    rows, all_held = {row["name"]: row for row in run.whole_jobs}, 0
    for root in roots:
        runs = [each for each in run.pods if each["pod"].startswith(f"default/{root.name}")]
        progress, lost, held = recount(root, runs, run.summary["end_seconds"])
        all_held += held
        assert rows[root.name]["lost_gpu_seconds"] == pytest.approx(lost, abs=0.01)
        if rows[root.name]["outcome"] == "succeeded":
            assert progress == pytest.approx(root.duration, abs=0.01)
        else:
            assert progress < root.duration
    assert run.summary["gpu_seconds"]["held"] == pytest.approx(all_held, abs=0.01)
