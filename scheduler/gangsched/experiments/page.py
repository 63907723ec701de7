"""The HTML report: one file with inline charts, no script and no link."""

from __future__ import annotations

import html
import os
import shlex
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from importlib.util import find_spec

from gangsched.documents.errors import found
from gangsched.experiments.metrics import DEFINITIONS, shown, size_unit
from gangsched.experiments.policies import Options, listed
from gangsched.experiments.run import Run
from gangsched.experiments.tables import Best, ByTable, Cells
from gangsched.extras import missing_extra
from gangsched.replay.result_tables import Row
from gangsched.replay.run import File
from gangsched_framework.errors import on_one_line

MOST_QUEUE_ROWS = 1000
_MARKS = "The figures are those of the unchanged trace. A marked run is clearly the best across the resamples."
_FLAGS = (
    *("nodes", "policy", "retry", "config", "plugins", "queues", "format", "columns", "pod_per_gpu", "load", "seed"),
    *("lenient", "until", "evicted", "grace", "operator_gangs", "feature_gates", "group_scheduling"),
    *("resample", "restart_cost", "gangs", "topology", "slowdown", "failures", "mtbf", "repair", "checkpoint"),
)
_DEFAULTS = {
    "format": "auto",
    "load": 1,
    "gangs": "tree",
    "resample": "jobs",
    "restart_cost": "0s",
    "grace": "0s",
    "operator_gangs": "auto",
}
_HEAD = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
body { font: 15px/1.5 system-ui, sans-serif; color: #1c2330; background: #fff; max-width: 60rem; margin: 2rem auto;
       padding: 0 1rem; overflow-wrap: break-word }
h1 { font-size: 1.6rem } h2 { font-size: 1.2rem; margin: 2.5rem 0 .3rem } h3 { font-size: 1rem; margin-bottom: 0 }
p, dd { color: #4a5465 } p { margin: .3rem 0 } dt { font-weight: 600 } dd { margin: 0 0 .5rem }
div, figure { overflow-x: auto; margin: .5rem 0 }
svg { width: 100%; min-width: 36rem; height: auto }
table { border-collapse: collapse; width: 100%; font-size: .9rem; font-variant-numeric: tabular-nums }
th, td { padding: .2rem .6rem; border-bottom: 1px solid #e2e5ea; text-align: left; vertical-align: top }
th { border-color: #1c2330 } tr:hover td, pre { background: #f4f6f9 }
.figures tr > * + * { text-align: right } .waits td:last-child { width: 50% }
h1 + p { font-size: 1.15rem; color: inherit; margin-bottom: 1.2rem }
mark { background: #dcf3e4; color: inherit; font-weight: 700; padding: 0 .3rem; margin: 0 -.3rem }
pre { padding: .7rem; white-space: pre-wrap; font-size: .85rem }
</style>"""


def check_report(path: File) -> None:
    """Raise GangschedError now if the report could not be written after the replays."""
    name = os.fspath(path)
    if not name.lower().endswith((".html", ".htm")) or os.path.isdir(name):
        raise found(repr(name), "a file name that ends in .html", "--report")
    folder = os.path.dirname(os.path.realpath(name))
    while not os.path.exists(folder):
        folder = os.path.dirname(folder)
    if not os.path.isdir(folder) or not os.access(folder, os.W_OK):
        raise found(repr(name), "a file in a folder that you can write to", "--report")
    if find_spec("matplotlib") is None:
        raise missing_extra("--report", "report")


def report_page(
    runs: Sequence[Run],
    finding: str,
    cells: Cells,
    by: ByTable | None,
    by_size: Sequence[Row],
    recorded: Sequence[float],
    notes: Sequence[str],
    command: str,
) -> str:
    """The whole page. ``cells`` is the table, with ``notes`` below it. ``recorded`` holds the trace's own waits."""
    from importlib.metadata import version

    from gangsched.experiments import charts

    traces = dict.fromkeys(os.path.basename(_word(run.options.get("trace", ""))) for run in runs)
    title = " on ".join(filter(None, [", ".join(run.name for run in runs), ", ".join(filter(None, traces))]))
    whole = max(run.end for run in runs) or 1
    last_start = max((job["placed"] or job["created"] for run in runs for job in run.jobs), default=0)
    start = min((job["created"] for run in runs for job in run.jobs), default=0)
    start, end = (start, min(whole, start + 1.1 * (last_start - start))) if last_start > start else (0, whole)
    step = shown((end - start) / charts.POINTS, "seconds")
    tail = f" No job starts after the time shown; the replay ends at {shown(whole, 'seconds')}." if end < whole else ""
    parts = [
        _HEAD,
        _tag("title", title),
        _tag("h1", title),
        _tag("p", finding),
        _table(cells, "figures"),
        _tag("p", _MARKS) if any(isinstance(cell, Best) for row in cells for cell in row) else "",
        _tag("p", by.title) + _table(by.cells, "figures") + _tag("p", by.footnote) if by else "",
        _tag("pre", *notes) if notes else "",
        _chart(
            "Waiting time",
            "Higher is better. A curve that stays below 100 % has jobs that were never placed.",
            charts.svg(charts.waiting_cdf, runs, recorded),
        ),
        _chart(
            "Waiting by gang size",
            "A policy that starves large gangs has tall bars on the right. n is the number of jobs.",
            charts.svg(charts.waiting_by_size, runs, by_size),
        ),
        _chart(
            "Utilisation and backlog",
            f"Each point is the mean over {step}. Equal curves hide each other.{tail}",
            charts.svg(charts.over_time, runs, start, end),
        ),
        *_gpu_time(runs),
        *_timeline(runs),
        *_queues(runs, start, end),
        *_longest_waits(runs),
        _tag("h2", "Definitions"),
        f"<dl>{''.join(_tag('dt', term) + _tag('dd', text) for term, text in DEFINITIONS.items())}</dl>",
        _tag("h2", "Reproduce"),
        _tag("pre", command) if command else "",
        _tag("p", f"Written by gangsched {version('gangsched')}. Each run by itself, with the hash of its decisions:"),
        *(_tag("pre", f"# {run.name}: {run.summary['decisions_hash']}", replay_command(run.options)) for run in runs),
    ]
    return "\n".join(parts) + "\n"


def _gpu_time(runs: Sequence[Run]) -> Iterator[str]:
    from gangsched.experiments import charts

    # The folders of older releases do not have these figures.
    if measured := [run for run in runs if run.summary.get("gpu_seconds", {}).get("capacity")]:
        text = "Each bar is a run's capacity from its start to its end. Its useful part is the goodput."
        yield _chart("Where the GPU time went", text, charts.svg(charts.gpu_time, measured))


def _timeline(runs: Sequence[Run]) -> Iterator[str]:
    from gangsched.experiments import charts

    if jobs := charts.timeline_jobs(runs[0]):
        text = "A job waits along the thin line and runs along the bar."
        if len(jobs) < (total := len(runs[0].jobs)):
            text += f" Of {total:,} jobs, these {len(jobs)} arrived around the longest wait under {runs[0].name}."
        yield _chart("Timeline of jobs", text, charts.svg(charts.timeline, runs, jobs))


def _queues(runs: Sequence[Run], start: float, end: float) -> Iterator[str]:
    from gangsched.experiments import charts

    title = "Allocated against deserved"
    used = {row["resource"] for run in runs for row in run.shares}
    resource = min(used, key=lambda name: (not name.endswith("/gpu"), "/" not in name, name), default="")
    if "cpu" in used and size_unit([run.jobs for run in runs]) == "cpus":
        resource = "cpu"
    means = [run.summary.get("queues", {}) for run in runs]
    sizes: Counter[str] = Counter()
    for queues in means:
        sizes.update({name: queue["deserved"].get(resource, 0) for name, queue in queues.items()})
    if not used or not sizes:
        yield _tag("h2", title) + _tag("p", "These runs did not record the shares of queues.")
        return
    names = [name for name, _ in sizes.most_common(MOST_QUEUE_ROWS)]
    drawn = names[: charts.MOST_QUEUES]
    text = "Solid: what each queue held. Dotted: what it deserved."
    text += f" The {len(drawn)} largest of {len(sizes):,} queues are drawn." if len(drawn) < len(sizes) else ""
    yield _chart(title, text, charts.svg(charts.queue_shares, runs, drawn, resource, start, end))

    def cell(queue: Row | None) -> str:
        if queue is None:
            return "-"
        held, deserved = (queue[column].get(resource, 0) for column in ("allocated", "deserved"))
        waits = queue["waiting_seconds"]
        return f"{held:,.1f} / {deserved:,.1f} ({shown(waits['mean'] if waits['count'] else None, 'seconds')})"

    yield _tag("p", "Means over the whole run: allocated / deserved (wait).")
    rows = ([name, *(cell(queues.get(name)) for queues in means)] for name in names)
    yield _table([["queue", *(run.name for run in runs)], *rows], "figures")


def _longest_waits(runs: Sequence[Run]) -> Iterator[str]:
    yield _tag("h2", "Longest waits")
    yield _tag("p", "Causes are sampled, each with one example. Add --why JOB to a command below for exact times.")
    unit, title = ("cpus", "CPUs") if size_unit([run.jobs for run in runs]) == "cpus" else ("gpus", "GPUs")
    for run in runs:
        rows: list[Sequence[str | list[str]]] = [["job", "queue", "pods", title, "arrived", "waited", "causes"]]
        for job, until in run.longest_waits():
            causes = ["{share:.0%} {cause}: {example}".format(**each) for each in run.causes.get(job["job"], ())]
            causes += [f"never placed: {job['why']}"] if job["placed"] is None else []
            sizes = ("-" if job[column] is None else f"{job[column]:,}" for column in ("pods", unit))
            times = (shown(time, "seconds") for time in (job["created"], until - job["created"]))
            rows.append([job["name"], job["queue"], *sizes, *times, causes or "not recorded"])
        yield _tag("h3", run.name) + (_table(rows, "waits") if len(rows) > 1 else _tag("p", "No job waited."))


def replay_command(options: Options) -> str:
    """The command for these arguments of ``replay_trace``. A Python object shows as ``<its type>``."""
    if "trace" not in options:
        return "# replayed from Python"
    words = ["gangsched", "replay", _word(options["trace"])]
    for name in _FLAGS:
        flag, value = "--plugin" if name == "plugins" else f"--{name.replace('_', '-')}", options.get(name)
        if isinstance(value, Mapping) and name in ("columns", "feature_gates", "group_scheduling", "slowdown"):
            value = ",".join(f"{key}={_word(each)}" for key, each in value.items())
        several = isinstance(value, list | tuple) and all(isinstance(each, str | os.PathLike) for each in value)
        for each in listed(value) if several or name in ("config", "plugins") else [value]:
            if each is not False and each not in (None, "", [], _DEFAULTS.get(name)):
                words += [flag] if each is True else [flag, _word(each)]
    return shlex.join(words)


def _word(value: object) -> str:
    if isinstance(value, str | os.PathLike | int | float):
        return str(value).lower() if isinstance(value, bool) else str(value)
    return f"<{(value if isinstance(value, type) else type(value)).__name__}>"


def _tag(name: str, *lines: str) -> str:
    """All text outside the charts passes through here, so a user's name never becomes markup."""
    texts = (
        ("<mark>{}</mark>" if isinstance(line, Best) else "{}").format(html.escape(on_one_line(line))) for line in lines
    )
    return f"<{name}>{'<br>'.join(texts)}</{name}>"


def _table(rows: Iterable[Sequence[str | list[str]]], kind: str) -> str:
    lines = ("".join(_tag("td" if number else "th", *listed(cell)) for cell in row) for number, row in enumerate(rows))
    return f'<div><table class="{kind}">' + "".join(f"<tr>{line}</tr>\n" for line in lines) + "</table></div>"


def _chart(title: str, text: str, svg: str) -> str:
    return f'{_tag("h2", title)}{_tag("p", text)}<figure role="img" aria-label="{title}">{svg}</figure>'
