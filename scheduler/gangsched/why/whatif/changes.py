"""The changes that ``whatif`` can make, from the words a user types. Each raises GangschedError for an unknown name."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence

from attrs import evolve

from gangsched.api import Engine
from gangsched.engine.inspection import Inspector
from gangsched.host.names import Name, names_of, select
from gangsched.host.owners import belongs_to_node
from gangsched.host.victims import has_controller
from gangsched.manifests import read_files
from gangsched.traces.nodes import named_nodes
from gangsched.why.documents import amounts_of
from gangsched.why.remedies.edit_hypernodes import joining
from gangsched.why.remedies.edit_nodes import MAX_NEW_NODES, copies_of
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.daemons import daemons_for, on_nodes
from gangsched_framework.errors import GangschedError, did_you_mean
from gangsched_framework.objects import ClusterObject, Node, Pod, PodStatus

_COPIES = re.compile(r"([0-9]{1,20})(?:x(.+))?")


def add(engine: Engine, paths: Sequence[str]) -> None:
    """Create or update the objects in the files. An existing workload is resubmitted, which replaces its pods."""
    with engine.api_server.applying(resubmit=True) as batch:
        batch.add(read_files(paths, decoder=engine.decoder, now=engine.now).objects)


def _pods_of_workloads(engine: Engine, objects: Sequence[ClusterObject]) -> list[Pod]:
    """The engine's pods that share a workload with a pod of ``objects``. Generated names cannot be compared."""
    made = (obj for obj in objects if isinstance(obj, Pod) and obj.workload and not obj.node_name)
    workloads = {(pod.namespace, pod.workload) for pod in made}
    return [pod for pod in Cluster(engine).pods.values() if (pod.namespace, pod.workload) in workloads]


def add_nodes(engine: Engine, text: str) -> None:
    """Add the nodes that ``text`` describes.

    ``N`` adds copies of the commonest kind of node, and ``NxNODE`` adds copies of that node. ``text`` may also be
    ``NxSHAPE`` as in ``--nodes``, or a file name.
    """
    nodes, match = Inspector(engine.core).nodes, _COPIES.fullmatch(text)
    if match is None or os.path.exists(text):
        new = _described(engine, text)
        if taken := [node.name for node in new if node.name in nodes]:
            raise GangschedError(f"--add-nodes: node {taken[0]} exists already; rename it, or update it with --add")
        cluster = Cluster(engine)
        engine.apply(*new, *(pod for node in new for pod in on_nodes(daemons_for(cluster, node), [node])))
        return
    count, like = int(match[1]), match[2]
    if not 1 <= count <= MAX_NEW_NODES:
        raise GangschedError(f"--add-nodes: cannot add {count:,} nodes; give a count from 1 to {MAX_NEW_NODES:,}")
    if like is None:
        model = _commonest(engine)
    elif like in nodes or not re.search(r"=|^[0-9]+gpu", like):
        model = _node(engine, like, "--add-nodes")
    else:
        model = evolve(_described(engine, f"1x{like}")[0], name="node")
    copies = copies_of(model, count, nodes)
    daemons = daemons_for(Cluster(engine), copies[0], model.name if nodes.get(model.name) is model else "")
    grown = (hypernode for hypernode, _ in joining(Inspector(engine.core).hypernodes, model, copies))
    engine.apply(*copies, *grown, *on_nodes(daemons, copies))


def _described(engine: Engine, text: str) -> list[Node]:
    try:
        return named_nodes(text, engine.decoder, engine.decoder.tell)
    except GangschedError as problem:
        raise GangschedError(str(problem).replace("--nodes", "--add-nodes")) from None


def _commonest(engine: Engine) -> Node:
    kinds = {
        node: (*amounts_of(node.allocatable).items(), node.taints) for node in Inspector(engine.core).nodes.values()
    }
    if not kinds:
        raise GangschedError("--add-nodes: the cluster has no node to copy; give a shape, such as 2x8gpu")
    counts = Counter(kinds.values())
    return min(kinds, key=lambda node: (-counts[kinds[node]], len(node.taints), node.name))


def _node(engine: Engine, name: str, option: str) -> Node:
    node = engine.core.node(name.removeprefix("node/"))
    if node is None:
        raise GangschedError(f"{option}: node {name} is not known{did_you_mean(name, Inspector(engine.core).nodes)}")
    return node


def drain(engine: Engine, name: str) -> dict[str, str]:
    """Cordon the node and evict its pods, as ``kubectl drain --force --ignore-daemonsets`` does.

    A pod that has a controller is pending again afterwards; any other is gone. Returns pod key -> reason for each
    evicted pod.
    """
    node = _node(engine, name, "--drain")
    engine.apply(evolve(node, unschedulable=True))
    pods = [
        pod for pod in Inspector(engine.core).pods.values() if pod.node_name == node.name and not belongs_to_node(pod)
    ]
    for pod in pods:
        engine.delete(pod)
        if has_controller(pod) and not pod.deleting:
            engine.apply(evolve(pod, uid=f"{pod.uid}+", node_name="", status=PodStatus()))
    return {pod.key: f"drain of {node.name}" for pod in pods}


def delete(engine: Engine, text: str, namespace: str | None) -> dict[str, str]:
    """Delete the objects in a file, or a named node, queue, pod, group or workload with its pods.

    Returns the evicted pods, as ``drain`` does.
    """
    view = Inspector(engine.core)
    evicted: dict[str, str] = {}
    if os.path.exists(text):
        objects = [*read_files([text], decoder=engine.decoder).objects]
        objects += _pods_of_workloads(engine, objects)
    else:
        objects = _named(engine, text, namespace)
    known = [found for obj in objects if (found := engine.api_server.admission.known(obj)) is not None]
    if not known:
        raise GangschedError(f"--delete: none of the objects in {text} is in the cluster; name one as KIND/NAME")
    for obj in known:
        if isinstance(obj, Node):
            evicted |= dict.fromkeys(drain(engine, obj.name), f"deletion of {obj.name}")
            for pod in [pod for pod in view.pods.values() if pod.node_name == obj.name]:
                engine.delete(pod)
            engine.delete(obj)
    engine.delete(known)
    return evicted


def _named(engine: Engine, text: str, namespace: str | None) -> list[ClusterObject]:
    view, forest = Inspector(engine.core), Inspector(engine.core).forest
    index: dict[Name, list[ClusterObject]] = {Name("node", "", name): [node] for name, node in view.nodes.items()}
    index |= {Name("queue", "", name): [queue] for name, queue in view.queues.items()}
    index |= {Name("hypernode", "", name): [each] for name, each in view.hypernodes.items()}
    index |= {Name("resourcequota", each.namespace, each.name): [each] for each in view.resource_quotas.values()}
    for obj, key in (
        *((p, p.group_key) for p in Cluster(engine).pods.values()),
        *((g, g.parent_key) for g in forest.groups()),
    ):
        above = forest.climb(key, 4) if key else ()
        for name in {*names_of(obj), *(names_of(group)[0] for group in above)}:
            index.setdefault(name, []).append(obj)
    return index[select(text, namespace, index)]
