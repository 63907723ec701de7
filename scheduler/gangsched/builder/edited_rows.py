"""Writes a change of a scenario's manifests back to its rows.

Folding the manifests into new rows would lose what only a row holds: comments, a count of 0, or a PriorityClass that an
edited priority displaces. So a row stays as it was typed, except for what differs in its manifests.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import count, groupby

from gangsched.builder.documents import get
from gangsched.builder.rows import NAME, Row, edited_fields, with_difference
from gangsched.builder.scenario import Entry, expand, fold, linked_row


def edited_rows(rows: Sequence[Row], edited: Sequence[Entry], added: Sequence[Entry]) -> list[Row]:
    """Return the rows with a change of their entries.

    ``edited`` is what has become of ``expand(rows)``. An entry in ``added`` names the row of its model, if it has one.
    """
    entries = expand(rows)
    ids = {entry.key: entry.row["id"] for entry in entries if entry.row["kind"] != "other"}
    taken = {row["id"] for row in rows}
    free_ids = (f"r{number}" for number in count(1) if f"r{number}" not in taken)
    result = []
    for row in rows:
        before, after, copies = (_of_row(each, row) for each in (entries, edited, added))
        if _contents(before) == _contents(after):
            result.append(row)
        elif row["kind"] == "pods":
            result += _edited_pods(row, before[0], after, ids, free_ids)
        else:
            result.append(_edited_object(row, before[-1], after[-1], ids))
        if copies:
            result += ({**part, "id": next(free_ids)} for part in _parts(row, before[0], copies, ids))
    for new in fold([entry for entry in added if "id" not in entry.row], ids):
        # What has no stage, as a PriorityClass, must precede the rows that name it.
        result.insert(len(result) if "stage" in new else 0, {**new, "id": next(free_ids)})
    return result


def _of_row(entries: Sequence[Entry], row: Row) -> list[Entry]:
    return [entry for entry in entries if entry.row.get("id") == row["id"]]


def _contents(entries: Sequence[Entry]) -> list[object]:
    return [(entry.manifest, entry.timing) for entry in entries]


def _edited_object(row: Row, old: Entry, new: Entry, ids: Mapping[str, str]) -> Row:
    edited = _following(row, old, new, ids)
    is_first_edit = new.is_edit and not old.is_edit
    return {**edited, "imported": row["extra"]} if is_first_edit else edited


def _edited_pods(
    row: Row, model: Entry, pods: Sequence[Entry], ids: Mapping[str, str], free_ids: Iterator[str]
) -> list[Row]:
    """The row splits only if its pods now differ."""
    first, *others = _parts(row, model, pods, ids)
    if not others:
        return [_following(row, model, pods[0], ids)]
    return [first, *({**part, "id": next(free_ids)} for part in others)]


def _parts(row: Row, model: Entry, pods: Sequence[Entry], ids: Mapping[str, str]) -> Iterator[Row]:
    """Yield a row for each run of equal pods. ``model`` is the first pod of ``row``."""
    for part, run in groupby(pods, key=lambda pod: _following(row, model, pod, ids)):
        names = [get(pod.manifest, *NAME) for pod in run]
        yield {**part, "names": " ".join(names), "count": str(len(names))}


def _following(row: Row, old: Entry, new: Entry, ids: Mapping[str, str]) -> Row:
    """Return the row of ``old`` as a row of ``new``."""
    changed = with_difference(row, linked_row(old, ids), linked_row(new, ids))
    if "priority" in edited_fields(row) and get(new.manifest, "spec", "priorityClassName"):
        changed["edited"] = " ".join(field for field in edited_fields(row) if field != "priority")
    return changed
