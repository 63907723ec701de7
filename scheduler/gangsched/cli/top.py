"""``gangsched top queues|jobs -f FILE…``: who deserves, holds and asks for what, and how that came about."""

from __future__ import annotations

import click

from gangsched.api import Engine
from gangsched.cli.inputs import apply_files
from gangsched.cli.options import (
    Words,
    config_option,
    gangs_option,
    gates_option,
    kubeconfig_options,
    nodes_option,
    plugin_option,
)
from gangsched.cli.output import print_document, print_text
from gangsched.cli.views.next_jobs import next_jobs
from gangsched.cli.views.shares_text import jobs_text, queues_text, shares_document
from gangsched.config import FeatureGates
from gangsched.manifests.context import OperatorGangs
from gangsched.report.share_metrics import metrics_text

_OUTPUTS = ("table", "wide", "json", "yaml", "metrics")


@click.command()
@click.argument("what", type=Words(["queues", "jobs"]), metavar="queues|jobs")
@click.option("-f", "--filename", "files", multiple=True, metavar="FILE", help="File, directory or - (standard input).")
@click.argument("more", nargs=-1, metavar="[FILE]…")
@click.option("--no-run", is_flag=True, help="Show the state the files describe, before any cycle.")
@kubeconfig_options
@nodes_option
@gangs_option
@config_option
@plugin_option
@gates_option
@click.option("-o", "--output", type=Words(_OUTPUTS), default="table", show_default=True)
def top(
    what: str,
    files: tuple[str, ...],
    more: tuple[str, ...],
    no_run: bool,
    kubeconfig: str | None,
    kube_context: str | None,
    nodes: str | None,
    gangs: OperatorGangs,
    config: str | None,
    plugins: tuple[str, ...],
    gates: str,
    output: str,
) -> None:
    """Schedule what the manifests describe, as run does, then show the shares of queues or of jobs.

    A queue's share is what it holds by what it deserves, of the worst resource; a job's is its dominant share of the
    cluster. -o wide adds limits, the rounds of water-filling, and the tree of hierarchical DRF; -o metrics gives both
    as Prometheus reads them, under Volcano's names. Under a configuration without fair sharing the shares are measured
    and decide nothing. -o metrics needs the extra gangsched[metrics].

    NEXT is the order in which the waiting jobs would be tried if resources were freed now.

    Exit code 0, whoever waits; 2 for bad input.
    """
    if not (files or more or kubeconfig or kube_context):
        raise click.UsageError("nothing to show: name manifests with -f FILE, or a cluster with --kubeconfig FILE")
    engine = Engine(config, plugins=plugins, feature_gates=FeatureGates.parse(gates))
    apply_files(engine, (*files, *more), nodes, gangs, kubeconfig, kube_context)
    if not no_run:
        engine.run()
    if output == "metrics":
        print_text(metrics_text(engine.shares).removesuffix("\n"))
        return
    view, places = engine.shares(), next_jobs(engine) if what == "jobs" else {}
    if output in ("json", "yaml"):
        print_document(shares_document(view, what, places), output)
    elif what == "jobs":
        print_text(jobs_text(view, wide=output == "wide", places=places))
    else:
        print_text(queues_text(view, wide=output == "wide"))
