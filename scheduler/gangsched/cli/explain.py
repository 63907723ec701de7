"""``gangsched explain pod/NAME|podgroup/NAME -f FILE…``: why a pod is where it is, or why it or its group waits."""

from __future__ import annotations

import click

from gangsched.api import Engine
from gangsched.cli.inputs import apply_files
from gangsched.cli.options import (
    Words,
    config_option,
    gangs_option,
    gates_option,
    groups_option,
    kubeconfig_options,
    nodes_option,
    plugin_option,
)
from gangsched.cli.output import print_document, print_text
from gangsched.cli.views.explain_text import explain_document, explain_text
from gangsched.cli.views.tree_text import minimum_text, view_tree
from gangsched.config import FeatureGates, parse_choices
from gangsched.manifests.context import OperatorGangs
from gangsched_framework.entity_key import COMPOSITE_POD_GROUP, POD, POD_GROUP, EntityKey
from gangsched_framework.errors import GangschedError

_OUTPUTS = ("table", "json", "yaml")
_KINDS = {
    POD: ("pod", "pods", "po"),
    POD_GROUP: ("podgroup", "podgroups", "pg"),
    COMPOSITE_POD_GROUP: ("compositepodgroup", "compositepodgroups", "cpg"),
}


@click.command()
@click.argument("what", metavar="pod/NAME|podgroup/NAME")
@click.option("-f", "--filename", "files", multiple=True, metavar="FILE", help="File, directory or - (standard input).")
@click.argument("more", nargs=-1, metavar="[FILE]…")
@click.option("-n", "--namespace", default="default", show_default=True, help="Namespace of the pod or group.")
@click.option("--no-run", is_flag=True, help="Explain the state the files describe, before any cycle.")
@kubeconfig_options
@nodes_option
@gangs_option
@config_option
@plugin_option
@gates_option
@groups_option
@click.option("-o", "--output", type=Words(_OUTPUTS), default="table", show_default=True)
def explain(
    what: str,
    files: tuple[str, ...],
    more: tuple[str, ...],
    namespace: str,
    no_run: bool,
    kubeconfig: str | None,
    kube_context: str | None,
    nodes: str | None,
    gangs: OperatorGangs,
    config: str | None,
    plugins: tuple[str, ...],
    gates: str,
    groups: str,
    output: str,
) -> None:
    """Schedule what the manifests describe, as run does, then explain one pod or the tree of one group.

    Shows for each node the first plugin that refuses the pod, or every plugin's raw → normalized×weight score and the
    total; for a waiting pod also why it waits. The pod is tried alone on the cluster as it stands then; one that has a
    node is looked at as if it were not there. Of a group (podgroup/NAME, compositepodgroup/NAME) shows its tree and
    pods as run -o wide does. Both end with the steps that an attempt of what waits would take now.

    Exit code 0, also for what waits; 2 for bad input, and for what is not known or was evicted.
    """
    subject = _subject(what, namespace)
    if not (files or more or kubeconfig or kube_context):
        raise click.UsageError("nothing to explain: name manifests with -f FILE, or a cluster with --kubeconfig FILE")
    engine = Engine(
        config, plugins=plugins, feature_gates=FeatureGates.parse(gates), group_scheduling=parse_choices(groups)
    )
    apply_files(engine, (*files, *more), nodes, gangs, kubeconfig, kube_context)
    reports = [] if no_run else engine.run()
    if subject.kind != POD:
        tree = view_tree(engine, reports, subject)
        print_text(tree.text()) if output == "table" else print_document(tree.document(), output)
        return
    key = subject.full_name
    if key in engine.evicted:
        raise GangschedError(f"pod {key} was evicted for {engine.evicted[key]}; --no-run explains it before that")
    explanation = engine.explain(key)
    if output == "table":
        leaf = engine.core.world.pods[key].group_key
        above = engine.core.world.forest.climb(leaf, 4) if leaf and not explanation.node else ()
        print_text(explain_text(explanation, map(minimum_text, above)))
    else:
        print_document(explain_document(explanation), output)


def _subject(what: str, namespace: str) -> EntityKey:
    """The key of ``NAME``, ``KIND/NAME`` or, as the other verbs show it, ``KIND/NAMESPACE/NAME``."""
    given, *names = what.split("/") if "/" in what else (POD, what)
    kind = next((kind for kind, words in _KINDS.items() if given.lower() in words), None)
    if kind is None or len(names) > 2:
        allowed = "pod/NAME, podgroup/NAME and compositepodgroup/NAME, also with NAMESPACE/ before NAME"
        raise click.UsageError(f"only pods and groups can be explained: {allowed}; found {what}")
    return EntityKey.of(kind, *(names if len(names) == 2 else (namespace, *names)))
