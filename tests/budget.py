"""How much the default run and CI test. ``-m slow`` and ``--hypothesis-profile=thorough`` do the rest."""

import os
from collections import defaultdict
from math import ceil

import hypothesis
import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

QUICK_SHARE_OF_SEEDS = 1 / 4
MAX_CASES_OF_A_WHOLE_GRID = 5

IN_FULL = bool(os.environ.get("GANGSCHED_FULL_TESTS"))
"""Whether each test does as much as in CI: more examples and steps, and job-level replays on both paths."""

omits_slow_seeds = False
"""Whether this run takes at most one slow seed of a test. ``conftest.py`` sets it before the tests are collected."""


def quick_cases(cases, every=None, without=(), seeds=None, only=None):
    """Choose the cases of one test function that the default run takes. CI runs the others too.

    Of the cases with ``seeds``, or else with the first seeds, it drops those whose id contains a text of ``without``,
    and takes one in ``every`` of the rest. The mark ``quick`` gives these arguments. Without ``every``, it thins a
    large grid.

    ``only`` names the whole ids to take instead, and may be empty. If no case has one of them, the other rules apply,
    so that a renamed case does not take its function out of the default run.
    """
    if only is not None:
        named = [case for case in cases if case.name.partition("[")[2][:-1] in only]
        if named or not only:
            return named
    if seeds is None:
        extra = set(_with_extra_seeds(cases))
    else:
        extra = {case for case in cases if case.callspec.params["seed"] not in seeds}
    kept = [case for case in cases if case not in extra]
    kept = [case for case in kept if not any(text in case.name.partition("[")[2] for text in without)]
    if every:
        return kept[::every]
    return _with_each_row(kept) if len(kept) > MAX_CASES_OF_A_WHOLE_GRID else kept


def _with_each_row(cases):
    """Choose few cases that together have every row of each ``parametrize`` mark, and every value of each fixture."""
    tables = [mark.args[0] for mark in cases[0].iter_markers("parametrize")]
    axes = [tuple(names.replace(",", " ").split() if isinstance(names, str) else names) for names in tables]
    axes += [(name,) for name in cases[0].callspec.params if not any(name in axis for axis in axes)]
    if len(axes) == 1:
        return cases
    chosen, seen = set(), set()
    for new_rows in range(len(axes), 0, -1):
        for case in cases:
            rows = {(axis, *(id(case.callspec.params[name]) for name in axis)) for axis in axes}
            if len(rows - seen) >= new_rows:
                chosen.add(case)
                seen |= rows
    return [case for case in cases if case in chosen]


def _with_extra_seeds(cases):
    """Yield the later ones of the cases that differ only in the parameter ``seed``.

    The seeds must count up from 0 or 1, since any other seed may have been chosen for a rule of its own.
    """
    series = defaultdict(list)
    for case in cases:
        parameters = case.callspec.params if hasattr(case, "callspec") else {}
        if "seed" in parameters:
            others = tuple(id(value) for name, value in parameters.items() if name != "seed")  # some are unhashable
            series[others].append(case)
    for alike in series.values():
        numbers = [case.callspec.params["seed"] for case in alike]
        if any(numbers == list(range(start, start + len(alike))) for start in (0, 1)):
            yield from alike[ceil(len(alike) * QUICK_SHARE_OF_SEEDS) :]


def seeds(quick, total):
    """The seeds below ``total`` as pytest parameters. CI runs the first ``quick``; see also ``quick_cases``.

    The default run and CI get only one slow seed, because pytest would build thousands of cases just to deselect them.
    """
    return first(quick, range(min(total, quick + 1) if omits_slow_seeds else total))


def first(quick, values):
    """The values as pytest parameters; all but the first ``quick`` are marked slow."""
    return [pytest.param(value, marks=pytest.mark.slow if i >= quick else ()) for i, value in enumerate(values)]


def in_ci(*values):
    """Make a parameter row that CI runs and the default run leaves out.

    CI runs the quick rows too, so use ``steps`` for a longer run that would repeat one of them.
    """
    return pytest.param(*values, marks=(pytest.mark.slow, pytest.mark.slow_in_ci))


def steps(quick, in_full):
    """Choose the length of a random test's loop: ``quick`` by default, and ``in_full`` in CI."""
    return in_full if IN_FULL else quick


def examples(thorough):
    """``max_examples`` for a test that runs ``thorough`` examples under the thorough profile."""
    return max(5, thorough * settings().max_examples // 100)


def run_machine(machine, seed, limits):
    """Run a Hypothesis state machine on this seed's stories. A long run is many such cases, so CI can run one."""
    run_state_machine_as_test(hypothesis.seed(seed)(lambda: machine()), settings=limits)
