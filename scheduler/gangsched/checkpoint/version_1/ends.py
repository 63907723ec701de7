"""Joins the four tables in which version 1 stored the end of a workload."""

from __future__ import annotations

from gangsched_framework.saved_state import State


def join_ends(workloads: State, victims: State) -> None:
    """Rewrite both states in place. A failure or a removal whose workload has no end gets a table of its own."""
    failures = victims.pop("failed")
    names = workloads.pop("removed_names", {})
    removals = {key: (field, names.get(key, ())) for key, field in workloads.pop("removed_by", {}).items()}
    ends = {}
    for key, (time, *how) in workloads.get("ends", {}).items():
        failure = failures.pop(key, None)
        removed = removals.pop(key, None)
        ends[key] = (time, tuple(how), failure, removed)
    workloads["ends"] = ends
    workloads["predicted_failures"] = failures
    workloads["removed_before_end"] = removals
