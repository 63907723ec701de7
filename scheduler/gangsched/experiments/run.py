"""One finished run as plain data, from a replay or from a run folder of any release."""

from __future__ import annotations

import csv
import json
import math
import os
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any

from attrs import Factory, define, field

from gangsched.experiments.measuring import of_run, whole_job
from gangsched.experiments.metrics import WholeJob
from gangsched.experiments.policies import Options
from gangsched.replay.results.causes.result import BIN_COLUMNS, SHARE_KEYS
from gangsched.replay.results.records import Span
from gangsched.replay.results.tables import GROUP_COLUMNS, POD_COLUMNS, Row, own_column
from gangsched.replay.results.time_in_line import PodTimes, length, queued_column_in, spans_from_pods, spans_of_tree
from gangsched.replay.results.trees import LOST, lost_column_in, root_of, whole_job_rows
from gangsched.replay.run import File, Replay
from gangsched.traces.times import SECOND, seconds
from gangsched_framework.errors import InputError, unreadable
from gangsched_framework.objects import COMPOSITE_POD_GROUP, DEFAULT_QUEUE

_TIMES = ("created", "placed", "bound", "finished", "deleted", "duration", "time", "recorded_wait")
_NUMBERS = frozenset({*_TIMES, "pods", "minimum", "row", "gpus", "cpus", "allocated", "deserved", "share"})
_NUMBERS_OF_BINS = frozenset(BIN_COLUMNS) - {"cause"}
_OWN_COLUMNS = frozenset({*GROUP_COLUMNS, *POD_COLUMNS})
_NEVER_EMPTY = frozenset({"pod", "created", "pods", "time", "resource", "allocated", "deserved"})
_NUMBERED_JOB = re.compile("job-[0-9]{6}")
_END_OF_HISTORY = ["estimated", "recorded_queued"]
"""The last columns of a history's groups.csv. Anywhere else, these names belong to the trace and hold text."""


@define(repr=False, slots=False)
class Run:
    """The summary and tables of ``Replay``. ``causes`` says, by job, why the longest waits happened."""

    name: str
    options: Options
    summary: dict[str, Any]
    jobs: list[Row]
    pods: list[Row]
    shares: list[Row]
    causes: dict[str, list[Row]] = field(factory=dict)
    trace_sha256: str | None = None
    failed: frozenset[str] = field(default=frozenset(), kw_only=True)
    """The jobs that have failed, each by the key of its root."""
    cause_bins: list[Row] = field(factory=list, kw_only=True)
    """The table ``Replay.causes``."""
    warnings: Sequence[str] = field(default=Factory(lambda run: run.summary.get("warnings", ()), True), kw_only=True)
    load: float = field(default=1, kw_only=True)
    cut: int | None = field(default=None, kw_only=True)
    """When ``until`` ended the replay, in nanoseconds, if the trace goes on after that."""

    @classmethod
    def of(cls, name: str, options: Options, replay: Replay, *, only_figures: bool = False) -> Run:
        """With ``only_figures``, it leaves out the large tables that no metric needs."""
        records = replay.figures.records
        failed = frozenset(job.root or job.key for job in records.jobs if job.failed)
        has_unfinished = any(job.placed is not None and job.finished is None for job in records.jobs)
        pods = replay.pods if has_unfinished or not only_figures else []
        tables = replay.jobs, pods, [] if only_figures else replay.shares
        cut = records.end if records.has_later_arrivals else None
        run = cls(name, options, replay.summary, *tables, failed=failed, cause_bins=replay.causes, cut=cut)
        if (causes := replay.figures.causes) is not None:
            run.causes = {job["job"]: causes.of_wait(whole_key(job), job["created"]) for job, _ in run.longest_waits()}
        return run

    @cached_property
    def whole_rows(self) -> list[Row]:
        """The rows of ``jobs``, with one for each tree."""
        return whole_job_rows(self.jobs)

    @cached_property
    def whole_jobs(self) -> list[WholeJob]:
        """One for each of ``whole_rows``."""
        queued, lost = (queued_column_in(self.jobs[0]), lost_column_in(self.jobs[0])) if self.jobs else ("", "")

        def measured(row: Row) -> WholeJob:
            if row["finished"] is not None:
                return whole_job(row, queued, lost)
            has_failed = whole_key(row) in self.failed
            is_stopped = row["placed"] is not None and (has_failed or whole_key(row) in self._below_minimum)
            return whole_job(row, queued, lost, has_failed=has_failed, is_stopped=is_stopped)

        return list(map(measured, self.whole_rows))

    @cached_property
    def metrics(self) -> Row:
        return of_run(self.summary, self.whole_jobs)

    @cached_property
    def _below_minimum(self) -> set[str]:
        """The whole jobs that had started, and at the end have pods that wait and too few that run."""
        left = [pod for pod in self.pods if pod["finished"] is None and pod["deleted"] is None]
        running = Counter(pod["job"] for pod in left if pod["bound"] is not None)
        waiting = {pod["job"] for pod in left if pod["bound"] is None}
        # A job with roles can have enough pods, and still lack a role.
        stuck = {each["job"] for each in self.summary.get("deadlock", ())}
        return {
            whole_key(job)
            for job in self.jobs
            if job["placed"] is not None
            and (job["job"] in stuck or (job["job"] in waiting and running[job["job"]] < max(1, job["minimum"] or 1)))
        }

    @property
    def end(self) -> float:
        return float(self.summary["end_seconds"])

    def waits(self) -> list[tuple[Row, float]]:
        """Each job, with the time at which its wait ended.

        A job that never started waited until its pods were deleted, or else until the end of the replay.
        """
        left: dict[str, float] = {}
        for pod in self.pods:
            left[pod["job"]] = max(left.get(pod["job"], 0), self.end if pod["deleted"] is None else pod["deleted"])
        return [(job, left.get(job["job"], self.end) if job["placed"] is None else job["placed"]) for job in self.jobs]

    def longest_waits(self, count: int = 5) -> list[tuple[Row, float]]:
        waits = [(job, until) for job, until in self.waits() if job["wait"] != 0]
        return sorted(waits, key=lambda wait: wait[0]["created"] - wait[1])[:count]


def whole_key(row: Row) -> str:
    """The whole job that a row of ``jobs`` or ``pods`` belongs to. Older run folders have no root column."""
    return root_of(row) or str(row["job"])


def same_in_every_run(key: str) -> str:
    """A job's key, without the namespace if a table gave the job its number.

    Such a job has the namespace of its ElasticQuota only in a run that reads the quota.
    """
    name = key.rpartition("/")[2]
    return name if _NUMBERED_JOB.match(name) else key


def read_run(path: File) -> Run:
    """Read a folder that ``replay --out`` wrote. Raises InputError."""
    folder, name = Path(path), os.path.normpath(path)
    if not all((folder / marker).is_file() for marker in ("summary.json", "run.json")):
        raise InputError(name, None, "summary.json or run.json is missing; give a folder that replay --out wrote")
    with _reading(folder / "run.json") as file:
        record = json.loads(file.read_bytes())
        options, digest = {**record["options"], "seed": record["seed"]}, str(record["inputs"][0]["sha256"])
        for time in ("until", "grace"):
            options[time] = (options.pop(f"{time}_nanoseconds") or 0) / 1e9 or None
    pods = _table(
        folder / "pods.csv",
        "pod",
        "group",
        "node",
        "created",
        "bound",
        "finished",
        "deleted",
        "queue",
        numbers=frozenset([LOST]),
    )
    groups = _table(folder / "groups.csv", "group", "pods", "created", "placed", "finished", "queue")
    with _reading(folder / "summary.json") as file:
        summary = json.loads(file.read_bytes())
        # Fail now, with the file's name, if a key that the report needs is missing or malformed.
        _ = float(summary["end_seconds"]), dict(summary["definitions"]), summary["decisions_hash"].lower()
        _ = dict(summary["utilisation"]), summary["waiting_seconds"]["count"], summary["completion_seconds"]["count"]
        of_run(summary, [])
        for split in (summary["causes"], *summary["causes_by_queue"].values()) if "causes" in summary else ():
            _ = [float(share[key]) for share in split.values() for key in SHARE_KEYS]
        "".join(summary.get("warnings", ()))
        if summary.get("recorded"):
            _ = [float(summary["recorded"]["waiting_seconds"][name]) for name in ("count", "mean")]
        if len(groups) != summary["gangs"]["submitted"] or len(pods) < summary["pods"]["submitted"]:
            raise InputError(
                name,
                None,
                "the run folder is inconsistent: groups.csv or pods.csv does not have the rows that summary.json "
                "counts",
            )
    columns = ("time", "queue", "resource", "allocated", "deserved")
    shares = _table(folder / "queues.csv", *columns) if "queues" in summary else []
    jobs = _jobs(groups, pods, summary)
    bins = _table(folder / "causes.csv", *BIN_COLUMNS, numbers=_NUMBERS_OF_BINS) if "causes" in summary else []
    failed = _failed(jobs, pods, summary)
    until = options["until"]
    cut = round(until * SECOND) if until is not None and summary["end_seconds"] >= until else None
    return Run(name, options, summary, jobs, pods, shares, trace_sha256=digest, failed=failed, cause_bins=bins, cut=cut)


def _failed(jobs: list[Row], pods: list[Row], summary: Row) -> frozenset[str]:
    """A folder only counts its failed jobs. If it has any, take those that started and have no pod left, unfinished."""
    if not summary.get("failed", "preemption" in summary or "failures" in summary):
        return frozenset()
    unfinished = {whole_key(job) for job in jobs if job["placed"] is not None and job["finished"] is None}
    return frozenset(
        unfinished - {whole_key(pod) for pod in pods if pod["finished"] is None and pod["deleted"] is None}
    )


@contextmanager
def _reading(file: Path) -> Iterator[Path]:
    try:
        yield file
    except (OSError, ValueError, csv.Error, RecursionError) as problem:
        raise InputError(str(file), None, unreadable(problem)) from None
    except (LookupError, TypeError, AttributeError) as problem:
        raise InputError(str(file), None, f"the file is not as replay --out writes it: {problem!r}") from None


def _table(file: Path, *required: str, numbers: frozenset[str] = frozenset()) -> list[Row]:
    """``numbers`` are columns that always hold a number here, but may be a trace's own in another table."""
    with _reading(file), file.open(encoding="utf-8-sig", newline="") as stream:
        reader = csv.reader(stream, strict=True)
        header = [_unescaped(name) for name in next(reader, [])]
        if absent := [name for name in required if name not in header]:
            raise InputError(
                str(file), 1, f"found no column {absent[0]}, but expected the table as replay --out wrote it"
            )
        try:
            return [_row(header, cells, numbers) for cells in reader if any(cells)]
        except ValueError as problem:
            raise InputError(str(file), reader.line_num, str(problem)) from None


def _row(header: list[str], cells: list[str], numbers: frozenset[str]) -> Row:
    if len(cells) != len(header):
        raise ValueError(f"found {len(cells)} cells, but expected {len(header)} as in the header")
    read = [_number if column in numbers else _value for column in header]
    if header[-2:] == _END_OF_HISTORY and cells[-1]:
        read[-1] = _number
    return {column: value_of(column, text) for value_of, column, text in zip(read, header, cells, strict=True)}


def _unescaped(text: str) -> str:
    """``write_csv`` puts an apostrophe before text that a spreadsheet would take for a formula."""
    return text[1:] if text.startswith("'") and text[1:].lstrip().startswith(("=", "+", "-", "@")) else text


def _value(column: str, text: str) -> str | float | None:
    if not text:
        if column in _NEVER_EMPTY:
            raise ValueError(f"{column}: found an empty cell, but expected a value")
        return None
    return _number(column, text) if column in _NUMBERS else _unescaped(text)


def _number(column: str, text: str) -> float:
    try:
        number = float(text)
    except ValueError:
        number = math.nan
    if not math.isfinite(number):
        raise ValueError(f"{column}: found {text!r}, but expected a number")
    return int(number) if number.is_integer() else number


def _jobs(groups: list[Row], pods: list[Row], summary: Row) -> list[Row]:
    """The rows of ``Replay.jobs``. Folders of 0.1.0 have no job, gpus or duration, and no namespace in ``group``."""
    has_restarts = len(pods) > summary["pods"]["submitted"] or "preemption" in summary
    parts = _jobs_with_pods(groups, pods, has_restarts=has_restarts)
    queued, lost = (own_column(name, groups[0] if groups else ()) for name in ("queued", LOST))
    has_losses = bool(pods) and LOST in pods[0]  # folders of 0.5.0 and earlier have only the total
    times = _times_in_line(parts, summary["end_seconds"])
    return [
        _job(row, own) | {queued: time, lost: _lost_seconds(row, own) if has_losses else None}
        for (row, own), time in zip(parts, times, strict=True)
    ]


def _jobs_with_pods(groups: list[Row], pods: list[Row], *, has_restarts: bool) -> list[tuple[Row, list[Row]]]:
    """Return each job's row together with the rows of its pods, and write the job's key into those pod rows.

    A job is a group, or a pod outside any group together with its restarts.
    """
    members: dict[str, list[Row]] = {group["group"]: [] for group in groups}
    alone: list[list[Row]] = []
    latest: dict[str, list[Row]] = {}
    for pod in pods:
        group = f"{pod['pod'].partition('/')[0]}/{(pod['group'] or '').rpartition('/')[2]}"
        group = pod["job"] if pod.get("job") in members else group  # a history's job may be no PodGroup
        pod["job"] = group if group in members else f"pod/{pod['pod']}"
        pod.setdefault("gpus", None)
        runs = latest.get(pod["pod"])
        if group in members:
            members[group].append(pod)
        elif has_restarts and runs and runs[-1]["bound"] is not None and runs[-1]["deleted"] == pod["created"]:
            runs.append(pod)  # an evicted or suspended pod restarts at the instant it is gone
        else:
            latest[pod["pod"]] = [pod]
            alone.append(latest[pod["pod"]])
    parts = [({**group, "job": group["group"]}, members[group["group"]]) for group in groups]
    for runs in alone:
        ends = {name: runs[-1][name] for name in ("finished", "deleted")}
        first = {name: cell for name, cell in runs[0].items() if name != LOST}
        parts.append(({**first, "pods": 1, "placed": first["bound"], **ends}, runs))
    return parts


def _lost_seconds(row: Row, pods: list[Row]) -> float:
    return float(round(sum(pod[LOST] for pod in _own_pods(row, pods)), 3))


def _times_in_line(parts: list[tuple[Row, list[Row]]], end: float) -> list[float]:
    """The time queued of each PodGroup or plain pod, given with the runs of its pods."""
    spans = [_spans_in_line(row, pods, end) for row, pods in parts]
    roots = [root_of(row) for row, _ in parts]
    leaves: dict[str, list[tuple[bool, list[Span]]]] = {}
    for (row, _), root, own in zip(parts, roots, spans, strict=True):
        if root.startswith(f"{COMPOSITE_POD_GROUP}/"):
            leaves.setdefault(root, []).append((row["placed"] is not None, own))
    trees = {root: spans_of_tree(each) for root, each in leaves.items()}
    return [seconds(length(trees.get(root, own))) for root, own in zip(roots, spans, strict=True)]


def _own_pods(row: Row, pods: list[Row]) -> list[Row]:
    """The pods without those of an earlier or a later group of the same name."""
    created, deleted = row["created"], row.get("deleted")

    def is_own(pod: Row) -> bool:
        ended = pod["deleted"] if pod["finished"] is None else pod["finished"]
        is_earlier = ended is not None and pod["created"] < ended <= created
        return not is_earlier and (deleted is None or pod["created"] < deleted)

    return list(filter(is_own, pods))


def _spans_in_line(row: Row, pods: list[Row], end: float) -> list[Span]:
    created, deleted = row["created"], row.get("deleted")

    def exact(time: float | None) -> int | None:
        return None if time is None else round(time * SECOND)

    times = [PodTimes(*(exact(pod[name]) for name in PodTimes._fields)) for pod in _own_pods(row, pods)]
    own_end = round((end if deleted is None else deleted) * SECOND)
    return spans_from_pods(round(created * SECOND), exact(row["placed"]), row.get("minimum") or 1, times, own_end)


def _job(row: Row, pods: list[Row]) -> Row:
    ran = (pod["finished"] - pod["bound"] for pod in pods if None not in (pod["finished"], pod["bound"]))
    return {
        **{
            key: row.get(key)
            for key in ("job", "pods", "minimum", "gpus", "cpus", "created", "placed", "finished", "why")
        },
        "name": row.get("name") or str(row["job"]).rpartition("/")[2],
        "queue": row["queue"] or (pods and pods[0]["queue"]) or DEFAULT_QUEUE,
        "duration": row["duration"] if "duration" in row else max(ran, default=None),
        "wait": None if row["placed"] is None else row["placed"] - row["created"],
        "recorded_wait": row.get("recorded_wait"),
        "completion": None if row["finished"] is None else row["finished"] - row["created"],
        **{name: cell for name, cell in row.items() if name not in _OWN_COLUMNS},
    }
