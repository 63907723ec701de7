"""The main chart of the report. Each run has three panels: waiting jobs, wanted idle GPUs, and who ran where."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from matplotlib.colors import to_rgb
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from gangsched.experiments.judging.sizes import size_unit
from gangsched.experiments.report.charts import POINTS, Floats, middles, short, span_means, time_unit
from gangsched.experiments.report.figure import Chart
from gangsched.experiments.run import Run
from gangsched.experiments.share_periods import end_of
from gangsched.replay.results.causes.text import present

_MOST_ACROSS = 4
_MOST_ROWS = 160
"""With more nodes, each row of the last panel stands for several."""

_CAUSE_COLOURS = {
    "capacity": "#8c95a6",
    "fragmentation": "#d55e00",
    "topology": "#f0c05a",
    "queue": "#0072b2",
    "order": "#7cc7e8",
    "other": "#3b3b3b",
}
_NEW_CAUSE = "#009e73"
_QUEUE_COLOURS = ("#117733", "#aa4499", "#332288", "#999933", "#44aa99", "#cc6677", "#882255", "#a6761d")
_OTHER_QUEUES = "#b5b5b5"

_WIDTH, _PANEL, _TITLE, _AXIS, _LEGEND = 10, 1.35, 0.3, 0.5, 0.35
"""In inches."""


class _Stays(NamedTuple):
    """The runs of pods. ``amount`` is their GPUs, or in a trace without GPUs their CPUs."""

    node: list[str]
    queue: list[str]
    start: Floats
    end: Floats
    amount: Floats


class _Use(NamedTuple):
    """For each row of nodes and interval: the amount in use on a node, and the colour of the largest queue."""

    per_node: Floats
    colour: Floats


def causes_over_time(runs: Sequence[Run], labels: Sequence[str], start: float, end: float) -> Figure:
    edges, (unit, seconds) = np.linspace(start, end, POINTS + 1), time_unit(end)
    counted = size_unit([run.jobs for run in runs])
    stacks = {"job_seconds": "queued jobs", "idle_gpu_seconds": "idle GPUs\nthat they want"}
    if counted != "gpus":
        del stacks["idle_gpu_seconds"]
    causes = present(run.summary.get("causes", {}) for run in runs)
    cause_colours = {cause: _CAUSE_COLOURS.get(cause, _NEW_CAUSE) for cause in causes}
    stays = [_stays_of(run, counted) for run in runs]
    nodes = sorted({node for each in stays for node in each.node}, key=_naturally)
    queue_colours = _queue_colours(stays, start, end)
    uses = [_use_of(each, nodes, queue_colours, edges) for each in stays]
    fullest = max(use.per_node.max() for use in uses)

    figure, columns = _panels(len(runs), len(stacks) + 1)
    for run, label, use, (*above, where) in zip(runs, labels, uses, columns, strict=True):
        above[0].set_title(short(label, 100 // min(len(runs), _MOST_ACROSS)), size=10, weight="bold")
        for axes, key in zip(above, stacks, strict=True):
            _stack(axes, run, key, cause_colours, edges, seconds)
        extent = start / seconds, end / seconds, max(len(nodes), 1), 0
        where.imshow(_picture(use, fullest), aspect="auto", interpolation="none", extent=extent)
        where.set(xlim=extent[:2], xlabel=unit)
        where.grid(visible=False)
    for row in zip(*columns, strict=True):  # one scale for all runs
        limits = row[0].get_ylim() if row[0].images else (0, max(1, *(axes.get_ylim()[1] for axes in row)))
        for axes in row:
            axes.set_ylim(limits)
    for column in columns[::_MOST_ACROSS]:
        for axes, title in zip(column, (*stacks.values(), "nodes, by their\nlargest queue"), strict=True):
            axes.set_ylabel(title)
    _legend(figure, list(cause_colours.items()), "upper center")
    unnamed = [("other queues", _OTHER_QUEUES)] if any(set(each.queue) - set(queue_colours) for each in stays) else []
    _legend(figure, [*queue_colours.items(), *unnamed], "lower center")
    return figure


def _panels(runs: int, rows: int) -> tuple[Chart, list[list[Any]]]:
    """A column of panels for each run. Further runs continue in a block below."""
    across = min(runs, _MOST_ACROSS)
    blocks, block_height = -(-runs // across), _TITLE + rows * _PANEL + _AXIS
    height = 2.5 * _LEGEND + blocks * block_height
    figure, columns = Chart((_WIDTH, height)), []
    for block in range(blocks):
        top = height - _LEGEND - block * block_height - _TITLE
        sides: dict[str, Any] = {"left": 0.08, "right": 0.985, "top": top / height}
        grid = figure.add_gridspec(
            rows, across, **sides, bottom=(top - rows * _PANEL) / height, wspace=0.08, hspace=0.12
        )
        for place in range(min(across, runs - block * across)):
            columns.append([figure.add_subplot(grid[row, place]) for row in range(rows)])
            for row, axes in enumerate(columns[-1]):
                axes.tick_params(labelleft=place == 0, labelbottom=row == rows - 1)
                axes.xaxis.set_major_locator(MaxNLocator(16 // max(across, 2), steps=[1, 2, 5, 10]))
                axes.yaxis.set_major_locator(MaxNLocator(4, integer=True))
    return figure, columns


def _stack(axes: Any, run: Run, key: str, colours: Mapping[str, str], edges: Floats, seconds: int) -> None:
    axes.set_xlim(edges[0] / seconds, edges[-1] / seconds)
    if not run.cause_bins:
        text = "no job was queued" if "causes" in run.summary else "causes not recorded"
        axes.text(0.5, 0.5, text, transform=axes.transAxes, ha="center", va="center", color="#666666")
        return
    spans: dict[str, list[tuple[float, float, float]]] = {cause: [] for cause in colours}
    for row in run.cause_bins:
        if row["cause"] in spans and row["start"] < row["end"]:
            spans[row["cause"]].append((row["start"], row["end"], row[key] / (row["end"] - row["start"])))
    means = [span_means(own, edges) for own in spans.values()]
    axes.stackplot(middles(edges) / seconds, means, colors=list(colours.values()), linewidth=0)


def _legend(figure: Chart, colours: Sequence[tuple[str, str]], place: Any) -> None:
    if not colours:
        return
    handles = [Patch(color=colour) for _, colour in colours]
    labels = [short(name, 24) for name, _ in colours]
    in_a_row = len(labels) if sum(len(label) + 7 for label in labels) < 130 else 5
    figure.add_legend(handles, labels, columns=in_a_row, loc=place, handlelength=1)


# --- who ran where ----------------------------------------------------------------------------------------------------


def _stays_of(run: Run, counted: str) -> _Stays:
    jobs = {job["job"]: job for job in run.jobs}
    pods = [pod for pod in run.pods if pod["bound"] is not None and pod["node"] and pod["job"] in jobs]

    def amount(pod: Mapping[str, Any]) -> float:
        job = jobs[pod["job"]]
        return {"gpus": pod["gpus"], "cpus": (job.get("cpus") or 0) / (job["pods"] or 1), "pods": 1}[counted] or 0

    times = np.array([(pod["bound"], end_of(pod, run.end), amount(pod)) for pod in pods], float).reshape(-1, 3)
    queues = [str((run.job_of(pod) or jobs[pod["job"]])["queue"]) for pod in pods]
    return _Stays([pod["node"] for pod in pods], queues, *times.T)


def _naturally(name: str) -> list[str]:
    """A sort key that puts node-2 before node-10."""
    return [part.zfill(20) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def _queue_colours(stays: Sequence[_Stays], start: float, end: float) -> dict[str, str]:
    """The queues that used most get a colour, which is the same in all runs."""
    used: Counter[str] = Counter()
    for each in stays:
        shown = each.amount * (each.end.clip(start, end) - each.start.clip(start, end))
        for queue, amount in zip(each.queue, shown.tolist(), strict=True):
            used[queue] += amount
    return {queue: colour for (queue, _), colour in zip(used.most_common(), _QUEUE_COLOURS, strict=False)}


def _use_of(stays: _Stays, nodes: Sequence[str], colours: Mapping[str, str], edges: Floats) -> _Use:
    rows = max(1, min(len(nodes), _MOST_ROWS))
    row_of = {node: at * rows // len(nodes) for at, node in enumerate(nodes)}
    layer_of = {queue: at for at, queue in enumerate(colours)}
    lines = [
        layer_of.get(queue, len(colours)) * rows + row_of[node]
        for node, queue in zip(stays.node, stays.queue, strict=True)
    ]

    # Up to an edge, a pod has used amount × (edge - start), less the same from its end on.
    rate, offset = np.zeros((2, (len(colours) + 1) * rows, len(edges) + 1))
    for times, amounts in ((stays.start, stays.amount), (stays.end, -stays.amount)):
        cells = np.array(lines, int), np.searchsorted(edges, times)
        np.add.at(rate, cells, amounts)
        np.add.at(offset, cells, amounts * (times - edges[0]))
    used_so_far = rate.cumsum(axis=1)[:, :-1] * (edges - edges[0]) - offset.cumsum(axis=1)[:, :-1]
    used = np.diff(used_so_far).reshape(len(colours) + 1, rows, -1) / np.diff(edges)

    per_node = used.sum(axis=0) / np.bincount(list(row_of.values()) or [0])[:, None]
    palette = np.array([to_rgb(colour) for colour in (*colours.values(), _OTHER_QUEUES)])
    return _Use(per_node, palette[used.argmax(axis=0)])


def _picture(use: _Use, fullest: float) -> Floats:
    """A pixel for each node and interval. It is paler the less is in use, against the ``fullest`` node of any run."""
    strength = (use.per_node / max(fullest, 1e-6)).clip(0, 1)[..., None]
    picture: Floats = 1 - strength * (1 - use.colour)
    return picture
