"""The priority of a gang for KAI, which runs a gang even if its PriorityClass does not exist."""

from __future__ import annotations

from gangsched.documents.errors import printable
from gangsched.manifests.reading.context import Context
from gangsched_framework.objects import PriorityClass

_DEFAULT = PriorityClass("", 50)
_INSTALLED = {"train": 50, "build-preemptible": 75, "build": 100, "inference": 125}
"""The classes that KAI's chart installs."""


def class_under_kai(context: Context, name: str) -> PriorityClass:
    """Return the class of a gang that names the class ``name``, or none. Warn if the input lacks that class."""
    if known := context.known_class(name):
        return known
    default = context.global_default or _DEFAULT
    if not name:
        return default
    assumed = PriorityClass(name, _INSTALLED[name]) if name in _INSTALLED else default
    source = "the value with which KAI installs it" if name in _INSTALLED else "the default priority"
    context.warn_per_object(
        f"class {name}",
        f"the PriorityClass {printable(name)} is not in the input, so its gangs have {source}, {assumed.value}, and "
        "evictions may differ; add the output of: kubectl get priorityclasses -o yaml",
    )
    return assumed
