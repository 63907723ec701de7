"""Hints on a pod's requests: why they are larger than its owner expects, or name a resource that no node has."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.editing import templates_in
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.caveats import GPU_SHARES
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.nodes import requests_of
from gangsched.why.wording import listed
from gangsched_framework.objects import Pod
from gangsched_plugins.names import NODE_RESOURCES_FIT


def handled_elsewhere(cluster: Cluster, pod: Pod) -> str:
    """A requested resource that no node lists but a plugin or extender may grant, or ''.

    That is assumed for a share of a GPU, for a resource that the pod's profile ignores, and for one that running pods
    of the cluster already use.
    """
    framework = cluster.view.profiles.get(pod.scheduler_name)
    ignored = dig(framework and framework.profile.args, NODE_RESOURCES_FIT, "ignoredResources") or ()
    for name in requests_of(pod.spec):
        if "/" in name and not any(name in info.node.written_allocatable for info in cluster.nodes.infos):
            bound = (each for each in cluster.view.pods.values() if each.node_name and has_server_uid(each))
            if name in ignored or name.startswith(GPU_SHARES) or any(each.usage.requested.get(name) for each in bound):
                return name
    return ""


def request_hints(cluster: Cluster, pod: Pod) -> Iterator[str]:
    for name in requests_of(pod.spec):
        if "/" in name and not cluster.nodes.allocatable(name).any():
            yield _missing_device(cluster, name)
    if defaults := _defaulted(cluster, pod):
        yield defaults
    for name in requests_of(pod.spec):
        own = sum(each.requests.get(name, 0) for each in pod.spec.containers)
        if larger := [each.name for each in pod.spec.init_containers if each.requests.get(name, 0) > own > 0]:
            yield f"Its init container {listed(larger)} requests more {name} than its containers, and that counts."
    if cluster.nodes.infos and (cpus := pod.spec.requests.requested.milli_cpu // 1000) >= 100:
        if cpus * 1000 > 2 * cluster.nodes.allocatable("cpu").max():
            yield f"Did you mean cpu: {cpus}m? Without the m, it counts whole CPUs."


def _missing_device(cluster: Cluster, name: str) -> str:
    """A sentence on an extended resource of which no node has any."""
    nodes = [info.node for info in cluster.nodes.infos]
    offered = sorted({each for node in nodes for each in node.written_allocatable})
    vendor = [each for each in offered if each.startswith(name.partition("/")[0]) and each != name]
    if parts := [each for each in vendor if "/mig-" in each and cluster.nodes.allocatable(each).any()]:
        return f"The nodes offer {listed(parts)}."
    if silent := [node.name for node in nodes if name in node.written_allocatable]:
        return f"The allocatable {name} is 0 on {listed(silent)}; check the device plugin there."
    if near := get_close_matches(name, offered, n=1, cutoff=0.8):
        return f"The nodes offer {near[0]}."
    return f"If a node has such a device, check its device plugin, which must advertise {name}." if nodes else ""


def _defaulted(cluster: Cluster, pod: Pod) -> str:
    """A sentence on the LimitRange defaults that fill in requests which the pod's template omits; '' if none."""
    for limit_range in cluster.facts.manifests("LimitRange", pod.namespace):
        defaults = {n for item in limit_range["limits"] if item["type"] == "Container" for n in item["defaultRequest"]}
        templates = templates_in(cluster.manifest(workload_key(pod)))
        containers = [each for template in templates for each in template["spec"]["containers"]]
        names = [
            name
            for name in sorted(defaults)
            if any(not any(text_at(c, "resources", f, name) for f in ("requests", "limits")) for c in containers)
        ]
        if names:
            return f"LimitRange {limit_range['name']} sets {listed(names)} for its containers that request none."
    return ""
