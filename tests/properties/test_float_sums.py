"""No decision adds floats with ``sum``, whose rounding differs from Go's."""

import builtins
import sys
from functools import partial

import pytest

from gangsched_plugins.common.arithmetic import sum_in_order
from tests.budget import in_ci
from tests.properties.replay_hashes import equal_victims, trees, volcano_scores

DECIDING = ("gangsched.engine", "gangsched.host", "gangsched_framework", "gangsched_plugins", "gangsched_queue")


@pytest.mark.parametrize("replay", [partial(equal_victims, 60), volcano_scores, in_ci(partial(trees, "hdrf", "3d"))])
def test_no_decision_adds_floats_with_sum(monkeypatch, replay):
    callers, plain_sum = set(), sum

    def watched_sum(numbers, start=0):
        total = plain_sum(numbers, start)
        if isinstance(total, float):
            callers.add(sys._getframe(1).f_globals["__name__"])
        return total

    monkeypatch.setattr(builtins, "sum", watched_sum)
    assert replay().bindings
    assert not [module for module in callers if module.startswith(DECIDING)]


def test_rounding_does_not_choose_between_victims_that_lose_equal_work():
    assert {len(equal_victims(arrival).evictions) for arrival in (60, 300)} == {8}


def test_a_sum_in_order_rounds_each_step():
    assert (sum_in_order([0.1, 0.2, 0.3]), sum_in_order([0.3, 0.2, 0.1])) == (0.6000000000000001, 0.6)
