"""Gives a row that joins a tree the fields on which the scheduler needs the whole tree to agree.

The page copies those that have a form: the priority and the namespace. The others are in the rows' YAML. They are
copied once, when the row joins, so that an imported tree that disagrees stays as invalid as it is on a cluster.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from gangsched.builder.documents import Path, get
from gangsched.builder.rows import Row, edited_fields, manifest_of, with_extra

_OF_PRIORITY: tuple[Path, ...] = (("spec", "priorityClassName"), ("spec", "preemptionPolicy"))
_SCHEDULER: Path = ("spec", "schedulerName")
_WORKLOAD: Path = ("spec", "workloadRef", "workloadName")
_DISRUPTION: Path = ("spec", "disruptionMode")


def joined(rows: Sequence[Row], row_id: str) -> list[Row]:
    """Return the row ``row_id`` and the rows below it, as members of its parent's tree. Raises FieldError."""
    lineages = _lineages(rows)
    lineage = lineages.get(row_id, [])
    if len(lineage) < 2:
        return []
    newcomer, parent, root = lineage[0], lineage[1], lineage[-1]
    joining = [row for row in rows if newcomer in lineages[row["id"]]]
    earlier = [row for row in rows if root in lineages[row["id"]] and row not in joining]
    first_pod = next((row for row in earlier if row["kind"] == "pods"), None)

    of_groups = _values(root, (*_OF_PRIORITY, _WORKLOAD))
    if get(manifest_of(parent), *_DISRUPTION, "all") is not None:
        of_groups[_DISRUPTION] = {"all": {}}
    # A pod is the better model, because only pods name a scheduler, and a group of 1.37 need not state their policy.
    of_pods = _values(first_pod or root, _OF_PRIORITY)
    if first_pod is not None:
        of_pods |= _values(first_pod, [_SCHEDULER])
    return [
        _like(first_pod or root, row, of_pods) if row["kind"] == "pods" else _like(root, row, of_groups)
        for row in joining
    ]


def _lineages(rows: Sequence[Row]) -> dict[str, list[Row]]:
    """For each row's id, the row and its ancestors up to the root. Parents may form a cycle."""
    by_id = {row["id"]: row for row in rows}
    lineages = {}
    for row in rows:
        lineage = {row["id"]: row}
        parent_id = row.get("parent", "")
        while parent_id in by_id and parent_id not in lineage:
            lineage[parent_id] = by_id[parent_id]
            parent_id = by_id[parent_id].get("parent", "")
        lineages[row["id"]] = list(lineage.values())
    return lineages


def _values(model: Row, paths: Sequence[Path]) -> dict[Path, object]:
    """The class counts even if an edited priority displaces it, because it returns when that field is cleared."""
    manifest = manifest_of(_with_mark_on_priority(model, is_edited=False))
    return {path: get(manifest, *path) for path in paths}


def _like(model: Row, row: Row, values: Mapping[Path, object]) -> Row:
    """Return the row with these values. Its priority displaces the tree's class only if that of ``model`` does."""
    row = with_extra(_with_mark_on_priority(row, is_edited=False), values)
    return _with_mark_on_priority(row, is_edited="priority" in edited_fields(model))


def _with_mark_on_priority(row: Row, *, is_edited: bool) -> Row:
    others = [field for field in edited_fields(row) if field != "priority"]
    return {**row, "edited": " ".join([*others, "priority"] if is_edited else others)}
