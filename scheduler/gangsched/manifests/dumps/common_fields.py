"""Reads the conditions and the owners of an unchecked manifest of any kind."""

from __future__ import annotations

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import items_at, text_at


def conditions(manifest: Raw | None, status: str | None = None) -> dict[str, Raw]:
    """Return the object's conditions by type. With ``status``, such as "True", return only those that have it.

    The status is compared as text, because YAML reads True without quotes as a boolean.
    """
    by_type = {text_at(each, "type"): each for each in items_at(manifest, "status", "conditions")}
    return {name: each for name, each in by_type.items() if status is None or str(each.get("status")) == status}


def condition_of(manifest: Raw | None, name: str, status: str | None = None) -> Raw | None:
    """Return the condition whose type is ``name``, or None. With ``status``, it must have that status too."""
    return conditions(manifest, status).get(name)


def controller_of(manifest: Raw | None) -> Raw | None:
    """Return the reference to the owner that controls the object, or None."""
    return next((each for each in items_at(manifest, "metadata", "ownerReferences") if each.get("controller")), None)
