"""The job-level path looks for a loan only while a queue's limit holds a job back."""

import pytest

from gangsched import replay_trace
from gangsched_plugins.fairshare.loans import Loans


@pytest.fixture
def searches(monkeypatch):
    """Gets an entry for each search for queues that may borrow."""
    found = []
    candidates = Loans.candidates

    def counted(loans):
        found.append(loans)
        return candidates(loans)

    monkeypatch.setattr(Loans, "candidates", counted)
    return found


def searches_with(searches, later_jobs):
    """Two jobs exceed their shares at first. The later jobs come one by one, and each finds an empty cluster."""
    rows = [{"submit": 0, "duration": 100, "gpus": 6, "user": user} for user in "ab"]
    rows += [{"submit": 1000 + 20 * number, "duration": 10, "gpus": 1, "user": "a"} for number in range(later_jobs)]
    searches.clear()
    replay = replay_trace(rows, "1x8gpu", policy="proportion", quiet=True)
    assert replay.summary["path"] == "job-level"
    assert [job["wait"] for job in replay.jobs] == [0, 100] + [0] * later_jobs
    return len(searches)


def test_jobs_within_their_shares_cause_no_search_for_a_loan(searches):
    assert searches_with(searches, later_jobs=20) == searches_with(searches, later_jobs=1) > 0
