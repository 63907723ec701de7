"""Until 1.14.0, ``retry: on-release`` had no periodic retries, so a checkpoint does not say which jobs need them."""

from __future__ import annotations

from gangsched_framework.objects import EntityKey
from gangsched_framework.saved_state import State


def add_periodic_retries(state: State) -> None:
    """Name every rejected job. One retry shows which of them an undeclared plugin refuses, if the engine has one."""
    core = state["core"]
    records = (record for record, _, _ in core["queue"]["entities"])
    jobs = [_key_of(record) for record in records if record.get("params", record).get("awaits_release")]
    if jobs:
        core["queue"]["periodic"] = {"first_refusal": core["time"], "jobs": jobs}


def _key_of(record: State) -> EntityKey:
    key: EntityKey = record["pod"].entity_key if "pod" in record else record["group"].key
    return key
