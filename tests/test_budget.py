"""Which cases the default run takes, and that CI gets the others."""

import pytest

from tests.budget import quick_cases, seeds
from tests.conftest import pytest_collection_modifyitems


class Case:
    """Stands for a collected test."""

    def __init__(self, **params):
        self.callspec, self.params, self.marks = self, params, {}
        self.name = self.nodeid = f"test_large[{'-'.join(map(str, params.values()))}]"

    def add_marker(self, mark):
        self.marks[mark.name] = mark

    def iter_markers(self, name):
        return [self.marks[name]] if name in self.marks else []

    def get_closest_marker(self, name):
        return self.marks.get(name)


def test_each_setting_keeps_its_first_seeds():
    cases = [Case(policy=policy, seed=seed) for policy in ("fifo", "drf") for seed in range(5)]
    assert quick_cases(cases) == [*cases[:2], *cases[5:7]]


def test_a_grid_keeps_each_value_and_a_table_each_row():
    cases = [Case(a=a, b=b) for a in range(3) for b in range(3)]
    assert quick_cases(cases) == cases[::4]
    cases[0].add_marker(pytest.mark.parametrize("a, b", []))
    assert quick_cases(cases) == cases


def test_chosen_seeds_all_stay():
    cases = [Case(seed=seed) for seed in (0, 17, 92)]
    assert quick_cases(cases) == cases


def test_a_mark_can_name_the_seeds():
    cases = [Case(seed=seed) for seed in range(5)]
    assert quick_cases(cases, seeds=(1, 4)) == [cases[1], cases[4]]


def test_a_mark_can_name_whole_ids_and_an_outdated_one_drops_nothing():
    cases = [Case(policy=policy) for policy in ("drf", "hdrf")]
    assert quick_cases(cases, only=["drf"]) == cases[:1]
    assert quick_cases(cases, only=[]) == []
    assert quick_cases(cases, only=["renamed"]) == cases


@pytest.mark.parametrize("omits_slow_seeds, slow", [(True, 1), (False, 7)])
def test_a_run_can_omit_the_later_slow_seeds(omits_slow_seeds, slow, monkeypatch):
    monkeypatch.setattr("tests.budget.omits_slow_seeds", omits_slow_seeds)
    assert [bool(each.marks) for each in seeds(2, 9)] == [False] * 2 + [True] * slow


def test_ci_runs_the_cases_that_a_mark_leaves_out():
    cases = [Case(size=size) for size in ("large", "a", "b", "c")]
    for case in cases:
        case.add_marker(pytest.mark.quick(every=2, without=["large"]))
    pytest_collection_modifyitems(cases)
    assert [set(case.marks) for case in cases] == [{"quick", "slow", "slow_in_ci"}, {"quick"}] * 2
