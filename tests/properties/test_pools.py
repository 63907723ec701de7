"""Replays of random jobs on pools: what must hold whatever the jobs are."""

import random
from itertools import pairwise

import pytest

from gangsched import replay_trace
from gangsched.host.observer import Observer
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Node
from tests.budget import seeds

POLICIES = ("kube", "fifo", "easy", "drf", "kueue", "volcano")


def draw(seed):
    rng = random.Random(seed)
    rows = [
        {"submit": rng.randrange(3000), "duration": rng.randint(20, 900), "gpus": rng.choice((1, 2, 4, 8, 16, 24))}
        | {"queue": rng.choice("ab"), "priority": rng.choice((0, 0, 1))}
        for _ in range(15)
    ]
    options = {"policy": POLICIES[seed % len(POLICIES)], "quiet": True, "check": True, "grace": rng.choice((0, 25))}
    return rng, rows, options | ({"mtbf": "2h", "repair": 200} if rng.random() < 0.3 else {})


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(6, 60))
def test_a_pool_of_one_size_decides_as_fixed_nodes_do(seed):
    rng, rows, options = draw(seed)
    size = rng.randint(3, 5)
    fixed = replay_trace(rows, f"{size}x8gpu", **options).summary
    pool = replay_trace(rows, pool=f"{size}..{size}x8gpu", **options).summary
    for key in ("decisions_hash", "end_seconds", "node_seconds", "queued_seconds", "gpu_seconds"):
        assert pool[key] == fixed[key]


class Recount(Observer):
    """Notes when nodes appear and go. A node was ordered one boot time before it appears."""

    def __init__(self, boot):
        self.boot, self.stays, self._since, self._failed = boot, [], {}, set()

    def start(self, engine):
        self.engine = engine
        engine.api_server.watch(self)

    def applied(self, obj):
        if isinstance(obj, Node):
            self._since.setdefault(obj.name, self.engine.now / SECOND)
            self._failed.discard(obj.name)

    def node_failing(self, node):
        self._failed.add(node.name)

    def deleted(self, obj):
        if isinstance(obj, Node) and obj.name not in self._failed:
            self.stays.append((obj.name, self._since.pop(obj.name), self.engine.now / SECOND))

    def until(self, end):
        return [*self.stays, *((name, since, end) for name, since in self._since.items())]


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(6, 60))
def test_pods_run_on_booted_nodes_and_node_hours_equal_a_recount(seed):
    rng, rows, options = draw(seed)
    least, most, boot = rng.randint(0, 2), rng.randint(3, 6), rng.choice((5, 45, 300))
    options |= {"pool": f"{least}..{most}x8gpu", "boot": boot, "scale_down_after": rng.choice((0, 60, 600))}
    recount = Recount(boot)
    replay = replay_trace(rows, on_start=recount.start, **options)
    summary, stays = replay.summary, recount.until(replay.summary["end_seconds"])
    (pool,), first = summary["pools"], sum(since == 0 for _, since, _ in stays)
    assert (first, len(stays) - first, len(recount.stays)) == (least, pool["added"], pool["removed"])
    assert pool["peak"] <= most
    # The nodes that exist from the beginning count from the first job.
    paid = sum(until - (since - boot if since else summary["start_seconds"]) for _, since, until in stays)
    assert summary["node_seconds"] == pool["node_seconds"] == pytest.approx(paid)

    runs = [(run["node"], run["bound"], run["finished"] or run["deleted"]) for run in replay.pods if run["node"]]
    for node, bound, left in runs:
        assert any(name == node and since <= bound and left <= until for name, since, until in stays)
    busy = 0
    for start, stop in pairwise(sorted({time for _, *times in runs for time in times})):
        busy += (stop - start) * len({node for node, bound, left in runs if bound <= start and stop <= left})
    assert pool["idle_node_seconds"] == pytest.approx(paid - busy)

    # The retries that a replay skips must hide nothing from the autoscaler.
    assert replay_trace(rows, idle=False, **options).pods == replay.pods
