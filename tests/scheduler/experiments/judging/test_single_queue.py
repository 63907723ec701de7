"""The check of a run's queues takes every form that a replay takes."""

import pytest

from gangsched import compare
from gangsched_framework.testing import make_queue


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "kueue"])
def test_one_built_queue_needs_no_list(policy):
    queue = make_queue("red").obj()
    alone, in_list = (
        compare("jobs.csv", "1x8gpu", policy=policy, queues=each, quiet=True) for each in (queue, [queue])
    )
    assert alone.table == in_list.table
