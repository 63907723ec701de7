"""The check agrees with a real Kueue on edits of its queues.

Each line of real_answers.jsonl has an edit of queues.yaml, and what Kueue 0.19.2 on Kubernetes 1.34 made of it after
``kubectl apply``: accepted, stopped (inactive by stopPolicy alone), refused, inactive, or not deleted (by a finalizer).
The first 180 edits are random, and the others were chosen. ``differs`` says why the check gives the other answer.
"""

import json
from pathlib import Path

import pytest

from tests.scheduler.queue_check.edits import check_of

CASES = list(map(json.loads, Path(__file__).with_name("real_answers.jsonl").read_text().splitlines()))


@pytest.mark.quick(every=3)
@pytest.mark.parametrize(
    "case",
    [
        pytest.param(case, id=f"{line}-{case['real']}", marks=[pytest.mark.slow] * (60 < line <= 180))
        for line, case in enumerate(CASES, 1)
    ],
)
def test_the_check_fails_for_exactly_the_edits_that_kueue_refuses_or_makes_inactive(case):
    check = check_of(*case["edit"])
    is_broken = case["real"] not in ("accepted", "stopped")
    is_refused_by_0_19 = any("which Kueue 0.19 refuses" in each.message for each in check.doubts)
    assert bool(check.failures or is_refused_by_0_19) == (not is_broken if "differs" in case else is_broken), (
        case,
        check,
    )
    if case["real"] == "stopped":
        assert any("stopPolicy" in each.message for each in check.doubts)
