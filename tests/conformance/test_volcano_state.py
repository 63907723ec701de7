"""The engine's sessions against recordings of Volcano's."""

from __future__ import annotations

import json
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from gangsched.conform import volcano
from gangsched.conform.documents import read_scenarios
from gangsched.conform.runner import play
from gangsched.conform.scenario import Options, Scenario
from tests.conformance.recordings import ALL_RANDOM, PARTS, part_of_all_random

HERE = Path(__file__).parent
OPENING = Options(state_only=True)
CHANCE_ORDER = "random-reclaim-0866"
SCENARIOS = {scenario.name: scenario for scenario in read_scenarios([HERE / "volcano"])}

pytestmark = pytest.mark.conformance


@pytest.mark.parametrize(
    "name", [pytest.param(n, marks=pytest.mark.slow) if n.startswith("random") else n for n in sorted(SCENARIOS)]
)
def test_recorded_sessions(name: str) -> None:
    outcome = play(SCENARIOS[name], Options())
    assert outcome.verdict == "passed", outcome.differences


@pytest.mark.slow
@pytest.mark.parametrize("part", PARTS)
@pytest.mark.parametrize("oracle", [False, True])
def test_the_whole_set(oracle, part) -> None:
    scenarios = [*part_of_all_random("volcano", part), *list(SCENARIOS.values())[part :: len(PARTS)]]
    outcomes = [volcano.play(scenario, oracle=oracle) for scenario in scenarios]
    assert [outcome.name for outcome in outcomes if outcome.verdict != "passed"] == []
    others = {each.name for each in outcomes if each.reason and "discards an eviction" not in each.reason}
    assert others <= {CHANCE_ORDER}


def test_a_chance_order_of_victims_differs_on_purpose_only_if_it_explains_everything():
    (scenario,) = (each for each in read_scenarios([ALL_RANDOM / "volcano.jsonl.gz"]) if each.name == CHANCE_ORDER)
    outcome = volcano.play(scenario)
    assert (outcome.verdict, outcome.differs) == ("passed", True)
    assert "one session's chance order" in outcome.reason
    assert volcano.play(evolve(scenario, document={**scenario.document, "orderFree": True})).verdict == "failed"
    scenario.document["result"]["sessions"][0]["pipelined"] = {}
    assert volcano.play(scenario).verdict == "failed"


@pytest.mark.parametrize(
    "path, to",
    [
        (["binds"], [["default/j-0", "n1"]]),
        (["evicts"], ["default/old-0"]),
        (["pipelined"], {}),
        (["tasks", "default/j-0"], "Pending"),
        (["nodes", "n1", "releasing", "cpu"], 0),
        (["podGroups", "j", "phase"], "Running"),
        (["podGroups", "j", "conditions"], []),
    ],
)
def test_what_a_session_decided_is_compared(path, to):
    scenario = changed("allocate-single-task-pipelined", *path, to=to)
    outcome = play(scenario, Options())
    assert outcome.verdict == "failed"
    assert outcome.differences[0].field.startswith(".".join(path))
    assert play(scenario, OPENING).verdict == "passed"


def test_a_record_that_s20_explains_is_listed_with_its_differences():
    outcome = play(SCENARIOS["random-preempt-0333"], Options())
    assert (outcome.verdict, outcome.differs, bool(outcome.differences)) == ("passed", True, True)


@pytest.mark.parametrize("name", ["random-preempt-0333", "random-hdrf-1212"])
@pytest.mark.parametrize("field, to", [("binds", [["default/other", "n1"]]), ("evicts", ["default/other"])])
def test_a_quirk_excuses_no_other_difference(name, field, to):
    assert play(changed(name, field, to=to), Options()).verdict == "failed"


def test_s13_may_explain_other_victims():
    scenario = changed("preempt-one-victim", "evicts", to=["default/other"])
    scenario.document["quirks"] = ["S13"]
    assert play(scenario, Options()).reason == (
        "Volcano's preempt and reclaim may serve queues and jobs in a stale order; gangsched uses the current order"
    )


def test_a_field_that_volcano_ignored_does_not_fail_its_recording():
    scenario = deepcopy(SCENARIOS["deserved-p3"])
    scenario.document["scenario"]["conf"] += "\nunknown: true\n"
    assert play(scenario, Options()).verdict == "passed"


def test_an_unreadable_record_fails_alone(tmp_path):
    good = json.dumps(SCENARIOS["deserved-p3"].document)
    (tmp_path / "r.jsonl").write_text("\n".join([good, good[:50], good.replace('"allocatable"', '"x"'), good]))
    verdicts = [play(scenario, Options()).verdict for scenario in read_scenarios([tmp_path])]
    assert verdicts == ["passed", "failed", "failed", "passed"]


def changed(name: str, *path: Any, to: Any) -> Scenario:
    """A recording with one value of the opening of its first session changed."""
    scenario = SCENARIOS[name]
    document = deepcopy(scenario.document)
    place = document["result"]["sessions"][0]
    for step in path[:-1]:
        place = place[step]
    place[path[-1]] = to
    return Scenario(scenario.name, scenario.format, scenario.where, document)


def test_a_difference_names_the_field() -> None:
    scenario = changed("deserved-p3", "open", "proportion", "q1", "deserved", "cpu", to=12001)
    [difference] = play(scenario, OPENING).differences
    assert (difference.field, difference.expected, difference.got) == ("open.proportion.q1.deserved.cpu", 12001, 12000)


def test_the_ninth_digit_is_the_last_that_counts() -> None:
    name = "drf-tie-keeps-cpu"
    recorded = SCENARIOS[name].document["result"]["sessions"][0]["open"]["drf"]
    job = next(iter(recorded))
    share = recorded[job]["share"]
    assert share
    path = ("open", "drf", job, "share")
    assert play(changed(name, *path, to=share * (1 + 1e-10)), OPENING).verdict == "passed"
    assert play(changed(name, *path, to=share * (1 + 1e-8)), OPENING).verdict == "failed"


def test_orders_are_compared() -> None:
    assert play(changed("capacity-share-and-order", "orders", "queues", to=["b", "c", "a"]), OPENING).differences


CIRCLE = {
    "name": "circle",
    "conf": "actions: allocate\ntiers:\n- plugins:\n  - name: drf\n    enableHierarchy: true\n",
    "nodes": [{"name": "n", "allocatable": {"cpu": "10", "pods": "100"}}],
    "queues": [
        {"name": "p", "hierarchy": "root/x/p", "hierarchyWeights": "1/1/1", "created": 1},
        {"name": "q", "hierarchy": "root/x/q", "hierarchyWeights": "1/1/1", "created": 3},
        {"name": "s", "hierarchy": "root/s", "hierarchyWeights": "1/1", "created": 2},
    ],
    "podGroups": [{"name": name, "queue": name, "minMember": 1, "phase": "Inqueue"} for name in "pqs"],
    "pods": [
        {"name": f"{name}-{i}", "group": name, "requests": {"cpu": cpu}}
        | ({"node": "n", "phase": "Running"} if i else {})
        for name, cpu in (("p", "2"), ("q", "1"), ("s", "2"))
        for i in range(2)
    ],
}


def test_queues_whose_comparison_runs_in_a_circle_are_listed_and_not_compared() -> None:
    tasks = {name: [f"{name}-0"] for name in "pqs"}
    orders = {"queues": ["any"], "jobs": {name: [name] for name in "pqs"}, "tasks": tasks}
    document = {"scenario": CIRCLE, "result": {"sessions": [{"open": {}, "orders": orders}]}}
    found, note = volcano.compare(Scenario("circle", "volcano", "here", document))
    assert "runs in a circle" in note
    assert [difference.field for difference in found if difference.field.startswith("orders")] == []


def test_hierarchical_drf_and_proportion_in_one_tier_are_refused() -> None:
    # Only Volcano's configuration refuses this. A kube profile may have both, and the first that decides wins.
    conf = "actions: allocate\ntiers:\n- plugins:\n  - name: drf\n    enableHierarchy: true\n  - name: proportion\n"
    for text, refused in (
        (conf, True),
        (conf.replace("  - name: proportion", "- plugins:\n  - name: proportion"), False),
    ):
        document = {"scenario": {**CIRCLE, "conf": text}, "result": {"confError": "conflict"}}
        found, _ = volcano.compare(Scenario("conf", "volcano", "here", document))
        assert (found == []) is refused


def test_a_bound_victim_that_volcano_restores_as_running_is_a_listed_difference():
    scenario = deepcopy(SCENARIOS["preempt-gang-not-completable"])
    scenario.document["scenario"]["pods"][0]["phase"] = "Pending"
    outcome = volcano.play(scenario)
    assert (outcome.verdict, outcome.differs) == ("passed", True), outcome.differences
    assert ("Running", "Bound") in [(each.expected, each.got) for each in outcome.differences]
