"""Manifests for the command line, with what is to be said about them on stderr."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import click

from gangsched.api import Engine
from gangsched.cli.progress import Progress
from gangsched.engine.inspection import Inspector
from gangsched.manifests import read_files
from gangsched.manifests.context import OperatorGangs
from gangsched.manifests.sources import Source
from gangsched.why.input_notes import dump_summary, unheeded_by_volcano, unheeded_queues
from gangsched_framework.errors import on_one_line
from gangsched_framework.objects import ClusterObject


def apply_files(
    engine: Engine,
    paths: Sequence[str],
    nodes: str | None,
    gangs: OperatorGangs = "auto",
    kubeconfig: str | None = None,
    kube_context: str | None = None,
) -> list[ClusterObject]:
    """Read all manifests, then add ``nodes``, then their objects in file order; what is to be told goes to stderr.

    If a cluster is named, its snapshot comes before the files.
    """
    cluster: Iterable[Source] = ()
    if kubeconfig is not None or kube_context is not None:
        from gangsched.live.kubeconfig import connect
        from gangsched.live.snapshot import snapshot

        cluster = snapshot(connect(kubeconfig, kube_context), Inspector(engine.core).profiles, tell)
    decoder = engine.decoder
    decoder.context.operator_gangs = gangs
    made: Sequence[ClusterObject] = ()
    if nodes is not None:
        from gangsched.traces.nodes import named_nodes

        made = named_nodes(nodes, decoder)
    progress = Progress()
    try:
        with engine.api_server.applying() as batch:
            loaded = read_files(
                paths, decoder=decoder, now=engine.now, beside=made, progress=progress.reading, first=cluster
            )
            batch.add((*made, *loaded.objects), replace=True)
    finally:
        progress.end()
    warn(
        (
            *engine.config.warnings,
            *decoder.warnings,
            *unheeded_queues(engine, loaded.objects),
            *unheeded_by_volcano(engine, loaded.objects),
        )
    )
    if loaded.is_dump:
        click.echo(dump_summary(loaded), err=True)
    else:
        tell_skipped(decoder.skipped)
    if engine.volcano_note:
        click.echo(engine.volcano_note, err=True)
    return [*made, *loaded.objects]


def tell(line: str) -> None:
    click.echo(on_one_line(line), err=True)


def warn(warnings: Iterable[str]) -> None:
    """One line a warning."""
    for warning in warnings:
        tell(f"warning: {warning}")


def tell_skipped(skipped: Mapping[str, int]) -> None:
    """One line for all objects of kinds that are not read."""
    if skipped:
        kinds = ", ".join(f"{kind} ({count})" for kind, count in sorted(skipped.items()))
        click.echo(f"skipped objects of other kinds: {kinds}", err=True)
