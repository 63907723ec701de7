"""The chart of a sweep: each setting's cost against the metric of the first goal."""

import pytest

from gangsched.experiments.report.cost_chart import cost_against_goal
from tests.scheduler.experiments.given_results import choice, figures, setting, texts

QUICK, SLOW = (figures(cost_per_day=1, queued_max=seconds) for seconds in (0, 999))


def points_of(axes):
    return {each.get_label(): each.get_offsets().tolist() for each in axes.collections}


def limits_of(axes):
    return {line.get_label(): line.get_ydata()[0] for line in axes.lines}


def test_each_setting_is_marked_by_its_verdict_and_only_the_cheapest_that_meets_the_goals_is_named():
    settings = [
        setting(base="safe", cost_per_day=3000, queued_max=0, resamples=[QUICK]),
        setting(base="lucky", cost_per_day=2000, queued_max=30, resamples=[SLOW]),
        setting(base="small", cost_per_day=1000, queued_max=600, resamples=[QUICK]),
        setting(base="broken", failed=True, resamples=[None]),
    ]
    (axes,) = cost_against_goal(choice(*settings, require=["cost_per_day<=5000", "queued_max<=1m"])).axes
    assert points_of(axes) == {
        "meets the goals": [[3000, 0]],
        "meets them, but not in every resample": [[2000, 0.5]],
        "misses them": [[1000, 10]],
    }
    assert limits_of(axes) == {"queued_max<=1m": 1}
    assert texts(axes.get_legend().get_texts()) == [*points_of(axes), "queued_max<=1m"]
    assert [(name.get_text(), name.xy) for name in axes.texts] == [("lucky", (2000, 0.5))]
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("cost per day", "time queued, max (minutes)")
    assert (axes.xaxis.get_major_formatter()(1_250_000, 0), axes.get_ylim()[0]) == ("1,250,000", 0)


@pytest.mark.parametrize("count, named", [(12, 12), (13, 0)])
def test_without_goals_the_p90_is_drawn_and_up_to_twelve_settings_are_named(count, named):
    settings = [setting(base=f"{size}x8gpu", node_hours=size, queued_p90=100 - size) for size in range(count)]
    (axes,) = cost_against_goal(choice(*settings, require=())).axes
    assert points_of(axes) == {"setting": [[size, 100 - size] for size in range(count)]}
    assert (len(axes.texts), limits_of(axes), axes.get_legend()) == (named, {}, None)
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("node hours", "time queued, p90 (seconds)")


def test_a_part_is_drawn_as_a_percentage():
    (axes,) = cost_against_goal(choice(setting(node_hours=1, goodput=0.5), require="goodput>=80%")).axes
    assert (points_of(axes), limits_of(axes)) == ({"misses them": [[1, 0.5]]}, {"goodput>=80%": 0.8})
    assert (axes.get_ylabel(), axes.yaxis.get_major_formatter().convert_to_pct(0.5)) == ("goodput", 50)


def test_the_limit_sets_the_unit_if_there_is_no_point_to_draw():
    (axes,) = cost_against_goal(choice(setting(node_hours=1, queued_max=None), require="queued_max<=6h")).axes
    assert (points_of(axes), limits_of(axes), axes.get_legend()) == ({}, {"queued_max<=6h": 6}, None)


def test_the_worst_row_is_drawn_and_no_limit_if_each_row_has_its_own():
    own = setting(node_hours=1, by={"x": dict(queued_max=10), "y": dict(queued_max=20)})
    (axes,) = cost_against_goal(choice(own, require="queued_max<=2x", by="team")).axes
    assert (points_of(axes), limits_of(axes)) == ({"meets the goals": [[1, 20]]}, {})
    assert axes.get_ylabel() == "time queued, max, worst team (seconds)"


def test_each_load_has_a_panel():
    figure = cost_against_goal(choice(*(setting(load=load, node_hours=5, queued_max=load) for load in (1, 2))))
    assert figure.get_suptitle() == ""
    assert [(axes.get_title("left"), points_of(axes)) for axes in figure.axes] == [
        ("load 1", {"meets the goals": [[5, 1]]}),
        ("load 2", {"meets the goals": [[5, 2]]}),
    ]
    assert [axes.get_subplotspec().get_geometry() for axes in figure.axes] == [(2, 1, 0, 0), (2, 1, 1, 1)]


def test_the_chart_says_that_it_leaves_out_loads():
    figure = cost_against_goal(choice(*(setting(load=load, node_hours=5, queued_max=load) for load in range(1, 8))))
    assert (len(figure.axes), figure.get_suptitle()) == (6, "The first 6 of 7 traces and loads")
