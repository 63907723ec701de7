"""The limits of the search for remedies, and the few trials in which it finds a count."""

from contextlib import nullcontext

import pytest

from gangsched.why.remedies.effort import Effort, OutOfWork
from gangsched.why.remedies.endings import in_stages
from gangsched.why.remedies.sizes import first_true, first_true_near
from tests.scheduler.why.manifests import loaded, node, pod

BUDGET = 200_000


@pytest.mark.parametrize(
    ("spent", "ends"),
    [
        (Effort(300, trials=199, work=10**9), False),
        (Effort(300, trials=200), True),
        (Effort(301, trials=39), False),
        (Effort(301, trials=40), True),
        (Effort(301, work=BUDGET - 1, has_remedy=True), False),
        (Effort(301, work=BUDGET, has_remedy=True), True),
        (Effort(301, work=4 * BUDGET - 1), False),
        (Effort(301, work=4 * BUDGET), True),
        (Effort(20_000, work=2 * BUDGET - 1, has_remedy=True), False),
        (Effort(20_000, work=2 * BUDGET, has_remedy=True), True),
    ],
)
def test_the_search_ends_at_its_limit_of_trials_or_of_work(spent, ends):
    assert (spent.ends_search(), spent.stopped_early) == (ends, ends)


@pytest.mark.parametrize(
    ("size", "work", "fails", "accepts"),
    [
        (301, BUDGET // 2, 75, True),
        (301, BUDGET // 2, 74, False),
        (301, BUDGET // 2 - 1, 99, False),
        (300, BUDGET, 99, False),
    ],
)
def test_after_half_of_the_work_a_count_is_accepted_if_three_quarters_of_it_fail(size, work, fails, accepts):
    spent = Effort(size, work=work)
    assert (spent.accepts(fails, 100), spent.stopped_early) == (accepts, accepts)


def test_work_counts_the_objects_the_cycles_and_the_decisions_of_a_trial():
    spent = Effort(400)
    spent.count_fork(3)
    assert spent.work == 400 // 2 + 2 * 3
    spent = Effort(400)
    spent.run(loaded(node("n"), pod("a", 4), pod("b", 4)))
    assert spent.work == 400 // 4 + 2 * 10 + 2 * 4  # each pod's cycle binds it and records an event


def probes(search, first, *arguments):
    """The result of a search for the smallest number from ``first`` on, and the numbers that it tried."""
    tried = []
    return search(lambda number: tried.append(number) or number >= first, *arguments), tried


@pytest.mark.parametrize(
    ("first", "guess", "most", "expected"),
    [
        (10, 10, 100, (10, [10, 9])),
        (1, 0, 100, (1, [1])),
        (1, 1, 1, (1, [1])),
        (1, 1, 0, (None, [])),
        (20, 10, 100, (20, [10, 100, 11, 13, 17, 25, 21, 19, 20])),
        (40, 50, 100, (40, [50, 49, 47, 43, 35, 39, 41, 40])),
        (101, 10, 100, (None, [10, 100])),
        (101, 200, 100, (None, [100])),
    ],
)
def test_a_search_moves_away_from_its_guess_in_steps_that_double(first, guess, most, expected):
    assert probes(first_true, first, guess, most) == expected


@pytest.mark.parametrize(
    ("first", "tried"),
    [
        (60, [60, 59]),
        (20, [60, 59, 20, 19]),
        (30, [60, 59, 20, 39, 29, 34, 31, 30]),
        (100, [60, 80, 90, 95, 97, 98, 99]),
    ],
)
def test_the_likely_counts_are_tried_first(first, tried):
    assert probes(first_true_near, first, 10, 100, (20, 60), lambda *_: False) == (first, tried)


def test_a_search_stops_at_a_count_that_is_close_enough():
    def accepts(fails, passes):
        return passes - fails <= 8

    assert probes(first_true, 20, 10, 100, accepts) == (25, [10, 100, 11, 13, 17, 25])
    assert probes(first_true_near, 30, 10, 100, (20, 60), accepts) == (34, [60, 59, 20, 39, 29, 34])


@pytest.mark.parametrize(("most", "stages"), [(3, ["a", "bc", "de"]), (12, list("abcde"))])
def test_jobs_end_in_even_stages(most, stages):
    assert list(in_stages("abcde", most)) == stages


def test_a_session_costs_as_much_as_a_look_at_the_whole_cluster():
    def work(size):
        spent, engine = Effort(size), loaded(node("n"), pod("a", schedulerName="volcano"))
        spent.run(engine)
        return spent.work

    sessions = len(loaded(node("n"), pod("a", schedulerName="volcano")).run())
    assert work(800) - work(400) == (1 + sessions) * 400 // 4


@pytest.mark.parametrize(
    ("size", "work", "has_remedy", "pods", "breaks_off"),
    [
        (400, 0, True, 50, False),
        (400, 0, True, 51, True),
        (400, 0, False, 51, False),
        (300, 100, True, 51, False),
        (400, 900, True, 14, False),
        (400, 900, True, 15, True),
    ],
)
def test_a_trial_may_use_the_rest_of_the_budget_or_a_quarter_of_it(
    monkeypatch, size, work, has_remedy, pods, breaks_off
):
    monkeypatch.setattr("gangsched.why.remedies.effort.LEAST_BUDGET", 800)
    monkeypatch.setattr("gangsched.why.remedies.effort.BUDGET_PER_OBJECT", 0)
    engine = loaded(*map(node, "abc"), *(pod(f"p{at}", 0) for at in range(pods)))  # each costs 14, and the run 100
    spent = Effort(size, work=work, has_remedy=has_remedy)
    with pytest.raises(OutOfWork) if breaks_off else nullcontext():
        spent.run(engine)
    assert spent.stopped_early == breaks_off
