"""What the report's charts draw: their points, their scales and their words."""

import warnings
from itertools import combinations

import numpy as np
import pytest
from matplotlib.colors import to_hex

from gangsched import compare, replay_trace
from gangsched.experiments.comparison import Comparison
from gangsched.experiments.report import charts
from gangsched.experiments.report.cause_chart import causes_over_time
from gangsched.experiments.report.share_chart import POINTS, ChartSeries, queue_shares
from tests.scheduler.experiments.given_results import GPU, job, run, split, texts

MINUTE, HOUR, DAY = 60, 3600, 86_400


def at(line, *places):
    """The heights of a curve."""
    return pytest.approx(np.interp(places, *line.get_data()).tolist(), abs=1e-6)


def legend_of(figure):
    return texts(figure.legends[0].get_texts())


def places_of(figure):
    """The row and the column of each panel, and the shape of their grid."""
    specs = [axes.get_subplotspec() for axes in figure.axes]
    return [(spec.rowspan.start, spec.colspan.start) for spec in specs], specs[0].get_geometry()[:2]


def percent(axis, value):
    return axis.get_major_formatter().convert_to_pct(value)


@pytest.mark.parametrize(
    "longest, unit",
    [
        (3 * MINUTE - 1, ("seconds", 1)),
        (3 * MINUTE, ("minutes", MINUTE)),
        (3 * HOUR - 1, ("minutes", MINUTE)),
        (3 * HOUR, ("hours", HOUR)),
        (3 * DAY - 1, ("hours", HOUR)),
        (3 * DAY, ("days", DAY)),
    ],
)
def test_an_axis_counts_in_the_largest_unit_of_which_it_spans_three(longest, unit):
    assert charts.time_unit(longest) == unit


@pytest.mark.parametrize("name, label", [("0123456789", "0123456789"), ("0123456789a", "012…56789a")])
def test_a_long_name_loses_its_middle(name, label):
    assert charts.short(name, 10) == label


# --- distributions ----------------------------------------------------------------------------------------------------


def test_a_curve_of_waits_has_the_share_of_all_jobs_that_had_started():
    slow = run("_slow", job("a", 0, 0), job("b", 0, 20), job("c", 0, 100), job("never", 0, None))
    figure = charts.waiting_cdf([slow, run("one", job("a", 0, 5))], recorded=[1000, 0])
    (axes,) = figure.axes
    assert legend_of(figure) == ["_slow", "one", "recorded"]
    assert [at(line, 0, 10, 50, 500, 1200) for line in axes.lines] == [
        [0.25, 0.25, 0.5, 0.75, 0.75],
        [0, 1, 1, 1, 1],
        [0.5, 0.5, 0.5, 0.5, 1],
    ]
    assert [line.get_xdata()[0] for line in axes.lines] == [0, 0, 0]
    colours = [line.get_color() for line in axes.lines]
    assert [handle.get_color() for handle in figure.legends[0].legend_handles] == colours
    assert len(set(colours)) == 3
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("wait", "jobs placed within this wait")
    assert (axes.get_xscale(), axes.get_xlim(), axes.get_ylim()) == ("symlog", (0, 1200), (-0.005, 1.005))
    ticks = dict(zip(texts(axes.get_xticklabels()), axes.get_xticks(), strict=True))
    assert [ticks[name] for name in ("0", "10 s", "1 h", "7 d")] == [0, 10, HOUR, 7 * DAY]
    assert percent(axes.yaxis, 0.5) == 50


def test_a_curve_of_time_in_line_leaves_out_the_jobs_whose_time_is_open_or_unknown():
    jobs = job("a", 0, 0, queued=2), job("never", 0, None, queued=3), job("b", 0, 0, queued=None), job("c", 0, 0)
    own = run("r", *jobs)
    for whole, given in zip(own.whole_rows, jobs, strict=True):
        whole["queued"] = given["queued"]
    (axes,) = charts.time_in_line_cdf([own]).axes
    assert at(axes.lines[0], 0, 1, 12) == [0.25, 0.25, 0.5]
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("time queued", "jobs queued for at most this time")
    assert axes.get_xlim() == (0, 12)
    assert 0.2 < axes.get_ylim()[0] < 0.25


# --- bars -------------------------------------------------------------------------------------------------------------


def by_size(*runs):
    return charts.waiting_by_size(runs, Comparison(runs).by_size).axes[0]


def test_each_gang_size_has_a_bar_for_each_run_and_names_the_jobs_that_never_started():
    small = job("s", 0, 0, gpus=1), job("t", 0, 2 * MINUTE, gpus=1)
    axes = by_size(run("a", *small, job("big", 0, 10 * MINUTE)), run("b", *small, job("big", 0, None)))
    bars = [(bar.get_center()[0], bar.get_height()) for bar in axes.patches]
    assert np.allclose(bars, [(-0.2, 1), (0.2, 1), (0.8, 10), (1.2, 0)])
    assert [(text.get_text(), *text.get_position()) for text in axes.texts] == [
        (" 1 never placed", pytest.approx(1.2), 0)
    ]
    assert texts(axes.get_xticklabels()) == ["1\nn = 2", "5-8\nn = 1"]
    assert (axes.get_xlabel(), axes.get_ylabel(), axes.get_ylim()) == ("GPUs per job", "mean wait (minutes)", (0, 10.5))


@pytest.mark.parametrize("classes, last", [(10, "257-512\nn = 1"), (11, "≤1024\nn=1")])
def test_more_than_ten_sizes_are_named_by_their_upper_ends(classes, last):
    axes = by_size(run("a", *(job(str(power), 0, None, gpus=2**power) for power in range(classes))))
    assert texts(axes.get_xticklabels())[-1] == last
    assert (axes.get_ylabel(), axes.get_ylim()) == ("mean wait (seconds)", (0, 1))


def test_a_run_without_jobs_has_empty_bars():
    axes = by_size(run("a"))
    assert (list(axes.patches), axes.get_xlabel(), axes.get_ylim()) == ([], "pods per job", (0, 1))


def test_the_parts_of_the_gpu_time_fill_one_bar_and_those_with_room_show_their_share():
    wasteful = run("a", gpu_seconds=dict(capacity=200, useful=100, held=8, lost=6, idle=86))
    figure = charts.gpu_time([wasteful, run("b", gpu_seconds=dict(capacity=10, useful=10, held=0, lost=0, idle=0))])
    (axes,) = figure.axes
    assert legend_of(figure) == ["useful", "held", "lost", "idle"]
    spans = [(bar.get_x(), bar.get_width()) for bar in axes.patches[::2]]
    assert np.allclose(spans, [(0, 0.5), (0.5, 0.04), (0.54, 0.03), (0.57, 0.43)])
    assert (texts(axes.texts[::2]), texts(axes.texts[1::2])) == (["50%", "4%", "", "43%"], ["100%", "", "", ""])
    assert (texts(axes.get_yticklabels()), axes.get_ylim()) == (["a", "b"], (1.5, -0.5))
    assert (axes.get_xlabel(), axes.get_xlim(), percent(axes.xaxis, 0.5)) == ("share of the GPU time", (0, 1), 50)


# --- over time --------------------------------------------------------------------------------------------------------

# On 16 GPUs or 8 CPUs for ten minutes: half is used for four minutes, and then a quarter for two.
BUSY = (
    job("half", 0, 0, 240, pods=2, gpus=8, cpus=4),
    job("quarter", 120, 240, None, deleted=360, gpus=4, cpus=2),
    job("withdrawn", 180, None, deleted=480),
)
ON_CPUS = [row | {"gpus": 0} for row in BUSY]


def test_utilisation_and_backlog_share_a_time_axis():
    use, backlog = charts.over_time([run("a", *BUSY, end=600, gpu_utilisation=0.25)], 60, 600).axes
    assert at(use.lines[0], 1.5, 5, 7) == [0.5, 0.25, 0]
    assert at(backlog.lines[0], 1.5, 2.5, 3.5, 5, 9) == [0, 1, 2, 1, 0]
    assert use.lines[0].get_xdata()[[0, -1]] == pytest.approx([1.015, 9.985])  # the middles of 300 intervals
    assert [(axes.get_xlim(), axes.get_ylim()[0]) for axes in (use, backlog)] == [((1, 10), 0)] * 2
    assert (use.get_ylabel(), percent(use.yaxis, 0.5)) == ("GPU utilisation", 50)
    assert (backlog.get_xlabel(), backlog.get_ylabel()) == ("time (minutes)", "waiting jobs")


def test_running_pods_are_drawn_unless_every_run_has_a_utilisation():
    runs = [run("a", *BUSY, end=600, gpu_utilisation=0.25), run("b", *BUSY, end=600)]
    use, _ = charts.over_time(runs, 0, 600).axes
    assert (use.get_ylabel(), [at(line, 1, 5, 7) for line in use.lines]) == ("running pods", [[2, 1, 0]] * 2)


def test_the_cpus_of_a_job_are_divided_among_its_pods():
    others = job("no cpus", 0, 0, gpus=0, cpus=None), job("no pods", 0, None, gpus=0, cpus=1, pods=0)
    own = run("a", *ON_CPUS, *others, end=600, utilisation={"cpu": 0.25})
    assert charts.usage(own, np.array([0, 240, 360, 600]), "cpus") == pytest.approx([0.5, 0.25, 0])


def test_a_job_with_roles_is_one_waiting_job():
    roles = [job(role, 0, 50, root="compositepodgroup/default/train") for role in ("worker", "server")]
    stuck = [job(role, 0, None, root="compositepodgroup/default/stuck") for role in ("head", "tail")]
    _, backlog = charts.over_time([run("a", *roles, *stuck, end=100)], 0, 100).axes
    assert at(backlog.lines[0], 25, 75) == [2, 1]


def share(time, queue, allocated, deserved, resource=GPU):
    return dict(time=time, queue=queue, resource=resource, allocated=allocated, deserved=deserved)


def test_each_queue_has_a_panel_in_each_run_with_what_it_held_what_it_deserved_and_the_excess():
    shares = share(0, "a", 8, 4), share(0, "a", 99, 99, "pods"), share(240, "a", 2, 3), share(240, "b", 6, 5)
    series = ChartSeries.of([run("r", shares=shares, end=480), run("unmeasured")], ["a", "b"], GPU, 0, 600)
    figure = queue_shares(series, {0: "first", 1: "second"})
    assert places_of(figure) == ([(0, 0), (0, 1), (1, 0), (1, 1)], (2, 2))
    assert [(axes.get_title("left"), len(axes.patches)) for axes in figure.axes] == [
        ("a", 3),
        ("a", 0),
        ("b", 3),
        ("b", 0),
    ]
    held, deserved, excess = (patch.get_data() for patch in figure.axes[0].patches)
    at_times = [10, 60, 110]
    drawn = held.values[at_times], deserved.values[at_times], (excess.values - excess.baseline)[at_times]
    assert np.allclose(drawn, [[8, 2, 0], [4, 3, 0], [4, 0, 0]])
    assert (texts(figure.texts), legend_of(figure)) == (
        ["first", "second"],
        ["GPUs held", "excess", "deserved"],
    )
    alone = queue_shares(series, {1: "second"}).axes[0]
    assert (alone.get_xlim(), alone.get_ylim()) == ((0, 10), pytest.approx((0, 8.4)))  # the scale of the other run


def test_a_queue_holds_nothing_while_the_cluster_is_empty():
    jobs = [dict(submit=0, duration=10, gpus=8, queue="a"), dict(submit=100, duration=20, gpus=4, queue="b")]
    runs = compare(jobs, "1x8gpu", policy="fifo", quiet=True).runs
    (shares,) = ChartSeries.of(runs, ["a", "b"], GPU, 0, POINTS).of_runs  # so an interval is one second
    assert [(share.held.sum(), share.deserved.sum()) for share in shares.values()] == [(80, 80), (80, 80)]


def test_a_shortfall_does_not_cancel_an_excess_in_the_same_interval():
    own = run("r", shares=[share(0, "a", 8, 4), share(1, "a", 0, 4)], end=2)
    first = [means[0] for means in ChartSeries.of([own], ["a"], GPU, 0, 2 * POINTS).of_runs[0]["a"]]
    assert first == pytest.approx([4, 4, 2])


# --- the timeline -----------------------------------------------------------------------------------------------------


def spans_of(lines):
    """The row, the start and the end of each."""
    return [(row, round(start, 6), round(end, 6)) for (start, row), (end, _) in lines.get_segments()]


@pytest.mark.parametrize("count, longest, first", [(50, 3, 0), (50, 15, 5), (50, 45, 20), (50, None, 0), (4, 3, 0)])
def test_the_timeline_has_thirty_jobs_and_ten_of_them_come_before_the_longest_wait(count, longest, first):
    jobs = [job(str(number), number, number + 0.5 * (number == longest)) for number in reversed(range(count))]
    shown = charts.timeline_jobs(run("a", *jobs))
    assert [row["created"] for row in shown] == list(range(count))[first : first + 30]


def test_the_timeline_knows_a_tables_job_in_another_namespace():
    def in_namespace(namespace):
        return run(namespace, job("x", 60, 120, 300) | {"job": f"podgroup/{namespace}/job-000001"})

    runs = [in_namespace("default"), in_namespace("research")]
    waits = [spans_of(axes.collections[0]) for axes in charts.timeline(runs, runs[0].whole_rows).axes]
    assert waits[0] == waits[1] != []


def test_a_job_waits_along_a_line_and_runs_along_a_bar_in_the_panel_of_each_run():
    first = run("a", job("x", 60, 60, 300), job("y", 120, 300, 660, gpus=2.5), job("z", 180, None, gpus=None), end=660)
    second = run("b", job("x", 60, 420, 540), job("y", 120, 120, 420), job("not shown", 0, 0), end=540)
    figure = charts.timeline([first, second], first.whole_rows)
    assert [[spans_of(lines) for lines in axes.collections] for axes in figure.axes] == [
        [[(0, 0, 0.033333), (1, 1, 4), (2, 2, 10)], [(0, 0, 4), (1, 4, 10)]],  # no span is too short to see
        [[(0, 0, 6), (1, 1, 1.033333)], [(0, 6, 8), (1, 1, 6)]],
    ]
    assert [texts(axes.get_yticklabels()) for axes in figure.axes] == [["x (8 GPU)", "y (2.5 GPU)", "z (0 GPU)"], []]
    assert {(axes.get_xlim(), axes.get_ylim()) for axes in figure.axes} == {((0, 10.2), (2.6, -0.6))}
    assert figure.get_supxlabel() == "minutes after the first of these arrivals"
    bars = [to_hex(axes.collections[1].get_color()[0]) for axes in figure.axes]
    assert bars == [handle.get_color() for handle in figure.legends[0].legend_handles]


def test_jobs_that_run_together_keep_their_own_rows():
    own = run("a", job("x", 0, 0, 50), job("y", 0, 0, 60), job("z", 0, 1, 2), end=60)
    assert spans_of(charts.timeline([own], own.whole_rows).axes[0].collections[1]) == [
        (0, 0, 50),
        (1, 0, 60),
        (2, 1, 2),
    ]


def test_the_bar_of_an_evicted_job_has_a_gap_and_the_pods_of_a_gang_have_one_bar():
    own = run("a", job("x", 0, 5, 90, pods=4), end=90)
    for pod, (bound, ended) in zip(own.pods, [(5, 30), (10, 20), (30, 40), (60, 90)], strict=True):
        pod.update(bound=bound, finished=ended)
    assert spans_of(charts.timeline([own], own.whole_rows).axes[0].collections[1]) == [(0, 5, 40), (0, 60, 90)]


@pytest.mark.parametrize(
    "jobs, seconds",
    [
        pytest.param([job("x", 10, 10, 20), job("y", 10, 30, 80)], 60, id="three times the last start"),
        pytest.param([job("x", 10, 10, 300), job("y", 15, None), job("z", 30, None)], 60, id="or the last arrival"),
        pytest.param([job("x", 10, 10, 11), job("y", 15, None), job("z", 30, None)], 20, id="to the last arrival"),
        pytest.param([job("x", 10, 10, 110)], 100, id="all start at once"),
        pytest.param([job("x", 10, None)], 1, id="nothing starts"),
    ],
)
def test_one_long_job_does_not_squeeze_the_timeline_of_some_jobs(jobs, seconds):
    own = run("a", *jobs, job("not shown", 500, 500), end=600)
    panel, whole = charts.timeline([own], own.whole_rows[:-1]).axes
    assert (panel.get_xlim(), whole.get_xlim()) == (pytest.approx((0, 1.02 * seconds)), (0, 10))


def test_the_timeline_of_all_jobs_lasts_as_long_as_the_replay():
    own = run("a", job("x", 10, 10, 20), job("y", 10, 11, 110), end=110)
    (panel,) = charts.timeline([own], own.whole_rows).axes
    assert panel.get_xlim() == pytest.approx((0, 102))


LOW = dict(name="low", submit=0, duration=100, gpus=4, priority=1)


@pytest.mark.parametrize(
    "jobs, options",
    [
        ([LOW, dict(submit=50, duration=9, gpus=8, priority=9)], dict(evicted="resume")),
        ([LOW], dict(failures=[dict(node="a", down=50, up=60)])),
    ],
    ids=["an eviction that loses nothing", "an outage"],
)
def test_the_timeline_marks_a_stop_even_if_the_job_restarts_at_once(jobs, options):
    nodes = [dict(name="a", gpus=8), dict(name="b", gpus=4)]
    replay = replay_trace(jobs, nodes, retry="on-release", out="run", quiet=True, **options)
    for source in (replay, "run"):
        (panel,) = compare(runs=[source]).chart("timeline").axes
        row = [label.startswith("low") for label in texts(panel.get_yticklabels())].index(True)
        assert panel.lines[0].get_xydata().tolist() == [[50, row]]


def test_the_strip_below_the_timeline_marks_the_evictions_of_the_other_jobs():
    own = run("a", job("x", 0, 0, 10), job("late", 60, 60), end=120)
    own.evictions = [dict(time=90, pod="late-0", id="late")]
    panel, whole = charts.timeline([own], own.whole_rows[:1]).axes
    assert (panel.lines[0].get_xydata().tolist(), whole.lines[0].get_xydata().tolist()) == ([], [[90, 0]])


@pytest.mark.parametrize("count, grid, named", [(4, (2, 2), [0, 2]), (5, (2, 3), [0, 3])])
def test_the_panels_of_many_runs_continue_below_and_each_row_names_the_jobs(count, grid, named):
    own = run("a", job("x", 0, 0, 10))
    figure = charts.timeline([own] * count, own.whole_rows)
    assert places_of(figure) == ([divmod(number, grid[1]) for number in range(count)], grid)
    assert [number for number, axes in enumerate(figure.axes) if len(axes.get_yticks())] == named


# --- every chart ------------------------------------------------------------------------------------------------------

GPU_TIME = dict(capacity=4, useful=1, held=1, lost=1, idle=1)
LONG_NAMES = [
    run(name, *BUSY, gpu_seconds=GPU_TIME) for name in ("a", *(f"kube+mtbf=30d+checkpoint={n}h" for n in range(6)))
]
ROWS = [job(f"training-run-{number:03}", number, number) for number in range(12)]
QUEUES = [job(str(at), 0, 0, gpus=0, queue=f"a-long-name-of-team-{at}") for at in range(8)]
WITH_CAUSES = run("a", *QUEUES, causes=split(capacity=1))


@pytest.mark.quick(every=2)
@pytest.mark.parametrize(
    "draw, arguments",
    [
        (charts.over_time, (LONG_NAMES, 0, 300)),
        (charts.gpu_time, (LONG_NAMES[:2],)),
        (charts.timeline, ([run("a", *ROWS)], run("a", *ROWS).whole_rows)),
        (charts.timeline, ([run("a", *ROWS)], run("a", *ROWS).whole_rows[:3])),
        (charts.time_in_line_cdf, (LONG_NAMES,)),
        (causes_over_time, ([WITH_CAUSES], ["a"], 0, 300)),
    ],
)
def test_no_label_or_legend_is_cut_off_and_none_covers_a_panel(draw, arguments):
    figure = charts.as_figure(draw, *arguments)
    boxes = [each.get_tightbbox() for each in (*figure.legends, *figure.axes)]
    assert all(figure.bbox.contains(*corner) for box in boxes for corner in box.corners())
    panels = [each.get_window_extent() for each in (*figure.legends, *figure.axes)]
    assert not any(one.overlaps(other) for one, other in combinations(panels, 2))


def test_a_name_stays_text_in_the_svg_even_if_the_font_lacks_its_letters():
    with warnings.catch_warnings(action="error"):
        image = charts.svg(charts.gpu_time, [run("$队列$ <b>", gpu_seconds=GPU_TIME)])
    assert image.startswith("<svg ")
    assert ">$队列$ &lt;b&gt;</text>" in image
    assert "<dc:date>" not in image  # so equal runs give equal files
