"""Kueue's timeout deletes bare pods for good, so a warning tells of a gang that has not started by then."""

import pytest

from gangsched import Engine
from gangsched_framework.api import unresolvable
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_node, make_pod_group, make_pods
from tests.pool_manifests import job

BARE = [make_pod_group("g").min_count(2).obj(), *make_pods(2, "g").in_group("g").obj()]


class AfterTwoHours:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def filter(self, state, pod, node):
        return unresolvable("it is too early") if self.clock.time < 2 * 3600 * SECOND else None


def after_four_hours(*objects, **options):
    engine = Engine(policy="kueue", plugins=[AfterTwoHours], **options)
    engine.apply(make_node("n").capacity(cpu=64, gpu=8).obj(), *objects)
    engine.run_until("4h")
    return engine


@pytest.mark.parametrize("finish_by_duration", [False, True])
def test_a_gang_of_bare_pods_that_is_not_ready_in_time_is_named(finish_by_duration):
    engine = after_four_hours(BARE, finish_by_duration=finish_by_duration)
    (warning,) = engine.warnings
    assert warning.startswith("podgroup/default/g: Kueue evicted it")
    assert "submit it as a Job" in warning
    assert not engine.cluster.pods


def test_a_job_starts_when_the_filter_opens():
    engine = after_four_hours(job("j"), finish_by_duration=False)
    assert (list(engine.bindings), engine.warnings) == (["default/j-00000"], [])
