"""The report's main chart: the jobs in line by cause, the idle GPUs that they want, and who ran where."""

import numpy as np
import pytest
from matplotlib.colors import to_rgb

from gangsched.experiments.report.cause_chart import causes_over_time
from tests.scheduler.experiments.given_results import job, run, split, texts

WHITE = np.ones(3)


def drawn(*runs, start=0, end=150):
    return causes_over_time(runs, [each.name for each in runs], start, end)


def on_cpus(name, created, placed, finished=None, **columns):
    return job(name, created, placed, finished, **dict(gpus=0, cpus=1) | columns)


def in_line(start, end, cause, jobs, idle_gpus=0):
    seconds = end - start
    return dict(start=start, end=end, cause=cause, job_seconds=jobs * seconds, idle_gpu_seconds=idle_gpus * seconds)


def colours_of(legend):
    return {
        name: np.array(to_rgb(patch.get_facecolor()))
        for name, patch in zip(texts(legend.get_texts()), legend.get_patches(), strict=True)
    }


def tops(axes, *places):
    """The upper edge of each layer of a stack."""
    outlines = [layer.get_paths()[0].vertices for layer in axes.collections]
    return [[round(points[abs(points[:, 0] - place) < 0.1, 1].max(), 6) for place in places] for points in outlines]


def paler(colour, strength):
    return WHITE - strength * (WHITE - colour)


def picture_of(axes):
    return np.asarray(axes.images[0].get_array())


def test_the_causes_are_stacked_and_all_runs_have_the_same_scales():
    bins = [
        in_line(60, 300, "capacity", 3, idle_gpus=1),
        in_line(180, 420, "boot", 2, idle_gpus=8),
        in_line(420, 420, "boot", 5),
        in_line(0, 600, "order", 0),
    ]
    busy = run("busy", job("x", 0, 0), bins=bins, causes=split(capacity=1, order=0, boot=1))
    figure = drawn(run("calm", job("x", 0, 0), causes=split(capacity=0)), busy, start=60, end=600)
    calm, (waiting, idle, where) = figure.axes[:3], figure.axes[3:]
    assert tops(waiting, 2, 4, 6, 8) == [[3, 3, 0, 0], [3, 5, 2, 0]]
    assert tops(idle, 2, 4, 6, 8) == [[1, 1, 0, 0], [1, 9, 8, 0]]
    assert waiting.collections[0].get_paths()[0].vertices[:, 0].min() == pytest.approx(1.015)  # of 300 intervals
    causes = colours_of(figure.legends[0])
    assert list(causes) == ["capacity", "boot"]
    assert np.allclose([layer.get_facecolor()[0, :3] for layer in waiting.collections], list(causes.values()))
    assert np.allclose([axes.get_ylim() for axes in figure.axes], [(0, 5.25), (0, 9.45), (1, 0)] * 2)
    assert {axes.get_xlim() for axes in figure.axes} == {(1, 10)}
    assert tuple(where.images[0].get_extent()) == (1, 10, 1, 0)
    assert [axes.get_title() for axes in figure.axes] == ["calm", "", "", "busy", "", ""]
    assert [axes.get_xlabel() for axes in figure.axes] == ["", "", "minutes"] * 2
    titles = ["queued jobs", "idle GPUs\nthat they want", "nodes, by their\nlargest queue"]
    assert [axes.get_ylabel() for axes in figure.axes] == [*titles, "", "", ""]
    assert [texts(axes.texts) for axes in calm] == [["no job was queued"], ["no job was queued"], []]


def test_a_run_without_causes_or_pods_has_empty_panels_and_no_legend():
    figure = drawn(run("a", on_cpus("never", 0, None)))
    waiting, where = figure.axes
    assert (texts(waiting.texts), waiting.get_ylim(), figure.legends) == (["causes not recorded"], (0, 1), [])
    assert (picture_of(where).shape, picture_of(where).min(), where.get_ylim()) == ((1, 300, 3), 1, (1, 0))


def test_a_fifth_run_starts_a_new_block_with_labels_of_its_own():
    figure = drawn(*(run(name, on_cpus("x", 0, 0)) for name in "abcde"))
    boxes = [axes.get_position() for axes in figure.axes]
    assert [axes.get_title() for axes in figure.axes[::2]] == list("abcde")
    assert [box.x0 for box in boxes[:8:2]] == sorted({box.x0 for box in boxes})
    assert boxes[8].x0 == boxes[0].x0
    assert 0 < boxes[9].y0 < boxes[9].y1 < boxes[8].y0 < boxes[8].y1 < boxes[1].y0 < boxes[0].y1 < 1
    assert [at for at, axes in enumerate(figure.axes) if axes.get_ylabel()] == [0, 1, 8, 9]
    assert [at for at, axes in enumerate(figure.axes) if axes.get_yticklabels()] == [0, 1, 8, 9]
    assert [at for at, axes in enumerate(figure.axes) if axes.get_xticklabels()] == [1, 3, 5, 7, 9]


# --- who ran where ----------------------------------------------------------------------------------------------------


def test_a_node_has_the_colour_of_its_largest_queue_and_is_paler_the_less_is_in_use():
    jobs = [
        job("early", 0, 0, 100, gpus=2, node="node-10", queue="_small"),
        job("large", 0, 75, 125.25, gpus=6, node="node-10", queue="large"),
        job("cpu", 0, 0, gpus=None, node="node-9", queue="_small"),
        job("full", 0, 100, node="node-9", queue="large"),
        job("never", 0, None, node="node-1", queue="unseen"),
        job("nowhere", 0, 0, node=None, queue="unseen"),
    ]
    own = run("a", *jobs)
    own.pods.append(own.pods[0] | {"job": "of no job", "node": "node-2"})
    figure = drawn(own, start=25, end=175)
    queues = colours_of(figure.legends[0])
    assert list(queues) == ["large", "_small"]
    large, small = queues.values()
    node_9, node_10 = picture_of(figure.axes[2])[:, [0, 125, 175, 200, 299]]  # from 25, 87.5, 112.5, 125 and 174.5 s
    assert np.allclose(node_9, [WHITE, WHITE, large, large, large])
    assert np.allclose(node_10, [paler(small, 2 / 8), large, paler(large, 6 / 8), paler(large, 3 / 8), WHITE])
    assert (figure.axes[2].get_ylim(), list(figure.axes[2].get_yticks())) == ((2, 0), [0, 1, 2])


def test_a_half_empty_node_is_pale_even_if_its_own_run_never_fills_one():
    packed = run("packed", on_cpus("x", 0, 0), on_cpus("y", 0, 0))
    figure = drawn(run("spread", on_cpus("x", 0, 0), on_cpus("y", 0, 0, node="n2")), packed)
    (colour,) = colours_of(figure.legends[0]).values()
    assert np.allclose(picture_of(figure.axes[1])[:, 0], [paler(colour, 0.5)] * 2)
    assert np.allclose(picture_of(figure.axes[3])[:, 0], [colour, WHITE])


@pytest.mark.parametrize(
    "cpus, strengths",
    [pytest.param((8, 6, None), (1, 0.75, 0), id="CPUs"), pytest.param((0, 0, 0), (1, 0.5, 0.5), id="pods")],
)
def test_without_gpus_a_node_is_as_dark_as_its_cpus_or_else_its_pods(cpus, strengths):
    jobs = [on_cpus(node, 0, 0, node=node, cpus=cpus[at], pods=(2, 1, 1)[at]) for at, node in enumerate("xyz")]
    figure = drawn(run("a", *jobs))
    (colour,) = colours_of(figure.legends[0]).values()
    assert np.allclose(picture_of(figure.axes[1])[:, 0], [paler(colour, each) for each in strengths])


def test_nodes_are_in_the_order_of_their_names_and_numbers():
    nodes = ["a-long-name-2", "a-long-name-10", "b-1"]
    figure = drawn(run("a", *(on_cpus(node, 0, 0, node=node, cpus=3 - at) for at, node in enumerate(nodes))))
    (colour,) = colours_of(figure.legends[0]).values()
    assert np.allclose(picture_of(figure.axes[1])[:, 0], [paler(colour, cpus / 3) for cpus in (3, 2, 1)])


def test_the_eight_queues_that_used_most_in_the_time_shown_have_a_colour():
    jobs = [on_cpus(f"q{size}", 0, 100, 100 + size, node=f"n{size}", queue=f"q{size}") for size in range(2, 10)]
    jobs.append(on_cpus("before", 0, 0, 101, node="n1", queue="mostly before"))
    figure = drawn(run("a", *jobs), run("b", jobs[0]), start=100, end=110)
    queues = colours_of(figure.legends[0])
    assert list(queues) == ["q9", "q8", "q7", "q6", "q5", "q2", "q4", "q3", "other queues"]
    assert np.allclose(picture_of(figure.axes[1])[:2, 0], [queues["other queues"], queues["q2"]])


def test_above_160_nodes_a_row_has_the_mean_of_several():
    figure = drawn(run("a", *(on_cpus(str(at), 0, 0, node=f"n{at}", cpus=1 + (at > 0)) for at in range(161))))
    (colour,) = colours_of(figure.legends[0]).values()
    assert np.allclose(picture_of(figure.axes[1])[:, 0], [paler(colour, 0.75), *[colour] * 159])
    assert figure.axes[1].get_ylim() == (161, 0)
