"""Under a user's sort whose keys change, the job-level path equals the engine in every output."""

import os
import random
from collections import Counter

import pytest

from gangsched import replay_trace
from gangsched_framework.api import GPU
from tests.properties.test_job_level import QUEUES, crowded_rows, outputs, random_nodes, random_rows
from tests.properties.test_job_level_events import RandomTrace, path_of_equal_replay

SECOND = 10**9


@pytest.fixture
def tables_are_replayed_both_ways():
    """Off here, where the test itself compares more."""


class Charged:
    def __init__(self, args, handle):
        self.handle = handle
        self.used = Counter()

    def post_bind(self, pod, node_name):
        self.used[self.handle.job(pod).queue] += pod.incoming.requested.get(GPU) + len(node_name)


class Ledger(Charged):
    def sort_key(self, job):
        return self.used[job.queue]


class TeamLedger(Charged):
    def tenant_key(self, tenant):
        return self.used[tenant.name] / max(tenant.weight, 1)


class Ageing:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def sort_key(self, job):
        return -(((self.clock.time - job.arrival) / (job.time_limit + 1)) ** 3) * job.requests.get(GPU)


class Overdue(Ageing):
    def sort_key(self, job):
        return self.clock.time - job.arrival < 15 * SECOND, job.time_limit


class WithPast:
    def __init__(self, args, handle):
        self.past = handle.past_use("30s")
        self.accounts = handle.accounts


class PastUse(WithPast):
    def sort_key(self, job):
        return self.past.seconds(job.queue, GPU) / (1 + self.accounts.capacity(GPU)), job.queue


class TeamsPastUse(WithPast):
    def tenant_key(self, tenant):
        return self.past.seconds(tenant, GPU), tenant.holds("cpu"), -tenant.demands(GPU)


SORTS = [Ledger, TeamLedger, Ageing, Overdue, PastUse, TeamsPastUse]


def policy_for(sort, draw):
    return "drf" if hasattr(sort, "tenant_key") else draw.choice(["fifo", "strict-fifo", "easy", "easy"])


@pytest.mark.quick(seeds=range(6))
@pytest.mark.parametrize("seed", range(*map(int, os.environ.get("GANGSCHED_SEEDS", "0:48").split(":"))))
def test_every_output_equals_the_engines(seed, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)
    draw, sort = random.Random(seed), SORTS[seed % len(SORTS)]
    rows = [{name: cell for name, cell in row.items() if name != "priority"} for row in random_rows(draw)]
    nodes = random_nodes(draw)
    options = {"policy": policy_for(sort, draw), "plugins": [sort], "queues": draw.choice(QUEUES)}
    options |= {"until": draw.choice([None, None, 20, 33, 70]), "causes": draw.random() < 0.3}
    expected = outputs(rows, nodes, tmp_path / "engine", "engine", **options)
    for name, output in outputs(rows, nodes, tmp_path / "jobs", "job-level", **options).items():
        assert output == expected[name], name


@pytest.mark.quick(seeds=range(6))
@pytest.mark.parametrize("seed", range(*map(int, os.environ.get("GANGSCHED_SEEDS", "0:24").split(":"))))
def test_a_crowded_cluster_gets_the_engines_attempts(seed):
    draw, sort = random.Random(seed), SORTS[seed % len(SORTS)]
    rows, nodes = crowded_rows(draw), ["2x4gpu,cpu=8,model=A", "2x4gpu,cpu=8,model=B"]
    options = {"policy": policy_for(sort, draw), "plugins": [sort], "until": draw.choice([None, 57]), "quiet": True}
    fast, slow = (replay_trace(rows, nodes, full_engine=each, **options) for each in (False, True))
    assert fast.summary == slow.summary | {"path": "job-level"}


@pytest.mark.quick(seeds=range(3))
@pytest.mark.parametrize("seed", range(*map(int, os.environ.get("GANGSCHED_SEEDS", "0:9").split(":"))))
def test_an_event_trace_gives_the_plain_engines_outputs(seed, monkeypatch):
    draw, sort = random.Random(seed), (Ledger, Ageing, PastUse)[seed % 3]
    options = {"policy": policy_for(sort, draw), "plugins": [sort], "until": draw.choice([None, None, 70])}
    events = list(RandomTrace(draw, options).events())
    expected = "engine" if hasattr(sort, "post_bind") else "job-level"
    assert path_of_equal_replay(events, monkeypatch, **options) == expected


@pytest.mark.parametrize("names", [["train", None, "train"], [None] * 3])
def test_post_bind_gets_the_same_pods_on_both_paths(names):
    calls = []

    class Witness:
        def __init__(self, args, handle):
            self.handle = handle

        def sort_key(self, job):
            return job.arrival

        def post_bind(self, state, pod, node_name):
            job = self.handle.job(pod)
            of_pod = pod.name, pod.key, pod.namespace, pod.priority, pod.group_key, pod.group_name
            of_maps = dict(pod.labels), dict(pod.annotations), pod.incoming.requested, dict(job.columns)
            calls.append((self.handle.clock.time, node_name, job.name, job.queue, of_pod, of_maps))

    shapes = [{"pods": 11, "gpus": 11, "team": "a"}, {"gpus": 8, "user": "ann", "priority": 5}, {"pods": 2, "gpus": 9}]
    rows = [{"submit": 0, "duration": 9, "name": name} | shape for name, shape in zip(names, shapes, strict=True)]
    seen = {}
    for full_engine in (False, True):
        replay = replay_trace(rows, "2x8gpu", policy="fifo", plugins=[Witness], full_engine=full_engine, quiet=True)
        seen[replay.summary["path"]] = calls.copy()
        calls.clear()
    assert len(seen["engine"]) == 14
    assert seen["job-level"] == seen["engine"]
