"""A replay says so if it gives up on pods that wait at Permit again and again."""

from datetime import timedelta

import pytest

from gangsched_framework.api import wait
from tests.scheduler.replay.noted import noted, row


def warnings_after(waits, **options):
    answers = iter([wait(timedelta(minutes=5))] * waits)

    class Holds:
        def permit(self, state, pod, node_name):
            return next(answers, None)

    return noted([row("a")], nodes="1x8gpu", gangs="none", plugins=[Holds], **options).other_warnings


@pytest.mark.parametrize("retry", ["backoff", "on-release"])
def test_endless_waits_cause_a_warning(retry):
    (warning,) = warnings_after(1000, retry=retry)
    assert "had waited at Permit 10 times" in warning
    assert ("try --retry backoff" in warning) == (retry == "on-release")


@pytest.mark.parametrize(("waits", "until"), [(3, None), (1000, "20m")])
def test_a_few_waits_cause_none(waits, until):
    assert warnings_after(waits, until=until) == []
