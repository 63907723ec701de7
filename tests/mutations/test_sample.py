"""The sampler of random mutants, on a small module of its own."""

import ast
import sys
from collections import defaultdict
from types import SimpleNamespace

import pytest

from tests.mutations.mutants import SWITCHES, mutants_of, with_switches
from tests.mutations.sample import draw, main

GANGS = '''\
"""A module to mutate."""
from __future__ import annotations

def has_quorum(pods, minimum):
    return pods >= minimum

def is_empty(pods):
    return not pods
'''


def mutants_and_tree():
    tree = ast.parse(GANGS)
    return list(mutants_of("gangs.py", tree)), tree


def test_a_switch_turns_on_its_own_mutant_and_notes_who_reaches_it(monkeypatch):
    mutants, tree = mutants_and_tree()
    switches, module = SimpleNamespace(on=None, reached=defaultdict(bool)), {}
    monkeypatch.setitem(sys.modules, SWITCHES, switches)
    exec(with_switches(tree, mutants), module)

    def answers(mutant):
        switches.on = mutant
        return [module["has_quorum"](pods, minimum=2) for pods in (1, 2, 3)]

    opposite, other_bound, elsewhere = range(len(mutants))
    assert answers(None) == answers(elsewhere) == [False, True, True]
    assert answers(opposite) == [True, False, False]
    assert answers(other_bound) == [False, False, True]
    assert set(switches.reached) == {opposite, other_bound}


def test_a_sample_follows_its_seed():
    sample, again, other = (draw(list(range(100)), count=10, seed=seed) for seed in (1, 1, 2))
    assert sample == again != other


@pytest.mark.slow
def test_each_mutant_gets_its_verdict_and_the_checkout_stays_as_it_is(tmp_path, capfd):
    root = tmp_path.resolve()
    (root / "gangs.py").write_text(GANGS)
    (root / "test_gangs.py").write_text(
        "from gangs import has_quorum\n"
        "def test_broken(): assert has_quorum(0, 2)\n"
        "def test_above_the_minimum(): assert has_quorum(3, 2)\n"
    )
    assert main([str(root / "gangs.py"), "--tests", "test_gangs.py"], root=root) == 1
    assert capfd.readouterr().out.splitlines() == [
        "killed: gangs.py:5 has_quorum: `pods >= minimum` becomes `pods < minimum` "
        "(test_gangs.py::test_above_the_minimum)",
        "survived: gangs.py:5 has_quorum: `pods >= minimum` becomes `pods > minimum`",
        "not reached: gangs.py:8 is_empty: `not pods` becomes `pods`",
        "1 killed, 1 survived, 1 not reached",
    ]
    assert (root / "gangs.py").read_text() == GANGS


@pytest.mark.slow
def test_an_endless_loop_is_ended_without_a_timer_that_coarsens_the_cpu_clock(tmp_path, capfd):
    root = tmp_path.resolve()
    (root / "pods.py").write_text("def drain(pods):\n    while pods:\n        pods.pop()\n")
    (root / "test_pods.py").write_text(
        "from signal import ITIMER_PROF, ITIMER_VIRTUAL, getitimer\n"
        "from pods import drain\n"
        "def test_drain():\n"
        "    drain(['a'])\n"
        "    assert getitimer(ITIMER_VIRTUAL) == getitimer(ITIMER_PROF) == (0, 0)\n"
    )
    assert main([str(root / "pods.py"), "--tests", "test_pods.py"], root=root) == 0
    assert capfd.readouterr().out.splitlines()[-1] == "1 killed"
