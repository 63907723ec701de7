"""One entry of a ``workloadTemplate``: its parameters, and the objects it creates."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from attrs import evolve

from gangsched.bench.nodes import HOSTNAME
from gangsched.bench.scheduler_perf.dependents import Manifest, changed, csi_node, with_allocatable, with_volume
from gangsched.bench.scheduler_perf.document import OPCODES, Document
from gangsched.bench.scheduler_perf.template import render
from gangsched.bench.sizes import MAX_PODS
from gangsched.config.schema import Text
from gangsched.documents.strict_yaml import parse, read_text
from gangsched.documents.yaml_lines import ValuePath
from gangsched.manifests import Decoder
from gangsched.traces.cluster.nodes import MOST_NODES
from gangsched_framework.errors import InputError, did_you_mean
from gangsched_framework.objects import ClusterObject, Node

_CONTAINER = {"name": "pause", "image": "pause", "resources": {"requests": {"cpu": "100m", "memory": "500Mi"}}}
_CAPACITY = {"cpu": "4", "memory": "32Gi", "pods": "110"}
_TYPED: dict[str, tuple[str, str, dict[str, Any]]] = {
    "createNodes": ("Node", "nodeTemplatePath", {"status": {"capacity": _CAPACITY, "allocatable": _CAPACITY}}),
    "createPods": ("Pod", "podTemplatePath", {"spec": {"containers": [_CONTAINER]}}),
    "createNamespaces": ("Namespace", "namespaceTemplatePath", {}),
}
"""Opcode -> kind, the field that names its template, and the default object (upstream's makeBaseNode, makeBasePod)."""


_API_SPELLING = {"NodeAffinityPolicy": "nodeAffinityPolicy", "NodeTaintsPolicy": "nodeTaintsPolicy"}
_VOLUME_TEMPLATES = {
    "persistentVolumeTemplatePath": "PersistentVolume",
    "persistentVolumeClaimTemplatePath": "PersistentVolumeClaim",
}


def read_operations(
    document: Document, position: int, test_case: Mapping[str, Any], params: Mapping[str, Any]
) -> list[Operation]:
    """The operations of one workload, with a ``createPods`` for each set of a ``createPodSets``. Raises InputError."""
    operations: list[Operation] = []

    def add(path: ValuePath, raw: dict[str, Any]) -> None:
        if raw.get("opcode") == "createPods":
            raw = {"podTemplatePath": test_case.get("defaultPodTemplatePath"), **raw}
        operations.append(Operation(document, path, raw, params, number=len(operations)))

    for index, raw in enumerate(test_case["workloadTemplate"]):
        path = (position, "workloadTemplate", index)
        add(path, raw)
        if operations[-1].opcode == "createPodSets":
            sets = operations.pop()
            prefix = sets.required("namespacePrefix")
            each_set = {"opcode": "createPods", **sets.required("createPodsOp")}
            if each_set["opcode"] != "createPods":
                raise sets.error(f"createPodsOp: found the opcode {each_set['opcode']}, but expected createPods")
            for number in range(sets.count):
                add((*path, "createPodsOp"), {**each_set, "namespace": f"{prefix}-{number}"})
                if (pods := sets.count * operations[-1].count) > MAX_PODS:
                    raise sets.error(f"createPodSets: found {pods:,} pods, but expected at most {MAX_PODS:,}")
    if not operations:
        raise document.error((position, "workloadTemplate"), "no pod is measured; the workload has no operation")
    return operations


class Operation:
    """A checked operation with the ``params`` of one workload. Every method raises InputError for bad input.

    ``number`` is its place among the operations, where each set of a ``createPodSets`` counts. Default names use it.
    """

    def __init__(
        self, document: Document, path: ValuePath, raw: dict[str, Any], params: Mapping[str, Any], number: int
    ) -> None:
        self._document, self._path, self._params = document, path, params
        self._number = number
        self.opcode = str(raw.get("opcode", ""))
        if self.opcode not in OPCODES:
            raise self.error(f'opcode "{self.opcode}" is not supported; supported: {", ".join(OPCODES)}')
        self.fields = document.fields(raw, {"opcode": Text(), **OPCODES[self.opcode]}, path)
        if self.opcode in ("createPods", "churn"):
            self.fields.setdefault("namespace", f"namespace-{number}")
        self.count = self._count()

    def error(self, message: str) -> InputError:
        return self._document.error(self._path, message)

    def required(self, field: str) -> Any:
        if self.fields.get(field) in (None, "", []):
            raise self.error(f"{self.opcode} needs {field}")
        return self.fields[field]

    def value(self, field: str, default: Any) -> Any:
        """A field that a workload may set: ``countParam: $name`` takes precedence over ``count``."""
        return self._resolve(self.fields.get(f"{field}Param", self.fields.get(field, default)))

    def _resolve(self, value: Any) -> Any:
        if not (isinstance(value, str) and value.startswith("$")):
            return value
        if value[1:] not in self._params:
            raise self.error(f"{value} is not in the workload's params{did_you_mean(value[1:], self._params)}")
        return self._params[value[1:]]

    def whole(self, field: str, default: int = 0) -> int:
        number = self.value(field, default)
        if type(number) not in (int, float) or number < 0 or number % 1:
            raise self.error(f"{field}: found {number!r}, but expected a whole number, not negative")
        return int(number)

    def _count(self) -> int:
        count = self.whole("count", 1 if self.opcode == "createAny" else 0) * self.whole("countMultiplier", 1)
        most = MOST_NODES if self.opcode == "createNodes" else MAX_PODS
        if count > most:
            raise self.error(f"{self.opcode}: found a count of {count:,}, but expected at most {most:,}")
        return count

    def objects(self, decoder: Decoder, warnings: dict[str, None]) -> list[ClusterObject]:
        """What a ``create…`` operation creates."""
        source, manifests = self._manifests(warnings)
        strategy = self.fields.get("nodeAllocatableStrategy")
        volume_templates = self._volume_templates()
        objects: list[ClusterObject] = []
        for index, manifest in enumerate(manifests):
            if strategy is not None:
                manifest = with_allocatable(manifest, strategy.get("nodeAllocatable", {}))
            if volume_templates:
                (volume_source, volume), (claim_source, claim) = volume_templates
                bound = self.fields.get("persistentVolumeBound", True)
                namespace = self.fields["namespace"]
                volume, claim, manifest = with_volume(manifest, volume, claim, namespace, index, bound=bound)
                objects += decoder.decode(volume, where=volume_source)
                objects += decoder.decode(claim, where=claim_source)
            for obj in decoder.decode(manifest, where=source):
                objects.append(_with_hostname(obj) if isinstance(obj, Node) else obj)
                if strategy is not None:
                    limits = strategy.get("csiNodeAllocatable", {})
                    objects += self.decode(csi_node(obj.name, limits), decoder)
        return objects

    def decode(self, manifest: Manifest, decoder: Decoder) -> list[ClusterObject]:
        """The objects of a manifest that is made of this operation's fields."""
        try:
            return decoder.decode(manifest)
        except InputError as problem:
            raise self.error(f"{self.opcode} makes a bad {manifest['kind']}: {problem}") from None

    def churn_templates(self, *, several: bool) -> list[tuple[str, Manifest]]:
        """Each file and its manifest. With ``several``, more than one object of a template exists at a time."""
        templates = []
        for path in self.required("templatePaths"):
            source, manifest = self._plain_template(path)
            metadata = manifest.get("metadata")
            if several and isinstance(metadata, dict) and metadata.get("name"):
                raise InputError(
                    source, None, "the opcode churn creates this object many times; use generateName, not name"
                )
            templates.append((source, changed(manifest, "metadata", namespace=self.fields["namespace"])))
        return templates

    def _manifests(self, warnings: dict[str, None]) -> tuple[str, Iterator[Manifest]]:
        """The file of the operation's template, and the manifest for each index."""
        kind, field, default = _TYPED.get(self.opcode, ("", "templatePath", {}))
        if kind and field not in self.fields:
            source = self._document.file
            text = json.dumps({"metadata": {"generateName": f"{kind.lower()}-{self._number}-"}, **default})
        else:
            source = self._document.locate(self.required(field))
            text = read_text(source)
        values = {name: self._resolve(value) for name, value in self.fields.get("templateParams", {}).items()}

        def manifest_of(index: int) -> Manifest:
            rendered = render(text, source, {**values, "Index": index, "Count": self.count}, warnings.setdefault)
            manifest = self._one_manifest(rendered, source, kind)
            return {**manifest, "metadata": self._metadata(manifest, index)}

        return source, map(manifest_of, range(self.count))

    def _volume_templates(self) -> list[tuple[str, Manifest]]:
        """The file and manifest of the volume and of the claim that each pod gets, or nothing."""
        if self.fields.keys().isdisjoint(_VOLUME_TEMPLATES):
            return []
        return [self._plain_template(self.required(field), kind) for field, kind in _VOLUME_TEMPLATES.items()]

    def _plain_template(self, path: str, kind: str = "") -> tuple[str, Manifest]:
        """The file and manifest of a template in which upstream evaluates no ``{{…}}``."""
        source = self._document.locate(path)
        return source, self._one_manifest(read_text(source), source, kind)

    def _one_manifest(self, text: str, source: str, kind: str) -> Manifest:
        documents = [document for document in parse(text, source) if document is not None]
        if len(documents) != 1 or not isinstance(documents[0], dict):
            raise InputError(source, None, "a template must hold exactly one object")
        manifest: Manifest = {"apiVersion": "v1", **documents[0]}
        if kind and manifest.setdefault("kind", kind) != kind:
            raise InputError(source, None, f"{self.opcode} needs a {kind}, found {manifest['kind']}")
        return _with_api_spelling(manifest) if kind == "Pod" else manifest

    def _metadata(self, manifest: dict[str, Any], index: int) -> Any:
        """The template's metadata plus what the operation sets. The decoder reports wrong types."""
        metadata = manifest.get("metadata") or {}
        if not isinstance(metadata, dict) or not isinstance(labels := metadata.get("labels") or {}, dict):
            return metadata
        if "namespace" in self.fields:
            metadata = {**metadata, "namespace": self.fields["namespace"]}
        if self.opcode == "createNamespaces":
            metadata = {**metadata, "name": f"{self.required('prefix')}-{index}"}
        if strategy := self.fields.get("labelNodePrepareStrategy"):
            values = strategy.get("labelValues") or [""]
            labels = {**labels, strategy.get("labelKey", ""): values[index % len(values)]}
        elif strategy := self.fields.get("uniqueNodeLabelStrategy"):
            labels = {**labels, strategy.get("labelKey", ""): f"{self._number}-{index}"}
        return {**metadata, "labels": labels}


def _with_hostname(node: Node) -> Node:
    """Upstream's PrepareNodes sets this label on every node, whatever the template says."""
    return evolve(node, labels={**node.labels, HOSTNAME: node.name})


def _with_api_spelling(pod: Manifest) -> Manifest:
    """Correct the case of a spread constraint's field names.

    Go reads field names in any case, and one of upstream's templates has ``NodeTaintsPolicy``.
    """
    spec = pod.get("spec")
    constraints = spec.get("topologySpreadConstraints") if isinstance(spec, dict) else None
    if not isinstance(constraints, list) or not all(isinstance(each, dict) for each in constraints):
        return pod
    spelt = [{_API_SPELLING.get(key, key): value for key, value in each.items()} for each in constraints]
    return changed(pod, "spec", topologySpreadConstraints=spelt)
