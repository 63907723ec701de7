"""The charts and tables that the report folds away."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from gangsched.experiments.judging.metrics import shown
from gangsched.experiments.judging.sizes import size_unit
from gangsched.experiments.report import charts
from gangsched.experiments.report.cause_chart import causes_over_time
from gangsched.experiments.report.markup import folded, folded_chart, table, tag
from gangsched.experiments.run import Run
from gangsched.replay.results.causes.text import LEGEND, cell, present, total_of
from gangsched.replay.results.tables import Row

MOST_ROWS = 1000


def details(
    runs: Sequence[Run], by_size: Sequence[Row], recorded: Sequence[float], start: float, end: float
) -> Iterator[str]:
    """``recorded`` holds the trace's own waits. The charts over time run from ``start`` to ``end``."""
    yield from _causes_by_queue(runs)
    yield folded("Longest waits", *_longest_waits(runs))
    yield folded_chart(
        "Time queued",
        "Higher is better. Unlike the wait, this includes the time after an eviction or a failure.",
        charts.svg(charts.time_in_line_cdf, runs),
    )
    yield folded_chart(
        "Waiting time",
        "Higher is better. A curve that stays below 100 % has jobs that were never placed.",
        charts.svg(charts.waiting_cdf, runs, recorded),
    )
    yield folded_chart(
        "Waiting by gang size",
        "A policy that starves large gangs has tall bars on the right. n is the number of jobs.",
        charts.svg(charts.waiting_by_size, runs, by_size),
    )
    yield folded_chart(
        "Utilisation and backlog",
        "Where curves are equal, one hides the other.",
        charts.svg(charts.over_time, runs, start, end),
    )
    yield from _gpu_time(runs)
    yield from _timeline(runs)
    yield from _queues(runs, start, end)


def every_chart(
    runs: Sequence[Run],
    labels: Sequence[str],
    by_size: Sequence[Row],
    recorded: Sequence[float],
    start: float,
    end: float,
) -> dict[str, tuple[Callable[..., Any], *tuple[object, ...]]]:
    """The function and the arguments of each chart that the report has for these runs, by name."""
    every: dict[str, tuple[Callable[..., Any], *tuple[object, ...]]] = {
        "causes": (causes_over_time, runs, labels, start, end),
        "time_in_line": (charts.time_in_line_cdf, runs),
        "waiting": (charts.waiting_cdf, runs, recorded),
        "waiting_by_size": (charts.waiting_by_size, runs, by_size),
        "utilisation": (charts.over_time, runs, start, end),
    }
    if measured := _with_gpu_time(runs):
        every["gpu_time"] = charts.gpu_time, measured
    if jobs := charts.timeline_jobs(runs[0]):
        every["timeline"] = charts.timeline, runs, jobs
    resource, sizes = _sizes_of_queues(runs)
    if resource and sizes:
        largest = [name for name, _ in sizes.most_common(charts.MOST_QUEUES)]
        every["queues"] = charts.queue_shares, runs, largest, resource, start, end
    return every


def _causes_by_queue(runs: Sequence[Run]) -> Iterator[str]:
    elements = []
    for run in runs:
        if splits := run.summary.get("causes_by_queue"):
            causes = present(splits.values())
            longest = sorted(splits.items(), key=lambda item: -total_of(item[1]))[:MOST_ROWS]
            rows = ([queue, *(cell(split, cause) for cause in causes)] for queue, split in longest)
            elements += [tag("h3", run.name), table([["queue", *causes], *rows])]
    if elements:
        yield folded("Causes by queue", tag("p", f"Each cell has the {LEGEND}."), *elements)


def _with_gpu_time(runs: Sequence[Run]) -> list[Run]:
    """The folders of older releases do not have these figures."""
    return [run for run in runs if run.summary.get("gpu_seconds", {}).get("capacity")]


def _gpu_time(runs: Sequence[Run]) -> Iterator[str]:
    if measured := _with_gpu_time(runs):
        text = "Each bar is a run's capacity from its start to its end. Its useful part is the goodput."
        yield folded_chart("Where the GPU time went", text, charts.svg(charts.gpu_time, measured))


def _timeline(runs: Sequence[Run]) -> Iterator[str]:
    if jobs := charts.timeline_jobs(runs[0]):
        text = "A job waits along the thin line and runs along the bar."
        if len(jobs) < (total := len(runs[0].whole_rows)):
            text += f" Of {total:,} jobs, these {len(jobs)} arrived around the longest wait under {runs[0].name}."
        yield folded_chart("Timeline of jobs", text, charts.svg(charts.timeline, runs, jobs))


def _sizes_of_queues(runs: Sequence[Run]) -> tuple[str, Counter[str]]:
    """The resource whose shares are shown, or '', and how much of it each queue deserved."""
    used = {row["resource"] for run in runs for row in run.shares}
    resource = min(used, key=lambda name: (not name.endswith("/gpu"), "/" not in name, name), default="")
    if "cpu" in used and size_unit([run.jobs for run in runs]) == "cpus":
        resource = "cpu"
    sizes: Counter[str] = Counter()
    for queues in (run.summary.get("queues", {}) for run in runs):
        sizes.update({name: queue["deserved"].get(resource, 0) for name, queue in queues.items()})
    return resource, sizes


def _queues(runs: Sequence[Run], start: float, end: float) -> Iterator[str]:
    title, (resource, sizes) = "Allocated against deserved", _sizes_of_queues(runs)
    means = [run.summary.get("queues", {}) for run in runs]
    if not resource or not sizes:
        yield folded(title, tag("p", "These runs did not record the shares of queues."))
        return
    names = [name for name, _ in sizes.most_common(MOST_ROWS)]
    drawn = names[: charts.MOST_QUEUES]
    text = "A solid line shows what a queue held, and a dotted line what it deserved."
    text += f" The {len(drawn)} largest of {len(sizes):,} queues are drawn." if len(drawn) < len(sizes) else ""
    chart = charts.svg(charts.queue_shares, runs, drawn, resource, start, end)

    def means_of(queue: Row | None) -> str:
        if queue is None:
            return "-"
        held, deserved = (queue[column].get(resource, 0) for column in ("allocated", "deserved"))
        waits = queue["waiting_seconds"]
        return f"{held:,.1f} / {deserved:,.1f} ({shown(waits['mean'] if waits['count'] else None, 'seconds')})"

    legend = tag("p", "Each cell shows means over the whole run, as allocated / deserved (wait).")
    rows = ([name, *(means_of(queues.get(name)) for queues in means)] for name in names)
    yield folded_chart(title, text, chart, legend, table([["queue", *(run.name for run in runs)], *rows]))


def _longest_waits(runs: Sequence[Run]) -> Iterator[str]:
    yield tag(
        "p",
        "The time includes waits after an eviction or a failure. "
        "For a finer answer on the first wait, add --why JOB to the run's command under Reproduce.",
    )
    unit, title = ("cpus", "CPUs") if size_unit([run.jobs for run in runs]) == "cpus" else ("gpus", "GPUs")
    for run in runs:
        rows: list[Sequence[str | list[str]]] = [["job", "queue", "pods", title, "arrived", "waited", "causes"]]
        for job, _ in run.longest_waits():
            causes = ["{share:.0%} {cause}: {example}".format(**each) for each in run.causes.get(job[run.own.id], ())]
            causes += [f"never placed: {job['why']}"] if job["placed"] is None else []
            sizes = ("-" if job[column] is None else f"{job[column]:,}" for column in ("pods", unit))
            times = (shown(time, "seconds") for time in (job["created"], job[run.own.queued]))
            rows.append([job["name"], job["queue"], *sizes, *times, causes or "not recorded"])
        yield tag("h3", run.name) + (table(rows, "waits") if len(rows) > 1 else tag("p", "No job waited."))
