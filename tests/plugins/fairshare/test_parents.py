"""Under HDRF, a Queue without hierarchy annotations follows its ``spec.parent``."""

import pytest
from attrs import evolve

from gangsched_framework.testing import make_queue
from tests.plugins.queue_sort.elastic import by_job, gang, node, play, queue
from tests.plugins.queue_sort.tables import job, starts

DEPARTMENTS = [queue("lab"), queue("shop")]
TEAMS = [queue("a", parent="lab"), queue("b", parent="lab"), queue("c", parent="shop")]


def annotated(path, weights, parent=""):
    built = make_queue(path.rpartition("/")[2]).hierarchy(f"root/{path}", [1, *weights])
    return evolve(built.obj(), parent=parent)


def demands(teams):
    return [each for team in teams for each in gang(team, team, 24, 1)]


HIERARCHIES = {
    "two departments": ([*DEPARTMENTS, *TEAMS], {"a": 6, "b": 6, "c": 12}),
    "missing parents have the weight 1": (TEAMS, {"a": 6, "b": 6, "c": 12}),
    "a parent's weight": ([queue("lab", weight=2), queue("shop"), *TEAMS], {"a": 8, "b": 8, "c": 8}),
    "a child's weight stays in its department": (
        [*DEPARTMENTS, queue("a", weight=3, parent="lab"), *TEAMS[1:]],
        {"a": 9, "b": 3, "c": 12},
    ),
    "three levels": (
        [queue("lab", parent="east"), queue("shop", parent="east"), *TEAMS, queue("d", parent="root")],
        {"a": 3, "b": 3, "c": 6, "d": 12},
    ),
    "a parent's own jobs count as a child": ([*DEPARTMENTS, *TEAMS], {"a": 4, "b": 4, "lab": 4, "c": 12}),
    "annotations win": (
        [*DEPARTMENTS, TEAMS[0], annotated("shop/b", [1, 1], parent="lab"), TEAMS[2]],
        {"a": 12, "b": 6, "c": 6},
    ),
    "a parent's annotations are passed on": (
        [annotated("lab", [2]), queue("shop"), *TEAMS],
        {"a": 8, "b": 8, "c": 8},
    ),
    "a sibling's annotation states the department's weight": (
        [*DEPARTMENTS, annotated("lab/a", [3, 1]), *TEAMS[1:]],
        {"a": 9, "b": 9, "c": 6},
    ),
    "a circle stops no queue": (
        [queue("a", parent="b"), queue("b", parent="a"), queue("c")],
        {"a": 8, "b": 8, "c": 8},
    ),
    "a queue that is its own parent": ([queue("a", parent="a"), queue("b")], {"a": 12, "b": 12}),
}


@pytest.mark.parametrize(("queues", "expected"), HIERARCHIES.values(), ids=HIERARCHIES)
def test_what_each_queue_gets(queues, expected):
    engine, _ = play([node("n", 24), *queues, *demands(expected)], policy="hdrf")
    assert by_job(engine.bindings) == expected


def test_a_table_follows_the_parents():
    jobs = [job(f"{team}{number}", team, 2) for team in "abc" for number in range(6)]
    found = starts(jobs, "3x8gpu", [*DEPARTMENTS, *TEAMS], policy="hdrf")
    assert "".join(sorted(name[0] for name, start in found.items() if start == 0)) == "aaabbbcccccc"


def test_an_edit_of_a_parent_moves_the_queues_that_wait():
    waiting = [*DEPARTMENTS, *TEAMS, *demands("abc")]
    engine, _ = play(waiting, [queue("lab", weight=2), node("n", 24)], policy="hdrf")
    assert by_job(engine.bindings) == {"a": 8, "b": 8, "c": 8}
    engine, _ = play(waiting, [queue("b", parent="shop"), node("n", 24)], policy="hdrf")
    assert by_job(engine.bindings) == {"a": 12, "b": 6, "c": 6}


def test_reclaim_restores_a_departments_share():
    running = [node("n", 24), *DEPARTMENTS, *TEAMS, *demands("ab")]
    engine, _ = play(running, demands("c"), policy="hdrf", plugins=["Reclaim"])
    assert by_job(engine.bindings) == {"a": 6, "b": 6, "c": 12}
