"""Gives the manifests of a change the namespace of ``-n``, as kubectl does, and says where that may surprise."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property

from gangsched.documents.errors import printable
from gangsched.manifests.dumps.autoscalers import NODE_CLAIM, NODE_POOL
from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.objects.limit_range import KIND as LIMIT_RANGE
from gangsched.manifests.objects.metadata import DEFAULT_NAMESPACE
from gangsched.manifests.reading.expansion import identity_of
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.marks import KUEUE_OBJECTS
from gangsched.manifests.reading.names import DNS_LABEL
from gangsched.manifests.workloads.keys import key_of, key_of_manifest
from gangsched.traces.events import CLUSTER_WIDE
from gangsched.why.model import Simulator
from gangsched.why.wording import listed
from gangsched_framework.objects import ClusterObject

_UNREAD_CLUSTER_WIDE = (
    *("ClusterRole", "ClusterRoleBinding", "CustomResourceDefinition", "IngressClass", NODE_POOL, NODE_CLAIM),
    *("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"),
    *("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
)
"""The usual kinds without a namespace that the reader skips. Any other skipped kind is taken to have a namespace."""


class Namespacing:
    """Fills in the namespace of the manifests that ``--add``, ``--delete`` and ``--fit`` read.

    ``given`` is the value of ``-n``, and ``of_context`` is the namespace of the kubeconfig context. As in kubectl, only
    the first can disagree with a manifest. ``unchanged`` is the cluster without the change.
    """

    def __init__(self, unchanged: Simulator, given: str | None, of_context: str | None) -> None:
        self.namespace = given or of_context
        """The namespace of a manifest or a name that has none. None if the user has chosen none."""
        self._unchanged, self._given = unchanged, given
        kinds = unchanged.decoder.context.kinds
        declared = (*kinds.custom.values(), *kinds.referenced.values())
        self._cluster_wide = {*CLUSTER_WIDE, *_UNREAD_CLUSTER_WIDE}
        self._cluster_wide.update(each.kind for each in declared if not each.namespaced)
        self._filled_in: dict[str, None] = {}
        """The keys of the objects that state no namespace."""
        self._disagreeing: dict[str, None] = {}
        """The keys of the objects that state another namespace than ``-n``."""

    def filled_in(self, manifest: Raw) -> Raw:
        """Return the manifest with its namespace. It is not validated yet, so the reader reports a malformed one."""
        metadata = manifest.get("metadata")
        if not isinstance(metadata, dict) or str(manifest.get("kind")) in self._cluster_wide:
            return manifest
        stated = metadata.get("namespace")
        if stated not in (None, ""):
            prefix = "" if metadata.get("name") else str(metadata.get("generateName") or "")
            self._note_stated(key_of_manifest(manifest) + prefix, stated)
            return manifest
        if self.namespace:
            DNS_LABEL.require(self.namespace, "namespace")  # the reader would blame the file
            manifest = {**manifest, "metadata": {**metadata, "namespace": self.namespace}}
        self._filled_in[key_of_manifest(manifest)] = None
        return manifest

    def note_built(self, sources: Iterable[object]) -> None:
        """Note the objects that were built in Python. Each has a namespace already, and keeps it."""
        for source in sources:
            if isinstance(source, ClusterObject):
                kind, namespace, name = identity_of(source)
                if namespace:
                    self._note_stated(key_of(kind, namespace, name), namespace)

    def _note_stated(self, key: str, stated: object) -> None:
        if self._given and stated != self._given:
            self._disagreeing[key] = None

    def caveats(self) -> Iterator[str]:
        """Yield a sentence for the objects that disagree with ``-n``, and for those that may mean another namespace."""
        if self._disagreeing:
            yield (
                f"{listed(map(printable, self._disagreeing))}: the stated namespace counts here, but kubectl refuses "
                f"a manifest whose namespace differs from the given one, which is {printable(self._given)}"
            )
        yield from self.namesakes()

    def namesakes(self) -> Iterator[str]:
        """Yield a sentence for the objects without a namespace whose names the cluster has only in other namespaces."""
        keys_by_namespaces: defaultdict[str, list[str]] = defaultdict(list)
        for key in self._filled_in:
            kind, namespace, name = key.split("/", 2)
            others = self._namespaces_by_name.get((kind, name))
            if others and namespace not in others:
                noun = "namespace" if len(others) == 1 else "namespaces"
                keys_by_namespaces[f"{noun} {listed(sorted(others))}"].append(key)
        for where, keys in keys_by_namespaces.items():
            yield (
                f"{listed(keys)}: the manifest names no namespace, so {self.namespace or DEFAULT_NAMESPACE} is "
                f"assumed, but the cluster has that name only in the {where}; to mean that object, give its namespace"
            )

    @cached_property
    def _namespaces_by_name(self) -> dict[tuple[str, str], set[str]]:
        """The namespaces in which the unchanged cluster has an object, by the object's kind and name."""
        api, context = self._unchanged.api_server, self._unchanged.decoder.context
        objects = (*self._unchanged.core.world.all_objects(), *api.admission.held.values())
        keys = [key_of(*identity_of(obj)) for obj in objects]
        keys += (*api.workloads.applied, *api.workloads.adopted(), *context.facts.get(KUEUE_OBJECTS, ()))
        for kind in (LIMIT_RANGE, *(each.name for each in context.kinds)):
            keys += Facts(context.facts).keys(kind)
        namespaces: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        for key in keys:
            *kind_parts, namespace, name = key.split("/")  # the kind of a foreign owner begins with its API version
            namespaces["/".join(kind_parts), name].add(namespace)
        return namespaces
