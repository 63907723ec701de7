"""Which setting a sweep calls the cheapest, and its sentences and table about that."""

import pytest

from gangsched.experiments.text.cheapest_text import Names, sentences, table
from gangsched.experiments.text.tables import Best, Missed
from tests.scheduler.experiments.given_results import choice, figures, setting

A100, H100 = "8gpu,model=A100", "8gpu,model=H100"
QUICK, SLOW = figures(queued_max=0), figures(queued_max=999)
ONE_ORDER = "That holds for this one replay; --seeds 8 --resample days also tries resamples."


def priced(cost, *added, queued_max=0, **more):
    return setting(*added, cost_per_day=cost, queued_max=queued_max, **more)


@pytest.mark.parametrize(
    "settings, header, cells, names",
    [
        ([setting()], ["POLICY"], [["fifo"]], ["fifo"]),
        ([setting(), setting(policy="sjf")], ["POLICY"], [["fifo"], ["sjf"]], ["fifo", "sjf"]),
        (
            [setting(f"1x{H100}"), setting(), setting(f"1200x{A100}", f"2x{H100}")],
            ["+A100", "+H100"],
            [["0", "1"], ["0", "0"], ["1200", "2"]],
            ["1 H100 node", "no added node", "1,200 A100 nodes and 2 H100 nodes"],
        ),
        (
            [setting(f"1x{A100}", "1x4gpu,model=A100")],
            [f"+{A100}", "+4gpu,model=A100"],
            [["1", "1"]],
            [f"1 {A100} node and 1 4gpu,model=A100 node"],
        ),
        (
            [setting(base="old", load=0.5), setting("2x4gpu", base="new", policy="sjf", trace="u", load=1.0)],
            ["TRACE", "LOAD", "POLICY", "NODES", "+4gpu"],
            [["t", "0.5", "fifo", "old", "0"], ["u", "1", "sjf", "new", "2"]],
            ["old, under fifo", "new plus 2 4gpu nodes, under sjf"],
        ),
    ],
)
def test_a_setting_is_named_by_what_tells_it_from_the_others(settings, header, cells, names):
    own = Names(settings)
    assert (own.header(), list(map(own.cells, settings)), list(map(own.of, settings))) == (header, cells, names)


def test_a_setting_on_the_traces_own_nodes_is_named_by_its_policy():
    own = choice(priced(1, base=None), priced(2, base="9x8gpu", policy="fifo+nodes=9x8gpu"))
    assert sentences(own) == [f"The cheapest setting that meets queued_max<=1m is fifo: 1 a day. {ONE_ORDER}"]


def test_the_traces_own_nodes_have_a_dash_in_the_table():
    assert [row[0] for row in table(choice(priced(1, base=None), priced(2)))] == ["NODES", "-", "1x8gpu"]


# --- the cheapest -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "as_it_is, cost",
    [
        pytest.param(priced(70, queued_max=99), "30 more a day, 100 in all", id="dearer"),
        pytest.param(priced(99.5, queued_max=99), "0.50 more a day, 100 in all", id="hardly dearer"),
        pytest.param(priced(100, queued_max=99), "0.00 more a day, 100 in all", id="the same"),
        pytest.param(priced(130, queued_max=99), "30 less a day, 100 in all", id="it spares a pool"),
        pytest.param(priced(70, f"1x{H100}", queued_max=99), "100 a day", id="every setting adds nodes"),
        pytest.param(priced(70, queued_max=99, policy="sjf"), "100 a day", id="another policy"),
        pytest.param(priced(70, queued_max=99, base="other"), "100 a day", id="another cluster"),
        pytest.param(setting(failed=True), "100 a day", id="its replay failed"),
    ],
)
def test_the_cost_of_an_addition_is_set_against_the_same_setting_without_it(as_it_is, cost):
    (verdict,) = sentences(choice(as_it_is, priced(100, f"2x{H100}")))
    assert verdict.partition(": ")[2].partition(". ")[0] == cost


@pytest.mark.parametrize(
    "settings, verdict",
    [
        (
            [priced(9.0000001, f"1x{A100}"), priced(9, f"1x{H100}"), priced(9.000001, f"2x{H100}")],
            'The cheapest addition that meets queued_max<=1m is 1 A100 node: 9 a day. It ties with "1 H100 node".',
        ),
        (
            [priced(9, f"1x{A100}", base="x", queued_max=99), priced(9, base="y")],
            "The cheapest setting that meets queued_max<=1m is y: 9 a day.",
        ),
        (
            [priced(1, node_hours=7), setting(f"1x{A100}", node_hours=5, queued_max=0)],
            "The addition with the fewest node hours that meets queued_max<=1m is 1 A100 node: 5.00 node hours.",
        ),
        (
            [setting(f"1x{A100}", f"1x{H100}", node_hours=5, queued_max=0), setting(failed=True)],
            "The addition with the fewest node hours that meets queued_max<=1m is 1 A100 node and 1 H100 node: 5.00 "
            "node hours. An hour of any node counts the same; give --price to rank the settings by cost. "
            "The replay failed for 1 setting, which may be cheaper.",
        ),
    ],
)
def test_the_verdict_names_the_cheapest_and_every_doubt_about_it(settings, verdict):
    (line,) = sentences(choice(*settings))
    assert (line, isinstance(line, Missed)) == (f"{verdict} {ONE_ORDER}", False)


@pytest.mark.parametrize(
    "cheap, dear, ending",
    [
        ([QUICK, QUICK], [QUICK, QUICK], "It meets the goal in 2 of 2 resamples."),
        (
            [QUICK, SLOW],
            [QUICK, QUICK],
            "It meets the goal in 1 of 2 resamples. The first setting to do so in all resamples is dear: 2 a day.",
        ),
        (
            [QUICK, None],
            [SLOW, QUICK],
            "It meets the goal in 1 of 2 resamples; the replay of 1 failed. "
            "No setting that was tried does so in all resamples.",
        ),
        (
            [None, None],
            [QUICK, QUICK],
            "That holds for this one replay; the replay of every resample failed.",
        ),
    ],
)
def test_the_verdict_counts_the_resamples_and_names_a_setting_that_holds_in_all(cheap, dear, ending):
    missed = priced(0, base="missed", queued_max=99, resamples=[QUICK, QUICK])
    own = choice(missed, priced(1, base="cheap", resamples=cheap), priced(2, base="dear", resamples=dear))
    assert sentences(own) == [f"The cheapest setting that meets queued_max<=1m is cheap: 1 a day. {ending}"]


def test_a_resample_counts_only_if_it_meets_every_goal_in_every_row():
    rows = [figures(by={"x": dict(queued_max=0), "y": dict(queued_max=0, jobs=jobs)}) for jobs in (1, 2)]
    own = priced(1, by={"x": dict(queued_max=0), "y": dict(queued_max=0)}, resamples=rows)
    assert sentences(choice(own, require=["queued_max<=1m", "jobs<=1"], by="team")) == [
        "The cheapest setting that meets queued_max<=1m and jobs<=1 for every team is fifo: 1 a day. "
        "It meets the goals in 1 of 2 resamples. No setting that was tried does so in all resamples."
    ]


def test_of_equal_costs_more_resamples_win_and_then_the_earlier_setting():
    costs = {"lucky": (5, SLOW), "safe": (5.0000001, QUICK), "later": (5, QUICK), "dearer": (5.000001, QUICK)}
    own = choice(*(priced(cost, base=name, resamples=[resample]) for name, (cost, resample) in costs.items()))
    assert [each.candidate.base for each in own.rivals[0]] == ["safe", "later", "lucky", "dearer"]
    assert own.cheapest.candidate.base == "safe"


@pytest.mark.parametrize("light, load", [(5, 2), (5.0000001, 2), (5.000001, 1)])
def test_a_cluster_for_several_loads_counts_at_its_dearest_and_then_at_its_highest_load(light, load):
    assert choice(priced(light, load=1), priced(5, load=2)).cheapest.row()["load"] == load


def test_each_trace_and_load_has_a_verdict_and_a_first_setting_of_its_own():
    own = choice(
        priced(1, base="small", queued_max=100),
        priced(2, base="large", queued_max=50),
        priced(2, base="large", trace="u", load=2, queued_max=0),
        priced(1, base="small", trace="u", load=2, queued_max=50),
        require="queued_max<=0.5x",
    )
    verdict = f"The cheapest setting that meets queued_max<=0.5x is large: 2 a day. {ONE_ORDER}"
    assert sentences(own) == [
        f"For t at load 1: The factors in the goals refer to the first setting, small. {verdict}",
        f"For u at load 2: The factors in the goals refer to the first setting, large. {verdict}",
        "The first setting that is enough for every trace and load is large.",
    ]


def test_a_resample_is_judged_against_the_same_resample_of_the_first_setting():
    first, own = priced(1, base="first", resamples=[SLOW, QUICK]), priced(2, resamples=[SLOW, SLOW])
    (verdict,) = choice(first, own, require="queued_max<=1x").judged[1].verdicts
    assert (verdict["met"], verdict["met_in"], verdict["resamples"]) == (True, 1, 2)


def test_a_relative_goal_is_missed_where_the_replay_of_the_first_setting_failed():
    first = setting(base="first", failed=True, resamples=[None, SLOW])
    own = choice(first, priced(1, resamples=[QUICK, QUICK]), require="queued_max<=1x")
    assert [
        (row["goals_met"], row["met_in"], row.get("cost_per_day")) for row in (each.row() for each in own.judged)
    ] == [
        (False, 1, None),
        (False, 1, 1),
    ]
    assert sentences(own)[0].endswith("The closest is 1x8gpu (the first run has no queued_max to compare with).")


# --- the closest ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "far, close, why",
    [
        (dict(never_placed=1, stopped=1), dict(stopped=1, wait_max=99), "1 job failed or got stuck"),
        (dict(stopped=1), dict(queued_max=999, wait_max=999), "16m 39s"),
        (dict(queued_max=61, wait_max=11), dict(queued_max=999), "16m 39s"),
        (dict(wait_max=30), dict(queued_max=120), "2m"),  # 200 % and 100 % above their limits
        (dict(queued_max=61, wait_max=40), dict(queued_max=120, wait_max=20), "2m"),
    ],
)
def test_the_closest_has_the_fewest_unserved_jobs_then_the_fewest_misses_then_the_smallest_gap(far, close, why):
    settings = priced(1, base="far", **{"wait_max": 0} | far), priced(2, base="close", **{"wait_max": 0} | close)
    (line,) = sentences(choice(*settings, require=["queued_max<=1m", "wait_max<=10"]))
    assert isinstance(line, Missed)
    assert line.startswith(
        f"No setting meets queued_max<=1m and wait_max<=10. The closest is close (queued_max<=1m: {why}"
    )


@pytest.mark.parametrize(
    "goal, far, close",
    [("jobs>=10", 0, 1), ("jobs<=0", 9, 2), ("jobs<=1x-100", 9, 2)],
    ids=["a lower limit", "a limit of 0", "a limit below 0"],
)
def test_the_gap_is_the_distance_from_the_limit(goal, far, close):
    (line,) = sentences(choice(priced(1, base="far", jobs=far), priced(2, base="close", jobs=close), require=goal))
    assert f"The closest is close ({close}" in line


def test_one_goal_or_row_is_enough_to_mention_the_factors_and_the_unserved_jobs():
    far = priced(1, base="far", jobs=9, never_placed=1)
    own = choice(far, priced(2, base="close", jobs=9, queued_max=99), require=["jobs<=0.5x", "queued_max<=1m"])
    assert sentences(own) == [
        "The factors in the goals refer to the first setting, far. No setting meets jobs<=0.5x and queued_max<=1m. "
        "The closest is close (jobs<=0.5x: 9, against a limit of 4.5, queued_max<=1m: 1m 39s)."
    ]
    assert [row[-1] for row in table(own)[1:]] == ["MISSED; unserved jobs", "MISSED"]


def test_the_closest_names_the_rows_that_miss():
    own = priced(1, by={"": dict(queued_max=90), "x": dict(queued_max=0), "y": dict(queued_max=None)})
    assert sentences(choice(own, by="team")) == [
        "No setting meets queued_max<=1m for every team. "
        "The closest is fifo (<none>: 1m 30s, y: there is no queued_max to measure)."
    ]


def test_nothing_is_close_if_every_replay_failed():
    own = choice(setting(failed=True), require="queued_max<=1x")
    assert sentences(own) == [
        "The factors in the goals refer to the first setting, fifo. No setting meets queued_max<=1x."
    ]
    assert own.cost_metric == "node_hours"


# --- the table --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("seeds", [0, 2])
def test_the_table_has_the_cheapest_setting_first_and_a_failed_one_last(seeds):
    quick, slow = dict(resamples=[QUICK] * seeds), dict(resamples=[SLOW] * seeds)
    cells = table(
        choice(
            setting(base="broken", failed=True, **slow),
            priced(4000, base="dear", **quick),
            priced(3, base="best", queued_max=60, **quick),
            priced(3, base="tie", **quick),
            priced(2, base="slow", queued_max=61, **slow),
            priced(1, base="stuck", stopped=1, **slow),
            priced(0, base="tiny", never_placed=1, **slow),
        )
    )
    met, missed = ("met; in 2 of 2", "MISSED; met in 0 of 2") if seeds else ("met", "MISSED")
    assert cells == [
        ["NODES", "COST PER DAY", "TIME QUEUED, MAX", "GOAL"],
        ["tiny", "0.00", "0s", "MISSED; unserved jobs"],
        ["stuck", "1", "0s", "MISSED; unserved jobs"],
        ["slow", "2", "1m 1s", missed],
        ["best", "3", "1m", f"cheapest, {met}"],
        ["tie", "3", "0s", f"cheapest, {met}"],
        ["dear", "4,000", "0s", met],
        ["broken", "-", "-", "FAILED"],
    ]
    assert [type(row[-1]) for row in cells[1:]] == [str, str, str, Best, Best, str, Missed]


def test_a_dearer_setting_that_meets_the_goals_is_not_called_the_cheapest():
    assert [row[-1] for row in table(choice(priced(1), priced(2, base="dear")))[1:]] == ["cheapest, met", "met"]


def test_each_metric_of_the_goals_has_one_column_with_its_worst_row():
    rows = {"x": dict(queued_max=5, jobs=3), "y": dict(queued_max=9, jobs=4), "z": dict(queued_max=None, jobs=5)}
    goals = ["cost_per_day<=9", "queued_max<=1m", "queued_max<=2m", "jobs>=1", "goodput>=0", "wait_mean_1_gpus<=1"]
    own = priced(1, by=rows, goodput=0.5, wait_mean_1_gpus=1)
    assert list(zip(*table(choice(own, require=goals, by="team")), strict=True)) == [
        ("POLICY", "fifo"),
        ("COST PER DAY", "1"),
        ("TIME QUEUED, MAX, WORST TEAM", "9s"),
        ("JOBS, WORST TEAM", "3"),
        ("GOODPUT", "50.0%"),
        ("WAIT_MEAN_1_GPUS", "1s"),
        ("GOALS", "MISSED"),
    ]


@pytest.mark.parametrize(
    "first_met, most, costs",
    [(5, 8, "3456"), (0, 8, "0123"), (9, 8, "6789"), (10, 8, "6789"), (5, 1, "5"), (5, 99, "0123456789")],
)
def test_a_short_table_has_the_settings_around_the_cheapest_of_every_load(first_met, most, costs):
    settings = [
        priced(cost, base=str(cost), load=load, queued_max=0 if cost >= first_met else 99)
        for load in (1, 2)
        for cost in range(10)
    ]
    assert [row[:2] for row in table(choice(*settings), most)[1:]] == [[load, cost] for load in "12" for cost in costs]
