"""Finds a status condition in a dumped object."""

from __future__ import annotations

from gangsched.manifests.dumps.facts import items_at
from gangsched.manifests.reading.fields import Raw


def condition_of(manifest: Raw | None, name: str, status: str | None = None) -> Raw | None:
    """Return the condition whose type is ``name``, or None. With ``status``, it must have that status too."""
    of_type = (each for each in items_at(manifest, "status", "conditions") if each.get("type") == name)
    return next((each for each in of_type if status in (None, each.get("status"))), None)
