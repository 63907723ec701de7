"""Under ``retry: on-release``, a user's code that reacts to attempts or to the clock leaves no job waiting."""

import pytest

from gangsched import Engine
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_pod_group, make_pods
from tests.scheduler.policies.test_wake_ups import node, pod


@pytest.mark.parametrize("policy", ["fifo", "drf", "easy"])
@pytest.mark.parametrize("mark", ["annotation", "label"])
@pytest.mark.parametrize("by_steps", [False, True])
def test_counting_the_attempts_on_a_pod_ends_and_blocks_no_other(policy, mark, by_steps):
    engine, tried = Engine(policy=policy), []

    def count(report):
        tried.append(report.entity.name)
        assert len(tried) < 50
        if tried[-1] == "big":
            engine.apply(getattr(pod("big", 9), mark)("attempts", str(len(tried))).obj())

    engine.on_report.append(count)
    engine.apply(node(), pod("big", 9).obj(), pod("small", 1).obj())
    list(iter(engine.step, None)) if by_steps else engine.run_ready()
    assert tried == ["big", "small", *["big"] * 10]
    engine.on_report.clear()
    engine.apply(pod("big", 9).obj())
    assert len(engine.run_ready()) == 1


def test_a_gang_whose_minimum_falls_after_each_failure_starts_at_once():
    engine, minimums = Engine(policy="fifo"), [2, 3, 4]

    def shrink(_):
        if minimums:
            engine.apply(make_pod_group("g").min_count(minimums.pop()).obj())

    engine.on_report.append(shrink)
    engine.apply(node(), make_pod_group("g").min_count(5).obj(), make_pods(5).requests(gpu=4).in_group("g").obj())
    engine.run_ready()
    assert len(engine.bindings) == 2


def test_a_copy_keeps_a_postponed_retry(tmp_path):
    engine = Engine(policy="fifo")
    engine.apply(node(), pod("big", 9).obj(), pod("small", 1).obj())
    engine.step()
    engine.apply(pod("big", 9).annotation("seen", "yes").obj())
    engine.save(tmp_path / "engine")
    for each in (engine.fork(), Engine.load(tmp_path / "engine"), engine):
        assert [report.entity.name for report in each.run_ready()] == ["small", "big"]


def test_a_users_backfill_plugin_is_asked_again_at_a_later_time():
    class AfterTenMinutes:
        def __init__(self, args, handle):
            self.clock = handle.clock

        def never_fits(self, shape, just_failed):
            return False

        def backfill_limit(self, first, other):
            return 2**63 if self.clock.time >= 600 * SECOND else -1

        def popped(self, job, ahead_of):
            pass

    engine = Engine(retry="on-release", plugins=[AfterTenMinutes])
    engine.apply(node(), pod("a", 4).obj(), pod("b", 8).obj(), pod("c", 2).obj())
    engine.run()
    assert list(engine.bindings) == ["default/a"]
    engine.advance("20m")
    engine.run()
    assert list(engine.bindings) == ["default/a", "default/c"]


def test_a_job_starts_once_a_users_sort_has_aged_it_to_the_front():
    class SmallFirstAfterTenMinutes:
        def __init__(self, args, handle):
            self.clock = handle.clock

        def sort_key(self, job):
            return (job.requests.get("nvidia.com/gpu") if self.clock.time >= 600 * SECOND else 0, job.sequence)

    engine = Engine(policy="strict-fifo", plugins=[SmallFirstAfterTenMinutes])
    engine.apply(node(), pod("a", 4).obj(), pod("b", 8).obj(), pod("c", 2).obj())
    engine.run()
    assert list(engine.bindings) == ["default/a"]
    engine.advance("20m")
    engine.run()
    assert list(engine.bindings) == ["default/a", "default/c"]


@pytest.mark.parametrize("order", [list, reversed], ids=["group first", "pods first"])
def test_a_new_gang_retries_no_other_job(order):
    engine = Engine(policy="drf", accelerators=False)
    engine.apply(node(), pod("a", 4).obj(), pod("b", 8).obj())
    engine.run()
    gang = [make_pod_group("g").min_count(2).obj(), make_pods(2, "g").requests(gpu=1).in_group("g").obj()]
    for objects in order(gang):
        engine.apply(objects)
    assert [report.entity.name for report in engine.run()] == ["g"]
