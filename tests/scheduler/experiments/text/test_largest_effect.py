"""The verdict names the loss and the change that matter most, and a sweep's choice says what a buyer must know."""

import pytest

from gangsched import sweep
from gangsched.experiments.text.cheapest_text import sentences as sweep_sentences
from gangsched.experiments.text.finding import finding
from tests.scheduler.experiments import given_results as given
from tests.scheduler.experiments.text.test_finding import outcome, run, sentences, times
from tests.scheduler.experiments.traces import DAY

pytestmark = pytest.mark.usefixtures("sweeps_without_workers")


@pytest.mark.parametrize(
    "mean, named",
    [(1101, 'the mean time queued of queue "steady" grows.'), (1099, 'some jobs of queue "tail" are queued longer.')],
)
def test_a_notable_loss_on_average_outranks_a_longer_maximum(mean, named):
    before = run(900, steady=1000, tail=times(mean=500, longest=600))
    after = run(300, steady=times(mean, 1000, 1000), tail=times(mean=100, longest=20_000))
    assert sentences(before, after)[0].endswith(named)


def test_of_two_losses_on_average_the_larger_comes_first():
    before, after = run(900, x=100, y=100), run(300, x=times(200, 200, 20_000), y=900)
    assert 'queue "y"' in sentences(before, after)[0]


@pytest.mark.parametrize(
    "on_trace, resampled, verdict",
    [
        (500, [1, 500], "b cuts the mean time queued against a in this trace; other days may differ."),
        (0, [0, 500], "b cuts the mean time queued against a in this trace; other days may differ."),
        (2000, [2000, 90_000], "b raises the mean time queued against a in this trace; other days may differ."),
        (500, [1, 501], "b makes no clear difference to the mean time queued against a."),
        (501, [1, 500], "b makes no clear difference to the mean time queued against a."),
        (2000, [1, 2000], "b makes no clear difference to the mean time queued against a."),
    ],
)
def test_a_change_by_half_in_every_replay_is_told_without_a_winner(on_trace, resampled, verdict):
    judged = outcome(run(1000), run(on_trace), resamples=[[run(1000)] * 2, list(map(run, resampled))])
    found = finding(judged, None)
    assert (found["sentences"][0], found["winner"]) == (verdict, None)
    assert judged.effect(1, "queued_mean")["direction"] is None


def test_a_gain_in_this_trace_names_its_loser_in_this_trace():
    assert sentences(run(1000, x=10, y=10), run(100, x=90, y=10), seeds=1)[0].endswith(
        'in this trace, but the mean time queued of queue "x" grows; other days may differ.'
    )


def test_a_sweep_tells_a_large_gain_that_few_days_hold():
    jobs = [dict(submit=day * DAY, duration=600, gpus=8) for day in (0, 0, 0, 1, 2, 3, 4)]
    swept = sweep(jobs, ["1x8gpu", "3x8gpu"], policy="fifo", seeds=2, resample="none", quiet=True)
    assert "4m 17s less in this trace; other days may differ" in swept.text(200)


# --- the cheapest setting ---------------------------------------------------------------------------------------------

BATCH = [dict(submit=0, duration=600, gpus=4)] * 6


def test_a_sweep_names_the_smaller_cluster_that_a_price_chooses():
    options = dict(policy="fifo", require="queued_max<=1h", quiet=True)
    unpriced, priced = (sweep(BATCH, "4..6x4gpu", price=price, **options) for price in (None, "gpu=1"))
    assert (unpriced.cheapest["nodes"], priced.cheapest["nodes"]) == ("6x4gpu", "4x4gpu")
    assert '"4x4gpu" also meets the goal, with fewer nodes, but its replay lasts longer. Give' in unpriced.verdict[0]
    assert "--price" not in priced.verdict[0]


@pytest.mark.parametrize(
    "nodes, policies, asks",
    [
        (["6x4gpu", "7x4gpu"], ["fifo", "sjf"], False),
        (["6x4gpu", "3x8gpu"], ["fifo"], True),
        ("1x4gpu", ["fifo+pool=0..5x4gpu", "fifo+pool=0..3x8gpu"], True),
    ],
)
def test_a_sweep_asks_for_prices_if_its_nodes_are_unlike(nodes, policies, asks):
    swept = sweep(BATCH, nodes, policies=policies, require="queued_max<=1h", quiet=True)
    assert ("give --price" in swept.verdict[0].lower()) == asks


@pytest.mark.parametrize("until, what", [(None, "never starts"), (300, "still waits at the stop")])
def test_a_sweep_names_the_jobs_that_its_winner_does_not_serve(until, what):
    jobs = [dict(name="small", submit=0, duration=600, gpus=4), dict(name="gang", submit=0, duration=600, gpus=8)]
    swept = sweep(jobs, "1..3x4gpu", policy="fifo", require="gpu_utilisation>=50%", until=until, quiet=True)
    assert swept.cheapest["nodes"] == "1x4gpu"
    assert f"In this setting, 1 job {what} (gang)." in swept.verdict[0]


def test_the_choice_for_every_load_counts_the_resamples_of_every_load():
    def setting(policy, load, *longest):
        resamples = [given.figures(queued_max=each) for each in longest]
        return given.setting(policy=policy, load=load, resamples=resamples, queued_max=0, node_hours=10 / load)

    choice = given.choice(
        setting("fifo", 1, 0, 0), setting("fifo", 2, 0, 99), setting("sjf", 1, 0, 0), setting("sjf", 2, 0, 0)
    )
    assert sweep_sentences(choice)[-1] == "The first setting that is enough for every load is sjf."
