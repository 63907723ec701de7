"""Computes the signature of a pod spec: all its fields that a plugin with columns may read.

Pods with equal signatures get equal answers, so they can share cached columns.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.state.node_images import images_of
from gangsched_framework.state.node_table import NodeTable

_MAX_SPECS = 16_384

Signature = tuple[Hashable, Hashable, tuple[str, ...]]
"""The requests, the other fields, and the names of the PersistentVolumeClaims."""


class Signatures(dict[PodSpec, Signature]):
    """Maps each pod spec to its signature: a key made of the spec fields that vectorised plugins may read.

    Pods with equal signatures share cached Filter and Score results. The mapping is valid until a Node changes.

    If all plugins are in-tree, the container images that no node holds count as equal, because in-tree plugins cannot
    tell such images apart. This matters because most jobs have an image of their own. With a third-party plugin, every
    image name is part of the signature.
    """

    def __init__(self, table: NodeTable, plugins: Iterable[object]) -> None:
        self.classes, self._table = table.classes, table
        self.all_in_tree = all(type(plugin).__module__.startswith("gangsched_plugins.") for plugin in plugins)

    def __missing__(self, spec: PodSpec) -> Signature:
        if len(self) >= _MAX_SPECS:
            self.clear()
        signature = self[spec] = _signature_of(spec, self._images(spec))
        return signature

    def _images(self, spec: PodSpec) -> Hashable:
        if self.all_in_tree:
            return tuple(image if self._table.images.spread(image) else "" for image in images_of(spec))
        return tuple(container.image for container in (*spec.init_containers, *spec.containers)), spec.image_volumes


def _signature_of(spec: PodSpec, images: Hashable) -> Signature:
    requests = spec.requests
    requested, other = requests.requested, requests.score_other
    wanted = (
        requested.milli_cpu,
        requested.memory,
        requested.ephemeral_storage,
        tuple(sorted(requested.scalars.items())),
        requests.nonzero_milli_cpu,
        requests.nonzero_memory,
        requests.score_milli_cpu,
        requests.score_memory,
        other.ephemeral_storage,
        tuple(sorted(other.scalars.items())),
    )
    rest = (
        spec.host_ports,
        spec.tolerations,
        None if spec.node_selector is None else tuple(sorted(spec.node_selector.items())),
        spec.node_affinity,
        images,
        spec.has_affinity,
        spec.topology_spread_constraints,
        spec.resource_claims,
        spec.has_claims,
    )
    return wanted, rest, spec.claims
