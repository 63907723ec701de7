"""No decision changes unnoticed. The pinned starts are not right answers: they are what users get today."""

import pytest

from tests.decisions.pinned import REWRITE, RUNS, pinned, played

EACH_POLICY_AND_EACH_ROUTE = [
    *("trace-kube", "trace-proportion", "trace-kueue-topology"),
    *("lost-node-conservative", "lost-node-srtf", "lost-node-drf+Reclaim"),
    *("table-strict-fifo", "table-sjf", "table-fairshare", "table-proportion+Proportion.borrow=true"),
    *("run-until-hdrf", "run-until-easy"),
    *("advance-fifo", "advance-volcano"),
    *("dump-drf", "dump-kueue", "dump-kueue-topology"),
]


@pytest.mark.quick(only=EACH_POLICY_AND_EACH_ROUTE)
@pytest.mark.parametrize("route, policy", RUNS)
def test_each_job_starts_as_pinned(route, policy):
    expected = pinned()[route, policy]
    for job, starts in played(route, policy).items():
        assert starts == expected[job], (
            f"route {route}, policy {policy}: the first job that moved is {job}, "
            f'from "{expected[job]}" to "{starts}". If you mean that, name it in UPGRADING.md and run: {REWRITE}'
        )


def test_every_route_and_preset_is_pinned():
    assert list(pinned()) == RUNS, f"run: {REWRITE}"
