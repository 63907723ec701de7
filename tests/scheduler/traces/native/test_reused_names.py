"""``--load`` keeps apart the gangs that use one name in turn and end by themselves, or it refuses the trace."""

import pytest

from gangsched import InputError, replay_trace
from tests.scheduler.replay.traces import HEADER, add, delete, group, node, pod


def arrivals(group_times, pod_times, *others, reuses_pod_names=False, minimum=1):
    gang = group("g", minimum, **{"gangsched.dev/delete-when-finished": "true"})
    events = [add(time, pod("p" if reuses_pod_names else f"p{time}", "1", "g", "50s")) for time in pod_times]
    events = sorted([*events, *(add(time, gang) for time in group_times), *others], key=lambda event: event["t"])
    run = replay_trace([HEADER, add(0, node("n")), *events], policy="fifo", load=2, quiet=True)
    return [job["created"] for job in run.whole_jobs]


@pytest.mark.parametrize("reuses_pod_names", [False, True])
@pytest.mark.parametrize("delay", [0, 1, 800])
def test_pods_that_come_with_or_after_their_group_move_with_it(delay, reuses_pod_names):
    assert arrivals([100, 1000], [100 + delay, 1000 + delay], reuses_pod_names=reuses_pod_names) == [50, 500]


@pytest.mark.parametrize(
    ("pod_times", "reuses_pod_names"),
    [
        ([99, 999], True),
        ([99, 999], False),
        ([100, 999, 1001], False),
        ([1, 700], False),
        ([100, 300], True),
        ([100, 800], False),
        ([100, 800, 1000], False),
    ],
)
def test_a_pod_that_may_belong_to_either_group_is_refused(pod_times, reuses_pod_names):
    with pytest.raises(InputError, match=r"<rows>:\d+: .*may belong to either of two jobs with the name .*g;"):
        arrivals([100, 1000], pod_times, reuses_pod_names=reuses_pod_names)


@pytest.mark.parametrize(
    "others",
    [
        [add(100, pod("long", "1", "g", "880s"))],
        [add(100, pod("endless", "1", "g")), delete(980, "Pod", "endless")],
    ],
    ids=["beside a pod's duration", "before a pod's deletion"],
)
def test_a_late_pod_moves_with_a_job_that_cannot_have_ended(others):
    assert arrivals([100, 1000], [940, 1000], *others) == [50, 500]


def test_a_late_pod_moves_with_a_gang_that_lacks_its_minimum():
    assert arrivals([100, 1000], [100, 940, 1000, 1001], minimum=2) == [50, 500]


def test_a_pod_that_is_deleted_before_the_next_group_moves_with_the_earlier_one():
    assert arrivals([100, 1000], [100, 940, 1000], delete(950, "Pod", "p940")) == [50, 500, 890]
