"""Draws the chart of a sweep, which plots each setting's cost against the metric of the first goal."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from matplotlib.ticker import FuncFormatter, PercentFormatter

from gangsched.experiments.judging.cheapest import Choice, Judged
from gangsched.experiments.judging.goals import Goal
from gangsched.experiments.judging.headline import headline_of
from gangsched.experiments.judging.metrics import METRICS, metric_named
from gangsched.experiments.report.charts import short, time_unit
from gangsched.experiments.report.figure import Chart
from gangsched.experiments.text.cheapest_text import Names, measured, title_of

_MOST_PANELS = 6
_MOST_NAMED = 12
_STYLES: dict[str, Any] = {
    "meets the goals": {"color": "#009e73"},
    "meets them, but not in every resample": {"facecolors": "white", "edgecolors": "#009e73"},
    "misses them": {"color": "#d55e00", "marker": "x"},
    "setting": {"color": "#0072b2"},
}


def cost_against_goal(choice: Choice) -> Chart:
    """Return a chart that plots the cost of each cluster and policy of a sweep against one metric.

    The metric is that of the user's first goal that is not about cost, such as the p90 in ``queued_p90<=2h``. Without
    such a goal, it is the p90 of the delay or time queued. The chart has one panel for each combination of trace and
    load, up to six panels.
    """
    groups, names = choice.rivals[:_MOST_PANELS], Names(choice.candidates)
    figure = Chart((9, 0.4 + 3.4 * len(groups)), layout="constrained")
    if len(groups) < len(choice.rivals):
        figure.suptitle(f"The first {len(groups)} of {len(choice.rivals):,} traces and loads", size=9)
    for rivals in groups:
        axes = figure.add_subplot(len(groups), 1, groups.index(rivals) + 1)
        axes.set_title(short(names.demand(rivals[0].candidate), 80), loc="left", size=9, weight="bold")
        _draw(axes, rivals, choice, names)
    return figure


def _draw(axes: Any, rivals: Sequence[Judged], choice: Choice, names: Names) -> None:
    goal = next((each for each in choice.goals if each.metric != choice.cost_metric), None)
    headline = headline_of(each.on_trace.whole.metrics for each in choice.candidates if each.on_trace is not None)
    metric = metric_named(headline.metric("p90") if goal is None else goal.metric)
    title = metric.title if goal is None else title_of(goal, choice)
    heights, limit = _heights(rivals, goal, metric.name), _limit(rivals, goal)
    unit, scale = time_unit(max([limit or 0, *heights.values()])) if metric.unit == "seconds" else ("", 1)
    scale = 3600 if metric.unit == "resource_seconds" else scale  # its title says hours
    _mark(axes, {each: (choice.cost_of(each), value / scale) for each, value in heights.items()}, choice, names)
    if goal is not None and limit is not None:
        axes.axhline(limit / scale, color="#444444", linestyle="--", label=goal.text)
    axes.set(xlabel=METRICS[choice.cost_metric].title, ylabel=f"{title} ({unit})" if unit else title, ylim=(0, None))
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:,.10g}"))
    if metric.unit == "part":
        axes.yaxis.set_major_formatter(PercentFormatter(1))
    if choice.goals and heights:
        axes.legend(frameon=False)


def _heights(rivals: Sequence[Judged], goal: Goal | None, metric: str) -> dict[Judged, float]:
    values = {each: each.candidate.metric(metric) if goal is None else measured(each, goal) for each in rivals}
    return {each: value for each, value in values.items() if value is not None}


def _limit(rivals: Sequence[Judged], goal: Goal | None) -> float | None:
    """Return the threshold of a goal, such as the two hours of ``queued_p90<=2h``, for drawing as a line.

    Returns None if there is no single threshold. For example, ``queued_p90<=1.2x`` with ``--by queue`` gives each queue
    its own threshold: 1.2 times that queue's value in the sweep's first setting.
    """
    limits = {each["limit"] for own in rivals for each in own.verdicts if goal and each["goal"] == goal.text}
    return limits.pop() if len(limits) == 1 else None


def _mark(axes: Any, points: Mapping[Judged, tuple[float, float]], choice: Choice, names: Names) -> None:
    """Plot a point for each cluster and policy of a sweep, and label the cheapest that meets the user's goals.

    If none meets the goals, every point is labelled, provided that there are at most 12 points. ``points`` maps each
    sweep result to its coordinates, and must be sorted by cost.
    """
    for label, style in _STYLES.items():
        if own := [point for each, point in points.items() if _state(each, choice) == label]:
            axes.scatter(*zip(*own, strict=True), label=label, zorder=3, clip_on=False, **style)
    cheapest = [each for each in points if each.may_win][:1]
    arrow = {"arrowstyle": "-", "color": "#444444"}
    for each in cheapest or (points if len(points) <= _MOST_NAMED else ()):
        name = short(names.of(each.candidate))
        axes.annotate(name, points[each], (12, 28), textcoords="offset points", size=8, arrowprops=arrow)


def _state(judged: Judged, choice: Choice) -> str:
    if not choice.goals:
        return "setting"
    if not judged.is_met:
        return "misses them"
    return "meets the goals" if judged.is_always_met else "meets them, but not in every resample"
