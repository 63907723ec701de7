"""A ProvisioningRequest's backoff, and how long its room is booked."""

import pytest

from gangsched.host.provisioning import ProvisioningRequests, Request
from gangsched_framework.durations import SECOND


def test_the_backoff_doubles_from_one_minute_up_to_ten():
    request, times = Request(()), []
    for _ in range(6):
        request.fail(request.retry_at)
        times.append(request.retry_at // SECOND)
    assert times == [60, 180, 420, 900, 1500, 2100]


@pytest.mark.parametrize(("now", "retry"), [(0, 60), (60, 60), (61, 180), (900, 900), (1500, 1500), (1700, 2100)])
def test_left_out_retries_keep_the_times_of_real_ones(now, retry):
    request = Request(())
    request.skip_retries_before(now * SECOND)
    assert request.retry_at == 0
    request.fail(0)
    request.skip_retries_before(now * SECOND)
    assert request.retry_at == retry * SECOND


@pytest.mark.parametrize("granted_at", [0, 50 * SECOND])
def test_room_is_booked_for_ten_minutes_and_the_grant_is_kept_until_kueue_has_heard_of_it(granted_at):
    requests, end = ProvisioningRequests(lambda: None), granted_at + 600 * SECOND
    requests.add("w", ())
    requests.grant("w", granted_at)
    assert [time for time, _ in requests.bookings(end - 1)] == [end]
    assert (list(requests.bookings(end)), list(requests.granted)) == ([], ["w"])
    assert (requests.take_granted(), requests.take_granted()) == (["w"], [])
    assert (list(requests.bookings(end)), list(requests.granted)) == ([], [])


@pytest.mark.parametrize("is_granted", [False, True])
def test_a_withdrawn_request_leaves_nothing_and_wakes_the_autoscaler_once(is_granted):
    changes = []
    requests = ProvisioningRequests(lambda: changes.append(list(requests.pending)))
    requests.add("w", ())
    if is_granted:
        requests.grant("w", 0)
    requests.withdraw("w")
    requests.withdraw("w")
    assert (changes, requests.take_granted(), list(requests.bookings(0))) == ([["w"], []], [], [])
