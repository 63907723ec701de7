"""The lender's short list of candidates changes no decision, and keeps a job's cost apart from the number of queues."""

import random

import pytest

from gangsched import replay_trace
from gangsched_plugins.fairshare.loans import Loans
from tests.call_counts import calls_of

WAYS = [
    {},
    {"plugins": ["DefaultPreemption"]},
    {"full_engine": True},
    {"full_engine": True, "plugins": ["EasyBackfill"]},
    {"retry": "backoff"},
]


@pytest.fixture
def tables_are_replayed_both_ways():
    """Off here, where each way is a case of its own."""


def random_rows(draw):
    return [
        {
            "submit": 10 * draw.randrange(10),
            "duration": draw.choice([10, 30, 45, 100]),
            "gpus": draw.choice([1, 2, 4, 8, 8, 16]),
            "cpus": draw.choice([1, 8, 40]),
            "queue": draw.choice("abcde"),
            "priority": draw.randrange(2),
        }
        for _ in range(20)
    ]


@pytest.mark.quick(only=["1"])
@pytest.mark.parametrize("seed", range(8 * len(WAYS)))
def test_asking_every_borrower_starts_the_same_jobs(seed, monkeypatch):
    rows = random_rows(random.Random(seed))
    if seed % 2 and not WAYS[seed % len(WAYS)]:  # one priority takes the plain job-level path
        rows = [row | {"priority": 0} for row in rows]

    def starts():
        run = replay_trace(rows, "3x8gpu", policy="proportion", quiet=True, **WAYS[seed % len(WAYS)])
        return [job["placed"] for job in run.whole_jobs]

    with_candidates = starts()
    monkeypatch.setattr(Loans, "candidates", lambda loans: sorted(loans._accounts.tenants))
    assert starts() == with_candidates
    assert None not in with_candidates


def test_a_replayed_job_costs_the_same_beside_more_queues_that_wait_for_a_loan():
    """Half of the 16 GPUs are free. That covers any one share, but none of the gangs that wait."""

    def calls(queues, small_jobs):
        rows = [{"submit": 0, "duration": 10_000, "gpus": 4, "queue": f"holds-{at}"} for at in range(2)]
        rows += [{"submit": 1, "duration": 10, "gpus": 16, "queue": f"waits-{at}"} for at in range(queues)]
        rows += [{"submit": 2 + 2 * at, "duration": 1, "gpus": 0, "queue": "holds-0"} for at in range(small_jobs)]
        return calls_of(lambda: replay_trace(rows, "2x8gpu", policy="proportion", until=1000, quiet=True))

    def calls_of_small_jobs(queues):
        calls(queues, 1)  # this fills the caches
        return calls(queues, 60) - calls(queues, 10)

    assert calls_of_small_jobs(100) < 1.5 * calls_of_small_jobs(10)
