"""What a finished sweep prints: its means and effects, or its settings and verdict."""

import re
from pathlib import Path

import pytest

from gangsched import GangschedError
from gangsched.experiments.sweep_result import Sweep, baselines_of
from tests.scheduler.experiments.given_results import choice, setting

NOISE = "These are the figures in this one run; --seeds tells whether a difference is noise."


def row(policy="fifo", seed=None, nodes="1x8gpu", error=None, **metrics):
    labels = dict(trace="t", policy=policy, nodes=nodes, load=1, seed=seed, error=error, decisions_hash="abc")
    return labels if error else labels | {"jobs": 1} | metrics


def cells_of(text):
    return [re.split(" {3,}", line.strip()) for line in text.splitlines()]


def two_policies(not_judged=()):
    """sjf halves the time queued on the trace and in both resamples."""
    runs = [
        row(policy, seed, queued_mean=seed * mean) for policy, mean in (("fifo", 20), ("sjf", 10)) for seed in (1, 2)
    ]
    on_trace = choice(setting(queued_mean=60), setting(policy="sjf", queued_mean=30), require=())
    return Sweep(runs, 0, choice=on_trace, not_judged=not_judged)


def with_goals(count=2, **more):
    settings = [setting(base=f"n{at}", cost_per_day=at + 1, queued_max=0 if at else 90) for at in range(count)]
    return Sweep([], 0, choice=choice(*settings), **more)


# --- means and effects ------------------------------------------------------------------------------------------------


SHORT_HISTORY = "With less than two weeks of jobs (3 whole days), the interval may be too narrow."


def test_the_means_have_their_intervals_and_the_effects_follow():
    assert two_policies(["a gap"]).text().split("\n\n") == [
        "POLICY   RUNS   MEAN QUEUED   P90 QUEUED   NODE HOURS   SLOWDOWN   UNPLACED\n"
        "fifo        2   30s ± 2m 7s            -            -          -          -\n"
        "sjf         2   15s ± 1m 3s            -            -          -          -",
        "POLICY   AGAINST   MEAN TIME QUEUED\nsjf      fifo      50% less (95%: 50% less; less in 2 of 2 resamples)",
        SHORT_HISTORY,
        "Not judged:\n  - a gap",
    ]


def test_each_block_of_a_narrow_table_repeats_the_names_of_the_settings():
    blocks = Sweep([row(nodes="a"), row(nodes="b")], 0).text(60).split("\n\n")
    assert [cells_of(block)[0] for block in blocks[:2]] == [
        ["POLICY", "NODES", "RUNS", "MEAN QUEUED", "P90 QUEUED"],
        ["POLICY", "NODES", "NODE HOURS", "SLOWDOWN", "UNPLACED"],
    ]
    assert blocks[2:] == [NOISE.replace("whether ", "whether\n  ")]


def test_a_comment_opens_with_the_effects():
    assert two_policies(["a gap"]).markdown().split("\n\n") == [
        "| POLICY | AGAINST | MEAN TIME QUEUED |\n| --- | --- | --- |\n"
        "| sjf | fifo | 50% less (95%: 50% less; less in 2 of 2 resamples) |",
        SHORT_HISTORY,
        "| POLICY | RUNS | MEAN QUEUED | P90 QUEUED | NODE HOURS | SLOWDOWN | UNPLACED |\n"
        "| --- | --: | --: | --: | --: | --: | --: |\n"
        "| fifo | 2 | 30s ± 2m 7s | \\- | \\- | \\- | \\- |\n"
        "| sjf | 2 | 15s ± 1m 3s | \\- | \\- | \\- | \\- |",
        "**Not judged**",
        "- a gap",
    ]


@pytest.mark.parametrize(
    "runs, advice",
    [
        ([row()], []),
        ([row(), row("sjf")], [NOISE]),
        ([row(seed=1), row(seed=2)], []),
    ],
)
def test_only_single_runs_of_several_settings_are_said_to_be_noise(runs, advice):
    result = Sweep(runs, 0)
    assert result.text().split("\n\n")[1:] == result.markdown().split("\n\n")[:-1] == advice


@pytest.mark.parametrize(
    "metrics, titles",
    [
        (dict(goodput=0.5, gpu_held=0, gpu_lost=0, cost_per_day=0, gpu_utilisation_until_last_arrival=0), []),
        (dict(goodput=0.5, gpu_lost=0.1, cost_per_day=3), ["COST PER DAY", "GOODPUT"]),
        (dict(goodput=0.5, gpu_held=0.1, memory_utilisation_until_last_arrival=0.1), ["MEMORY USE", "GOODPUT"]),
    ],
)
def test_costs_and_utilisations_have_a_column_only_if_they_say_something(metrics, titles):
    always = ["POLICY", "RUNS", "MEAN QUEUED", "P90 QUEUED", "NODE HOURS", "SLOWDOWN", "UNPLACED"]
    header, _ = cells_of(Sweep([row(**metrics)], 0).text())
    assert [title for title in header if title not in always] == titles


def test_a_failed_run_counts_in_no_mean():
    runs = [row(nodes=None, queued_mean=5, queued_p90=None), row(nodes="big", error="full")]
    result = Sweep(runs, 0, other_runs=[row(error="lost"), row()])
    assert [line[:5] for line in cells_of(result.text())[1:3]] == [
        ["fifo", "-", "1", "5s", "-"],
        ["fifo", "big", "0", "-", "-"],
    ]
    assert [(each["metric"], each["n"], each["mean"]) for each in result.table] == [
        ("jobs", 1, 1),
        ("queued_mean", 1, 5),
    ]
    assert [each["error"] for each in result.failures] == ["full", "lost"]


def test_an_effect_names_the_traces_own_nodes_as_the_means_do():
    runs = [row(seed=1, nodes=nodes, queued_mean=5) for nodes in (None, "+ 1x8gpu")]
    effects = Sweep(runs, 0).text().split("\n\n")[1]
    assert cells_of(effects)[1] == ["fifo", "+ 1x8gpu", "-", "no clear difference (equal in the one resample)"]


@pytest.mark.parametrize(
    "settings, baselines",
    [
        pytest.param("tfa1 tfb1 tfa2 ufa1 ufb2", "- tfa1 tfa1 - ufa1", id="one policy: the first of its trace"),
        pytest.param("tfa1 tfb1 tsa1 tsb1", "- - tfa1 tfb1", id="the first policy on the same cluster"),
        pytest.param("tfa1 tfa2 tsb1 tsb2", "- - tfa1 tfa2", id="or else under the same load"),
    ],
)
def test_a_setting_is_compared_with(settings, baselines):
    """The letters of a setting are its trace, policy, cluster and load."""
    found = baselines_of([tuple(each) for each in settings.split()])
    assert ["".join(found.get(tuple(each), "-")) for each in settings.split()] == baselines.split()


# --- with goals -------------------------------------------------------------------------------------------------------

VERDICT = (
    "The cheapest setting that meets queued_max<=1m is n1: 2 a day. "
    "That holds for this one replay; --seeds 8 --resample days also tries resamples."
)


def test_only_a_sweep_with_goals_has_settings_and_a_verdict():
    plain = two_policies()
    assert (plain.settings, plain.cheapest, plain.verdict, plain.goals_met) == ([], None, [], True)
    assert list(plain.document()) == ["table", "runs", "effects", "not_judged", "reused", "warnings"]
    judged = with_goals(warnings=["late", "late"], advice=["add quota"]).document()
    assert (judged["verdict"], judged["warnings"]) == ([VERDICT, "Add quota."], ["late", "add quota"])
    assert judged["cheapest"] == judged["settings"][1]
    assert (with_goals().goals_met, with_goals(1).goals_met) == (True, False)


def test_the_verdict_stands_under_the_settings():
    assert with_goals(not_judged=["a gap"]).text().split("\n\n") == [
        "NODES   COST PER DAY   TIME QUEUED, MAX   GOAL\n"
        "n0                 1             1m 30s   MISSED\n"
        "n1                 2                 0s   cheapest, met",
        VERDICT.replace("; --seeds", ";\n  --seeds"),
        "Not judged:\n  - a gap",
    ]
    assert max(map(len, with_goals().text(45).splitlines())) <= 45


def test_a_comment_opens_with_the_verdict_which_is_bold_if_no_setting_meets_the_goals():
    assert with_goals(1, not_judged=["a gap"]).markdown().split("\n\n") == [
        "**No setting meets queued_max<=1m. The closest is fifo (1m 30s).**",
        "| POLICY | COST PER DAY | TIME QUEUED, MAX | GOAL |\n| --- | --: | --: | --: |\n"
        "| fifo | 1 | 1m 30s | MISSED |",
        "**Not judged**",
        "- a gap",
    ]
    verdict, table, rest = with_goals(27).markdown().split("\n\n")
    assert (verdict, table.count("\n| n"), rest) == (VERDICT, 25, "2 more settings are not shown.")


# --- the report -------------------------------------------------------------------------------------------------------


def report_of(result, *command):
    result.write_report("new/page.html", *command)
    page = Path("new/page.html").read_text(encoding="utf-8").partition("</style>\n")[2]
    return re.sub("(?s)<figure.*</figure>", "(chart)", page).splitlines()


def test_the_report_opens_with_a_missed_goal():
    question = "Which setting meets the goals at the least cost?"
    assert report_of(with_goals(1, advice=["add quota"], not_judged=["a gap"]), "gangsched sweep t") == [
        f"<title>{question}</title>",
        '<div class="missed"><p><mark class="missed">'
        "No setting meets queued_max&lt;=1m. The closest is fifo (1m 30s).</mark></p></div>",
        f"<h1>{question}</h1>",
        '<div class="finding"><p>Add quota.</p></div>',
        '<div class="warning"><p>Not judged: a gap.</p></div>',
        "<p>Each point is a setting, replayed on the unchanged trace.</p>(chart)",
        '<div><table class="figures">'
        "<tr><th>POLICY</th><th>COST PER DAY</th><th>TIME QUEUED, MAX</th><th>GOAL</th></tr>",
        "<tr><td>fifo</td><td>1</td><td>1m 30s</td><td>MISSED</td></tr>",
        "</table></div>",
        "<details><summary>Reproduce</summary>",
        "<pre>gangsched sweep t</pre></details>",
    ]


def test_the_report_of_a_sweep_without_goals_has_the_means():
    _, question, _, _, fifo, _, last = report_of(two_policies())
    assert (question, last) == ("<h1>What does each setting cost?</h1>", "</table></div>")
    assert fifo.startswith("<tr><td>fifo</td><td>2</td><td>30s ± 2m 7s</td>")


def test_a_report_is_refused_unless_it_is_html():
    with pytest.raises(GangschedError, match=r"ends in \.html"):
        with_goals().write_report("jobs.csv")
