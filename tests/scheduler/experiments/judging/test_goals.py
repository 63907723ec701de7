"""Goals at their limits, and on values that a run lacks."""

import pytest

from gangsched import InputError, compare, replay_trace

ONE = [dict(submit=0, duration=100, gpus=4)]
"""On one node of 8 GPUs, it uses half of the GPUs and does not wait."""


@pytest.fixture(scope="module")
def replay():
    return replay_trace(ONE, "1x8gpu", policy="fifo", quiet=True)


@pytest.mark.parametrize(
    "goal, limit, met",
    [
        ("gpu_utilisation>=50%", 0.5, True),
        ("gpu_utilisation>=50.1%", 0.501, False),
        ("gpu_utilisation<=0.5", 0.5, True),
        ("gpu_utilisation<=100%", 1, True),
        ("jain_waiting>=1", 1, True),
        ("completion_mean<=1m40s", 100, True),
        ("completion_mean<=99.9", 99.9, False),
        ("completion_mean>=0x", 0, True),
        ("completion_mean<=0.5x+50", 100, True),
        ("completion_mean<=2x-101", 99, False),
        ("slowdown_mean<=1.5", 1.5, True),
        ("wait_mean_3-4_gpus<=0", 0, True),
        ("wait_mean_5-8_gpus<=1h", 3600, False),
        ("cost_per_day<=2x", None, False),
    ],
)
def test_a_value_at_its_limit_meets_the_goal_and_a_missing_one_does_not(replay, goal, limit, met):
    (verdict,) = compare(runs=[replay, replay], by="queue", require=[goal, f" {goal} "]).goals
    assert (verdict["limit"], verdict["met"]) == (limit, met)


def test_a_relative_goal_is_missed_in_a_row_that_the_first_run_lacks(replay):
    other = replay_trace([ONE[0] | dict(queue="new")], "1x8gpu", policy="fifo", quiet=True)
    result = compare(runs={"a": replay, "b": other}, by="queue", require="queued_max<=2x+1h")
    assert [(row["value"], row["measured"], row["baseline"], row["limit"], row["met"]) for row in result.goals] == [
        ("new", 0, None, None, False)
    ]
    assert result.not_judged == ["these rows have no job under b: default"]
    assert compare(runs={"a": replay, "b": other}, by="queue").not_judged == []
    assert [(row["run"], row["value"]) for row in result.by] == [("a", "default"), ("b", "new")]


@pytest.mark.parametrize(
    "goal, met, never_placed",
    [("queued_p50<=1d", False, 1), ("queued_p50>=0", True, 0), ("jobs<=9", True, 0), ("gpu_idle<=100%", True, 0)],
)
def test_a_job_that_never_starts_misses_only_an_upper_limit_on_a_time(goal, met, never_placed):
    (verdict,) = compare("jobs.csv", "1x8gpu", policy="fifo", require=goal, quiet=True).goals
    assert (verdict["met"], verdict["never_placed"], verdict["baseline"]) == (met, never_placed, None)


def test_a_job_that_is_stuck_counts_only_against_a_limit_on_a_time():
    down = [dict(node="node-1", down=50, up=None)]
    result = compare(ONE, "1x8gpu", failures=down, require=["queued_max<=1d", "jobs<=1"], quiet=True)
    assert [(row["value"], row["met"], row["stopped"]) for row in result.goals] == [(None, False, 1), (None, True, 0)]


@pytest.mark.parametrize(
    "goal, expected",
    [
        ("jain_share>=1.1", "a number from 0 to 1"),
        ("jain_share>=80%", "a number from 0 to 1"),
        ("goodput>=101%", "a part from 0 to 1, or a percentage such as 80%"),
        ("evictions<=50%", "a number from 0"),
        ("evictions<=-1", "a number from 0"),
        ("evictions<=inf", "a number from 0"),
    ],
)
def test_a_limit_must_suit_its_metric(goal, expected):
    with pytest.raises(InputError) as caught:
        compare(ONE, require=goal)
    factor = "or a factor on the first run's value such as 1.2x"
    limit = goal.partition("=")[2]
    assert str(caught.value) == f'--require: found text "{limit}", but expected {expected}, {factor}'


@pytest.mark.parametrize(
    "goal, message",
    [
        (5, "METRIC<=VALUE"),
        ("job<=1", "expected a metric of compare.*did you mean jobs"),
        ("jobs<=infx", "a factor on the first run's value"),
    ],
)
def test_a_goal_is_text_with_a_known_metric_and_a_finite_factor(goal, message):
    with pytest.raises(InputError, match=message):
        compare(ONE, require=goal)
