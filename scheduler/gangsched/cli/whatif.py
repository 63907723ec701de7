"""``gangsched whatif -f FILE…``: what a change would do, compared with no change."""

from __future__ import annotations

from typing import Any

import click
from attrs import evolve

from gangsched.api import Engine
from gangsched.cli.cluster_options import ClusterCommand, ClusterOptions, cluster_options
from gangsched.cli.held_warnings import HeldWarnings
from gangsched.cli.options import Words
from gangsched.cli.output import print_document, print_text, screen_width
from gangsched.cli.refused_queues import reporting_refused_queues
from gangsched.gc_tuning import calm_collector
from gangsched.whatif.checks import CHECKS
from gangsched.whatif.finished_pods import FinishedPods
from gangsched.whatif.other_config import read_also_for, with_same_options
from gangsched.whatif.readings import answer
from gangsched.whatif.trial import Trial


def _checks(context: click.Context, option: click.Parameter, texts: tuple[str, ...]) -> list[str]:
    return [Words(CHECKS).convert(word.strip(), option, context) for text in texts for word in text.split(",")]


@click.command(cls=ClusterCommand)
@cluster_options
@click.option(
    "--add",
    multiple=True,
    metavar="FILE",
    help="Create or update these objects, as kubectl apply does. A workload with a new pod template is submitted "
    "again. So is a job that keeps its size, has finished, or cannot be scaled in place.",
)
@click.option(
    "--add-nodes",
    multiple=True,
    metavar="N|NxNODE|NxSHAPE|FILE",
    help="Add copies of an existing node (2, or 2xgpu-7 to name it), nodes of a shape (2x8gpu), or those in a file.",
)
@click.option("--delete", multiple=True, metavar="KIND/NAME|FILE", help="Delete a workload or any other object.")
@click.option("--drain", multiple=True, metavar="NODE", help="Cordon the node and evict its pods.")
@click.option("--with-config", multiple=True, metavar="FILE", help="Use this configuration instead of -c.")
@click.option(
    "--fit", "workload", metavar="FILE", help="Count how many copies of this workload fit, after the other changes."
)
@click.option(
    "--fail-on",
    multiple=True,
    callback=_checks,
    metavar=",".join(CHECKS),
    help="Exit with 1 if the change evicts a job, ends one permanently, or leaves one unable ever to start. "
    "stranded also fails for a rollout that is stuck or refused, or a drain that a budget blocks. Each check also "
    "fails if the change makes a queue invalid.",
)
@click.option(
    "-n",
    "--namespace",
    help="The namespace of the objects of --add, --delete and --fit that name none. It does not apply to -f.",
)
@click.option("-o", "--output", type=Words(("table", "json", "yaml", "markdown")), default="table", show_default=True)
@reporting_refused_queues
@calm_collector()
def whatif(
    add: tuple[str, ...],
    add_nodes: tuple[str, ...],
    delete: tuple[str, ...],
    drain: tuple[str, ...],
    with_config: tuple[str, ...],
    workload: str | None,
    fail_on: list[str],
    output: str,
    **given: Any,
) -> int:
    """Show which jobs a change would start or evict.

    Schedules the manifests twice, with and without the changes. Changes may be repeated and combined.

    Exit code 0 even if jobs wait; 1 if a check of --fail-on fails; 2 for bad input or an unknown name.

    \b
    Example:
      gangsched whatif -f cluster.yaml -f job.yaml --add-nodes 2
    """
    options = ClusterOptions(**given)
    trial = Trial(
        add=add,
        add_nodes=add_nodes,
        delete=delete,
        drain=drain,
        has_other_config=bool(with_config),
        fit=() if workload is None else (workload,),
        fail_on=fail_on,
        namespace=options.namespace,
    )
    if not trial.has_changes and not trial.fit:
        raise click.UsageError(
            "there is nothing to try: give --add, --add-nodes, --delete, --drain, --with-config or --fit"
        )
    warnings = HeldWarnings(output)
    unchanged, changed, finished = _engines(options, with_config, warnings, more_pods=bool(add or workload))
    # The namespace may come from the kubeconfig, so it is known only once the input has been read.
    result = answer(evolve(trial, context_namespace=options.namespace), unchanged, changed, finished)
    warnings.add(changed, result.warnings)
    if output in ("json", "yaml"):
        print_document(result.document(), output)
    else:
        text = result.markdown() if output == "markdown" else result.text(screen_width())
        warnings.release(text)
        print_text(text)
    return 0 if result.passes else 1


def _engines(
    options: ClusterOptions, other_config: tuple[str, ...], warnings: HeldWarnings, *, more_pods: bool
) -> tuple[Engine, Engine, FinishedPods]:
    """Two engines with the same objects, and the finished pods. The input is read once, as it may be a pipe.

    The second has admitted no job yet, so that the changes come first.
    """
    first = options.empty_engine(skip_extenders=True)
    config = with_same_options(first, other_config) if other_config else None
    if config is not None:
        read_also_for(config, first)
    of_input: list[str] = []
    with first.api_server.admitting_later():
        objects = options.load(first, more_pods=more_pods, on_warnings=lambda _, texts: of_input.extend(texts))
        second = first.fork() if config is None else first.restarted(config)
        of_reader = set(first.decoder.warnings)
    # The budgets' controller has acted only now, and has withdrawn the warning about each status that it can tell.
    withdrawn = of_reader.difference(first.decoder.warnings)
    warnings.add(first, [text for text in of_input if text not in withdrawn])
    return first, second, FinishedPods(objects)
