"""The tables of a comparison, and how they stand in a terminal and in a comment."""

import pytest

from gangsched.experiments.judging.sizes import size_unit, waits_by_size
from gangsched.experiments.text.tables import (
    Best,
    Missed,
    by_table,
    cause_cells,
    goal_lines,
    in_blocks,
    metric_cells,
    short_by_table,
)
from gangsched.experiments.text.views import Shown, as_markdown, as_text, not_judged_markdown, not_judged_text
from tests.scheduler.experiments.given_results import figures, job, outcome, split


def marked(cells, kind):
    return [(row[0], column) for row in cells for column, cell in enumerate(row) if isinstance(cell, kind)]


def teams(**seconds):
    return figures(by={team: dict(queued_p90=each) for team, each in seconds.items()})


# --- metrics ----------------------------------------------------------------------------------------------------------

EVERY_KIND = dict(wait_max=1, wait_mean=1, cost_per_day=0, node_hours=1, queued_p50=1, queued_mean=1, evictions=0)


@pytest.mark.parametrize(
    "metrics, require, titles",
    [
        (EVERY_KIND, (), ["time queued, mean", "node hours", "wait, mean"]),
        (dict(wait_max=1, evictions=0), ["wait_max<=1", "evictions<=0"], ["evictions", "wait, max"]),
        (dict(wait_mean=1, cost_per_day=2, evictions=1), (), ["evictions", "cost per day", "wait, mean"]),
        (dict(goodput=0.5, gpu_held=0, gpu_lost=0), (), []),
        (dict(goodput=0.5, gpu_held=0.1, gpu_lost=0), (), ["goodput"]),
        (dict(goodput=0.5, gpu_held=0, gpu_lost=0.1), (), ["goodput"]),
        (
            dict(cpu_utilisation_until_last_arrival=0.5, gpu_utilisation_until_last_arrival=0.1),
            (),
            ["CPU utilisation to last arrival"],
        ),
        (
            dict(cpu_utilisation_until_last_arrival=0, gpu_utilisation_until_last_arrival=0.1),
            (),
            ["GPU utilisation to last arrival"],
        ),
    ],
)
def test_the_short_table_has_the_main_metrics_those_of_the_goals_and_what_went_wrong(metrics, require, titles):
    cells = metric_cells(outcome(figures(), figures(**metrics), require=require), None, [], wide=False)
    assert [row[0] for row in cells] == ["", "jobs", *titles]


def test_the_wide_table_has_counts_first_then_time_in_line_and_its_cost_and_the_sizes_last():
    sizes = {"wait_mean_1_gpus": 60, "wait_mean_3-4_gpus": None, "never_placed_3-4_gpus": 1200}
    by_size = [dict(unit="gpus", size=size, jobs=jobs) for size, jobs in (("1", 1000), ("3-4", 5), ("3-4", 6))]
    own = outcome(figures(**EVERY_KIND, **sizes, jobs_stopped=2))
    assert metric_cells(own, {"jobs": 7, "wait_mean_3-4_gpus": 5}, by_size, wide=True) == [
        ["", "a", "recorded"],
        ["jobs", "1", "7"],
        ["never placed", "0", "-"],
        ["evictions", "0", "-"],
        ["stopped by outages", "2", "-"],
        ["time queued, mean", "1s", "-"],
        ["time queued, p50", "1s", "-"],
        ["node hours", "1.00", "-"],
        ["cost per day", "0.00", "-"],
        ["wait, mean", "1s", "-"],
        ["wait, max", "1s", "-"],
        ["mean wait, 1 GPU (n=1,000)", "1m", "-"],
        ["mean wait, 3-4 GPUs", "- (1,200 never)", "5s"],
    ]
    assert not any("GPU" in row[0] for row in metric_cells(own, None, by_size, wide=False))


def test_the_clearly_best_cell_is_marked_and_so_is_that_of_a_missed_goal_of_the_last_run():
    runs = [figures(queued_mean=mean, wait_mean=mean // 5, queued_max=9) for mean in (100, 10, 50)]
    own = outcome(*runs, seeds=2, require=["wait_mean<=5", "queued_max<=9"])
    cells = metric_cells(own, {"wait_mean": 1}, [], wide=False)
    assert (marked(cells, Best), marked(cells, Missed)) == (
        [("time queued, mean", 2), ("wait, mean", 2)],
        [("wait, mean", 3)],
    )
    assert cells[-1] == ["wait, mean", "20s", "2s", "10s", "1s"]


def test_a_goal_that_one_row_misses_marks_no_figure_of_all_jobs():
    own = outcome(figures(queued_p90=1, by={"x": dict(queued_p90=9)}), by="team", require="queued_p90<=5")
    assert marked(metric_cells(own, None, [], wide=False), Missed) == []


def test_causes_have_a_dash_for_a_run_that_did_not_record_them():
    assert cause_cells("abc", [split(capacity=2, order=0), None, split(queue=3, evicted=1)]) == [
        ["", "a", "b", "c"],
        ["capacity", "2.0 (4.0)", "-", "0"],
        ["queue", "0", "-", "3.0 (6.0)"],
        ["of all, after evictions", "0", "-", "1.0"],
    ]
    assert cause_cells("ab", [split(capacity=0), None]) == []


@pytest.mark.parametrize("on_cpus, unit", [(10, "gpus"), (11, "cpus")])
def test_sizes_are_in_cpus_if_over_ten_times_as_many_jobs_ask_for_them_in_every_run(on_cpus, unit):
    jobs = [{"gpus": 1}, *[{"gpus": 0, "cpus": 1}] * on_cpus]
    assert (size_unit([jobs]), size_unit([jobs, jobs[:1]]), size_unit([jobs[:1], jobs[1:]])) == (unit, "gpus", "pods")


def test_a_size_is_rounded_up_to_a_power_of_two():
    sizes = {None: 1, 0.5: 2, 2: 3, 2.5: 0, 3: 0, 4: 1, 5: None}
    rows = waits_by_size([job(str(gpus), 0, wait, gpus=gpus) for gpus, wait in sizes.items()], "gpus")
    assert [[row[key] for key in ("size", "up_to", "jobs", "never_placed", "wait_mean")] for row in rows] == [
        ["0", 0, 1, 0, 1],
        ["1", 1, 1, 0, 2],
        ["2", 2, 1, 0, 3],
        ["3-4", 4, 3, 0, 0.333333],
        ["5-8", 8, 1, 1, None],
    ]


# --- rows -------------------------------------------------------------------------------------------------------------


def test_a_row_has_each_runs_value_the_effect_of_the_last_and_the_verdict():
    before = teams(gone=5, helped=100, same=7)
    after = figures(
        by={"": dict(queued_p90=1), "helped": dict(queued_p90=80, jobs=1200), "same": dict(queued_p90=7)}, node_hours=1
    )
    own = outcome(before, before, after, by="team", seeds=2, require=["node_hours<=1", "queued_p90<=1m"])
    table = by_table(own, None)
    assert table == (
        "time queued, p90, by team (EFFECT: c against a, if other days would agree):",
        [
            ["TEAM", "JOBS", "a", "b", "c", "EFFECT", "GOAL"],
            ["<none>", "1", "-", "-", "1s", "-", "met; in 2 of 2"],
            ["gone", "1", "5s", "5s", "-", "-", "-"],
            ["helped", "1,200", "1m 40s", "1m 40s", "1m 20s", "20% less", "MISSED; met in 0 of 2"],
            ["same", "1", "7s", "7s", "7s", "unclear", "met; in 2 of 2"],
        ],
        "",
    )
    assert marked(table.cells, Missed) == [("helped", 6)]


def test_several_goals_have_a_column_each_and_the_first_gives_the_figures():
    own = outcome(figures(by={"x": dict(wait_max=9)}), by="team", require=["wait_max<=5", "jobs<=1"])
    assert by_table(own, None)[:2] == (
        "wait, max, by team:",
        [["TEAM", "JOBS", "a", "wait_max<=5", "jobs<=1"], ["x", "1", "9s", "MISSED", "met"]],
    )


@pytest.mark.parametrize("runs, seeds, has_effect", [(1, 1, False), (2, 0, False), (2, 1, True)])
def test_an_effect_needs_two_runs_and_a_seed(runs, seeds, has_effect):
    header, _ = by_table(outcome(*[teams(x=1)] * runs, seeds=seeds), None).cells
    assert header == ["QUEUE", "JOBS", *"ab"[:runs], *["EFFECT"] * has_effect]


@pytest.mark.parametrize(
    "most, rows, footnote",
    [
        (6, "calm down long missed new up", ""),
        (5, "missed down up new long", "not shown: 1 row"),
        (2, "missed down", "not shown: 4 rows"),
    ],
)
def test_of_many_rows_a_missed_goal_comes_first_then_the_largest_change_and_then_the_longest_time(most, rows, footnote):
    before = teams(calm=1, down=50, long=40, missed=99, up=10)
    after = teams(calm=1, down=20, long=40, missed=99, new=0.5, up=30)
    table = by_table(outcome(before, after, after, by="team", require="queued_p90<=1m"), most)
    assert ([row[0] for row in table.cells[1:]], table.footnote) == (rows.split(), footnote)


@pytest.mark.parametrize(
    "name, width, shown_as, runs",
    [
        ("the-team-of-research", 42, "the-team-of-research", "abc"),
        ("the-team-of-research", 39, "the-tea...esearch", "abc"),
        ("the-team-of-research", 37, "the-te...search", "abc"),
        ("the-team-of-research", 36, "the-team...research", "ac"),
        ("the-team-of-research", 20, "the-te...search", "ac"),
        ("search", 28, "search", "abc"),
        ("search", 27, "search", "ac"),
    ],
)
def test_a_narrow_table_shortens_its_names_and_then_keeps_the_first_and_the_last_run(name, width, shown_as, runs):
    table = short_by_table(outcome(*[teams(**{name: 1})] * 3, by="team"), width)  # the figures take 22 columns
    assert table.cells == [["TEAM", "JOBS", *runs], [shown_as, "1", *["1s"] * len(runs)]]
    assert table.footnote == ("" if runs == "abc" else "not shown: 1 run")


@pytest.mark.parametrize("width, name", [(40, "0123456...defghij"), (38, "012345...efghij"), (20, "012...hij")])
def test_no_cell_takes_more_than_half_of_a_line(width, name):
    assert in_blocks([["", "a"], ["0123456789abcdefghij", "10"]], width) == f"{'':{len(name)}}    a\n{name}   10"


# --- goals ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "goal, before, after, verdict",
    [
        ("wait_max<=1m", 0, dict(wait_max=60), "met under b: 1m"),
        ("wait_max<=1m", 0, dict(wait_max=61), "MISSED under b: 1m 1s"),
        ("wait_max<=1m", 0, dict(never_placed=1200, stopped=1), "MISSED under b: 1,200 jobs never started"),
        ("wait_max<=1m", 0, dict(wait_max=1, stopped=2), "MISSED under b: 2 jobs failed or got stuck"),
        ("wait_max<=1m", 0, {}, "MISSED under b: there is no wait_max to measure"),
        ("wait_max<=2x", None, dict(wait_max=1), "MISSED under b: the first run has no wait_max to compare with"),
        ("wait_max<=2x", 30, dict(wait_max=1), "met under b: 1s, against a limit of 1m"),
        ("wait_max<=1x-1m", 30, dict(wait_max=1), "MISSED under b: 1s, against a limit of 0s"),
    ],
)
def test_the_line_of_a_goal_says_why_it_is_met_or_missed(goal, before, after, verdict):
    (line,) = goal_lines(outcome(figures(wait_max=before), figures(**after), require=goal))
    assert (line, isinstance(line, Missed)) == (f"Goal {goal} is {verdict}.", "MISSED" in verdict)


def test_the_line_of_a_goal_counts_its_resamples_or_names_the_rows_that_miss_it():
    goals = ["evictions<=1", "queued_p90<=1m", "queued_p90<=2m"]
    own = figures(evictions=0, by={"x": dict(queued_p90=1), "y": dict(queued_p90=90)})
    assert list(goal_lines(outcome(own, own, own, by="team", require=goals, seeds=3))) == [
        "Goal evictions<=1 is met under c: 0; met in 3 of 3 resamples.",
        "Goal queued_p90<=1m is MISSED under c in 1 of 2 rows: y (1m 30s).",
        "Goal queued_p90<=2m is met under c for every team.",
    ]


# --- the whole text ---------------------------------------------------------------------------------------------------


def shown(own, **parts):
    nothing = dict(finding=[], recorded=None, by_size=[], causes=[None], matches=[], difference=[], not_judged=[])
    return Shown(outcome=own, **nothing | parts)


def with_every_part():
    return shown(
        outcome(teams(x=5), teams(x=90), by="team", require=["jobs<=1", "queued_p90<=1m"]),
        finding=["The first sentence is long, and keeps strict-fifo whole.", "Another."],
        details=["A detail."],
        causes=[split(order=1), split(order=2)],
        matches=["a: it matches.", "b: it does not."],
        difference=["They differ."],
        not_judged=["a-name-that-is-longer-than-a-line-of-this-narrow-terminal and more"],
    )


def test_the_text_opens_with_the_finding_and_ends_with_the_details_and_what_was_not_judged():
    assert as_text(with_every_part(), 46, wide=False).split("\n\n") == [
        "The first sentence is long, and keeps\n  strict-fifo whole.\nAnother.",
        "       a   b\njobs   1   1",
        "job hours queued (idle GPU hours that those\n"
        "  jobs wanted), by cause:\n"
        "                a           b\n"
        "order   1.0 (2.0)   2.0 (4.0)",
        "jobs, by team:\n"
        "TEAM   JOBS   a   b   jobs<=1   queued_p90<=1m\n"
        "x         1   1   1       met           MISSED",
        "Goal jobs<=1 is met under b for every team.\n"
        "Goal queued_p90<=1m is MISSED under b in 1 of\n  1 rows: x (1m 30s).",
        "A detail.\na: it matches.\nb: it does not.\nThey differ.",
        "Not judged:\n  -\n    a-name-that-is-longer-than-a-line-of-this-narrow-terminal\n    and more",
    ]


def test_a_comment_opens_with_the_verdict_in_bold_and_has_the_match_of_the_first_run_only():
    assert as_markdown(with_every_part()).split("\n\n") == [
        "**The first sentence is long, and keeps strict-fifo whole.**",
        "- Another.",
        "Jobs, by team:",
        "| TEAM | JOBS | a | b | jobs<=1 | queued_p90<=1m |\n"
        "| --- | --: | --: | --: | --: | --: |\n"
        "| x | 1 | 1 | 1 | met | MISSED |",
        "|  | a | b |\n| --- | --: | --: |\n| jobs | 1 | 1 |",
        "Job hours queued (idle GPU hours that those jobs wanted), by cause:",
        "|  | a | b |\n| --- | --: | --: |\n| order | 1.0 (2.0) | 2.0 (4.0) |",
        "- Goal queued_p90<=1m is MISSED under b in 1 of 1 rows: x (1m 30s).\n"
        "- Goal jobs<=1 is met under b for every team.\n- A detail.\n- a: it matches.",
        "**Not judged**",
        "- a-name-that-is-longer-than-a-line-of-this-narrow-terminal and more",
    ]


@pytest.mark.parametrize("own", [outcome(teams(x=1)), outcome(figures(), by="team")], ids=["not asked for", "no rows"])
def test_the_table_of_rows_is_left_out(own):
    assert as_text(shown(own), 80, wide=False) == "       a\njobs   1"
    assert as_markdown(shown(own)) == "|  | a |\n| --- | --: |\n| jobs | 1 |"


def test_the_terminal_shows_ten_rows_and_gaps_unless_it_is_wide_and_a_comment_25_rows():
    own = shown(outcome(teams(**{f"team-{at}": at for at in range(26)}), by="team"), not_judged=["gap"] * 11)
    short, wide, comment = as_text(own, 80, wide=False), as_text(own, 80, wide=True), as_markdown(own)
    assert [text.count("team-") for text in (short, wide, comment)] == [10, 26, 25]
    assert [text.count("- gap") for text in (short, wide, comment)] == [10, 11, 10]
    assert "\nnot shown: 16 rows; -o wide shows all\n" in short
    assert "shown" not in wide
    assert "\nNot shown: 1 row\n" in comment
    assert ["never placed" in text for text in (short, wide, comment)] == [False, True, False]


@pytest.mark.parametrize("count, last", [(10, "gap"), (12, "and 2 more, which -o json lists")])
def test_gaps_beyond_ten_are_counted(count, last):
    assert not_judged_text(["gap"] * count, None).endswith(f"\n  - gap\n  - {last}")


def test_a_long_gap_is_cut_in_a_comment_and_stays_one_line_without_a_width():
    gap = "word " * 300 + "end"
    assert not_judged_markdown([gap]) == f"**Not judged**\n\n- {gap[:999]}"
    assert not_judged_text([gap], None) == f"Not judged:\n  - {gap}"
