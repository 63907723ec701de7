"""``gangsched dump``: a cluster's snapshot as a file. ``gangsched.live`` needs an extra, so it is imported on use."""

from __future__ import annotations

import json

import click

from gangsched.api import Engine
from gangsched.cli.options import Words, kubeconfig_options, plugin_option
from gangsched.cli.output import print_document
from gangsched.gc_tuning import calm_collector
from gangsched.notes import print_note


@click.command()
@kubeconfig_options
@plugin_option
@click.option("-o", "--output", type=Words(("json", "yaml")), default="json", show_default=True)
@calm_collector()
def dump(kubeconfig: str | None, kube_context: str | None, plugins: tuple[str, ...], output: str) -> None:
    """Print a cluster's objects as one List, for why, whatif and run.

    Writes nothing to the cluster and never reads Secrets. Environment variables, commands and last-applied annotations
    are dropped. A warning names each kind that you may not list. With --plugin, your own workload kind is listed too.

    Exit code 0 even with warnings; 2 for bad input, or if you may not list all nodes and pods.

    \b
    Example:
      gangsched dump --context prod > dump.json
    """
    from gangsched.live import DEFAULT_NAME
    from gangsched.live.client.kubeconfig import connect
    from gangsched.live.recording.snapshot import snapshot

    kinds = Engine(plugins=plugins).decoder.context.kinds
    # With a profile of this name, the snapshot changes no pod's schedulerName.
    cluster = snapshot(connect(kubeconfig, kube_context), [DEFAULT_NAME], print_note, kinds=kinds)
    cluster.require_nodes()  # whoever reads the file would take a part of the cluster for the whole
    items = [item for source in cluster for item in json.loads(source.text)["items"]]
    print_document({"apiVersion": "v1", "kind": "List", "items": items}, output)
