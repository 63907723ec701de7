"""Results show as their text in a notebook, and the report's charts are figures."""

import pytest
from matplotlib.figure import Figure

from gangsched import Engine, GangschedError, compare, replay_trace, sweep
from gangsched_framework.testing import make_node, make_pod

JOBS = [{"submit": at, "duration": 100, "gpus": 8, "queue": f"q{at}"} for at in range(70)]
CHARTS = ("time_in_line", "waiting", "waiting_by_size", "causes", "utilisation", "gpu_time", "timeline", "queues")


class Printer(list):
    """The part of IPython's pretty printer that a result uses."""

    text = list.append

    def break_(self):
        self.append("\n")


def displayed(result):
    result._repr_pretty_(printer := Printer(), False)
    return "".join(printer)


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_notebook_shows_all_of_a_text_and_repr_one_screen():
    replay = replay_trace(JOBS, "1x8gpu", policy="drf", quiet=True)
    assert displayed(replay) == str(replay)
    assert len(repr(replay).splitlines()) == 60 < len(str(replay).splitlines())
    for result in (compare(JOBS[:3], "1x8gpu", quiet=True), sweep(JOBS[:3], "1x8gpu", quiet=True, processes=1)):
        assert displayed(result) == repr(result) == result.text()


def test_an_answer_of_why_shows_as_its_text_and_not_as_the_objects_of_its_remedies():
    engine = Engine()
    engine.apply(make_node("n").capacity(gpu=4, pods=9).obj(), make_pod("a").requests(gpu=8).obj())
    answer = engine.why("a")
    assert displayed(answer) == repr(answer) == answer.text()
    assert answer.remedies
    assert "Change(" not in repr(answer.remedies)


@pytest.mark.slow
def test_each_chart_of_the_report_is_a_figure():
    result = compare(JOBS[:2], "1x8gpu", policy="fifo", causes=True, quiet=True)
    assert all(isinstance(result.chart(name), Figure) for name in CHARTS)
    assert result.chart()._repr_png_().startswith(b"\x89PNG")
    with pytest.raises(GangschedError, match="timeline"):
        result.chart("timelines")


def test_the_charts_name_their_sizes_and_say_why_a_panel_is_empty():
    result = compare(JOBS[:1], "1x8gpu", policy="fifo", causes=True, quiet=True)
    (label,) = result.chart("waiting_by_size").axes[0].get_xticklabels()
    assert label.get_text().endswith("n = 1")
    assert "no job was queued" in [text.get_text() for axes in result.chart("causes").axes for text in axes.texts]


def test_the_distribution_of_time_in_line_counts_the_time_after_an_eviction_but_no_job_that_never_starts():
    jobs = [
        {"submit": 0, "duration": 100, "gpus": 8, "priority": 0},
        {"submit": 10, "duration": 1000, "gpus": 8, "priority": 9},
        {"submit": 20, "duration": 1, "gpus": 16, "priority": 0},
    ]
    result = compare(jobs, "1x8gpu", retry="on-release", quiet=True)

    def share_within(name, seconds):
        times, shares = result.chart(name).axes[0].lines[0].get_data()
        return shares[times <= seconds][-1]

    assert [share_within("time_in_line", 500), share_within("time_in_line", 2000)] == [1 / 3, 2 / 3]
    assert share_within("waiting", 500) == 2 / 3


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_draws_cost_against_the_metric_of_its_goal():
    result = sweep(JOBS[:2], "1..2x8gpu,model=A", policy="fifo", price="A=1", require="queued_max<=0", quiet=True)
    met, missed = (points.get_offsets().tolist() for points in result.chart().axes[0].collections)
    assert (met, missed) == ([[48, 0]], [[24, 99]])
