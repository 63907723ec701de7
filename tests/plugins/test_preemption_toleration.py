"""PreemptionToleration. The table restates the rows of upstream's."""

import pytest

from gangsched import ConfigurationError
from gangsched_framework.api import LowerPriorityPreemption
from gangsched_framework.testing import make_pod_group
from tests.plugins.ported import TOLERATION, config, engine_of, evicted, gang, manifest, named, node, play, pod, waiter

PREFIX = "preemption-toleration.scheduling.x-k8s.io/"
both_points = pytest.mark.parametrize("size", [1, 2], ids=["pod", "gang"])


def tolerant(minimum=None, seconds=None):
    given = {"minimum-preemptable-priority": minimum, "toleration-seconds": seconds}
    annotations = {PREFIX + key: str(value) for key, value in given.items() if value is not None}
    return manifest("scheduling.k8s.io/v1", "PriorityClass", "tolerant", {"annotations": annotations}, value=100)


def running(priority_class, **options):
    return engine_of(TOLERATION, [node("n"), priority_class, pod("old", 8, priorityClassName="tolerant")], **options)


@both_points
@pytest.mark.parametrize(
    ("minimum", "seconds", "priority", "is_evicted"),
    [
        (None, None, 101, True),
        (None, -1, 101, True),  # the default minimum is the value + 1
        (None, None, 100, False),
        ("a", -1, 101, True),  # an unreadable annotation exempts nobody
        (200, "a", 101, True),
        (2**31, -1, 101, True),
        (200, -1, 201, True),
        (200, -1, 200, True),
        (200, -1, 199, False),
        (200, 0, 199, True),
        (200, 29, 199, True),  # the pod has run for 30 seconds
        (200, 100, 199, False),
    ],
)
def test_who_is_exempt(size, minimum, seconds, priority, is_evicted):
    engine = running(tolerant(minimum, seconds))
    play(engine, waiter("w", size, 8, priority=priority))
    assert evicted(engine) == ["old"] * is_evicted


@pytest.mark.quick(only=["True-pod", "True-gang"])
@both_points
@pytest.mark.parametrize("idle", [False, True])
def test_a_retry_on_an_unchanged_cluster_sees_that_the_time_has_passed(size, idle):
    engine = running(tolerant(200, 3600), idle=idle)
    if not idle:
        engine.on_report.append(lambda _: None)  # a watched engine skips no retry
    play(engine, waiter("w", size, 8, priority=150), seconds=3500)
    assert evicted(engine) == []
    play(engine.fork(), [], seconds=1)
    play(engine, [], seconds=500)
    assert evicted(engine) == ["old"]


@pytest.mark.parametrize(("scheduled", "victims"), [("00:00:00", ["old"]), ("01:59:00", [])])
def test_the_time_counts_from_the_pods_condition(scheduled, victims):
    engine = engine_of(TOLERATION, [node("n"), tolerant(200, 3600)])
    play(engine, [], seconds=7200)
    time = engine.decoder.context.defaults.start.replace("00:00:00", scheduled)
    status = {"conditions": [{"type": "PodScheduled", "status": "True", "lastTransitionTime": time}]}
    play(engine, [pod("old", 8, on="n", priorityClassName="tolerant") | {"status": status}, pod("w", 8, priority=150)])
    assert evicted(engine) == victims


def test_one_exempt_pod_protects_a_gang_that_is_evicted_as_a_whole():
    member = {"priorityClassName": "tolerant", "schedulingGroup": {"podGroupName": "g"}}
    group = make_pod_group("g").min_count(1).priority(100).disruption("all").obj()
    engine = engine_of(TOLERATION, [node("n"), tolerant(200, 600)])
    engine.apply(group)
    play(engine, [pod("early", 4, **member)], seconds=1000)
    play(engine, [pod("late", 4, **member)])
    play(engine, gang("w", 2, 2, priority=150))
    assert evicted(engine) == []
    play(engine, [], seconds=600)
    assert evicted(engine) == ["early", "late"]


def test_the_other_pods_of_a_node_still_go():
    kept = pod("kept", 4, priorityClassName="tolerant")
    engine = engine_of(TOLERATION, [node("n"), tolerant(200, -1), kept, pod("plain", 4, priority=120)])
    play(engine, gang("w", 2, 2, priority=150))
    assert evicted(engine) == ["plain"]


def test_it_takes_default_preemptions_arguments():
    args = {"name": "PreemptionToleration", "args": {"minCandidateNodesPercentage": 101}}
    with pytest.raises(ConfigurationError, match="minCandidateNodesPercentage"):
        engine_of(config({"multiPoint": {"enabled": named("PreemptionToleration")}}, args))


def test_the_retries_of_a_gang_are_skipped_while_nothing_has_a_lower_priority():
    engine, reports = running(tolerant(), idle=True), []
    engine.on_report.append(reports.append)
    play(engine, gang("w", 2, 4, priority=100), seconds=600)
    assert len(reports) < 5 < engine.queue_state().backoff[0].attempts


def test_a_gang_whose_retries_were_skipped_evicts_a_later_pod_when_its_toleration_ends():
    engine = engine_of(TOLERATION, [node("n"), tolerant(200, 300), pod("high", 4, priority=150)], idle=True)
    play(engine, gang("w", 2, 4, priority=150), seconds=100)
    play(engine, pod("late", 4, priorityClassName="tolerant"))
    engine.delete("pod/high")
    play(engine, [], seconds=250)
    assert evicted(engine) == []
    play(engine, [], seconds=50)
    assert evicted(engine) == ["late"]


def test_a_rule_for_lower_priorities_is_asked_at_every_retry_if_it_judges_the_preemptor():
    asked = []

    class Judges(LowerPriorityPreemption):
        def why_not_eligible(self, preemptor):
            asked.append(self.handle.clock.time)

    engine = engine_of(None, [node("n"), pod("old", 8)], gang("w", 2, 4), plugins=[Judges], idle=True)
    assert len(asked) == engine.queue_state().backoff[0].attempts > 3
