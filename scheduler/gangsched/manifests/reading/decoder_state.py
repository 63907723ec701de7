"""Exports and restores a decoder's state, so that a copied engine continues with the same uids, names and classes."""

from __future__ import annotations

import json
from collections.abc import Iterable

from attrs import fields

from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.holds import Holds, Suspension
from gangsched.manifests.workloads.keys import JOB, VOLCANO_JOB, key_of_manifest
from gangsched_framework.saved_state import State, detached

_FIELDS = {
    field.name.lstrip("_"): field.name
    for field in fields(Context)
    if field.name not in ("kinds", "gates", "profiles", "holds", "where", "label", "manifest", "reads_copies")
}
"""The fields of ``Context`` to save: key in the saved state -> attribute name.

``kinds``, ``gates`` and ``profiles`` are left out because the engine sets them. ``where``, ``label``, ``manifest`` and
``reads_copies`` only describe the object being read. ``holds`` copies itself faster.
"""


def export_context(context: Context) -> State:
    return {**{key: detached(getattr(context, name)) for key, name in _FIELDS.items()}, "holds": context.holds.copy()}


def restore_context(context: Context, state: State, applied: Iterable[str] = ()) -> None:
    """``applied`` has the keys of the applied workloads."""
    for key, name in _FIELDS.items():
        if key in state:
            setattr(context, name, state[key])
    if "holds" in state:
        context.holds = state["holds"]
    else:
        _rename_volcano_jobs(context, set(applied))
        context.holds = _holds_in(context.facts.pop("holds", {}))


# --- checkpoints of 0.3.0 and earlier ---------------------------------------------------------------------------------


def _holds_in(table: dict[str, str]) -> Holds:
    """From the table of ``Facts`` that had a reason for each workload."""
    suspended = {key: Suspension(text) for key, text in table.items() if text.startswith("suspended")}
    return Holds(suspended, {key: None for key, text in table.items() if text == "ordered"})


def _rename_volcano_jobs(context: Context, applied: set[str]) -> None:
    """The facts about a Volcano Job had the key of a batch Job. If both exist, they stay with the batch Job."""
    jobs = context.facts.get(JOB, {})
    dumped = {key_of_manifest(json.loads(text)) for text in jobs.values()}
    for key in sorted(applied | dumped):
        kind, _, name = key.partition("/")
        if kind != VOLCANO_JOB:
            continue
        old = f"{JOB}/{name}"
        if key in dumped:
            context.facts.setdefault(VOLCANO_JOB, {})[key] = jobs.pop(old)
        if old in applied or old in dumped:
            continue
        for table in context.facts.values():
            if old in table:
                table[key] = table.pop(old)
        if old in context.skipped_workloads:
            context.skipped_workloads[key] = context.skipped_workloads.pop(old)
