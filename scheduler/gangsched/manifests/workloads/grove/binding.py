"""ClusterTopologyBinding: the cluster's topology domains, each with its node label."""

from __future__ import annotations

from gangsched.documents.errors import describe, found
from gangsched.manifests.reading.fields import Raw, unique
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.grove import API
from gangsched_framework.custom_objects import CustomKind
from gangsched_framework.errors import InputError

BINDING = CustomKind(API, "ClusterTopologyBinding", namespaced=False, validate=lambda obj: levels_of(obj.manifest))


def levels_of(binding: Raw) -> dict[str, str]:
    """Return the node label of each domain of a ClusterTopologyBinding, the widest first. Raises InputError."""
    levels = dig(binding, "spec", "levels")
    if not levels or not isinstance(levels, list | tuple):
        what = "nothing" if levels is None else describe(levels)
        raise found(what, "a list of at least one level, each with a domain and a key", "spec", "levels")
    for index, level in enumerate(levels):
        for name in ("domain", "key"):
            if not (value := dig(level, name)) or not isinstance(value, str):
                raise found("nothing" if value is None else describe(value), "text", "spec", "levels", index, name)
    try:
        unique(binding["spec"], "levels", lambda level: level["domain"], "domain")
    except InputError as error:
        raise error.under("spec") from None
    return {level["domain"]: level["key"] for level in levels}
