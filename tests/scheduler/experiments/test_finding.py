"""The sentences of a finding and the words for an effect, from figures that are given outright."""

import pytest

from gangsched.experiments.effect_text import advice, change_text, evidence_text
from gangsched.experiments.effects import Values, paired_effect
from gangsched.experiments.figures import Figures, Measured
from gangsched.experiments.finding import finding
from gangsched.experiments.goals import parse_goals
from gangsched.experiments.outcome import Outcome
from gangsched.replay.results.estimated import Estimated
from tests.scheduler.experiments import given_results as given


def measured(metrics, days=3, stopped=0):
    """A number stands for the mean, the p90 and the longest time in line. Every day has the same values."""
    if not isinstance(metrics, dict):
        metrics = dict.fromkeys(["queued_mean", "queued_p90", "queued_max"], metrics)
    by_day = {name: dict.fromkeys(range(days), value) for name, value in metrics.items()}
    return Measured({"never_placed": 0} | metrics, stopped, by_day)


def run(whole=60, days=3, **rows):
    def as_row(given):
        return given if isinstance(given, Measured) else measured(given, days)

    return Figures(as_row(whole), {name: as_row(row) for name, row in rows.items()}, days)


def outcome(*runs, seeds=0, resamples=None, by=None, require=(), names="abcde"):
    """Without ``resamples``, each of the seeds repeats its run."""
    return Outcome(names[: len(runs)], runs, resamples or [[each] * seeds for each in runs], by, parse_goals(require))


def sentences(*runs, **more):
    return finding(outcome(*runs, **more), None)["sentences"]


# --- the opening ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "means, times",
    [
        ([5], "5s under a"),
        ([5] * 4, "5s under a, b, c and d"),
        ([5] * 5, "5s"),
        ([5, 9], "5s under a and 9s under b"),
        ([5, 9, 5, 1], "5s under a, 9s under b, 5s under c and 1s under d"),
        ([5, 9, None, 1, 7], "between 1s and 9s"),
        ([None, 9], "- under a and 9s under b"),
    ],
)
def test_up_to_four_runs_are_named_with_their_means(means, times):
    assert sentences(*map(run, means)) == [f"The mean time in line is {times}, in this one run."]


@pytest.mark.parametrize(
    "estimated, expected",
    [
        (Estimated(), ["The trace recorded a mean wait of 1m."]),
        (
            Estimated(1),
            [
                "The trace recorded a mean wait of 1m, for the jobs that had started.",
                "Durations are estimated for 1 job that had not ended in the history.",
            ],
        ),
    ],
)
def test_the_recorded_wait_and_the_estimates_come_last(estimated, expected):
    assert finding(outcome(run()), {"wait_mean": 60}, estimated)["sentences"][1:] == expected


def test_one_run_with_seeds_has_nothing_to_be_compared_with():
    assert sentences(run(5), seeds=3) == ["The mean time in line is 5s under a, in this one run."]


def test_the_winner_of_three_runs_is_named_first():
    assert sentences(run(100), run(50), run(100), seeds=2) == [
        "Jobs clearly spend the least time in line under b.",
        "Under b, jobs spend 50% less time in line than under a (95%: 50% less; less in 2 of 2 resamples).",
        "There is no clear difference in time in line between c and a (equal in all 2 resamples).",
    ]


def test_the_plain_means_come_first_if_any_run_has_no_interval():
    resamples = [[run(100)] * 2, [run(50)] * 2, [run(80), run(None)]]
    assert sentences(run(100), run(50), run(80), resamples=resamples) == [
        "The mean time in line is 1m 40s under a, 50s under b and 1m 20s under c, in this one run.",
        "Under b, jobs spend 50% less time in line than under a (95%: 50% less; less in 2 of 2 resamples).",
        "That names no winner between c and a (20% less in 1 resample of this history alone).",
        "An interval needs at least 2 seeds.",
    ]


def test_a_run_without_jobs_in_its_resamples_has_no_effect():
    assert sentences(run(100), run(None), seeds=2) == ["No resample has jobs under both b and a."]


@pytest.mark.parametrize(
    "longest, price",
    [(400, ["But its longest time in line is 100% more."]), (200, []), (100, []), (None, [])],
)
def test_the_longest_time_is_named_only_if_it_clearly_moves_the_other_way(longest, price):
    before, after = run({"queued_mean": 100, "queued_max": 200}), run({"queued_mean": 50, "queued_max": longest})
    assert sentences(before, after, seeds=2)[1:] == price


def unserved(never=0, stopped=0, mean=60):
    return measured({"queued_mean": mean, "queued_p90": mean, "never_placed": never}, stopped=stopped)


@pytest.mark.parametrize(
    "wholes, expected",
    [
        ([unserved(2)], ["Jobs that never started skew the times, for better or worse: 2 under a."]),
        ([unserved(2), unserved(2)], ["Jobs that never started: 2 in each run."]),
        ([unserved(stopped=1000)] * 2, ["Jobs that failed or got stuck: 1,000 in each run."]),
        (
            [unserved(1), unserved(), unserved(3, 1)],
            [
                "Jobs that never started skew the times, for better or worse: 1 under a and 3 under c.",
                "Jobs that failed or got stuck skew the times, for better or worse: 1 under c.",
            ],
        ),
    ],
)
def test_the_jobs_that_were_not_served_are_counted(wholes, expected):
    assert sentences(*map(run, wholes))[1:] == expected


def test_a_run_that_serves_fewer_jobs_only_in_a_resample_does_not_win():
    resamples = [[run(100)] * 2, [run(50), run(unserved(1, mean=50))]]
    found = finding(outcome(run(100), run(50), resamples=resamples), None)
    assert (found["winner"], found["sentences"][1:]) == (
        None,
        ["In the resamples, the runs differ in how many jobs never started or failed."],
    )


@pytest.mark.parametrize("metric, best", [("queued_mean", None), ("failed", 1)])
def test_a_run_that_serves_fewer_jobs_may_still_be_the_best_in_a_count(metric, best):
    before, after = run({metric: 100}), run({metric: 50, "never_placed": 1})
    assert outcome(before, after, seeds=2).best(metric) == best


@pytest.mark.parametrize("after", [50, 100])
def test_no_run_is_the_best_in_a_metric_that_has_no_better_side(after):
    assert outcome(run({"jobs": 100}), run({"jobs": after}), seeds=2).best("jobs") is None


@pytest.mark.parametrize("values, best", [([0.5, 0.9], 1), ([0.9, 0.5], 0), ([0.5], None)])
def test_more_is_better_in_utilisation_and_one_run_is_never_the_best(values, best):
    assert outcome(*(run({"goodput": value}) for value in values), seeds=2).best("goodput") == best


# --- the rows that lose and gain --------------------------------------------------------------------------------------


def of_rows(*runs, **more):
    return sentences(*runs, **more)[len(runs) - 1 if more.get("seeds") or more.get("resamples") else 1 :]


def loses(row, change, under="b", time="p90 time in line", end=", in this one run."):
    return f"Queue {row} loses most under {under}: its {time} goes from {change}{end}"


@pytest.mark.parametrize(
    "before, after, expected",
    [
        (dict(x=10, y=10), dict(x=12, y=8), []),
        (dict(x=10, y=10), dict(x=13, y=10), [loses("x", "10s to 13s")]),
        (dict(x=1, y=30), dict(x=9, y=50), [loses("y", "30s to 50s")]),
        (dict(x=10), dict(x=50), []),
        (dict(x=10, new=1), dict(x=10), []),
        (dict(x=10), dict(x=10, new=50), []),
        (dict(x=10, y=10), dict(x=20), [loses("x", "10s to 20s")]),
        ({"": 10, "x": 10}, {"": 20, "x": 10}, [loses("<none>", "10s to 20s")]),
    ],
    ids=["timers", "3 s", "by seconds", "one queue", "a row leaves", "a row is new", "beside it", "an empty cell"],
)
def test_the_row_whose_time_grows_most_is_named(before, after, expected):
    assert of_rows(run(**before), run(**after)) == expected


def test_a_single_row_is_named_if_its_column_was_asked_for():
    assert of_rows(run(x=10), run(x=50), by="queue") == [loses("x", "10s to 50s")]


@pytest.mark.parametrize(
    "require, after, expected",
    [
        ((), {"queued_mean": 20, "queued_max": 50}, loses("x", "10s to 20s", time="mean time in line")),
        ((), {"queued_max": 50}, loses("x", "10s to 50s", time="max time in line")),
        (["goodput>=0", "wait_p50<=1h"], {"wait_p50": 30, "queued_p90": 50}, loses("x", "10s to 30s", time="p50 wait")),
        ("slowdown_mean<=2", {"slowdown_mean": 10.5}, loses("x", "10.00 to 10.50", time="mean bounded slowdown")),
        ("unfinished<=0", {"unfinished": 99, "queued_mean": 20}, loses("x", "10s to 20s", time="mean time in line")),
    ],
)
def test_the_metric_of_the_first_goal_decides_and_then_the_mean_and_the_longest_time(require, after, expected):
    before = dict.fromkeys(["queued_mean", "queued_p90", "queued_max", *after], 10)
    assert of_rows(run(x=before), run(x=before | after), by="queue", require=require) == [expected]


def test_the_rows_with_most_further_unserved_jobs_come_first():
    before = run(one=unserved(1), same=unserved(4), three=10, gone=unserved(1))
    after = run(one=unserved(1, 1), same=unserved(4), three=unserved(3), new=unserved(2))
    assert of_rows(before, before, after) == [
        "Under c, more jobs never start, fail or get stuck in queue three (3), new (2), one (1)."
    ]


def test_only_the_clear_losers_of_the_same_run_are_named_beside_the_worst():
    def each(worst, clear, unclear):
        return run(worst=worst, clear=clear, other=clear, unclear=unclear, gains=1000 - worst)

    first, third = each(100, 100, 100), each(100, 120, 100)
    resamples = [[first] * 2, [each(400, 200, 50), each(400, 200, 300)], [third] * 2]
    assert of_rows(first, each(400, 200, 300), third, resamples=resamples) == [
        loses("worst", "1m 40s to 6m 40s", end=" (95%: 300% more; more in 2 of 2 resamples)."),
        "Others that clearly lose: clear, other.",
        "Queue gains gains most under b: its p90 time in line goes from 15m to 10m "
        "(95%: 33% less; less in 2 of 2 resamples).",
    ]


def test_a_loss_that_the_resamples_do_not_share_is_put_in_doubt():
    before = run(x=0, y=0)
    resamples = [[before] * 2, [run(x=0, y=0), run(x=10, y=0)]]
    end = ", but other days may differ (95%: 58s less to 1m 8s more; more in 1 of 2 resamples)."
    assert of_rows(before, run(x=10, y=0), resamples=resamples) == [loses("x", "0s to 10s", end=end)]


def test_a_loss_on_too_few_days_holds_for_this_one_run():
    end = ", in this one run (100% more in 2 resamples of this history alone)."
    before, after = (run(x=measured(time, days=2), y=0) for time in (10, 20))
    assert of_rows(before, after, seeds=2) == [loses("x", "10s to 20s", end=end)]


# --- the names of runs ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "names, labels",
    [
        ("kueue+queues=a.yaml kueue+queues=b.yaml", "a.yaml b.yaml"),
        ("kueue+queues=q/a.yaml kueue+queues=q/b.yaml", "a.yaml b.yaml"),
        ("kueue+queues=main/a.yaml kueue+queues=pr/b.yaml", "main/a.yaml pr/b.yaml"),
        ("nodes=1xa.com/gpu=8 nodes=1xa.com/gpu=4", "1xa.com/gpu=8 1xa.com/gpu=4"),
        ("nodes=d/a=1.csv nodes=d/b.csv", "d/a=1.csv d/b.csv"),
        ("kueue+queues= kueue+queues=b.yaml", None),
        ("kueue+queues=a.yaml kueue", None),
        ("fifo+nodes=1x8gpu sjf+nodes=2x8gpu", None),
        ("nodes=1x8gpu+fifo nodes=2x8gpu+sjf", None),
        ("kube+gangs=none kube+gangs=flat", None),
        ("kube+nodes=a.csv nodes=a.csv+kube kube+nodes=b.csv", None),
    ],
)
def test_runs_that_differ_only_in_their_queues_or_nodes_are_named_by_those(names, labels):
    runs = [run()] * len(names.split())
    assert outcome(*runs, names=names.split()).labels == (labels or names).split()


# --- the words for an effect ------------------------------------------------------------------------------------------


def steady(value, days=3, seeds=2):
    return Values(value, dict.fromkeys(range(days), value), days, [value] * seeds)


@pytest.mark.parametrize(
    "after, words",
    [
        (10_040, "0.4% more"),
        (9_960, "0.4% less"),
        (10_100, "1% more"),
        (200, "98% less"),
        (40, "99.6% less"),
        (1_010_000, "10,000% more"),
        (1_015_000, "over 10,000% more"),
        (0, "2h 46m less"),
    ],
)
def test_a_change_has_the_digits_that_keep_it_from_looking_like_none_or_all(after, words):
    assert change_text(paired_effect("queued_mean", steady(10_000), steady(after))) == words


@pytest.mark.parametrize(
    "metric, before, after, direction",
    [
        ("queued_mean", 10, 12, None),
        ("queued_mean", 10, 12.5, "more"),
        ("queued_mean", 12.5, 10, "less"),
        ("slowdown_mean", 1, 1.25, "more"),
    ],
)
def test_only_a_time_must_differ_by_more_than_two_seconds(metric, before, after, direction):
    effect = paired_effect(metric, steady(before), steady(after))
    assert (effect["direction"], effect["needs"], list(advice([effect]))) == (direction, None, [])


@pytest.mark.parametrize(
    "before, after, evidence",
    [
        (steady(5, seeds=1), steady(5, seeds=1), "equal in the one resample"),
        (steady(5, seeds=1), steady(10, seeds=1), "100% more in 1 resample of this history alone"),
        (steady(0), Values(0, {0: 0, 1: 0, 2: 6}, 3, [0, 0]), "95%: 17s less to 17s more; more in 0 of 2 resamples"),
        (steady(0), steady(1)._replace(resamples=[0, 1]), "95%: 5s less to 6s more; more in 1 of 2 resamples"),
        (steady(100), steady(50)._replace(resamples=[150, 150]), "95%: 50% less to 50% more; more in 2 of 2 resamples"),
        (steady(100), steady(100)._replace(resamples=[50, 50]), "95%: 50% less to 0% more; less in 2 of 2 resamples"),
        (steady(0), steady(60)._replace(resamples=[0, 0]), "95%: 0s to 1m more; more in 0 of 2 resamples"),
        (steady(100), steady(50)._replace(resamples=[80, 80]), "95%: 20% to 50% less; less in 2 of 2 resamples"),
        (steady(100), steady(150)._replace(resamples=[110, 110]), "95%: 10% to 50% more; more in 2 of 2 resamples"),
    ],
)
def test_the_evidence_for_an_effect(before, after, evidence):
    assert evidence_text(paired_effect("queued_mean", before, after)) == evidence


MORE_DAYS = "More days would help to tell, and more seeds would not."


@pytest.mark.parametrize(
    "after, needs, sentence",
    [
        (steady(50)._replace(resamples=[50, 150]), "seeds", "The days agree, so more seeds may help to tell."),
        (steady(50)._replace(resamples=[150, 150]), "days", MORE_DAYS),
        (steady(50)._replace(resamples=[100, 110], on_trace=100), "days", MORE_DAYS),
        (steady(50)._replace(resamples=[50, None]), "seeds", "An interval needs at least 2 seeds."),
        (steady(50, days=3)._replace(without_day={0: 50, 1: 50, 2: None}), "days", "have at most 1. More days"),
    ],
    ids=["resamples scatter", "they contradict the days", "nothing is clear", "one resample", "all jobs on one day"],
)
def test_the_advice_names_what_would_make_an_effect_clear(after, needs, sentence):
    effect = paired_effect("queued_mean", steady(100), after)
    assert (effect["direction"], effect["needs"]) == (None, needs)
    assert sentence in " ".join(advice([effect]))


@pytest.mark.parametrize(
    "hours, days", [([12], "at most 1"), ([36], "at most 1"), ([60], "2"), ([60, 36], "at most 1")]
)
def test_the_advice_counts_the_days_of_the_shortest_trace(hours, days):
    def figures(length, wait):
        jobs = (given.job(f"j{hour}", hour * 3600, hour * 3600 + wait) for hour in range(0, length + 1, 12))
        return Figures.of(given.run("run", *jobs), None, with_days=True)

    def effect(length):
        return outcome(figures(length, 100), figures(length, 50), seeds=2).effect(1, "queued_mean")

    assert list(advice(map(effect, hours))) == [
        f"An interval needs jobs on 3 whole days, and these runs have {days}.",
        "More days would help, and more seeds would not.",
    ]


def test_values_below_one_give_a_ratio_too():
    effect = paired_effect("goodput", steady(0.75, days=0), steady(0.25, days=0))
    assert [effect[key] for key in ("kind", "estimate", "ci_low", "needs")] == ["ratio", 0.333333, None, None]


def test_a_day_without_which_a_run_has_no_value_leaves_no_interval():
    after = steady(50, days=4)._replace(without_day={0: 50, 1: 50, 2: 50, 3: None})
    effect = paired_effect("queued_mean", steady(100, days=4), after)
    assert (effect["ci_low"], effect["days"]) == (None, 0)


def test_one_resample_of_a_short_trace_needs_more_days_first():
    assert paired_effect("queued_mean", steady(100, days=2, seeds=1), steady(50, days=2, seeds=1))["needs"] == "days"


def test_a_row_that_only_the_resamples_have_gets_no_interval():
    resamples = [[run(x=100)] * 2, [run(x=50)] * 2]
    effect = outcome(run(x=100), run(), resamples=resamples).effect(1, "queued_mean", "x")
    assert [effect[key] for key in ("estimate", "on_trace", "ci_low", "days")] == [0.5, None, None, 0]
