"""The defaults that follow from the queue sort: turns, and the mode of the preset hdrf."""

import pytest

from gangsched import Engine
from gangsched.config import load_config
from tests.plugins.queue_sort.elastic import sorted_by

FAIR = sorted_by("DRF", "Proportion")


@pytest.mark.parametrize(
    "options, expected",
    [
        ({}, "greedy"),
        (dict(policy="drf"), "turns"),
        (dict(config=FAIR), "turns"),
        (dict(config=FAIR, policy="fifo"), "greedy"),
        (dict(config=FAIR, retry="on-release", plugins=["EasyBackfill"]), "greedy"),
        (dict(config={**FAIR, "groupScheduling": {"evaluation": "greedy"}}), "greedy"),
        (dict(policy="drf", group_scheduling={"evaluation": "doubleRun"}), "doubleRun"),
    ],
)
def test_turns_are_the_default_under_a_fair_sort_without_backfill(options, expected):
    warnings = []
    assert Engine(on_warning=warnings.append, **options).config.group_scheduling.evaluation == expected
    assert warnings == []


def test_a_loaded_configuration_has_the_default_too():
    config = load_config(FAIR)
    assert (config.group_scheduling.evaluation, config.origins["groupScheduling.evaluation"]) == ("turns", "fair sort")


@pytest.mark.parametrize(
    "options, words",
    [
        (dict(policy="fifo"), "turns need a fair sort"),
        (dict(policy="drf", plugins=["EasyBackfill"]), "backfill does not"),
    ],
)
def test_turns_that_the_user_chooses_in_vain_get_a_warning(options, words):
    warnings = []
    Engine(group_scheduling={"evaluation": "turns"}, on_warning=warnings.append, **options)
    assert [words in each for each in warnings] == [True]


@pytest.mark.parametrize(
    "options, mode",
    [
        (dict(policy="hdrf"), "paper"),
        (dict(policy="hdrf", config=sorted_by("HDRF")), "paper"),
        (dict(policy="hdrf", config=sorted_by("HDRF", HDRF={"mode": "upstream"})), "upstream"),
        (dict(policy="hdrf", plugin_args="HDRF.mode=upstream"), "upstream"),
        (dict(config=sorted_by("HDRF")), "upstream"),
    ],
)
def test_only_the_preset_hdrf_follows_the_paper_unasked(options, mode):
    assert Engine(**options).config.profiles[0].args["HDRF"]["mode"] == mode
