"""One entry of a ``workloadTemplate``: its parameters, and the objects it creates."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from attrs import evolve

from gangsched.bench.nodes import HOSTNAME
from gangsched.bench.scheduler_perf.document import OPCODES, Document
from gangsched.bench.scheduler_perf.template import render
from gangsched.bench.sizes import MAX_PODS
from gangsched.config.schema import Text
from gangsched.documents.strict_yaml import parse, read_text
from gangsched.documents.yaml_lines import ValuePath
from gangsched.manifests import Decoder
from gangsched.traces.nodes import MOST_NODES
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


class Operation:
    """A checked operation with the ``params`` of one workload. Every method raises InputError for bad input."""

    def __init__(self, document: Document, path: ValuePath, raw: dict[str, Any], params: Mapping[str, Any]) -> None:
        self._document, self._path, self._params = document, path, params
        self.opcode = str(raw.get("opcode", ""))
        if self.opcode not in OPCODES:
            raise self.error(f'opcode "{self.opcode}" is not supported; supported: {", ".join(OPCODES)}')
        self.fields = document.fields(raw, {"opcode": Text(), **OPCODES[self.opcode]}, path)
        if self.opcode == "createPods":
            self.fields.setdefault("namespace", f"namespace-{path[-1]}")
        self.count = self._count()

    def error(self, message: str) -> InputError:
        return self._document.error(self._path, message)

    def required(self, field: str) -> Any:
        if field not in self.fields:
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

    def _count(self) -> int:
        count = 1
        for factor in (self.value("count", 1 if self.opcode == "createAny" else 0), self.value("countMultiplier", 1)):
            if type(factor) not in (int, float) or factor < 0 or factor % 1:
                raise self.error(f"count: found {factor!r}, but expected a whole number, not negative")
            count *= int(factor)
        most = MOST_NODES if self.opcode == "createNodes" else MAX_PODS
        if count > most:
            raise self.error(f"{self.opcode}: found a count of {count:,}, but expected at most {most:,}")
        return count

    def objects(self, decoder: Decoder, warnings: dict[str, None]) -> list[ClusterObject]:
        """What a ``create…`` operation creates."""
        kind, field, default = _TYPED.get(self.opcode, ("", "templatePath", {}))
        if kind and field not in self.fields:
            source = self._document.file
            text = json.dumps({"metadata": {"generateName": f"{kind.lower()}-{self._path[-1]}-"}, **default})
        else:
            source = str(self._document.folder / self.required(field))
            text = read_text(source)
        values = {name: self._resolve(value) for name, value in self.fields.get("templateParams", {}).items()}
        objects: list[ClusterObject] = []
        for index in range(self.count):
            rendered = render(text, source, {**values, "Index": index, "Count": self.count}, warnings.setdefault)
            manifest = _one_manifest(rendered, source)
            if kind and manifest.setdefault("kind", kind) != kind:
                raise InputError(source, None, f"{self.opcode} needs a {kind}, found {manifest['kind']}")
            manifest = {"apiVersion": "v1", **manifest, "metadata": self._metadata(manifest, index)}
            objects += decoder.decode(manifest, where=source)
        return [_with_hostname(obj) if isinstance(obj, Node) else obj for obj in objects]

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
            labels = {**labels, strategy.get("labelKey", ""): f"{self._path[-1]}-{index}"}
        return {**metadata, "labels": labels}


def _with_hostname(node: Node) -> Node:
    """Upstream's PrepareNodes sets this label on every node, whatever the template says."""
    return evolve(node, labels={**node.labels, HOSTNAME: node.name})


def _one_manifest(text: str, source: str) -> dict[str, Any]:
    documents = [document for document in parse(text, source) if document is not None]
    if len(documents) != 1 or not isinstance(documents[0], dict):
        raise InputError(source, None, "a template must hold exactly one object")
    return documents[0]
