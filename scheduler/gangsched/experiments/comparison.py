"""``compare``: one trace under several policies, or runs that are already finished, side by side."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing
from functools import cached_property
from itertools import chain
from typing import Any, Unpack

from gangsched.documents.columns import columns
from gangsched.documents.errors import found
from gangsched.documents.writing import write_whole
from gangsched.experiments.causes import causes_of_longest_waits
from gangsched.experiments.difference import difference_lines, first_difference
from gangsched.experiments.finding import finding
from gangsched.experiments.inputs import rereadable, with_own_plugins
from gangsched.experiments.metrics import (
    DEFINITIONS,
    GPU_TIME,
    METRICS,
    SIZE_UNITS,
    Metric,
    as_recorded,
    gpus_or_pods,
    idle_warnings,
    measure,
    measure_recorded,
    measure_recorded_waits,
    optional_metrics,
    shown,
    size_columns,
    size_unit,
    waits_by_size,
)
from gangsched.experiments.page import Best, check_report, report_page
from gangsched.experiments.policies import Policies, listed, named_policies
from gangsched.experiments.run import Run, read_run
from gangsched.experiments.workers import in_processes, usable_cpus
from gangsched.notes import NoteLog
from gangsched.replay.options import File, ReplayKeywords, ReplayOptions, lists_options, merge_options
from gangsched.replay.result_tables import Row
from gangsched.replay.run import Replay, replay_trace
from gangsched.replay.trees import whole_job_rows
from gangsched_framework.errors import on_one_line


class Comparison:
    """Runs side by side. ``table`` and ``by_size`` are lists of dicts for ``pandas.DataFrame``; times are seconds."""

    def __init__(self, runs: Sequence[Run]) -> None:
        self.runs = list(runs)
        self._unit = size_unit([run.jobs for run in self.runs])

    @cached_property
    def by_size(self) -> list[Row]:
        """One row per class of gang sizes and run."""
        rows = [{"run": run.name, **row} for run in self.runs for row in waits_by_size(run.jobs, self._unit)]
        return sorted(rows, key=lambda row: row["up_to"])

    @cached_property
    def table(self) -> list[Row]:
        """One row per run, with every metric."""
        unit = gpus_or_pods([run.jobs for run in self.runs])
        sizes = [waits_by_size(run.jobs, unit) for run in self.runs]
        optional = [optional_metrics(run.summary, run.jobs, self._unit) for run in self.runs]
        every_size = size_columns(sorted(chain(*sizes), key=lambda row: row["up_to"]))
        return [
            {
                "run": run.name,
                **measure(run.summary, run.jobs),
                "decisions_hash": run.summary["decisions_hash"],
                **dict.fromkeys(chain(every_size, *optional)),
                **size_columns(own_sizes),
                **own_optional,
            }
            for run, own_sizes, own_optional in zip(self.runs, sizes, optional, strict=True)
        ]

    @cached_property
    def recorded(self) -> Row | None:
        """The metrics of the start times that the trace records. None without them, or if the runs' traces differ."""
        if self._recorded_jobs:
            return measure_recorded(self._recorded_jobs, self._unit)
        summaries = [run.summary["recorded"] for run in self.runs if run.summary.get("recorded")]
        return (
            measure_recorded_waits(summaries[0]["waiting_seconds"]) if summaries and not self._traces_differ else None
        )

    @cached_property
    def _recorded_jobs(self) -> list[Row]:
        """The jobs with their recorded times, from the first run that has all of them.

        A run folder may lack some, because it stores the recorded waits of groups only.
        """
        if self._traces_differ:
            return []
        for run in self.runs:
            jobs = as_recorded(run.jobs)
            in_summary = run.summary["recorded"]["waiting_seconds"]["count"] if run.summary.get("recorded") else 0
            if jobs and len(jobs) >= in_summary:
                return jobs
        return []

    @cached_property
    def _traces_differ(self) -> bool:
        traces = {run.trace_sha256 for run in self.runs} - {None}
        if len(traces) < 2 and _replay_one_history(self.runs):
            return False
        return len(traces) > 1 or not all(_same_arrivals(self.runs[0], run) for run in self.runs[1:])

    @cached_property
    def first_difference(self) -> Row | None:
        """None unless there are exactly two runs and they differ."""
        return first_difference(*self.runs) if len(self.runs) == 2 else None

    def document(self) -> dict[str, Any]:
        """What ``gangsched compare -o json`` prints."""
        tables = {"runs": self.table, "by_size": self.by_size, "first_difference": self.first_difference}
        recorded = {"recorded": self.recorded} if self.recorded else {}
        return {**tables, **recorded, "warnings": self.warnings, "definitions": DEFINITIONS}

    @property
    def warnings(self) -> list[str]:
        differ = self._traces_differ
        own = dict.fromkeys(chain(*([*idle_warnings(run.jobs), *run.summary.get("warnings", ())] for run in self.runs)))
        return ["these runs did not replay the same trace, or not the same part of it", *own] if differ else [*own]

    def write_report(self, path: File, command: str = "") -> None:
        """Write one self-contained HTML file. It names ``command`` as the way to reproduce it."""
        check_report(path)
        notes = [*(f"Warning: {text}." for text in self.warnings), *self._remarks()]
        opening, recorded = finding(self.table, self.recorded), [job["wait"] for job in self._recorded_jobs]
        page = report_page(self.runs, opening, self._cells(), self.by_size, recorded, notes, command)
        os.makedirs(os.path.dirname(os.path.abspath(path)), exist_ok=True)
        write_whole(os.fspath(path), page.encode())

    def text(self, width: int = 120) -> str:
        """The table for people. Runs that do not fit in ``width`` continue in another block."""
        titles, *runs = zip(*self._cells(), strict=True)

        def block(part: list[tuple[str, ...]]) -> str:
            return columns(list(zip(titles, *part, strict=True)), right=range(1, len(part) + 1))

        parts = [runs[:1]]
        for run in runs[1:]:
            if block([*parts[-1], run]).index("\n") > width:
                parts.append([])
            parts[-1].append(run)
        return "\n\n".join(filter(None, [*map(block, parts), "\n".join(map(on_one_line, self._remarks()))]))

    def __repr__(self) -> str:
        return self.text()

    def _remarks(self) -> list[str]:
        matches = {run.name: run.summary.get("recorded", {}).get("match") for run in self.runs}
        return [*(f"{name}: {match}" for name, match in matches.items() if match), *self._difference()]

    def _difference(self) -> list[str]:
        return difference_lines(self.first_difference) if len(self.runs) == 2 else []

    def _cells(self) -> list[list[str]]:
        records = [*self.table, *([{"run": "recorded", **self.recorded}] if self.recorded else [])]
        lines = [["", *(row["run"] for row in records)]]
        wastes_gpus = any(row.get("gpu_held") or row.get("gpu_lost") for row in records)
        for name, metric in METRICS.items():
            if name in GPU_TIME and not wastes_gpus:
                continue  # without waste, these rows repeat the utilisation
            values = [row.get(name) for row in records]
            not_asked_for = metric.unit == "part" and not any(values)
            if any(value is not None for value in values) and not not_asked_for:
                lines.append(self._line(metric, values, [0] * len(values)))
        for size in dict.fromkeys(row["size"] for row in self.by_size):
            counts = {row["jobs"] for row in self.by_size if row["size"] == size}
            title = f"mean wait, {size} {SIZE_UNITS[self._unit]}{'s' * (size != '1')}"
            title += f" (n={min(counts):,})" if len(counts) == 1 else ""
            waits = [row.get(f"wait_mean_{size}_{self._unit}") for row in records]
            starved = [row.get(f"never_placed_{size}_{self._unit}") or 0 for row in records]
            lines.append(self._line(Metric(title, "seconds"), waits, starved))
        return lines

    def _line(self, metric: Metric, values: Sequence[float | None], starved: Sequence[int]) -> list[str]:
        """One row of the table.

        If the runs differ, mark the ``Best`` value among the runs that starve the fewest jobs.
        """
        cells = [
            shown(value, metric.unit) + (f" ({count:,} never)" if count else "")
            for value, count in zip(values, starved, strict=True)
        ]
        sign, runs = -1 if metric.best == "most" else 1, len(self.runs)
        ranks = {cells[at]: (starved[at], sign * value) for at, value in enumerate(values[:runs]) if value is not None}
        if metric.best is not None and len(ranks) > 1:
            best = min(ranks, key=ranks.__getitem__)
            cells[:runs] = [Best(cell) if cell == best else cell for cell in cells[:runs]]
        return [metric.title, *cells]


def _replay_one_history(runs: Sequence[Run]) -> bool:
    """True if all runs replay the same part of one cluster's history.

    Their arrivals may still differ. The scheduler decides which pods form a job, and when a Job creates its next pod.
    """
    parts = {(run.summary["trace"].get("name"), run.options.get("until")) for run in runs}
    return len(parts) == 1 and all(run.summary["trace"].get("recorded") for run in runs)


def _same_arrivals(one: Run, other: Run) -> bool:
    """True if the jobs of both runs arrive at the same times. A run folder may round them, so allow a second."""
    ours, theirs = (sorted(job["created"] for job in whole_job_rows(run.jobs)) for run in (one, other))
    return len(ours) == len(theirs) and all(abs(a - b) < 1 for a, b in zip(ours, theirs, strict=True))


@lists_options
def compare(
    trace: File | Iterable[Any] | None = None,
    nodes: Any = None,
    *,
    policies: Policies | None = None,
    runs: Iterable[File] | Mapping[str, File | Replay] = (),
    causes: bool = False,
    processes: int | None = 1,
    options: ReplayOptions | None = None,
    **keywords: Unpack[ReplayKeywords],
) -> Comparison:
    """Replay ``trace`` under each policy, and put the results beside the finished ``runs`` (docs/guides/compare.md).

    ``options`` and the keywords of ``replay_trace`` apply to every replay. Without ``policies`` there is one replay,
    under ``policy``. ``causes`` replays each policy again to explain its longest waits, for the report.
    ``processes=None`` uses every CPU. Raises GangschedError.
    """
    options = merge_options(compare, options, keywords, trace=trace, nodes=nodes)
    given = runs.items() if isinstance(runs, Mapping) else [(None, each) for each in listed(runs)]
    finished = [_finished(None if name is None else str(name), each) for name, each in given]
    if options.trace is not None:
        if options.out is not None:
            raise found("one folder for all policies", 'one for each: policies={"a": {"out": …}}', "out")
        named = named_policies(policies, options)
        if processes is None and len(named) == usable_cpus() + 1 > 2:
            processes = len(named)  # otherwise the last replay would run alone, beside idle CPUs
        finished += _replay_all(named, causes, process_count(processes), options.note)
    if not finished:
        raise found("nothing to compare", "a trace, finished runs, or both")
    for number, run in enumerate(finished):
        while run.name in [earlier.name for earlier in finished[:number]]:
            run.name += f" ({number + 1})"
    return Comparison(finished)


def _finished(name: str | None, given: object) -> Run:
    if not isinstance(given, Replay | str | os.PathLike):
        raise found(f"a {type(given).__name__}", "a run folder or a Replay", "runs")
    run = Run.of("replay", {}, given) if isinstance(given, Replay) else read_run(given)
    run.name = run.name if name is None else str(name)
    return run


def _replay_all(
    named: dict[str, ReplayOptions], causes: bool, processes: int, tell: Callable[[str], None]
) -> list[Run]:
    done: dict[int, Run] = {}
    log = NoteLog(tell)
    log(f"replaying under {', '.join(named)}")
    with rereadable(list(named.values())) as every:
        tasks = [(name, options, causes) for name, options in zip(named, every, strict=True)]
        if min(processes, len(tasks)) > 1:
            outcomes = in_processes(_replay_one, tasks, processes)
        else:
            outcomes = ((index, _replay_one(*task)) for index, task in enumerate(tasks))
        with closing(outcomes):
            for index, outcome in outcomes:
                if isinstance(outcome, Exception):
                    raise outcome
                run, notes = outcome
                done[index], run.options = run, named[run.name].keywords()
                log.add_lines(notes)
                log(f"[{len(done)}/{len(tasks)}] {run.name}")
    return [done[index] for index in sorted(done)]


def _replay_one(name: str, options: ReplayOptions, causes: bool) -> tuple[Run, list[str]]:
    replay, notes = replay_with_shares(options)
    run = Run.of(name, {}, replay)
    if causes:
        run.causes = causes_of_longest_waits(run, with_own_plugins(options).keywords())
    return run, notes


def replay_with_shares(options: ReplayOptions) -> tuple[Replay, list[str]]:
    """Replay, and measure the queues' shares under any policy. Returns the replay and its lines for stderr."""
    notes: list[str] = []
    replay = replay_trace(options=with_own_plugins(options), queues=options.queues or [], on_note=notes.append)
    trace = replay.summary["trace"]
    skipped = [f"skipped lines: {trace['skipped']:,}; the first: {trace['first_skipped']}"] if trace["skipped"] else []
    return replay, notes + skipped


def process_count(asked: object) -> int:
    if asked is None:
        return usable_cpus()
    if not isinstance(asked, int) or asked < 1:
        raise found(repr(asked), "a whole number from 1", "processes")
    return asked
