"""Gives a cluster's pods of ``gangsched schedule`` to the engine's first profile, so that they have a scheduler."""

from __future__ import annotations

from collections.abc import Mapping

from gangsched.documents.strict_json import MAX_DEPTH
from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.keys import key_of_manifest

OWN_SCHEDULER = "gangsched"
"""The ``schedulerName`` that ``gangsched schedule`` serves, unless it is given another."""


def routed(context: Context, dumped: Raw) -> Raw:
    """The manifest with the first profile in place of ``OWN_SCHEDULER``, unless a profile has that name."""
    if not context.profiles or OWN_SCHEDULER in context.profiles or not _may_hold_pod_spec(context, dumped):
        return dumped
    profile = context.profiles[0]
    spec = _with_scheduler(dumped.get("spec"), profile)
    if spec == dumped.get("spec"):
        return dumped
    if dumped.get("kind") == "Pod":
        Facts(context.facts).note_routed(key_of_manifest(dumped).removeprefix("Pod/"))
    context.tell(
        f"schedulerName {OWN_SCHEDULER}: gangsched is using the profile {profile} for the pods that name this scheduler"
    )
    return {**dumped, "spec": spec}


def _may_hold_pod_spec(context: Context, manifest: Raw) -> bool:
    """A pod, a workload, or an object with a template that workloads refer to."""
    has_template = dig(manifest, "spec", "template") is not None
    return manifest.get("kind") == "Pod" or has_template or bool(context.kinds.of_manifest(manifest).api)


def _with_scheduler(value: object, profile: str, depth: int = 0) -> object:
    """Search all of ``value``, since each kind of workload keeps its pod specs elsewhere."""
    if depth > MAX_DEPTH:
        return value
    if isinstance(value, list):
        return [_with_scheduler(each, profile, depth + 1) for each in value]
    if not isinstance(value, Mapping):
        return value
    if value.get("schedulerName") == OWN_SCHEDULER:
        value = {**value, "schedulerName": profile}
    if "containers" in value:
        return value
    return {name: _with_scheduler(each, profile, depth + 1) for name, each in value.items()}
