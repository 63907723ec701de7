"""Builders take a time in nanoseconds or as a timedelta."""

from datetime import timedelta

from gangsched_framework.testing import make_node, make_pod, make_pod_group


def test_builders_take_a_timedelta():
    time = timedelta(seconds=1.5)
    pod = make_pod("p").created(time).started(time).terminating(time).obj()
    others = (make("x").created(time).obj().creation_timestamp for make in (make_node, make_pod_group))
    assert {pod.creation_timestamp, pod.status.start_time, pod.deletion_timestamp, *others} == {1_500_000_000}
