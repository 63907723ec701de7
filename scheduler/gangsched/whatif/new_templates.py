"""Works out the pod templates and the settings that a dumped service has once a manifest is applied.

The workload's records tell which fields others have added. Without a record, no guess can be right: a sidecar that the
author has removed and one that a webhook has injected give the same input, and opposite results. So the caller chooses
a ``Reading``, and ``readings.py`` tries each.
"""

from __future__ import annotations

from collections.abc import Collection
from copy import deepcopy
from enum import Flag, auto

from attrs import evolve, frozen

from gangsched.manifests.dumps.fields_of_others import FieldsOfOthers
from gangsched.manifests.dumps.template_fields import (
    STRATEGIES,
    FieldPath,
    may_be_filled_in,
    merged_fields,
    stated_fields,
    stated_settings,
)
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at
from gangsched.manifests.reading.uncreated import objects_to_compare
from gangsched.manifests.workloads.rollout import without_pause
from gangsched.redaction.redact import redacted
from gangsched.whatif.merging import lost_fields, merged, with_parents
from gangsched.whatif.pod_specs import is_unfiltered
from gangsched.whatif.templates import Difference, from_manifest
from gangsched_framework.errors import InputError

_OF_RESTARTS = ("kubectl.kubernetes.io/restartedAt", "reloader.stakater.com/", "STAKATER_")
"""These begin the annotations and variables with which kubectl and Reloader restart a service."""


class Reading(Flag):
    """What becomes of the fields that only the cluster has, if no record tells who wrote them.

    A reading of the templates combines with those of the settings.
    """

    ADDED = 0
    """Others have added them, so they stay."""
    REMOVED = auto()
    """The author has removed those of the templates."""
    MIXED = auto()
    """The worst mix of both. A removed field starts a rollout, whose pods lose the tolerations and keep the rest."""
    STRATEGY_REMOVED = auto()
    PAUSE_REMOVED = auto()


READING_WITHOUT = {**dict.fromkeys(STRATEGIES, Reading.STRATEGY_REMOVED), "paused": Reading.PAUSE_REMOVED}
"""The reading in which the author has removed a setting. ``updates.py`` assumes that ``replicas`` stays."""


@frozen
class NewTemplate:
    """A manifest with the fields that stay in the cluster."""

    manifest: Raw
    removes_field: bool = False
    doubts: tuple[str, ...] = ()
    """The names of the parts whose ``Reading`` matters, such as ``containers.agent``."""


def of_manifest(
    context: Context, stored: Raw, written: Raw, of_others: FieldsOfOthers | None, reading: Reading
) -> NewTemplate:
    """Apply ``written`` to the ``stored`` workload, whose record is ``of_others``."""
    if of_others is not None and of_others.has_settings:
        # The settings come first, since a gang's minimum is valid only with the replicas that stay.
        of_settings = evolve(of_others, paths=of_others.paths & stated_settings(stored))
        return _with_templates(context, stored, merged(written, stored, of_settings), of_others, reading)
    with_settings, doubts = _with_unrecorded_settings(stored, written, of_others, reading)
    new = _with_templates(context, stored, with_settings, of_others, reading)
    return evolve(new, doubts=(*new.doubts, *doubts))


def _with_unrecorded_settings(
    stored: Raw, written: Raw, of_others: FieldsOfOthers | None, reading: Reading
) -> tuple[Raw, list[str]]:
    """Return the manifest with the strategy and the pause that stay in this reading, and the parts in doubt."""
    is_server_side = of_others is None or of_others.is_server_side  # that way keeps more
    settings = {field for field in stated_settings(stored) if field[0] in READING_WITHOUT}
    defaults = {field for field in settings if may_be_filled_in(stored, field) or dig(stored, "spec", *field) is False}

    def keeping(fields: set[FieldPath]) -> Raw:
        return merged(written, stored, FieldsOfOthers(frozenset(fields), is_server_side))

    in_doubt = stated_settings(keeping(settings)) - stated_settings(written) - defaults
    if not in_doubt:
        return written, []
    kept = {field for field in settings if READING_WITHOUT[field[0]] not in reading}
    return keeping(kept), [".".join(part) for part in _parts(in_doubt, written)]


def _with_templates(
    context: Context, stored: Raw, written: Raw, of_others: FieldsOfOthers | None, reading: Reading
) -> NewTemplate:
    if of_others is not None:
        return _applied(context, stored, written, of_others.paths, is_server_side=of_others.is_server_side)
    of_tools = _fields_of_tools(stored)
    removed = _applied(context, stored, written, of_tools)
    if not removed.removes_field:
        return removed
    possible = stated_fields(stored) - _of_replaced_container(stored, written)
    added = _applied(context, stored, written, possible)
    parts = _parts(stated_fields(added.manifest) - stated_fields(removed.manifest) - of_tools, written)
    # If the merged manifest is invalid, as with a request above the new limit, the author can only mean a removal.
    if not parts or not _is_valid(context, added.manifest) or _rolls_out_alike(context, stored, added, removed):
        return removed
    doubts = tuple(map(_name_of, parts))
    if Reading.REMOVED in reading:
        return NewTemplate(removed.manifest, removes_field=True, doubts=doubts)
    if Reading.MIXED in reading and len(parts) > 1:
        demands = {field for field in possible if "tolerations" not in field}
        return NewTemplate(_applied(context, stored, written, demands).manifest, removes_field=True, doubts=doubts)
    return NewTemplate(added.manifest, added.removes_field, doubts)


def copy_removes_field(stored: Raw, copy: Raw, of_others: FieldsOfOthers | None) -> bool:
    """Whether an edited copy from ``kubectl get`` removes a field of its author. It came with the fields of others."""
    if not (is_unfiltered(stored) and is_unfiltered(copy)):
        return False
    of_others = of_others or FieldsOfOthers(frozenset(_fields_of_tools(stored)))
    return bool(lost_fields(stored, copy, of_others) - of_others.paths)


def _applied(
    context: Context, stored: Raw, written: Raw, paths: Collection[FieldPath], *, is_server_side: bool = False
) -> NewTemplate:
    of_others = FieldsOfOthers(frozenset(paths), is_server_side)
    manifest = merged(written, stored, of_others)
    removes_field = bool(lost_fields(stored, manifest, of_others))
    if manifest == written or not _is_valid(context, written):  # its error must name a line of the user's file
        return NewTemplate(written, removes_field)
    # With an empty uid, the reader only warns if others have used a field of a newer release of Kubernetes.
    return NewTemplate({**manifest, "metadata": {**manifest["metadata"], "uid": ""}}, removes_field)


def _is_valid(context: Context, manifest: Raw) -> bool:
    try:
        objects_to_compare(context, without_pause(manifest), strict=context.strict)
    except InputError:
        return False
    return True


def _fields_of_tools(stored: Raw) -> set[FieldPath]:
    """The fields that need no record, because a server or a restart writes them."""
    return {
        field
        for field in stated_fields(stored)
        if may_be_filled_in(stored, field) or any(step.startswith(_OF_RESTARTS) for step in field)
    }


def _of_replaced_container(stored: Raw, written: Raw) -> set[FieldPath]:
    """The fields of a pod's only container, if the manifest lacks it. The last manifest must have had a container."""
    in_manifest = with_parents(stated_fields(written))
    fields = set()
    for field in stated_fields(stored):
        if "containers" in field:
            containers = field[: field.index("containers") + 1]
            container = field[: len(containers) + 1]
            if container not in in_manifest and len(items_at(dig(stored, "spec"), *containers)) == 1:
                fields.add(field)
    return fields


def _parts(fields: Collection[FieldPath], written: Raw) -> list[FieldPath]:
    """The largest parts that hold these fields and that the manifest lacks whole, such as a container or a probe."""
    in_manifest = with_parents(merged_fields(written))
    return sorted({min(with_parents([field]) - in_manifest, key=len) for field in fields})


def _name_of(part: FieldPath) -> str:
    steps = part[2:] if part[:2] == ("template", "spec") and len(part) > 2 else part[1:]
    return ".".join(steps)


def _rolls_out_alike(context: Context, stored: Raw, added: NewTemplate, removed: NewTemplate) -> bool:
    """Whether a rollout starts under each reading, and its pods differ in nothing that a scheduler reads."""
    if redacted(deepcopy(dict(added.manifest)))["spec"] != redacted(deepcopy(dict(removed.manifest)))["spec"]:
        return False
    return added.removes_field or from_manifest(context, stored, added.manifest) is Difference.REPLACED
