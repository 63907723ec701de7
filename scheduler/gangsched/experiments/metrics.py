"""The figures by which runs are compared, with their definitions."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from statistics import fmean
from typing import Any, Literal, NamedTuple

from gangsched.documents.columns import duration
from gangsched.replay.results.causes.result import DEFINITION
from gangsched.replay.results.queue_summary import jain
from gangsched.replay.results.spread import SLOWDOWN_BOUND, Spread, bounded_slowdown
from gangsched.replay.results.tables import Row
from gangsched.replay.results.time_in_line import queued_column_in
from gangsched.replay.results.trees import whole_job_rows

Unit = Literal["count", "seconds", "part", "ratio", "index", "hours"]


class Metric(NamedTuple):
    title: str
    unit: Unit
    best: Literal["least", "most", None] = "least"


METRICS = {
    "jobs": Metric("jobs", "count", None),
    "never_placed": Metric("never placed", "count"),
    "unfinished": Metric("placed, not finished", "count", None),
    "wait_mean": Metric("wait, mean", "seconds"),
    "wait_p50": Metric("wait, p50", "seconds"),
    "wait_p90": Metric("wait, p90", "seconds"),
    "wait_p99": Metric("wait, p99", "seconds"),
    "wait_max": Metric("wait, max", "seconds"),
    "completion_mean": Metric("completion, mean", "seconds"),
    "completion_p99": Metric("completion, p99", "seconds"),
    "slowdown_mean": Metric("bounded slowdown, mean", "ratio"),
    "gpu_utilisation": Metric("GPU utilisation", "part", "most"),
    "gpu_utilisation_until_last_arrival": Metric("GPU utilisation to last arrival", "part", "most"),
    "cpu_utilisation": Metric("CPU utilisation", "part", "most"),
    "cpu_utilisation_until_last_arrival": Metric("CPU utilisation to last arrival", "part", "most"),
    "memory_utilisation_until_last_arrival": Metric("memory utilisation to last arrival", "part", "most"),
    "jain_share": Metric("fairness of shares", "index", "most"),
    "jain_waiting": Metric("fairness of waits", "index", "most"),
    "evictions": Metric("evictions", "count"),
    "goodput": Metric("goodput", "part", "most"),
    "gpu_idle": Metric("GPU time idle", "part", None),
    "gpu_held": Metric("GPU time held", "part"),
    "gpu_lost": Metric("GPU time lost", "part"),
    "failed": Metric("failed", "count"),
    "node_hours": Metric("node hours", "hours"),
    **{f"queued_{name}": Metric(f"time in line, {name}", "seconds") for name in ("mean", "p50", "p90", "p99", "max")},
}
QUEUED = tuple(name for name in METRICS if name.startswith("queued_"))
"""The metrics of time in line. They end each row, because scripts read the earlier columns by position."""
OF_JOBS = (
    *("jobs", "never_placed", "unfinished", "failed", "slowdown_mean"),
    *(name for name, metric in METRICS.items() if metric.unit == "seconds"),
)
"""The metrics that any set of jobs has. The others describe the cluster."""
GPU_TIME = {"goodput": "useful", "gpu_idle": "idle", "gpu_held": "held", "gpu_lost": "lost"}
"""Each of these metrics is a part of the summary's ``gpu_seconds``, divided by the capacity."""
OPTIONAL = (
    *("cpu_utilisation_until_last_arrival", "memory_utilisation_until_last_arrival"),
    *(*GPU_TIME, "failed", "node_hours"),
)
"""Metrics that only some runs have.

A run has the utilisation of CPU or memory if that is its main resource. It has the ``GPU_TIME`` metrics if its nodes
have GPUs. It has ``failed`` and ``node_hours`` unless it is a run folder of 0.3.0 or earlier.
"""

SIZE_UNITS = {"gpus": "GPU", "cpus": "CPU", "pods": "pod"}
_OF_SIZE = re.compile(rf"(wait_mean|never_placed)_((?:[0-9]{{1,18}}-)?([0-9]{{1,18}}))_(?:{'|'.join(SIZE_UNITS)})")

DEFINITIONS = {
    "job": "A tree of groups, a PodGroup by itself, or a pod without one.",
    "wait": "From a job's arrival until its minimum number of pods runs. Jobs that were never placed are counted "
    "separately, so read the two together.",
    "time in line": "All time between a job's arrival and its end in which it lacks its minimum, so also after an "
    "eviction or a failure. For a job that never starts, it lasts until the replay ends. Its keys begin with queued.",
    "causes": f"They split {DEFINITION}.",
    "completion": "From a job's arrival to the end of its last pod, for jobs that finished.",
    "placed, not finished": "Jobs that still ran when the replay ended, or were evicted or deleted for good. "
    "Completion and slowdown leave them out.",
    "failed": "Jobs that an eviction or a node's failure ended for good. They lighten the load for all others.",
    "p50, p90, p99": "The smallest value that this percentage of the jobs does not exceed.",
    "bounded slowdown": f"max(1, completion / max(duration, {SLOWDOWN_BOUND} s)), for jobs that finished.",
    "utilisation": "What running pods request, divided by what the nodes offer, over the whole run. The figure to the "
    "last arrival leaves out the tail in which the cluster empties.",
    "goodput": "The part of the GPU time that went into progress that was kept. The rest was idle, held by jobs that "
    "lacked their minimum, or lost to restarts and slowdown.",
    "node hours": "The time of all nodes together until the replay ends. A pool's node counts from its order.",
    "deserved": "A queue's fair part of the cluster, given the weights and the demand of all queues at that moment.",
    "fairness of shares": "Jain's index of each queue's allocated / deserved while it asked for more than it held. "
    "1 is even; 1/n means that one of n queues got everything.",
    "fairness of waits": "Jain's index of the queues' mean waits.",
    "evictions": "How often a running pod was evicted.",
    "gang size": "The GPUs of a job; its CPUs if under a tenth of the jobs ask for GPUs; "
    "its pods if a run records neither.",
    "recorded": "What happened on the real cluster, for the jobs whose start the trace records. Its distance from the "
    "run under that cluster's own policy shows how far to trust the replay.",
}


def is_metric(name: str) -> bool:
    return name in METRICS or _OF_SIZE.fullmatch(name) is not None


def with_real_size(name: str) -> str:
    """``name``, but with the class that holds its upper size: ``wait_mean_8_gpus`` gives ``wait_mean_5-8_gpus``."""
    of_size = _OF_SIZE.fullmatch(name)
    return name.replace(of_size[2], _size_label(_size_class(int(of_size[3])))) if of_size else name


def metric_named(name: str) -> Metric:
    """One of ``METRICS``, or that of a size class, such as ``wait_mean_5-8_gpus``."""
    of_size = _OF_SIZE.fullmatch(name)
    return METRICS[of_size[1] if of_size else name]


def every_metric(summary: Mapping[str, Any], jobs: Sequence[Row]) -> dict[str, float | None]:
    """All metrics of a run by itself, in the order of their columns."""
    metrics = measure(summary, jobs) | size_columns(waits_by_size(jobs, gpus_or_pods([jobs])))
    return metrics | optional_metrics(summary, jobs, size_unit([jobs])) | time_in_line(summary, jobs)


def time_in_line(summary: Mapping[str, Any], jobs: Sequence[Row]) -> dict[str, float | None]:
    """The ``QUEUED`` metrics. They come from ``jobs`` if the summary lacks them, as that of an older release does."""
    spread = summary.get("queued_seconds")
    if spread is None:
        spread = _spread(whole_job_rows(jobs), queued_column_in(jobs[0]) if jobs else "")
    return {name: spread[name.removeprefix("queued_")] if spread["count"] else None for name in QUEUED}


def measure_jobs(jobs: Sequence[Row]) -> Row:
    """The ``OF_JOBS`` metrics of some of a run's jobs, except ``failed``."""
    values = measure(_summary_of(jobs), jobs)
    return {name: value for name, value in values.items() if name in OF_JOBS} | time_in_line({}, jobs)


def _summary_of(jobs: Sequence[Row]) -> Row:
    """The part of a summary that ``measure`` needs."""
    spreads = {"waiting_seconds": _spread(jobs, "wait"), "completion_seconds": _spread(jobs, "completion")}
    return {**spreads, "utilisation": {}}


def _spread(jobs: Sequence[Row], column: str) -> dict[str, float | int]:
    return Spread.of(round(job[column] * 1e9) for job in jobs if job[column] is not None).document()


def measure(summary: Mapping[str, Any], jobs: Sequence[Row]) -> dict[str, float | None]:
    """A value for each of ``METRICS`` that is not ``OPTIONAL`` or ``QUEUED``; None if nothing is measured."""
    jobs = whole_job_rows(jobs)
    waits: dict[str, list[float]] = {}
    for job in jobs:
        if job["wait"] is not None:
            waits.setdefault(job["queue"], []).append(job["wait"])
    finished = (job for job in jobs if job["completion"] is not None)
    slowdowns = [bounded_slowdown(job["completion"], job["wait"] or 0, job["duration"]) for job in finished]
    values = {
        **summary,
        "jobs": len(jobs),
        "never_placed": sum(job["placed"] is None for job in jobs),
        "unfinished": sum(job["placed"] is not None and job["finished"] is None for job in jobs),
        "slowdown_mean": _mean(slowdowns),
        "cpu_utilisation": summary["utilisation"].get("cpu"),
        "jain_waiting": jain([fmean(each) for each in waits.values()]),
        "evictions": summary.get("preemption", {}).get("victims", 0),
    }
    for prefix, spread in (("wait", summary["waiting_seconds"]), ("completion", summary["completion_seconds"])):
        values |= {f"{prefix}_{name}": value for name, value in spread.items() if spread["count"]}
    names = (name for name in METRICS if name not in OPTIONAL and name not in QUEUED)
    return {name: None if values.get(name) is None else round(values[name], 6) for name in names}


def optional_metrics(summary: Mapping[str, Any], jobs: Sequence[Row], unit: str) -> dict[str, float | None]:
    """The metrics that only some traces have. They come last in a row, because scripts read columns by position."""
    values = size_columns(waits_by_size(jobs, unit)) if unit == "cpus" else {}
    if (name := f"{summary.get('main_resource')}_utilisation_until_last_arrival") in OPTIONAL:
        values[name] = summary["main_utilisation_until_last_arrival"]
    if summary.get("recorded"):
        values["recorded_wait_mean"] = summary["recorded"]["waiting_seconds"]["mean"]
    if (time := summary.get("gpu_seconds")) and time["capacity"]:
        values |= {name: round(time[part] / time["capacity"], 6) for name, part in GPU_TIME.items()}
    if "failed" in summary:
        values["failed"] = summary["failed"]
    if "node_seconds" in summary:
        values["node_hours"] = round(summary["node_seconds"] / 3600, 6)
    return values


def as_recorded(jobs: Sequence[Row]) -> list[Row]:
    """The jobs whose start the trace records, with their recorded times in place of the simulated ones."""
    return [
        {**job, "wait": wait, "completion": None if job["duration"] is None else wait + job["duration"]}
        for job in whole_job_rows(jobs)
        if (wait := job.get("recorded_wait")) is not None
    ]


def measure_recorded(jobs: Sequence[Row], unit: str) -> Row:
    """The metrics that can be computed from recorded times. ``jobs`` comes from ``as_recorded``."""
    summary = _summary_of(jobs)
    known = ("jobs", "wait_", "completion_", "slowdown_", "jain_waiting")
    values = {name: value for name, value in measure(summary, jobs).items() if name.startswith(known)}
    return {"waiting_seconds": summary["waiting_seconds"], **values, **size_columns(waits_by_size(jobs, unit))}


def measure_recorded_waits(waits: Mapping[str, Any]) -> Row:
    """The metrics of ``measure_recorded`` that can be computed from a summary's ``recorded.waiting_seconds`` alone."""
    metrics = {f"wait_{name}": value for name, value in waits.items() if f"wait_{name}" in METRICS}
    return {"waiting_seconds": dict(waits), "jobs": waits["count"], **metrics}


def idle_warnings(jobs: Sequence[Row]) -> list[str]:
    """Warn if no job arrives, or the first arrives late, as in a slice from the middle of a trace."""
    if not jobs:
        return ["no job arrived before the replay ended; --until counts from time 0 of the trace"]
    return late_start_warnings([job["created"] for job in jobs])


def late_start_warnings(arrivals: Sequence[float]) -> list[str]:
    """Warn if the idle time before the first arrival, in seconds, is long enough to distort utilisation."""
    first = min(arrivals, default=0)
    if first < 3600 or first < 0.1 * max(arrivals):
        return []
    return [
        f"the first job arrives after {shown(first, 'seconds')}, and utilisation counts that idle time; "
        "shift the submit times to start at 0"
    ]


def _mean(values: Sequence[float]) -> float | None:
    return round(fmean(values), 6) if values else None


def size_unit(runs: Sequence[Sequence[Row]]) -> str:
    """The column that measures gang size. It is ``cpus`` if over ten times as many jobs request CPUs as GPUs."""

    def asking(jobs: Sequence[Row], unit: str) -> int:
        return sum(bool(job.get(unit)) for job in jobs)

    return "cpus" if all(asking(jobs, "cpus") > 10 * asking(jobs, "gpus") for jobs in runs) else gpus_or_pods(runs)


def gpus_or_pods(runs: Sequence[Sequence[Row]]) -> str:
    """The unit of the size classes that every run reports. Classes by CPU count are in ``optional_metrics``."""
    return "gpus" if all(any(job["gpus"] for job in jobs) for jobs in runs) else "pods"


def waits_by_size(jobs: Sequence[Row], unit: str) -> list[Row]:
    """One row for each class of sizes that has jobs: 0, 1, 2, 3-4, 5-8 and so on."""
    classes: dict[int, list[float | None]] = {}
    for job in whole_job_rows(jobs):
        size = int(-(-(job[unit] or 0) // 1))
        classes.setdefault(_size_class(size), []).append(job["wait"])
    rows = []
    for most, every in sorted(classes.items()):
        waits = [wait for wait in every if wait is not None]
        counts = {"jobs": len(every), "never_placed": len(every) - len(waits)}
        rows.append({"unit": unit, "size": _size_label(most), "up_to": most, **counts, "wait_mean": _mean(waits)})
    return rows


def _size_class(size: int) -> int:
    """The largest size in the same class, which is 0 or a power of two."""
    return 1 << (size - 1).bit_length() if size else 0


def _size_label(most: int) -> str:
    return f"{most // 2 + 1}-{most}" if most > 2 else str(most)


def size_columns(sizes: Iterable[Row]) -> dict[str, float | None]:
    """The rows of ``waits_by_size`` as flat metrics, such as ``wait_mean_5-8_gpus``."""
    return {f"{name}_{row['size']}_{row['unit']}": row[name] for row in sizes for name in ("wait_mean", "never_placed")}


def shown(value: float | None, unit: Unit) -> str:
    """A value for people."""
    if value is None:
        return "-"
    if unit == "seconds":
        return duration(round(value * 1e9))
    if unit == "count":
        return f"{value:,.1f}".removesuffix(".0")
    return f"{value:.1%}" if unit == "part" else f"{value:,.{3 if unit == 'index' else 2}f}"
