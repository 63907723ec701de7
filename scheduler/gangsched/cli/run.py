"""``gangsched run -f FILE…``: schedule what manifests describe and show what became of it."""

from __future__ import annotations

import click
from attrs import asdict

from gangsched.api import Engine
from gangsched.cli.inputs import apply_files
from gangsched.cli.logs import configure_logging
from gangsched.cli.options import (
    Words,
    config_option,
    gangs_option,
    gates_option,
    groups_option,
    kubeconfig_options,
    nodes_option,
    plugin_option,
    verbose_option,
)
from gangsched.cli.output import print_document, print_text, screen_width, show_cycles
from gangsched.cli.views.run_text import run_text
from gangsched.cli.views.run_view import view_run
from gangsched.config import FeatureGates, parse_choices
from gangsched.engine.model.report import CycleReport
from gangsched.gc_tuning import calm_collector
from gangsched.manifests.context import OperatorGangs

_OUTPUTS = ("table", "wide", "json", "yaml")


@click.command()
@click.option("-f", "--filename", "files", multiple=True, metavar="FILE", help="File, directory or - (standard input).")
@click.argument("more", nargs=-1, metavar="[FILE]…")
@click.option("--once", is_flag=True, help="One scheduling cycle only.")
@kubeconfig_options
@nodes_option
@gangs_option
@config_option
@plugin_option
@gates_option
@groups_option
@click.option("-o", "--output", type=Words(_OUTPUTS), default="table", show_default=True)
@click.option("--trace", is_flag=True, help="Show every cycle step by step (on stderr with -o json or yaml).")
@verbose_option
@click.pass_context
@calm_collector()
def run(
    context: click.Context,
    files: tuple[str, ...],
    more: tuple[str, ...],
    once: bool,
    kubeconfig: str | None,
    kube_context: str | None,
    nodes: str | None,
    gangs: OperatorGangs,
    config: str | None,
    plugins: tuple[str, ...],
    gates: str,
    groups: str,
    output: str,
    trace: bool,
    verbose: bool,
) -> None:
    """Schedule nodes, pods and groups from manifests (YAML or JSON) on a virtual clock.

    Runs until a whole round of attempts changes nothing. Exit code 0 when every pod has a node, 1 when one has none or
    was evicted or all workloads were skipped, 2 for bad input.
    """
    if not (files or more or kubeconfig or kube_context):
        raise click.UsageError("nothing to run: name manifests with -f FILE, or a cluster with --kubeconfig FILE")
    configure_logging(verbose)
    engine = Engine(
        config,
        plugins=plugins,
        feature_gates=FeatureGates.parse(gates),
        group_scheduling=parse_choices(groups),
        tracing=trace,
        logging=verbose,
    )
    apply_files(engine, (*files, *more), nodes, gangs, kubeconfig, kube_context)
    machine = output in ("json", "yaml")
    if trace:
        show_cycles(engine, on_stderr=machine)
    had_pods = {pod.group_key for pod in engine.core.world.pods.values()}
    reports = _one_cycle(engine) if once else engine.run()
    skipped = [asdict(workload) for workload in engine.decoder.context.skipped_workloads.values()]
    if machine:
        print_document({**view_run(engine, reports).document(), **({"skipped": skipped} if skipped else {})}, output)
    elif output == "wide":
        print_text(run_text(view_run(engine, reports)))
    else:
        from gangsched.cli.views.run_summary import run_summary  # the other formats start faster without the diagnosis

        print_text(run_summary(engine, had_pods, screen_width()))
    all_placed = all(pod.node_name for pod in engine.core.world.pods.values()) and not engine.evicted
    context.exit(0 if all_placed and (engine.bindings or not skipped) else 1)


def _one_cycle(engine: Engine) -> list[CycleReport]:
    report = engine.step()
    return [] if report is None else [report]
