"""The cases that measure each accelerator's gain."""

import re

import pytest

from benchmarks import ablation
from benchmarks.performance_page import ROOT
from benchmarks.switches import OFF

GAINS = list(ablation.gains())
NAMES = [each.accelerator for each in GAINS]


def test_every_documented_accelerator_has_a_switch_and_a_case():
    page = (ROOT / "docs/contribute/accelerators.md").read_text(encoding="utf-8").lower()
    table = page.partition("| accelerator | idea | not used |")[2].partition("\n\n")[0]

    assert {name.lower() for name in NAMES} == set(re.findall(r"^\| (.+?) \|", table, re.MULTILINE))
    assert OFF.keys() == set(NAMES)


def test_every_switch_finds_what_it_replaces():
    for name, switch in OFF.items():
        with switch() as nothing:  # raises AttributeError after a method was renamed
            assert nothing is None, name


@pytest.mark.slow
@pytest.mark.parametrize("case", GAINS, ids=NAMES)
def test_a_small_case_decides_the_same_without_the_accelerator(case):
    assert ablation.gain(case, scale=0.06, rounds=1) > 0  # it exits if the decisions differ
