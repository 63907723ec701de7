"""The tables of a comparison, and how they stand in a terminal and in a comment."""

import pytest
from attrs import evolve

from gangsched.experiments.judging.sizes import size_unit, waits_by_size
from gangsched.experiments.text.effect_text import signed_range
from gangsched.experiments.text.finding import Words
from gangsched.experiments.text.main_table import MainTable
from gangsched.experiments.text.tables import Best, Missed, Worse, cause_cells, goal_lines, in_blocks
from gangsched.experiments.text.views import Shown, as_markdown, as_text, not_judged_markdown, not_judged_text
from tests.scheduler.experiments.given_results import figures, job, outcome, split


def cells_of(own, **more):
    return MainTable(outcome=own, **more).cells()


def marked(cells, kind):
    return [(row[0], column) for row in cells for column, cell in enumerate(row) if isinstance(cell, kind)]


def teams(**seconds):
    return figures(by={team: dict(queued_mean=each, queued_p90=each) for team, each in seconds.items()})


# --- metrics ----------------------------------------------------------------------------------------------------------

EVERY_KIND = dict(wait_max=1, wait_mean=1, cost_per_day=0, node_hours=1, queued_p50=1, queued_mean=1, evictions=0)
FAIRNESS = "excess GPU hours (less is fairer)"
GPU_USE, CPU_USE = (f"{resource}_utilisation_until_last_arrival" for resource in ("gpu", "cpu"))


@pytest.mark.parametrize(
    "before, after, titles",
    [
        (EVERY_KIND, EVERY_KIND, []),
        (dict(queued_p90=5, queued_max=5), dict(queued_p90=5, queued_max=9), ["time queued, max"]),
        (dict(node_hours=1000), dict(node_hours=1005), []),
        (dict(node_hours=1000), dict(node_hours=1020), ["node hours"]),
        (dict(jobs=1000), dict(jobs=1001), ["jobs"]),
        (dict(queued_mean=1, wait_mean=1), dict(queued_mean=9, wait_mean=9), []),
        (dict(queued_mean=1, wait_mean=1), dict(queued_mean=9, wait_mean=1), ["wait, mean"]),
        (dict(queued_mean=1, completion_mean=11), dict(queued_mean=9, completion_mean=19), []),
        (dict(queued_mean=1, completion_mean=11), dict(queued_mean=9, completion_mean=15), ["completion, mean"]),
        (dict(evictions=0, cost_per_day=2), dict(evictions=1, cost_per_day=2), ["evictions", "cost per day"]),
        (dict(lost_gpu_hours=2), dict(lost_gpu_hours=2), ["GPU hours lost"]),
        (dict(lost_gpu_hours=0), dict(lost_gpu_hours=0), []),
        (dict(excess_gpu_seconds=0), dict(excess_gpu_seconds=0), []),
        (dict(excess_gpu_seconds=0, jain_share=1), dict(excess_gpu_seconds=9, jain_share=0.5), [FAIRNESS]),
        (dict(goodput=0.4), dict(goodput=0.5, gpu_held=0), []),
        (dict(goodput=0.4), dict(goodput=0.5, gpu_held=0.1), ["goodput"]),
        ({}, {CPU_USE: 0.5, GPU_USE: 0.1}, ["CPU utilisation to last arrival"]),
        ({}, {CPU_USE: 0, GPU_USE: 0.1}, ["GPU utilisation to last arrival"]),
    ],
)
def test_the_short_table_leaves_out_what_is_equal_or_follows_from_the_time_queued(before, after, titles):
    cells = cells_of(outcome(figures(**before), figures(**after)))
    assert [row[0] for row in cells[2:] if row[0] != "  change"] == titles


def test_several_queues_have_a_row_for_fairness_even_if_it_is_perfect():
    fair = figures(excess_gpu_seconds=0, by={"x": {}, "y": {}})
    assert cells_of(outcome(fair, fair))[-1] == [FAIRNESS, "", "0.0", "0.0"]


def test_the_wide_table_has_every_metric_and_the_sizes_last():
    sizes = {"wait_mean_1_gpus": 60, "wait_mean_3-4_gpus": None, "never_placed_3-4_gpus": 1200}
    by_size = [dict(unit="gpus", size=size, jobs=jobs) for size, jobs in (("1", 1000), ("3-4", 5), ("3-4", 6))]
    own = outcome(figures(**EVERY_KIND, **sizes, jobs_stopped=2))
    assert cells_of(own, recorded={"jobs": 7, "wait_mean_3-4_gpus": 5}, by_size=by_size, wide=True) == [
        ["", "a", "recorded"],
        ["time queued, mean", "1s", ""],
        ["jobs", "1", "7"],
        ["time queued, p50", "1s", ""],
        ["never placed", "0", ""],
        ["evictions", "0", ""],
        ["stopped by outages", "2", ""],
        ["wait, mean", "1s", ""],
        ["wait, max", "1s", ""],
        ["node hours", "1.00", ""],
        ["cost per day", "0.00", ""],
        ["mean wait, 1 GPU (n=1,000)", "1m", "-"],
        ["mean wait, 3-4 GPUs", "- (1,200 never)", "5s"],
    ]
    assert not any("GPU" in row[0] for row in cells_of(own, by_size=by_size))


def test_each_run_has_its_effect_and_its_queues_are_marked_against_the_first_run():
    runs = [
        figures(queued_mean=mean, jobs=1200, by={"x": dict(queued_mean=of_x), "y": dict(queued_mean=7)})
        for mean, of_x in ((100, 10), (50, 20), (100, 5))
    ]
    cells = cells_of(outcome(*runs, seeds=2))
    assert cells == [
        ["", "JOBS", "a", "b", "c"],
        ["time queued, mean", "1,200", "1m 40s", "50s*", "1m 40s"],
        ["  change", "", "", "-50%", "0%"],
        ["  95% interval", "", "", "-50%", "0%"],
        ["time queued, mean, by queue", "", "", "", ""],
        ["  x", "1", "10s", "20s*", "5s*"],
        ["  y", "1", "7s", "7s", "7s"],
    ]
    assert (marked(cells, Best), marked(cells, Worse)) == ([("time queued, mean", 3), ("  x", 4)], [("  x", 3)])


@pytest.mark.parametrize(
    "before, lines",
    [(100, ["-50%", "-75% to +25%"]), (0, ["+50s", "+25s to +2m 5s"])],
)
def test_the_interval_and_the_range_of_the_resamples_have_a_line_each_in_the_wide_table(before, lines):
    first, second = figures(queued_mean=before), figures(queued_mean=50)
    resamples = [[first] * 2, [figures(queued_mean=25), figures(queued_mean=125)]]
    own = evolve(outcome(first, second), resamples=resamples, resample="chance")
    effect = own.effect(1, "queued_mean")
    titles, _, texts = zip(*cells_of(own, wide=True)[2:5], strict=True)
    assert (titles, texts[::2]) == (("  change", "  95% interval", "  in resamples"), tuple(lines))
    assert texts[1] == signed_range(effect, effect["ci_low"], effect["ci_high"]) != texts[2]
    assert [row[0] for row in cells_of(own)[2:]] == ["  change", "  95% interval"]


def test_a_gain_by_serving_fewer_jobs_is_not_marked_as_good():
    cells = cells_of(outcome(figures(queued_mean=100), figures(queued_mean=10, never_placed=1), seeds=2))
    assert (cells[1][2], marked(cells, Best)) == ("10s*", [])


def test_each_cause_has_one_unit_in_a_cell_and_a_dash_for_a_run_that_did_not_record_it():
    assert cause_cells("abc", [split(capacity=2, order=0), None, split(queue=3, evicted=1)]) == [
        ["BY CAUSE", "a", "b", "c"],
        ["job hours queued", "2.0", "-", "3.0"],
        ["  capacity", "2.0", "-", "0"],
        ["  queue", "0", "-", "3.0"],
        ["idle GPU hours that they wanted", "4.0", "-", "6.0"],
        ["  capacity", "4.0", "-", "0"],
        ["  queue", "0", "-", "6.0"],
        ["job hours queued after evictions", "0", "-", "1.0"],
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


def test_the_first_goal_that_rows_have_gives_the_metric_and_each_line_has_its_verdict():
    before = teams(gone=5, helped=100, same=7)
    after = figures(
        by={"": dict(queued_p90=1), "helped": dict(queued_p90=80), "same": dict(queued_p90=7)}, node_hours=1
    )
    cells = cells_of(outcome(before, after, by="team", seeds=2, require=["node_hours<=0", "queued_p90<=1m"]))
    assert cells == [
        ["", "JOBS", "a", "b", "GOAL"],
        ["time queued, p90", "1", "-", "-", ""],
        ["time queued, p90, by team", "", "", "", ""],
        ["  <none>", "1", "-", "1s", "met; in 2 of 2"],
        ["  gone", "1", "5s", "-", ""],
        ["  helped", "1", "1m 40s", "1m 20s*", "MISSED queued_p90<=1m; met in 0 of 2"],
        ["  same", "1", "7s", "7s", "met; in 2 of 2"],
        ["node hours", "", "-", "1.00", "MISSED; met in 0 of 2"],
    ]
    assert marked(cells, Missed) == [("  helped", 4), ("node hours", 4)]


def test_a_row_that_meets_the_first_goal_still_shows_that_it_misses_another():
    own = outcome(figures(by={"x": dict(wait_max=9)}), by="team", require=["jobs<=1", "wait_max<=5"])
    assert cells_of(own)[3] == ["  x", "1", "1", "MISSED wait_max<=5"]


@pytest.mark.parametrize(
    "most, rows", [(6, "calm down long missed new up"), (5, "missed down up new long"), (2, "missed down")]
)
def test_of_many_rows_a_missed_goal_comes_first_then_the_largest_change_and_then_the_longest_time(most, rows):
    before = teams(calm=1, down=50, long=40, missed=99, up=10)
    after = teams(calm=1, down=20, long=40, missed=99, new=0.5, up=30)
    own = outcome(before, after, after, by="team", require="queued_p90<=1m")
    assert MainTable(outcome=own, most_rows=most).values() == rows.split()


@pytest.mark.parametrize(
    "width, heading, name, hint",
    [
        (62, "JOBS a b c GOAL", "the-team-t...all-research", ""),
        (51, "JOBS a b c GOAL", "the-tea...-research", ""),
        (44, "a b c GOAL", "the-te...research", ""),
        (39, "a c GOAL", "the-...search", "Not shown: 1 run."),
    ],
)
def test_a_narrow_table_shortens_its_titles_and_then_drops_columns(width, heading, name, hint):
    own = outcome(
        *[figures(by={"the-team-that-does-all-research": dict(wait_max=1)})] * 3, by="team", require="wait_max>=0"
    )
    text = as_text(shown(own), width, wide=False)
    first, *_, row = text.split("\n\n")[0].splitlines()
    assert (first.split(), row.split()[0]) == (heading.split(), name)
    assert (max(map(len, text.splitlines())) <= width, text.split("\n\n")[1].partition("-o")[0].strip()) == (True, hint)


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


def shown(own, causes=(), **parts):
    return Shown(table=MainTable(outcome=own, causes=causes), **{"words": Words()} | parts)


def with_every_part():
    return shown(
        outcome(teams(x=5), teams(x=90), by="team", seeds=2, require=["queued_p90<=1m", "jobs<=1"]),
        words=Words(
            ["The verdict is long, and it keeps the name of the policy strict-fifo whole."],
            "Scope.",
            ["Loser."],
            ["Doubt."],
        ),
        causes=[split(other=1), split(topology=2)],
        matches=["a: it matches.", "b: it does not."],
        difference=["They differ."],
        not_judged=["a-name-that-is-longer-than-a-line-of-this-terminal-which-is-rather-narrow and more"],
    )


def test_the_text_has_the_verdict_then_one_table_and_then_what_the_table_does_not_say():
    verdict, *blocks, notes, history, gaps = as_text(with_every_part(), 65, wide=False).split("\n\n")
    assert verdict == "The verdict is long, and it keeps the name of the policy\n  strict-fifo whole.\nScope."
    assert blocks[0].splitlines() == [
        "                            JOBS       a          b",
        "time queued, p90               1       -          -",
        "time queued, p90, by team",
        "  x                            1      5s     1m 30s*",
        "jobs                                   1          1",
        "main cause of time queued          other   topology",
    ]
    assert notes.splitlines() == [
        "* Clearly differs from a: other days would agree on the",
        "  direction. -o wide shows every figure.",
        "Goal queued_p90<=1m is MISSED under b in 1 of 1 rows: x (1m 30s).",
        "Loser.",
        "Doubt.",
    ]
    assert history == "a: it matches.\nThey differ."
    assert "b: it does not." in as_text(with_every_part(), 65, wide=True)
    assert gaps.endswith("-which-is-rather-narrow\n    and more")


def test_a_comment_opens_with_the_verdict_in_bold_and_has_the_match_of_the_first_run_only():
    verdict, scope, table, marks, notes, causes, heading, _ = as_markdown(with_every_part()).split("\n\n")
    assert (verdict[:13], verdict[-8:], scope, heading) == ("**The verdict", "whole.**", "Scope.", "**Not judged**")
    assert "\n| x | 1 | 5s | 1m 30s\\* | MISSED queued_p90<=1m; met in 0 of 2 |\n" in table
    assert marks.startswith("\\* Clearly differs from a")
    assert notes.splitlines() == [
        "- Goal queued_p90<=1m is MISSED under b in 1 of 1 rows: x (1m 30s).",
        "- Goal jobs<=1 is met under b for every team.",
        *("- Loser.", "- Doubt.", "- a: it matches."),
    ]
    assert "| topology | 0 | 2.0 |" in causes


@pytest.mark.parametrize("own", [outcome(teams(x=1)), outcome(figures(), by="team")], ids=["not asked for", "no rows"])
def test_the_rows_are_left_out(own):
    assert cells_of(own) == [["", "a"], ["time queued, mean", "-"]]


def test_a_study_of_three_runs_and_four_queues_fits_25_lines_of_100_columns():
    def one(mean, longest):
        queues = {f"philly-10395{at}": dict(queued_mean=mean + at, queued_max=longest) for at in range(4)}
        times = dict(queued_mean=mean, wait_mean=mean, completion_mean=mean + 60, queued_p90=3 * mean)
        return figures(**times, queued_max=longest, excess_gpu_seconds=mean, node_hours=9, by=queues)

    own = evolve(
        outcome(one(1300, 9000), one(900, 9000), one(1300, 9900), by="queue", seeds=4),
        names=["fifo", "drf", "proportion"],
    )
    lines = as_text(shown(own, [split(capacity=1)] * 3, words=Words.of(own)), 120, wide=False).splitlines()
    assert lines[0].startswith("drf clearly cuts the mean time queued against fifo. proportion makes no clear")
    assert (len(lines) <= 25, max(map(len, lines)) <= 100) == (True, True)


def test_the_terminal_shows_ten_rows_and_gaps_unless_it_is_wide_and_a_comment_25_rows():
    own = shown(outcome(teams(**{f"team-{at}": at for at in range(26)}), by="team"), not_judged=["gap"] * 11)
    short, wide, comment = as_text(own, 80, wide=False), as_text(own, 80, wide=True), as_markdown(own)
    assert [text.count("team-") for text in (short, wide, comment)] == [10, 26, 25]
    assert [text.count("- gap") for text in (short, wide, comment)] == [10, 11, 10]
    assert "\nNot shown: 16 rows. -o wide shows every figure.\n" in short
    assert "shown" not in wide
    assert "\nNot shown: 1 row.\n" in comment
    assert ["never placed" in text for text in (short, wide, comment)] == [False, True, False]


@pytest.mark.parametrize("count, last", [(10, "gap"), (12, "and 2 more, which -o json lists")])
def test_gaps_beyond_ten_are_counted(count, last):
    assert not_judged_text(["gap"] * count, None).endswith(f"\n  - gap\n  - {last}")


def test_a_long_gap_is_cut_in_a_comment_and_stays_one_line_without_a_width():
    gap = "word " * 300 + "end"
    assert not_judged_markdown([gap]) == f"**Not judged**\n\n- {gap[:999]}"
    assert not_judged_text([gap], None) == f"Not judged:\n  - {gap}"
