"""A refusal or an error that passes does not cost a job or a controller its timer."""

import pytest

from gangsched import Engine, GangschedError, make_node, make_pod_group, make_pods
from gangsched.controllers import Controller
from gangsched_framework.api import unschedulable
from gangsched_framework.durations import SECOND


class ApprovesAfterAMinute:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def permit(self, state, pod, node_name):
        return None if self.clock.time >= 60 * SECOND else unschedulable("not approved")


@pytest.mark.parametrize("idle", [False, True])
@pytest.mark.parametrize("is_tried_before", [False, True])
def test_a_gang_that_permit_rejects_for_a_minute_starts_within_its_next_backoff(idle, is_tried_before):
    engine, starts = Engine(plugins=[ApprovesAfterAMinute], idle=idle), []
    engine.on_report.append(lambda report: len(engine.bindings) == 2 and starts.append(engine.now))
    engine.apply(make_node("n").capacity(pods=9).obj())
    engine.apply(make_pod_group("g").min_count(2).obj(), make_pods(2).in_group("g").obj())
    if is_tried_before:
        engine.run_ready()
    engine.run_until("1h")
    assert 60 * SECOND <= starts[0] <= 60 * SECOND + engine.config.max_backoff


def test_one_error_does_not_end_a_periodic_controller():
    seconds = []

    class Periodic(Controller):
        def reconcile(self, client):
            seconds.append(client.now // SECOND)
            if seconds[-1] == 60 and seconds.count(60) == 1:
                raise OSError("once")
            client.requeue_after(60)

    engine = Engine(plugins=[Periodic])
    engine.apply(make_node("n").capacity(pods=9).obj())
    with pytest.raises(GangschedError, match="once"):
        engine.run_until("200s")
    engine.run_until("200s")
    assert seconds[-4:] == [60, 60, 120, 180]
