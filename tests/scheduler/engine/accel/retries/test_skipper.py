"""Replays that skip retries against replays that run them, under queue orders other than PrioritySort."""

from __future__ import annotations

import io
from random import Random

import pytest

from gangsched import Engine
from gangsched.engine.accel.retries.skipper import record_retries
from gangsched.replay.playing import share_log
from gangsched.replay.playing.decision_log import OutcomeLog
from gangsched.replay.playing.player import Player
from gangsched.replay.playing.share_series import ShareSeries
from gangsched.traces.cluster.nodes import nodes_of
from gangsched.traces.complaints import Complaints
from gangsched.traces.formats import open_trace
from gangsched_framework.errors import GangschedError
from gangsched_framework.testing import make_node, make_pod, make_pod_group
from tests.budget import steps
from tests.queue.cluster import Cluster, group, key
from tests.queue.cluster import pod as member

SECOND = 1_000_000_000


class LastTriedFirst:
    def sort_key(self, job):
        return (-job.timestamp,)


class ByLastLetter:
    stable_key = True

    def sort_key(self, job):
        return (ord(job.key[-1]),)


def tiers(*names):
    profile = {"plugins": {"queueSort": {"enabled": [{"name": name} for name in names]}}}
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return {"config": {**head, "profiles": [profile]}}


ORDERS = {
    "proportion": tiers("DRF", "Proportion"),
    "hdrf": tiers("Priority", "Gang", "HDRF"),
    "capacity": tiers("DRF", "Capacity"),
    "undeclared": {"plugins": [LastTriedFirst]},
    "stable": {"plugins": [ByLastLetter]},
}
ORDERS = {name: {**options, "retry": "backoff"} for name, options in ORDERS.items()}  # a sort would select on-release


def play(path, rows, order, *, idle, until=None, shares=True):
    path.write_text("\n".join(("submit_s,duration_s,num_gpus,vc", *rows)) + "\n")
    complaints, log = Complaints(str(path), False), io.StringIO()
    engine = Engine(idle=idle, **ORDERS[order])
    source = open_trace(complaints)
    player = Player(engine, source.header, complaints, log=OutcomeLog(log), declare_queues=True, until=until)
    player.watch = series = ShareSeries(engine) if shares else None
    with complaints.open_files:
        result = player.play(source.events(), nodes_of("3x8gpu"))
    engine.core._check()
    conditions = {key: pod.status.conditions for key, pod in engine.core.world.pods.items()}
    lines = sorted(log.getvalue().splitlines()), series and list(series.rows())
    return (result.decisions_hash, result.tries, result.end, result.waiting, conditions, lines), player.tries


@pytest.mark.quick(only=["few-undeclared"])
@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("seeds", [range(2), pytest.param(range(2, 30), marks=pytest.mark.slow)], ids=["few", "many"])
def test_skipping_changes_nothing(tmp_path, order, seeds):
    for seed in seeds:
        rng, rows, time = Random(seed), [], 0
        for _ in range(18):
            time += rng.choice((0, 0, 0, 0.5, 1, 11))
            rows.append(f"{time},{rng.choice((11, 22, 47))},{rng.choice((1, 5, 8, 8, 12, 16))},{rng.choice('abc')}")
        until = 70 * SECOND if seed % 2 else None

        (fast, few), (plain, many) = (play(tmp_path / "t.csv", rows, order, idle=on, until=until) for on in (1, 0))

        assert fast == plain, seed
        assert few <= many


def test_a_skipped_retry_that_needs_a_loan_comes_after_the_jobs_within_their_shares(tmp_path):
    test_skipping_changes_nothing(tmp_path, "proportion", seeds=[9])


@pytest.mark.parametrize("order", ["proportion", "stable"])
def test_skipping_changes_no_sample_of_thinned_shares(tmp_path, monkeypatch, order):
    monkeypatch.setattr(share_log, "MOST_SAMPLES", 8)
    test_skipping_changes_nothing(tmp_path, order, seeds=range(steps(2, 4)))


@pytest.mark.parametrize("order", ORDERS)
def test_a_year_of_waiting_costs_a_few_cycles(tmp_path, order):
    rows = [*["0,31536000,5,a"] * 3, "1,60,8,a"]

    (_, attempts, end, *_), cycles = play(tmp_path / "t.csv", rows, order, idle=True, shares=False)

    assert attempts > 2_800_000
    assert 31_536_060 <= end / SECOND <= 31_536_071
    assert cycles < 10


def test_run_until_returns_the_skipped_retries():
    engine, pod = Engine(idle=True), make_pod("p").requests(cpu=200).in_group("g").obj()
    objects = make_node("n").obj(), make_pod_group("g").min_count(1).obj(), pod

    engine.apply(*objects)
    (skipped,) = engine.run_until(40 * SECOND, lambda: engine.delete(pod))

    assert (skipped.count, skipped.last) == (5, 30 * SECOND)  # at 2, 5, 10, 19 and 30 s
    with pytest.raises(GangschedError, match="is in the past; give 40000000000 "):
        engine.run_until(0)


@pytest.mark.parametrize("fits", [False, True], ids=["fails as at first", "is bound"])
def test_the_condition_of_a_skipped_retry_does_not_replace_a_newer_one(fits):
    engine, extra = Engine(idle=True), make_node("extra").capacity(cpu=1, pods=9).obj()
    engine.apply(make_node("n").capacity(cpu=1, pods=9).obj())
    for name in "ab":
        engine.apply(make_pod_group(name).min_count(1).obj(), make_pod(name).requests(cpu=2).in_group(name).obj())
        engine.run_until(engine.now + 3 * SECOND)
    engine.run_until(100 * SECOND, lambda: engine.apply(extra))  # a is tried, and b's retries are skipped
    engine.run_until(152 * SECOND, lambda: engine.delete(extra))
    engine.apply(make_node("n").capacity(cpu=4 if fits else 1, pods=9).obj())

    engine.run_until(162 * SECOND)

    condition = engine.core.pod("default/b").condition("PodScheduled")
    assert (condition.status, condition.message[:9]) == (("True", "") if fits else ("False", "0/1 nodes"))


def test_skipped_retries_count_as_attempts_of_the_tree_and_of_each_member():
    cluster = Cluster()
    cluster.add_group(group("g", 1))
    cluster.add_pod(member("p", "g"))
    entity, _ = cluster.queue.waiting.find_tree(key("g"))

    record_retries(entity, count=5, last=30 * SECOND, due=40 * SECOND)

    assert [(each.attempts, each.timestamp) for each in (entity, *entity.members())] == [(5, 30 * SECOND)] * 2
