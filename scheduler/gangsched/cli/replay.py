"""``gangsched replay TRACE``: play an event trace on a virtual clock."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any, get_args

import click

from gangsched.api import Engine
from gangsched.cli.grouped_help import SCHEDULING, GroupedHelp
from gangsched.cli.inputs import warn
from gangsched.cli.logs import configure_logging
from gangsched.cli.options import (
    Assignments,
    Words,
    config_option,
    gangs_option,
    gates_option,
    groups_option,
    nodes_option,
    one_or_all,
    plugin_option,
    policy_option,
    retry_option,
    verbose_option,
)
from gangsched.cli.output import narrow_width, print_document, print_text, screen_width, show_cycles
from gangsched.cli.progress import Progress
from gangsched.cli.report import Reporting, replay_and_report, report_option
from gangsched.cli.views.explain_text import moments_document, moments_text
from gangsched.config import parse_choices
from gangsched.engine.model.settings import SECOND
from gangsched.experiments.metrics import late_start_warnings
from gangsched.gc_tuning import calm_collector
from gangsched.manifests import InputError
from gangsched.notes import print_note
from gangsched.replay.playing.check import CheckFailed
from gangsched.replay.playing.evictions import Fate
from gangsched.replay.playing.explained import Explained
from gangsched.replay.results.text import replay_text
from gangsched.replay.run import nanoseconds, replay_trace
from gangsched.traces.formats import FORMATS
from gangsched.traces.tables.trace import Gangs
from gangsched.traces.tables.variation import Resample

if TYPE_CHECKING:
    from gangsched.replay.playing.waits import Wait, WaitWatch


class Moment(click.ParamType[str]):
    """Seconds since the start of the trace, or a duration such as ``1d12h``."""

    name = "TIME"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        try:
            nanoseconds(value, self.name)
        except InputError as problem:
            self.fail(problem.message, param, ctx)
        return str(value)


class PodKey(click.ParamType[str]):
    """Accepts ``[pod/][NAMESPACE/]NAME``, and gives the command ``NAMESPACE/NAME``."""

    name = "POD"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        names = str(value).removeprefix("pod/").split("/")
        if len(names) > 2 or not all(names):
            self.fail(f"found {value!r}, but expected NAME or NAMESPACE/NAME of a pod", param, ctx)
        return "/".join(names if len(names) == 2 else ("default", *names))


_GROUPS = {
    "Reading the trace": "--format --columns --pod-per-gpu --operator-gangs --lenient --load --seed --seeds --resample",
    "Cluster": "--nodes --queues --pool --boot --scale-down-after",
    "Scheduling": SCHEDULING,
    "Gangs, racks and failures": "--gangs --topology --slowdown --failures --mtbf --repair --checkpoint",
    "Time and evictions": "--until --evicted --restart-cost --grace",
    "Results": "--by --require --output --per-run --out --report",
    "Running many replays": "--processes --scheduler --cache --no-cache",
    "Explaining and checking": "--causes --why --explain --trace --verbose --check --full-engine",
}


class Grouped(GroupedHelp, Reporting):
    """A command whose help lists the options under the headings of ``_GROUPS``."""

    headings = _GROUPS


def replay_keywords(gates: str, groups: str, gangs: str, job_gangs: str, **same: Any) -> dict[str, Any]:
    """The values of the flags, under their names in ``ReplayOptions``."""
    scheduling = {"feature_gates": gates, "group_scheduling": parse_choices(groups)}
    return {**same, **scheduling, "operator_gangs": gangs, "gangs": job_gangs}


@click.command(cls=Grouped)
@click.argument("trace", metavar="TRACE")
@click.option(
    "--format",
    type=Words(("auto", *FORMATS)),
    default="auto",
    metavar="NAME",
    help=f"One of {', '.join(FORMATS)}. By default the content decides.",
)
@click.option(
    "--columns",
    cls=Assignments,
    metavar="FIELD=NAME,…",
    help="Job tables: the column and unit of each field, such as submit=arrival,duration=took:min,gpus=cards.",
)
@nodes_option
@click.option(
    "--pool",
    multiple=True,
    callback=one_or_all,
    metavar="FILE|MIN..MAXxSHAPE",
    help="Add nodes that an autoscaler brings and removes, such as 0..64x8gpu. May be repeated.",
)
@click.option("--boot", type=Moment(), metavar="DURATION", help="How long a pool's node boots.  [default: 5m]")
@click.option(
    "--scale-down-after",
    type=Moment(),
    metavar="DURATION",
    help="How long a pool keeps an unneeded node.  [default: 10m]",
)
@click.option(
    "--queues",
    metavar="FILE",
    help="Volcano's Queues, or Kueue's queues and flavors. The replay then reports each queue's share.",
)
@click.option("--until", type=Moment(), help="Stop at this time, in seconds or such as 1d12h.")
@click.option(
    "--load", type=float, default=1, metavar="FACTOR", help="Job tables: jobs arrive this many times as fast."
)
@click.option("--seed", type=click.IntRange(min=0), metavar="N", help="Job tables: resample the jobs, as sweep does.")
@click.option(
    "--resample",
    type=Words(get_args(Resample)),
    default="jobs",
    show_default=True,
    help="What a seed does: draw jobs with replacement, shuffle whole weeks or days, which keeps the load, "
    "or none, to vary only the outages.",
)
@gangs_option
@click.option(
    "--gangs",
    "job_gangs",
    type=Words(get_args(Gangs)),
    default="tree",
    show_default=True,
    help="Job tables: a gang for each role and a gang of those, one flat gang, or no gang.",
)
@click.option("--topology", metavar="LABEL", help="Job tables: keep each job in one domain of this node label.")
@click.option(
    "--slowdown",
    cls=Assignments,
    metavar="LABEL=FACTOR,…",
    help="A job whose nodes differ in the label runs so many times as long, such as rack=1.5.",
)
@click.option("--failures", metavar="FILE", help="Outages of nodes: a table with the columns node, down and up.")
@click.option("--mtbf", type=Moment(), metavar="DURATION", help="Draw outages: each node's mean time between failures.")
@click.option("--repair", type=Moment(), metavar="DURATION", help="How long a drawn outage lasts.  [default: 1h]")
@click.option(
    "--checkpoint",
    type=Moment(),
    metavar="DURATION",
    help="Jobs save their progress at this interval, and resume from there after a failure or an eviction.",
)
@policy_option
@retry_option
@config_option
@plugin_option
@gates_option
@groups_option
@click.option(
    "-o",
    "--output",
    type=Words(["table", "json"]),
    default="table",
    show_default=True,
    help="How to print the summary.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Write tables and the summary to DIR, for compare or pandas.",
)
@report_option
@click.option("--lenient", is_flag=True, help="Skip and count bad lines instead of stopping at the first.")
@click.option(
    "--check", is_flag=True, help="Verify that no node is overcommitted and no gang starts below its minimum."
)
@click.option("--full-engine", is_flag=True, help="Never take the faster job-level path. The results are the same.")
@click.option("--pod-per-gpu", is_flag=True, help="Job tables: one pod for each GPU.")
@click.option(
    "--evicted",
    type=Words(get_args(Fate)),
    help="An evicted pod restarts from the beginning, resumes where it stopped, or never comes back.  "
    "[default: restart; resume under srtf or with --restart-cost]",
)
@click.option(
    "--restart-cost",
    type=Moment(),
    metavar="DURATION",
    default="0s",
    help="Extra run time that a resumed pod needs each time it starts again.",
)
@click.option(
    "--grace",
    type=Moment(),
    metavar="DURATION",
    default="0s",
    show_default=True,
    help="How long an evicted pod keeps running.",
)
@click.option(
    "--explain",
    type=PodKey(),
    metavar="POD",
    help="Explain a pod when it is tried first and when it gets a node: each node's refusal or scores.",
)
@click.option("--causes", is_flag=True, help="Split all time in line by cause, with the idle GPUs that each one costs.")
@click.option("--why", multiple=True, metavar="JOB", help="Split the waiting time of a job by cause. May be repeated.")
@click.option("--trace", "traced", is_flag=True, help="Show every cycle step by step (on stderr with -o json).")
@verbose_option
@click.pass_context
def replay(
    context: click.Context,
    /,
    output: str,
    explain: str | None,
    why: tuple[str, ...],
    report: str | None,
    traced: bool,
    verbose: bool,
    **asked: Any,
) -> int:
    """Replay a trace and report waits and utilisation.

    TRACE is a table of jobs (CSV with submit, duration and gpus), the output of sacct -P, SWF, a public GPU trace or
    a native trace. Give - to read standard input. Time is virtual.

    Exit code 0 even if jobs stay pending, 1 if --check fails or all workloads were skipped, and 2 for bad input.

    \b
    Example:
      gangsched replay jobs.csv --nodes 64x8gpu --policy easy
    """
    configure_logging(verbose)
    explained: list[Explained] = []

    def start(engine: Engine) -> None:
        if traced:
            show_cycles(engine, on_stderr=output == "json")
        if explain is not None:
            explained.append(Explained(engine, explain))

    asked = replay_keywords(**asked) | {"tracing": traced, "logging": verbose}
    progress, watch = Progress(), _wait_watch(why) if why else None
    asked |= {"on_progress": progress, "on_note": print_note}
    asked |= {"on_start": start if traced or explain else None, "on_instant": watch}
    try:
        with calm_collector():
            played = replay_trace(**asked) if report is None else replay_and_report(asked, report, progress)
    except CheckFailed as problem:
        click.echo(f"check failed: {problem}", err=True)
        context.exit(1)
    finally:
        progress.end()
    warn(late_start_warnings([job.created / SECOND for job in played.figures.records.jobs]))
    moments = explained[0].moments if explained else None
    if explained and not moments:
        warn([f"--explain: pod {explain} was never tried"])
    waits = [] if watch is None else _waits(watch, why, played.figures.records.end)
    code = 1 if played.figures.skipped and not played.figures.pods_submitted else 0
    if output == "json":
        document = {**played.summary, "bindings": played.bindings}
        document |= {"why": [wait.document() for wait in waits]} if why else {}
        print_document(document if moments is None else {**document, "explained": moments_document(moments)}, "json")
        return code
    if moments:
        print_text(moments_text(moments) + "\n")
    print_text(replay_text(played.figures, narrow_width()))
    _print_waits(waits)
    return code


def _waits(watch: WaitWatch, names: Iterable[str], end: int) -> list[Wait]:
    """The waits of the jobs that ``--why`` names. A name that no job has draws a warning."""
    watch.close(end)
    absent = (name for name in names if name not in watch.waits)
    warn(f"--why: no job {name} arrived; --out lists the jobs in groups.csv" for name in absent)
    return list(watch.waits.values())


# The code of `why` is imported on use, to keep the start of other replays short.


def _wait_watch(names: tuple[str, ...]) -> WaitWatch:
    from gangsched.replay.playing.waits import WaitWatch

    return WaitWatch(names)


def _print_waits(waits: Iterable[Wait]) -> None:
    for wait in waits:
        from gangsched.cli.views.why_text import wait_text

        print_text("\n" + wait_text(wait, screen_width()))
