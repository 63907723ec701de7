"""A verdict names the gain that a change is for and its cost, with few clauses in its first sentence."""

import pytest
from attrs import evolve

from gangsched import compare, sweep
from gangsched.experiments.text.finding import finding
from gangsched.experiments.text.main_table import MainTable
from tests.scheduler.experiments.given_results import figures, outcome
from tests.scheduler.experiments.traces import DAY

CUTS, RAISES = (f"b {verb} the mean time queued against a" for verb in ("cuts", "raises"))
SAME = "b leaves the mean time queued about the same as under a"


def run(mean, completion=3000, cost=100, lost=0, **queues):
    """Each queue is given as its number of jobs and its mean."""
    by = {name: {"jobs": jobs, "queued_mean": own} for name, (jobs, own) in queues.items()}
    return figures(by=by, queued_mean=mean, completion_mean=completion, cost_per_day=cost, lost_gpu_hours=lost)


def verdict(*runs, **more):
    return finding(outcome(*runs, **more), None)["sentences"][0].removeprefix("In this one replay, ")


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "after, expected",
    [
        (run(300, cost=110), f"{CUTS}."),
        (run(300, cost=111), f"{CUTS}, but the cost per day grows from 100 to 111."),
        (run(300, cost=50), f"{CUTS}."),
        (run(600, cost=50), f"{SAME}, but the cost per day falls from 100 to 50."),
        (run(900, cost=50), f"{RAISES}, but the cost per day falls from 100 to 50."),
        (run(900, cost=95), f"{RAISES}."),
        (run(600, completion=1500), f"{SAME}, but the mean completion falls."),
        (run(600, 1500, 200), f"{SAME}, and the mean completion falls, but the cost per day grows from 100 to 200."),
        (run(900, 1500, 200), f"{RAISES}, and the cost per day grows from 100 to 200, but the mean completion falls."),
    ],
)
def test_the_cost_and_the_completion_stand_beside_the_mean(after, expected):
    assert verdict(run(600), after) == expected


def test_a_long_job_that_is_unfinished_at_the_stop_is_no_gain_in_completion():
    before = figures(jobs=201, queued_mean=0, completion_mean=1000, completion_p99=100)
    slower = figures(jobs=201, queued_mean=0, completion_mean=200, completion_p99=200, unfinished=1)
    assert "falls" not in verdict(before, slower)


def test_a_cost_that_leaves_out_nodes_is_no_saving():
    cheap = run(900, cost=50)
    incomplete = evolve(cheap, whole=cheap.whole._replace(free_nodes=[("late", 10, 1.0)]))
    assert verdict(run(600), incomplete) == f"{RAISES}."


def test_a_pass_names_the_cost_unless_a_goal_limits_it():
    runs = run(600), run(300, cost=200)
    assert "but the cost per day grows from 100 to 200, which no goal" in verdict(*runs, require="queued_mean<=1h")
    assert "grows" not in verdict(*runs, require="cost_per_day<=500")


def test_many_runs_share_a_clause_on_the_cost():
    assert verdict(run(600), *(run(300, cost=200 + at) for at in range(5))).endswith(", but the cost per day grows.")


def test_the_first_sentence_has_two_clauses_and_the_next_has_the_rest():
    before = run(600, x=(9, 100), y=(9, 900))
    after = run(300, completion=6000, cost=200, lost=2, x=(9, 500), y=(9, 100))
    assert verdict(before, after) == (
        f"{CUTS}, but the cost per day grows from 100 to 200 and jobs lose 2 more GPU hours of work. "
        'Under b, the mean time queued of queue "x" grows and the mean completion grows.'
    )


@pytest.mark.parametrize("mean, named", [(500, True), (501, False)])
def test_a_higher_mean_names_a_queue_whose_mean_halves(mean, named):
    text = verdict(run(600, x=(9, 1000), y=(9, 200)), run(900, x=(9, mean), y=(9, 1300)))
    assert text == RAISES + ', but the mean time queued of queue "x" falls' * named + "."


def test_the_queue_that_saves_most_in_all_is_named_and_has_a_line_in_the_table():
    before, after = run(600, few=(1, 900), many=(50, 400), z=(9, 0)), run(900, few=(1, 0), many=(50, 190), z=(9, 5000))
    assert '"many" falls' in verdict(before, after)
    assert ("queued_mean", "many") in MainTable(outcome=outcome(before, after), most_rows=1).rows_of_prices()


def test_the_gain_comes_before_the_losses_if_the_mean_stays():
    before, after = run(600, x=(9, 1000), y=(9, 200)), run(600, lost=2, x=(9, 0), y=(9, 1200))
    assert verdict(before, after) == (
        f'{SAME}, and the mean time queued of queue "x" falls, but jobs lose 2 more GPU hours of work. '
        'Under b, the mean time queued of queue "y" grows.'
    )


def test_runs_with_the_same_losses_share_a_sentence_and_the_gain_of_one_follows():
    before = run(600, x=(9, 1000), y=(9, 200))
    with_gain, without = (run(600, lost=2, x=(9, x), y=(9, 1200)) for x in (0, 1000))
    assert verdict(before, with_gain, without) == (
        "b and c leave the mean time queued about the same as under a, but jobs lose 2 more GPU hours of work and the "
        'mean time queued of queue "y" grows. Under b, the mean time queued of queue "x" falls.'
    )


def test_with_resamples_an_unclear_gain_is_left_to_a_later_sentence():
    before, after, unlucky = (run(mean, x=(9, x), y=(9, 200)) for mean, x in ((600, 1000), (900, 100), (900, 2000)))
    clear = outcome(before, after, seeds=2)
    assert verdict(before, after, seeds=2).endswith('but the mean time queued of queue "x" clearly falls.')
    first, *later = finding(evolve(clear, resamples=[clear.resamples[0], [after, unlucky]]), None)["sentences"]
    assert '"x"' not in first
    gain = 'Under b, the mean time queued of queue "x" falls from 16m 40s to 1m 40s, but other days may differ.'
    assert gain in later


def daily_jobs(*days):
    return [dict(name=f"j{day}", submit=day * DAY, duration=3600, gpus=4) for day in days]


def test_a_pool_s_short_period_is_not_judged_and_quiet_days_do_lower_its_cost():
    options = dict(policies=["fifo"], pool="0..1x4gpu", price={"gpu": 10}, quiet=True)
    week, month = compare(daily_jobs(0, 1, 2, 3, 4), **options), compare(daily_jobs(0, 1, 2, 3, 28), **options)
    assert ["the cost per day covers only 4d;" in text for text in week.not_judged] == [True]
    assert month.not_judged == []
    assert month.table[0]["cost_per_day"] < week.table[0]["cost_per_day"]
    assert compare(daily_jobs(0, 4), **options | {"price": None}).not_judged == []
    assert compare(daily_jobs(0, 4), "1x4gpu", **options | {"pool": None}).not_judged == []


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_does_not_say_that_a_larger_cluster_costs_more():
    nodes = ["1x4gpu,model=fast", "2x4gpu,model=slow"]
    options = dict(policies=["fifo"], speed={"slow": 0.5}, price={"fast": 10, "slow": 10}, quiet=True)
    text = " ".join(sweep(daily_jobs(0, 1), nodes, **options).text().split())
    assert "but the mean completion grows." in text
    assert "cost per day grows" not in text
