"""Writes a remedy's change of a group into the manifest of a set or a graph."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from gangsched.manifests.workloads.editing import Manifest, minimum_in
from gangsched.manifests.workloads.grove.model import Clique, CliqueSet, Path, ScalingGroup


def edit_group(clique_set: CliqueSet, manifest: Manifest, patch: Mapping[str, Any], group_name: str) -> None:
    """Edit the field from which the group ``group_name`` has its priority, its constraint or its minimum."""
    if patch.get("priorityClassName"):
        _object_at(manifest, clique_set.priority_path[:-1])["priorityClassName"] = patch["priorityClassName"]
    source = _source_of(clique_set, group_name.removeprefix(manifest["metadata"]["name"]))
    if "schedulingConstraints" in patch and source is not None:
        is_inherited = isinstance(source, ScalingGroup) and not (source.constraint and source.constraint.required)
        if constraint := clique_set.constraint if is_inherited else source.constraint:
            holder = _object_at(manifest, constraint.path[:-1])
            if constraint is clique_set.constraint and len(clique_set.constraints) > 1:  # they inherit the binding
                written = holder.get("topologyConstraint") or {}
                _pass_binding_down(clique_set, manifest, written)
            else:
                holder.pop("topologyConstraint", None)
    if (minimum := minimum_in(patch)) and isinstance(source, Clique):
        if all(group.counts_path != source.counts_path for group in clique_set.groups):  # Dynamo needs every node
            _object_at(manifest, source.counts_path)["minAvailable"] = minimum


def _pass_binding_down(clique_set: CliqueSet, manifest: Manifest, written: Manifest) -> None:
    """Remove the domain from the set's ``written`` constraint, while the other constraints keep their binding."""
    if "topologyName" not in written:  # a graph names its binding only here
        written.pop("packDomain", None)
        return
    for each in clique_set.constraints:
        _object_at(manifest, each.path)["topologyName"] = each.binding
    del manifest["spec"]["template"]["topologyConstraint"]


def _source_of(clique_set: CliqueSet, suffix: str) -> CliqueSet | ScalingGroup | Clique | None:
    """Return the part of the set that a group stands for. ``suffix`` is the group's name after that of the set."""
    sources: dict[str, CliqueSet | ScalingGroup | Clique] = {"": clique_set}
    sources |= {f"-{re.escape(clique.name)}": clique for clique in clique_set.free}
    for group in clique_set.groups:
        sources[replica := rf"-{re.escape(group.name)}-\d+"] = group
        sources |= {f"{replica}-{re.escape(clique.name)}": clique for clique in group.cliques}
    return next((source for pattern, source in sources.items() if re.fullmatch(rf"-\d+{pattern}", suffix)), None)


def _object_at(manifest: Manifest, path: Path) -> Manifest:
    """Return the object at ``path``, or an unattached one if an earlier edit has removed it."""
    value: Any = manifest
    for step in path:
        value = value[step] if isinstance(step, int) else value.get(step) or {}
    found: Manifest = value
    return found
