"""The cases that measure each accelerator's gain."""

import re

import pytest

from benchmarks import ablation
from benchmarks.performance_page import ROOT
from benchmarks.switches import OFF

GAINS = {each.accelerator: each for each in ablation.gains()}


def test_every_documented_accelerator_has_a_switch_and_a_case():
    page = (ROOT / "docs/contribute/accelerators.md").read_text(encoding="utf-8").lower()
    table = page.partition("| accelerator | idea | not used |")[2].partition("\n\n")[0]

    assert {name.lower() for name in GAINS} == set(re.findall(r"^\| (.+?) \|", table, re.MULTILINE))
    assert OFF.keys() == GAINS.keys()


def test_every_switch_finds_what_it_replaces():
    for name, switch in OFF.items():
        with switch() as nothing:  # raises AttributeError after a method was renamed
            assert nothing is None, name


@pytest.mark.slow
@pytest.mark.parametrize("name", GAINS)
def test_a_small_case_decides_the_same_without_the_accelerator(name):
    assert ablation.gain(GAINS[name], scale=0.06, rounds=1) > 0  # it exits if the decisions differ
