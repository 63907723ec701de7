"""Explains why a running job is on its nodes, by scoring one of its pods again on today's cluster."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.workloads.editing import templates_in
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.explain import NodeExplanation, explain
from gangsched.why.explain.session import explain_in_session
from gangsched.why.state.cluster import Cluster
from gangsched.why.wording import listed
from gangsched_framework.objects import Pod


def landing_lines(cluster: Cluster, pods: Sequence[Pod]) -> list[str]:
    """Return sentences that explain why one of a job's running pods is on its node, by comparing node scores.

    The input does not record the scores from when the pod was placed, so the nodes are scored again as they are now.
    The pod's node is then compared with one other node that fits the pod.

    The list is empty if none of the pods belongs to a scheduler that gangsched simulates, or if the input has no second
    node.

    If a pod occupies a GPU node without needing a GPU, that pod is picked, and its node is compared with one without
    devices. A pod whose template sets ``nodeName`` is not compared.
    """
    view = cluster.view
    scheduled = [pod for pod in pods if _was_scheduled(cluster, pod)]
    if not scheduled or cluster.is_partial or len(view.nodes) < 2:
        return []
    # A pod beside devices that it does not use is the one that people ask about.
    pod = next((each for each in scheduled if _has_unused_devices(cluster, each, each.node_name)), scheduled[0])
    if any(each["spec"].get("nodeName") == pod.node_name for each in templates_in(cluster.manifest(workload_key(pod)))):
        return [f"Its pod template sets nodeName, so no scheduler has chosen {pod.node_name}."]
    core = cluster.engine.fork().core  # a user's plugins are called, and may keep state
    nodes = (explain_in_session if view.in_sessions(pod) else explain)(core, pod).nodes
    own = next((node for node in nodes if node.node == pod.node_name), None)
    if own is None:
        return []
    others = [node for node in nodes if node.feasible and node is not own]
    if _has_unused_devices(cluster, pod, own.node):
        others.sort(key=lambda node: _has_unused_devices(cluster, pod, node.node))
    command = f"gangsched explain pod/{pod.key}{' --no-run' if has_server_uid(pod) else ''}"
    return [
        *filter(None, [_comparison(pod, own, others)]),
        f"The cluster may have differed when it was placed. For all scores of today: {command}",
    ]


def _was_scheduled(cluster: Cluster, pod: Pod) -> bool:
    view = cluster.view
    is_modelled = view.in_sessions(pod) or pod.scheduler_name in view.profiles
    return is_modelled and pod.node_name in view.nodes and not (pod.deleting or belongs_to_node(pod))


def _has_unused_devices(cluster: Cluster, pod: Pod, node: str) -> bool:
    devices = (name for name, count in cluster.view.nodes[node].allocatable.scalars.items() if count and "/" in name)
    return not pod.incoming.requested.scalars and any(devices)


def _comparison(pod: Pod, own: NodeExplanation, others: Sequence[NodeExplanation]) -> str:
    """Return a sentence that compares the pod's score on its current node with its score on the first of ``others``.

    If the pod would no longer fit its current node, or fits no other node, the sentence says that instead. Return '' if
    no reliable comparison is possible.
    """
    alone = f"Placed alone today, {pod.name}"
    if not own.feasible:
        # A running pod has its volumes and devices, so a refusal may only mean that the input lacks its claims.
        has_claims = pod.spec.claims or pod.spec.claim_templates or pod.spec.resource_claims
        return "" if has_claims else f"{alone} would not get {own.node}: {own.message}."
    if not others:
        return f"{alone} fits no other node than {own.node}."
    rival = others[0]
    if own.total is None or rival.total is None:
        return ""
    if own.total == rival.total:
        return f"{alone} scores {own.total:,} on both {own.node} and {rival.node}."
    of_rival = {score.plugin: score.weighted for score in rival.scores}
    leads = {score.plugin: score.weighted - of_rival.get(score.plugin, 0) for score in own.scores}
    deciding = sorted(filter(leads.__getitem__, leads), key=lambda plugin: -abs(leads[plugin]))
    reasons = listed(f"{plugin} {leads[plugin]:+,}" for plugin in deciding)
    return f"{alone} scores {own.total:,} on {own.node} and {rival.total:,} on {rival.node}: {reasons}."
