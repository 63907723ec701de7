"""``--load`` keeps apart the gangs that use one name in turn and end by themselves, or it refuses the trace."""

import pytest

from gangsched import InputError, replay_trace
from tests.scheduler.replay.traces import HEADER, add, group, node, pod


def arrivals(group_times, pod_times, *, reuses_pod_names=False):
    gang = group("g", 1, **{"gangsched.dev/delete-when-finished": "true"})
    events = [add(time, pod("p" if reuses_pod_names else f"p{time}", "1", "g", "50s")) for time in pod_times]
    events = sorted([*events, *(add(time, gang) for time in group_times)], key=lambda event: event["t"])
    run = replay_trace([HEADER, add(0, node("n")), *events], policy="fifo", load=2, quiet=True)
    return [job["created"] for job in run.whole_jobs]


@pytest.mark.parametrize("reuses_pod_names", [False, True])
@pytest.mark.parametrize("delay", [0, 1, 800])
def test_pods_that_come_with_or_after_their_group_move_with_it(delay, reuses_pod_names):
    assert arrivals([100, 1000], [100 + delay, 1000 + delay], reuses_pod_names=reuses_pod_names) == [50, 500]


@pytest.mark.parametrize(
    ("pod_times", "reuses_pod_names"),
    [([99, 999], True), ([99, 999], False), ([100, 999, 1001], False), ([1, 700], False), ([100, 300], True)],
)
def test_a_pod_that_may_belong_to_either_group_is_refused(pod_times, reuses_pod_names):
    with pytest.raises(InputError, match=r"<rows>:\d+: .*may belong to either of two jobs with the name .*g;"):
        arrivals([100, 1000], pod_times, reuses_pod_names=reuses_pod_names)
