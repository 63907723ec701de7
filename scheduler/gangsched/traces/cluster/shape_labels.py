"""Tells the node labels of a shape, such as ``zone=a``, from its resources."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.documents.errors import invalid, printable
from gangsched.manifests.objects.pools import HOSTNAME
from gangsched.manifests.reading.names import LABEL_VALUE, require_qualified
from gangsched.traces.tables.pools import GPU_MODEL
from gangsched_framework.resources import HUGE_PAGES

EXPLICIT = "label:"
"""With this prefix, an item is a label whatever its value is."""
_RESOURCE_WORDS = ("cpu", "cpus", "memory", "mem", "pods", "ephemeral-storage", "gpus")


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
