"""Tells the node labels of a shape, such as ``zone=a``, from its resources."""

from __future__ import annotations

import re
from collections.abc import Iterable

from attrs import evolve

from gangsched.documents.errors import describe, found, invalid, printable
from gangsched.manifests.objects.pools import HOSTNAME
from gangsched.manifests.reading.names import LABEL_VALUE, require_qualified
from gangsched.traces.tables.pools import GPU_MODEL
from gangsched_framework.objects import Node
from gangsched_framework.resources import HUGE_PAGES

EXPLICIT = "label:"
"""With this prefix, an item is a label whatever its value is."""
_RESOURCE_WORDS = ("cpu", "cpus", "memory", "mem", "pods", "ephemeral-storage", "gpus")
RACK = "rack"
_DOMAINS = re.compile(rf"{RACK}=|([\w.-]+\.)?topology\.[^=]*=(?![A-Za-z])")


def makes_domains(item: str) -> bool:
    """Whether an item gives a number of nodes for each value of a label, as ``rack=4`` and ``topology.…=8`` do."""
    return _DOMAINS.match(item) is not None


def domain_sizes(shape: str) -> dict[str, int]:
    """The labels that a shape numbers, each with the number of nodes that share a value. Raises InputError."""
    sizes: dict[str, int] = {}
    for item in filter(makes_domains, shape.split(",")):
        label, _, size = item.partition("=")
        require_qualified(label)
        if label in sizes or not re.fullmatch("[1-9][0-9]{0,5}", size):
            given = f"{sizes[label]},{size}" if label in sizes else size
            raise found(describe(given), f"one number of nodes for each {domain_word(label)}, such as {label}=4", label)
        sizes[label] = int(size)
    return sizes


def domain_word(label: str) -> str:
    """What a label's domains are called: ``zone`` for ``topology.kubernetes.io/zone``. It leaves room for numbers."""
    return label.rpartition("/")[2][:32]


def with_own_domains(node: Node, text: str, mark: str) -> Node:
    """Append ``mark`` to the domains that the ``COUNTxSHAPE`` in ``text`` has numbered, so that shapes share none."""
    marked = {label: f"{node.labels[label]}-{mark}" for label in domain_sizes(text.partition("x")[2])}
    return evolve(node, labels={**node.labels, **marked}) if marked else node


def is_label(item: str) -> bool:
    """Whether ``NAME=VALUE`` is a label. No amount starts with a letter, so a misspelt resource stays an error."""
    name, _, value = item.partition("=")
    is_resource = name in _RESOURCE_WORDS or name.endswith("/gpu") or name.startswith(HUGE_PAGES)
    return item.startswith(EXPLICIT) or (value[:1].isalpha() and not is_resource)


def labels_of(items: Iterable[str]) -> dict[str, str]:
    """The labels that these items set. Raises InputError."""
    labels: dict[str, str] = {}
    for item in items:
        name, _, value = item.removeprefix(EXPLICIT).partition("=")
        require_qualified(name)
        LABEL_VALUE.require(value, name)
        if name == HOSTNAME:
            raise invalid(f"the label {HOSTNAME} is set to each node's own name; leave it out of the node shape")
        if name in labels:
            raise invalid(f"found {printable(name)} twice; give each label once in a node shape")
        labels[name] = value
    if "gpu.product" in labels:  # most manifests select a GPU model by NVIDIA's name for this label
        labels.setdefault(GPU_MODEL, labels["gpu.product"])
    return labels
