"""Calls that warn or refuse, because their author probably meant something else."""

from datetime import timedelta

import pytest

from gangsched import Engine, GangschedError, GangschedWarning
from gangsched_framework.testing import make_node

pytestmark = pytest.mark.filterwarnings("error::gangsched.GangschedWarning")


def free(**capacity):
    engine = Engine()
    engine.apply(make_node("n").capacity(cpu=4, pods=110, **capacity).obj())
    return engine.cluster.nodes["n"].free


@pytest.mark.parametrize(
    ("short", "full"), [("gpu", "nvidia.com/gpu"), ("GPUs", "nvidia.com/gpu"), ("cpus", "cpu"), ("mem", "memory")]
)
def test_a_short_name_of_a_resource_warns(short, full):
    with pytest.warns(GangschedWarning, match=f'use "{full}"') as caught:
        assert free(gpu=8).get(short) == 0
    assert caught[0].filename == __file__


def test_a_resource_that_the_node_lacks_is_0_without_a_warning():
    assert free(gpu=8).get("amd.com/gpu") == free(gpu=8).get("hugepages-2Mi") == free().get("gpu") == 0


def test_run_until_refuses_seconds():
    engine = Engine()
    with pytest.raises(GangschedError, match=r'by 3,600 ns; for seconds, pass timedelta\(seconds=3600\).* "3600ns"'):
        engine.run_until(3600, events=pytest.fail)
    assert engine.now == 0

    engine.run_until("3600ns")
    assert engine.now == 3600
    engine.run_until(timedelta(seconds=3600))
    assert engine.now == 3600 * 10**9


def test_run_until_refuses_seconds_that_are_added_to_now():
    engine = Engine()
    engine.advance(5)
    with pytest.raises(GangschedError, match=r"engine.now \+ 60 \* 10\*\*9"):
        engine.run_until(engine.now + 60)


@pytest.mark.parametrize("earlier_arrivals", [[0], [0, 0], [0, 1], [0, 1, 1, 2]])
def test_run_until_refuses_a_later_unix_time(earlier_arrivals):
    engine, start = Engine(), 1_772_438_400
    for arrival in earlier_arrivals:
        engine.run_until(start + arrival)
    for each in (engine.fork(), engine):
        with pytest.raises(GangschedError, match="for seconds, pass a timedelta since your first event"):
            each.run_until(start + 3600)


def test_run_until_warns_of_a_number_that_may_be_seconds():
    engine = Engine()
    with pytest.warns(GangschedWarning, match=r"for seconds, pass timedelta\(seconds=2592000\)") as caught:
        engine.run_until(30 * 86_400)
    assert (engine.now, caught[0].filename) == (2_592_000, __file__)


def test_run_until_takes_the_close_nanoseconds_of_another_simulator():
    engine = Engine()
    for time in (731_234_500, 1_772_438_400, 55_123_456_700, 55_123_499_900):
        engine.run_until(time)
        assert engine.now == time


@pytest.mark.parametrize("time", [0, 10**7, 5 * 10**8 + 7, 3600 * 10**9, timedelta(microseconds=5)])
def test_run_until_takes_likely_times_without_a_warning(time):
    engine = Engine()
    engine.run_until(time)
    engine.run_until(engine.now)
    assert engine.now == (5000 if isinstance(time, timedelta) else time)
